//! Loading of users and keys from a file or URL.
//!
//! Invalid content leaves the previous version in use. A metric shows the failure, and one log line gives the reason.

use std::{
    fs::File,
    io::Read,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use prometheus_client::metrics::{family::Family, gauge::Gauge};
use skald_access::{Users, jwt::Keys};
use skald_config::{AuthConfig, JwtConfig};
use skald_runtime::blocking;
use skald_tls::{ClientFiles, Reloader};
use tokio::sync::{Notify, watch};

pub(super) const USERS_FILE: &str = "auth.users_file";
pub(super) const JWKS_FILE: &str = "auth.jwt.jwks_file";
const JWKS_URL: &str = "auth.jwt.jwks_url";
const CA_FILE: &str = "auth.jwt.jwks_ca_file";
const TOKEN_FILE: &str = "auth.jwt.jwks_bearer_token_file";

/// A changed file must stay the same for this long. A half-written entry may be valid but lack its selectors.
const SETTLE_DELAY: Duration = Duration::from_millis(200);

/// Size limits. The file limit allows tens of thousands of users. A key set takes a few kilobytes.
const FILE_BYTES_MAX: u64 = 16 << 20;
const RESPONSE_BYTES_MAX: usize = 1 << 20;

const FETCH_TIMEOUT: Duration = Duration::from_secs(5);

/// `skald_auth_last_reload_successful` by setting.
pub(super) type Loaded = Family<[(&'static str, &'static str); 1], Gauge>;

type Parse<T> = fn(&str) -> Result<T, String>;

pub(super) struct Source {
    setting: &'static str,
    origin: Origin,
    /// The last content or read error, so that neither is parsed or logged twice.
    last: watch::Sender<Option<Result<String, String>>>,
    loaded: Gauge,
}

enum Origin {
    File(PathBuf),
    Url(KeysUrl),
}

struct KeysUrl {
    client: reqwest::Client,
    url: String,
    /// Empty if the provider needs no credentials.
    token_file: PathBuf,
}

impl Source {
    pub(super) fn file(setting: &'static str, path: &Path, loaded: &Loaded) -> Self {
        Self::new(setting, Origin::File(path.to_owned()), loaded)
    }

    pub(super) async fn url(config: &JwtConfig, loaded: &Loaded) -> Result<Self, String> {
        let files = ClientFiles::trusting(CA_FILE, &config.jwks_ca_file);
        let tls = blocking(move || files.load()).await.map_err(|error| error.to_string())?;
        let tls = tls.map_err(|error| error.to_string())?.config(&["h2", "http/1.1"]);
        let client = reqwest::Client::builder().tls_backend_preconfigured(tls).timeout(FETCH_TIMEOUT);
        // A redirect could lead to a URL without TLS.
        let client = client.redirect(reqwest::redirect::Policy::none());
        let client = client.build().map_err(|error| format!("{JWKS_URL}: {}", causes(&error)))?;
        let url = KeysUrl { client, url: config.jwks_url.clone(), token_file: config.jwks_bearer_token_file.clone() };
        Ok(Self::new(JWKS_URL, Origin::Url(url), loaded))
    }

    fn new(setting: &'static str, origin: Origin, loaded: &Loaded) -> Self {
        Self {
            setting,
            origin,
            last: watch::Sender::new(None),
            loaded: loaded.get_or_create_owned(&[("setting", setting)]),
        }
    }

    /// Returns a signal that comes each second while the file differs from what was last parsed, or `None` for a URL.
    /// Reading it from a task would wake three threads.
    pub(super) fn changes(&self, reloader: &Reloader) -> Result<Option<Arc<Notify>>, String> {
        let Origin::File(path) = &self.origin else { return Ok(None) };
        let path = path.clone();
        let last = self.last.subscribe();
        let changes = Arc::new(Notify::new());
        let signal = Arc::clone(&changes);
        let polling = reloader.poll(move || {
            let text = read(&path);
            if last.borrow().as_ref() != Some(&text) {
                signal.notify_one();
            }
            last.has_changed().is_ok()
        });
        polling.map_err(|error| format!("{}: no thread can watch it: {error}", self.setting))?;
        Ok(Some(changes))
    }

    /// Loads the initial content.
    pub(super) async fn load<T: Send + 'static>(&mut self, parse: Parse<T>) -> Result<T, String> {
        let text = self.origin.read().await;
        self.parse(text, parse).await
    }

    /// Returns the content if it has changed and is valid. An emptied file withdraws all that it held.
    pub(super) async fn reload<T: Default + Send + 'static>(&mut self, mut parse: Parse<T>) -> Option<T> {
        let text = self.origin.read().await;
        if self.last.borrow().as_ref() == Some(&text) {
            return None;
        }
        if let Origin::File(_) = self.origin {
            tokio::time::sleep(SETTLE_DELAY).await;
            if self.origin.read().await != text {
                return None;
            }
            if text.as_deref().is_ok_and(is_blank) {
                tracing::warn!(
                    setting = self.setting,
                    "the file of users or keys is empty; all logins that depend on it are rejected"
                );
                parse = |_| Ok(T::default());
            }
        }
        let content = self.parse(text, parse).await;
        content
            .inspect_err(|error| {
                tracing::error!(error, "cannot reload the users or keys; keeping the previous version")
            })
            .ok()
    }

    async fn parse<T: Send + 'static>(&mut self, text: Result<String, String>, parse: Parse<T>) -> Result<T, String> {
        let copy = text.clone();
        let content = blocking(move || parse(&copy?)).await.unwrap_or_else(|error| Err(error.to_string()));
        self.last.send_replace(Some(text));
        self.loaded.set(content.is_ok().into());
        if content.is_ok() {
            tracing::info!(setting = self.setting, "loaded");
        }
        content.map_err(|error| format!("{}: {error}", self.setting))
    }
}

