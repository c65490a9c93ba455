//! Users: their rights, the selectors that restrict their access, and multi-tenant queries.

mod additions;
mod assistant;
mod audit;
mod bounds;
mod causes;
mod contrast;
mod days;
mod hidden;
mod metadata;
mod new_messages;
mod processes;
mod query_text;
mod refusals;
mod rights;
mod sharing;
mod sources;
mod teams;

use std::{fs, path::Path, process::Stdio, time::Duration};

use anyhow::{Context, Result, ensure};
use futures::StreamExt;
use reqwest::{Method, RequestBuilder, Url};
use serde_json::{Value, json};
use skald_access::TokenHash;
use skald_testkit::{Binaries, cluster::own_address};
use tokio::{
    net::TcpStream,
    process::{Child, Command},
    time::timeout,
};
use tokio_tungstenite::{
    MaybeTlsStream, WebSocketStream,
    tungstenite::{Message, client::IntoClientRequest},
};

use crate::TIMEOUT;

/// Polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

type Params<'a> = [(&'a str, &'a str)];

pub(crate) fn token(user: &str) -> String {
    format!("secret-of-{user}")
}

/// An entry of the users file.
pub(crate) fn user(name: &str, tenants: &[&str], rights: &[&str], selectors: &Value) -> Value {
    let tokens = [TokenHash::of(token(name).as_bytes()).to_string()];
    let mut entry = json!({"name": name, "tokens": tokens, "tenants": tenants, "rights": rights});
    if *selectors != json!({}) {
        entry["selectors"] = selectors.clone();
    }
    entry
}

/// Writes a users file with `users` and an `admin` with all rights, and returns its path.
fn users_file(folder: &Path, mut users: Vec<Value>) -> Result<String> {
    users.push(user("admin", &["*"], &["push", "query", "rules", "delete", "operate"], &json!({})));
    let file = folder.join("users.yaml");
    fs::write(&file, json!({"users": users}).to_string())?;
    Ok(file.display().to_string())
}

pub(crate) async fn until(what: &str, mut holds: impl AsyncFnMut() -> Result<bool>) -> Result<()> {
    let looking = async {
        let mut polling = tokio::time::interval(POLL_INTERVAL);
        while !holds().await? {
            polling.tick().await;
        }
        Ok(())
    };
    timeout(TIMEOUT, looking).await.with_context(|| format!("waiting until {what}"))?
}

/// One process with all roles.
pub(crate) struct Skald {
    pub(crate) url: String,
    pub(crate) folder: tempfile::TempDir,
    _process: Child,
}

impl Skald {
    pub(crate) async fn start(users: Vec<Value>, settings: &[&str]) -> Result<Self> {
        Self::start_with(users, settings, &[]).await
    }

    async fn start_with(users: Vec<Value>, settings: &[&str], variables: &Params<'_>) -> Result<Self> {
        let (folder, address) = (tempfile::tempdir()?, own_address());
        let mut command = Command::new(Binaries::locate()?.all_in_one());
        command.arg(format!("-auth.users_file={}", users_file(folder.path(), users)?));
        // The test must not depend on how full the host's disk is.
        command.args([&format!("-server.http_listen_address={address}"), "-ingester.wal.disk_full_threshold=1"]);
        command.arg("-auth_enabled=true").args(settings).current_dir(&folder).stdin(Stdio::null());
        command.envs(variables.iter().copied());
        command.stdout(Stdio::null()).stderr(fs::File::create(folder.path().join("log"))?);
        let skald =
            Self { url: format!("http://{address}:3100"), folder, _process: command.kill_on_drop(true).spawn()? };
        let probe = skald.as_user("", "");
        let ready =
            until("it is ready", async || Ok(probe.get("/ready", &[]).await.is_ok_and(|got| got.0 == 200))).await;
        ready.with_context(|| skald.log())?;
        Ok(skald)
    }

    pub(crate) fn as_user(&self, user: &str, tenant: &str) -> Caller {
        Caller::new(&self.url, user, tenant)
    }

