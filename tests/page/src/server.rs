//! An all-in-one server, as a new user would start it.

use std::{net::Ipv4Addr, process::Stdio, time::Duration};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use skald_testkit::{Binaries, Client, Line, cluster::own_address};
use tempfile::TempDir;
use tokio::process::{Child, Command};

pub use skald_testkit::load::now;

use crate::client;

/// Timeout for startup, which takes seconds on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// Interval between readiness checks.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A server with its own data directory.
pub struct Skald {
    address: Ipv4Addr,
    settings: Vec<String>,
    folder: TempDir,
    process: Child,
}

impl Skald {
    /// Starts a server with extra `settings` and waits until it is ready.
    ///
    /// # Errors
    /// If the server does not start.
    pub async fn start(settings: &[&str]) -> Result<Self> {
        let folder = tempfile::tempdir().context("a folder")?;
        let address = own_address();
        let settings: Vec<_> = settings.iter().map(ToString::to_string).collect();
        let process = spawn(address, &settings, &folder)?;
        let server = Self { address, settings, folder, process };
        server.ready().await?;
        Ok(server)
    }

    /// The loopback address of all its ports.
    pub fn address(&self) -> Ipv4Addr {
        self.address
    }

    /// URL of the web UI.
    pub fn url(&self) -> String {
        format!("http://{}:3100", self.address)
    }

    /// Pushes one stream. Each line comes with its age in milliseconds.
    ///
    /// # Errors
    /// If the push is not acknowledged.
    pub async fn push(&self, labels: &[(&str, &str)], lines: &[(i64, &str)]) -> Result<()> {
        self.push_as("ignored", labels, lines).await
    }

    /// Like [`Skald::push`], for a given tenant.
    ///
    /// # Errors
    /// If the push is not acknowledged.
    pub async fn push_as(&self, tenant: &str, labels: &[(&str, &str)], lines: &[(i64, &str)]) -> Result<()> {
        let client = Client::new(vec![self.url()], vec![self.url()], tenant)?;
        let time = now();
        let line = |&(age_ms, text): &(i64, &str)| Line { timestamp: time - age_ms * 1_000_000, text: text.to_owned() };
        let lines: Vec<_> = lines.iter().map(line).collect();
        let (status, text) = client.push_once(labels, &lines).await?;
        ensure!(status == 204, "{status} {text}");
        Ok(())
    }

    /// Pushes one line of `app` with an object of structured `metadata`.
    ///
    /// # Errors
    /// If the push is not acknowledged.
    pub async fn push_with_metadata(&self, app: &str, line: &str, metadata: &Value) -> Result<()> {
        self.push_values(app, &[json!([now().to_string(), line, metadata])]).await
    }

    /// Pushes lines of `app` as the `values` of a push in JSON, which have exact timestamps.
    ///
    /// # Errors
    /// If the push is not acknowledged.
    pub async fn push_values(&self, app: &str, values: &[Value]) -> Result<()> {
        self.push_streams(&[json!({"stream": {"app": app}, "values": values})]).await
    }

    /// Pushes the `streams` of a push in JSON.
    ///
    /// # Errors
    /// If the push is not acknowledged.
    pub async fn push_streams(&self, streams: &[Value]) -> Result<()> {
        let body = json!({"streams": streams});
        let client = Client::new(vec![self.url()], vec![self.url()], "ignored")?;
        let (status, text) = client.push_body(body.to_string().into_bytes(), "application/json").await?;
        ensure!(status == 204, "{status} {text}");
        Ok(())
    }

    /// Pushes a folder with the manual's generated logs, and returns the link that `skaldctl` ends with.
    ///
    /// # Errors
    /// If a program fails.
    pub async fn push_example(&self) -> Result<String> {
        let logs = self.folder.path().join("logs");
        let skaldctl = Binaries::locate()?.all_in_one().with_file_name("skaldctl");
        ensure!(Command::new(&skaldctl).arg("example").arg(&logs).status().await?.success(), "no example");
        let mut push = Command::new(skaldctl);
        let output = push.args(["push", "--addr", &self.url()]).arg(logs).output().await?;
        let notes = String::from_utf8(output.stderr)?;
        ensure!(output.status.success(), "{notes}");
        Ok(notes.split_whitespace().last().context("a link")?.to_owned())
    }

    /// Kills the server with SIGKILL.
    ///
    /// # Errors
    /// If the process cannot be killed.
    pub async fn kill(&mut self) -> Result<()> {
        self.process.kill().await.context("killing it")
    }

    /// Adds a setting for the next start.
    pub fn set(&mut self, setting: &str) {
        self.settings.push(setting.to_owned());
    }

    /// Restarts the server with its existing data.
    ///
    /// # Errors
    /// If the server does not start.
    pub async fn restart(&mut self) -> Result<()> {
        self.process = spawn(self.address, &self.settings, &self.folder)?;
        self.ready().await
    }

    async fn ready(&self) -> Result<()> {
        let (client, url) = (client(), format!("{}/ready", self.url()));
        let polling = async {
            while !client.get(&url).send().await.is_ok_and(|response| response.status() == 200) {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        tokio::time::timeout(START_TIMEOUT, polling).await.context("it is not ready")
    }
}

fn spawn(address: Ipv4Addr, settings: &[String], folder: &TempDir) -> Result<Child> {
    let mut command = Command::new(Binaries::locate()?.all_in_one());
    // Tests must not depend on how full the host's disk is.
    command.args([&format!("-server.http_listen_address={address}"), "-ingester.wal.disk_full_threshold=1"]);
    command.args(settings).current_dir(folder).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command.kill_on_drop(true).spawn().with_context(|| format!("starting {command:?}"))
}