impl Origin {
    async fn read(&self) -> Result<String, String> {
        match self {
            Self::File(path) => read_async(path).await,
            Self::Url(url) => fetch(url).await,
        }
    }
}

/// Checks the files named in `config`, for `-verify-config`. Blocks, and does not fetch URLs. Returns the users.
///
/// # Errors
/// If a file cannot be used. The message names the setting and the problem.
pub fn verify_auth(config: &AuthConfig) -> Result<Users, String> {
    fn check<T: Default>(setting: &str, path: &Path, parse: Parse<T>) -> Result<T, String> {
        if path.as_os_str().is_empty() {
            return Ok(T::default());
        }
        read(path).and_then(|text| parse(&text)).map_err(|error| format!("{setting}: {error}"))
    }
    let users = check(USERS_FILE, &config.users_file, Users::parse)?;
    ClientFiles::trusting(CA_FILE, &config.jwt.jwks_ca_file).load().map_err(|error| error.to_string())?;
    check(TOKEN_FILE, &config.jwt.jwks_bearer_token_file, |_| Ok(()))?;
    check(JWKS_FILE, &config.jwt.jwks_file, Keys::parse)?;
    Ok(users)
}

fn is_blank(text: &str) -> bool {
    text.lines().map(str::trim).all(|line| line.is_empty() || line == "---" || line.starts_with('#'))
}

async fn read_async(path: &Path) -> Result<String, String> {
    let path = path.to_owned();
    blocking(move || read(&path)).await.map_err(|error| error.to_string())?
}

fn read(path: &Path) -> Result<String, String> {
    let mut text = String::new();
    match File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_string(&mut text)) {
        Ok(bytes) if bytes as u64 <= FILE_BYTES_MAX => Ok(text),
        Ok(_) => Err(format!("{} has more than {FILE_BYTES_MAX} bytes", path.display())),
        Err(error) => Err(format!("{}: {error}", path.display())),
    }
}

async fn fetch(KeysUrl { client, url, token_file }: &KeysUrl) -> Result<String, String> {
    let failed = |error: reqwest::Error| causes(&error.without_url());
    let mut request = client.get(url);
    if !token_file.as_os_str().is_empty() {
        let token = read_async(token_file).await.map_err(|error| format!("{TOKEN_FILE}: {error}"))?;
        request = request.bearer_auth(token.trim());
    }
    let mut response = request.send().await.map_err(failed)?;
    if !response.status().is_success() {
        return Err(format!("the answer is {}", response.status()));
    }
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(failed)? {
        body.extend_from_slice(&chunk);
        if body.len() > RESPONSE_BYTES_MAX {
            return Err(format!("the answer has more than {RESPONSE_BYTES_MAX} bytes"));
        }
    }
    String::from_utf8(body).map_err(|_| "the answer is not UTF-8".to_owned())
}

fn causes(error: &(dyn std::error::Error + 'static)) -> String {
    let all = std::iter::successors(Some(error), |&error| error.source());
    all.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}