    fn log(&self) -> String {
        fs::read_to_string(self.folder.path().join("log")).unwrap_or_default()
    }
}

/// A user's client for one process. An empty user name or tenant is not sent.
pub(crate) struct Caller {
    http: reqwest::Client,
    url: String,
    headers: Vec<(&'static str, String)>,
}

impl Caller {
    fn new(url: &str, user: &str, tenant: &str) -> Self {
        let http = skald_testkit::http_client().build().expect("a client with default settings");
        let login = (!user.is_empty()).then(|| ("authorization", format!("Bearer {}", token(user))));
        let tenant = (!tenant.is_empty()).then(|| ("x-scope-orgid", tenant.to_owned()));
        Self { http, url: url.to_owned(), headers: login.into_iter().chain(tenant).collect() }
    }

    fn request(&self, method: Method, path: &str, params: &Params<'_>) -> Result<RequestBuilder> {
        let request = self.http.request(method, Url::parse_with_params(&format!("{}{path}", self.url), params)?);
        Ok(self.headers.iter().fold(request.timeout(TIMEOUT), |request, (name, value)| request.header(*name, value)))
    }

    pub(crate) async fn send(
        &self,
        method: Method,
        path: &str,
        params: &Params<'_>,
        body: &str,
    ) -> Result<(u16, String)> {
        answer(self.request(method, path, params)?.body(body.to_owned())).await
    }

    pub(crate) async fn get(&self, path: &str, params: &Params<'_>) -> Result<(u16, String)> {
        answer(self.request(Method::GET, path, params)?).await
    }

    pub(crate) async fn push(&self, streams: &[Value]) -> Result<()> {
        let request = self.request(Method::POST, "/loki/api/v1/push", &[])?.json(&json!({"streams": streams}));
        let (status, text) = answer(request).await?;
        ensure!(status == 204, "push: {status} {text}");
        Ok(())
    }

    pub(crate) async fn tail(&self, params: &Params<'_>) -> Result<Tail> {
        let url = Url::parse_with_params(&format!("{}/loki/api/v1/tail", self.url.replace("http", "ws")), params)?;
        let mut request = url.as_str().into_client_request()?;
        // Send the origin that a browser sends from the server's own page.
        request.headers_mut().insert("origin", self.url.parse()?);
        for (name, value) in &self.headers {
            request.headers_mut().insert(*name, value.parse()?);
        }
        Ok(Tail(tokio_tungstenite::connect_async(request).await?.0))
    }
}

async fn answer(request: RequestBuilder) -> Result<(u16, String)> {
    let response = request.send().await?;
    Ok((response.status().as_u16(), response.text().await?))
}

pub(crate) struct Tail(WebSocketStream<MaybeTlsStream<TcpStream>>);

impl Tail {
    /// Waits for the next message and returns its streams.
    pub(crate) async fn streams(&mut self) -> Result<Value> {
        loop {
            if let Message::Text(text) = timeout(TIMEOUT, self.0.next()).await?.context("the tail ended")?? {
                return Ok(serde_json::from_str::<Value>(&text)?["streams"].take());
            }
        }
    }

    /// Waits for at least `count` more lines and returns them sorted.
    async fn lines(&mut self, count: usize) -> Result<Vec<String>> {
        let mut all = Vec::new();
        while all.len() < count {
            all.extend(lines(&self.streams().await?));
        }
        all.sort();
        Ok(all)
    }
}

/// The lines of streams, sorted.
fn lines(streams: &Value) -> Vec<String> {
    let values = streams.as_array().into_iter().flatten().filter_map(|stream| stream["values"].as_array()).flatten();
    let mut lines: Vec<_> = values.filter_map(|value| value[1].as_str().map(str::to_owned)).collect();
    lines.sort();
    lines
}

/// A stream of `app` and `env` with one line that names `env`.
fn line_of(env: &str, time_ns: i64) -> Value {
    json!({"stream": {"app": "x", "env": env}, "values": [[time_ns.to_string(), format!("of {env}")]]})
}
