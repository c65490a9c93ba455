//! HTTP clients for Alertmanagers and remote write receivers, with their TLS settings and credentials.

use std::{collections::BTreeMap, path::Path, time::Duration};

use reqwest::{
    Client, RequestBuilder, StatusCode,
    redirect::{Attempt, Policy},
};
use skald_limits::{AlertmanagerClientConfig, Authorization, BasicAuth, RemoteWriteTarget, Secret, TlsConfig};
use skald_runtime::{BlockingError, blocking};
use skald_tls::{ClientFiles, SYSTEM_CA_SETTING, Source, TlsError};

use crate::response::{Rejection, check_status, error_chain};

/// The remote write specification requires a `User-Agent` header.
const USER_AGENT: &str = concat!("Skald/", env!("CARGO_PKG_VERSION"));

/// Maximum number of redirects for one request.
const REDIRECTS_MAX: usize = 5;

/// Headers reserved by the remote write protocol. Configured headers cannot override them.
const RESERVED: [&str; 5] =
    ["content-encoding", "content-length", "content-type", "user-agent", "x-prometheus-remote-write-version"];

/// Failure of a request.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ClientError {
    /// A file named in the settings is unreadable or invalid.
    #[error("{location}: {reason}")]
    File { location: String, reason: String },
    /// The connection failed.
    #[error("{}", error_chain(.0))]
    Http(#[from] reqwest::Error),
    #[error(transparent)]
    Interrupted(#[from] BlockingError),
    /// The deadline has passed.
    #[error("no response within {0:?}")]
    Timeout(Duration),
    /// Another ruler has not reached the server either, or could not be asked.
    #[error("{0}")]
    Unrelayed(String),
    /// A response without a success status.
    #[error("{0}")]
    Rejected(Rejection),
}

impl ClientError {
    /// Whether the cause may lie in this process or in its way to the server, such as a proxy or a list of allowed
    /// addresses. A server that asks for a pause has been reached.
    pub(crate) fn may_be_local(&self) -> bool {
        let Self::Rejected(rejection) = self else { return true };
        rejection.retry_after.is_none() && matches!(rejection.status.as_u16(), 403 | 407 | 408 | 502..=504)
    }

    /// Removes the URL, whose path may be a key.
    pub(crate) fn without_url(self) -> Self {
        if let Self::Http(error) = self { Self::Http(error.without_url()) } else { self }
    }
}

/// Makes a probe without a body larger than a packet, within what proxies allow for a header.
pub(crate) fn padded(request: RequestBuilder) -> RequestBuilder {
    const PADDING_BYTES: usize = 4000;
    request.header("x-skald-padding", "x".repeat(PADDING_BYTES))
}

/// The names of the settings in a [`TlsConfig`], for errors.
#[derive(Clone, Copy, Debug, PartialEq)]
struct TlsNames {
    ca: &'static str,
    cert: &'static str,
    key: &'static str,
}

impl TlsNames {
    const ALERTMANAGER: Self = Self {
        ca: "ruler.alertmanager_client.tls_ca_path",
        cert: "ruler.alertmanager_client.tls_cert_path",
        key: "ruler.alertmanager_client.tls_key_path",
    };
    const REMOTE_WRITE: Self = Self {
        ca: "tls_config.ca_file of ruler.remote_write",
        cert: "tls_config.cert_file of ruler.remote_write",
        key: "tls_config.key_file of ruler.remote_write",
    };
}

/// Credentials and TLS settings for one server.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ClientAuth {
    tls: TlsConfig,
    /// `None` for a server without TLS settings.
    tls_names: Option<TlsNames>,
    headers: Vec<(String, Secret)>,
    basic: Option<BasicAuth>,
    token: Option<Authorization>,
}

impl ClientAuth {
    pub(crate) fn of_alertmanager(config: &AlertmanagerClientConfig) -> Self {
        let tls = TlsConfig {
            ca_file: config.tls_ca_path.clone(),
            cert_file: config.tls_cert_path.clone(),
            key_file: config.tls_key_path.clone(),
            insecure_skip_verify: config.tls_insecure_skip_verify,
        };
        let basic = (!config.basic_auth_username.is_empty()).then(|| BasicAuth {
            username: config.basic_auth_username.clone(),
            password: config.basic_auth_password.clone(),
            ..BasicAuth::default()
        });
        let has_token = !config.credentials.is_empty() || !config.credentials_file.as_os_str().is_empty();
        let token = has_token.then(|| Authorization {
            scheme: config.scheme.clone(),
            credentials: config.credentials.clone(),
            credentials_file: config.credentials_file.clone(),
        });
        Self { tls, tls_names: Some(TlsNames::ALERTMANAGER), headers: Vec::new(), basic, token }
    }

    pub(crate) fn of_headers(headers: &BTreeMap<String, Secret>) -> Self {
        Self {
            headers: headers.clone().into_iter().filter(|(name, _)| !is_reserved(name)).collect(),
            ..Self::default()
        }
    }

    pub(crate) fn of_target(target: &RemoteWriteTarget) -> Self {
        Self {
            tls: target.tls_config.clone().unwrap_or_default(),
            tls_names: Some(TlsNames::REMOTE_WRITE),
            basic: target.basic_auth.clone(),
            token: target.authorization.clone(),
            ..Self::of_headers(&target.headers)
        }
    }

    /// Builds a client with the trust roots and the identity of the TLS settings.
    async fn client(&self) -> Result<Client, ClientError> {
        let has_secrets = !self.headers.is_empty();
        let redirects = Policy::custom(move |redirect| match may_follow(&redirect, has_secrets) {
            true => redirect.follow(),
            false => redirect.stop(),
        });
        let files = self.tls_files();
        let tls = blocking(move || files.load()).await?;
        let tls = tls.map_err(|TlsError { location, reason }| ClientError::File { location, reason })?;
        let builder = Client::builder().user_agent(USER_AGENT).redirect(redirects);
        Ok(builder.tls_backend_preconfigured(tls.config(&["h2", "http/1.1"])).build()?)
    }

    fn tls_files(&self) -> ClientFiles {
        let Some(names) = self.tls_names else { return ClientFiles::trusting(SYSTEM_CA_SETTING, "") };
        let key = Source::File(names.key.to_owned(), self.tls.key_file.clone());
        ClientFiles {
            identity: Source::file(names.cert, &self.tls.cert_file).map(|cert| (cert, key)),
            skips_verification: self.tls.insecure_skip_verify,
            ..ClientFiles::trusting(names.ca, &self.tls.ca_file)
        }
    }

    /// Adds the credentials and the configured headers to `request`. A value that is not ASCII is valid only as bytes.
    async fn authorize(&self, mut request: RequestBuilder) -> Result<RequestBuilder, ClientError> {
        if let Some(BasicAuth { username, password, password_file }) = &self.basic {
            request = request.basic_auth(username, Some(read_secret(password, password_file).await?.reveal()));
        } else if let Some(Authorization { scheme, credentials, credentials_file }) = &self.token {
            let scheme = if scheme.is_empty() { "Bearer" } else { scheme };
            let token = read_secret(credentials, credentials_file).await?;
            request = request.header(http::header::AUTHORIZATION, format!("{scheme} {}", token.reveal()).as_bytes());
        }
        Ok(self.headers.iter().fold(request, |request, (name, value)| request.header(name, value.reveal().as_bytes())))
    }
}

/// A client for one server.
pub(crate) struct Connection {
    auth: ClientAuth,
    timeout: Duration,
    client: Option<Client>,
}

impl Connection {
    /// Creates a client that waits at most `timeout` for each response.
    pub(crate) fn new(auth: ClientAuth, timeout: Duration) -> Self {
        Self { auth, timeout, client: None }
    }

    /// Sends the request that `request` builds.
    ///
    /// # Errors
    /// If there is no response, or it has no success status. After a failure that may be retried, the next request opens
    /// a new connection, which may reach another server. It also reloads the TLS files, which may have been rotated.
    pub(crate) async fn send(&mut self, request: impl Fn(&Client) -> RequestBuilder) -> Result<(), ClientError> {
        let limit = self.timeout;
        tokio::time::timeout(limit, self.exchange(request)).await.unwrap_or(Err(ClientError::Timeout(limit)))
    }

    async fn exchange(&mut self, request: impl Fn(&Client) -> RequestBuilder) -> Result<(), ClientError> {
        let client = match self.client.take() {
            Some(client) => client,
            None => self.auth.client().await?,
        };
        let response = self.auth.authorize(request(&client)).await?.send().await?;
        if !is_transient(response.status()) {
            self.client = Some(client);
        }
        check_status(response).await.map_err(ClientError::Rejected)
    }
}

/// Returns true if the server, or a proxy in front of it, may accept the same request later.
pub(crate) fn is_transient(status: StatusCode) -> bool {
    status.is_server_error() || matches!(status, StatusCode::TOO_MANY_REQUESTS | StatusCode::REQUEST_TIMEOUT)
}

/// Returns true if a redirect is safe to follow.
///
/// Only 307 and 308 preserve the method and body. After other redirects the POST would become a GET, which could
/// succeed without storing anything. Credentials must never leave TLS. Custom headers, which the client does not
/// recognise as credentials, must not leave the host either.
fn may_follow(redirect: &Attempt<'_>, has_secrets: bool) -> bool {
    let keeps_body = matches!(redirect.status(), StatusCode::TEMPORARY_REDIRECT | StatusCode::PERMANENT_REDIRECT);
    let Some(from) = redirect.previous().last() else { return false };
    let to = redirect.url();
    let safe = to.scheme() == "https" || from.scheme() != "https";
    keeps_body
        && safe
        && redirect.previous().len() <= REDIRECTS_MAX
        && (!has_secrets || from.host_str() == to.host_str())
}

fn is_reserved(header: &str) -> bool {
    RESERVED.iter().any(|name| header.eq_ignore_ascii_case(name))
}

/// Returns the content of `file` if one is configured, and `text` otherwise. The file is read every time because it may
/// be rotated.
async fn read_secret(text: &Secret, file: &Path) -> Result<Secret, ClientError> {
    if file.as_os_str().is_empty() {
        return Ok(text.clone());
    }
    Ok(Secret::new(String::from_utf8_lossy(&read(file).await?).trim()))
}

async fn read(path: &Path) -> Result<Vec<u8>, ClientError> {
    let unreadable = |reason| ClientError::File { location: path.display().to_string(), reason };
    tokio::fs::read(path).await.map_err(|error| unreadable(error.to_string()))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[tokio::test]
    async fn credentials_come_from_settings_and_files() {
        let (folder, client) = (tempfile::tempdir().unwrap(), Client::new());
        let file = folder.path().join("secret");
        let alertmanager = |config| ClientAuth::of_alertmanager(&serde_json::from_value(config).unwrap());
        let target = |config| ClientAuth::of_target(&serde_json::from_value(config).unwrap());
        for (auth, expect) in [
            (ClientAuth::default(), None),
            (alertmanager(json!({"credentials": "a"})), Some("Bearer a")),
            (alertmanager(json!({"credentials_file": file, "type": "Token"})), Some("Token current")),
            (alertmanager(json!({"basic_auth_username": "u", "basic_auth_password": "p"})), Some("Basic dTpw")),
            (target(json!({"authorization": {"credentials_file": file}})), Some("Bearer current")),
            (target(json!({"basic_auth": {"username": "u", "password": "p"}})), Some("Basic dTpw")),
            (target(json!({"basic_auth": {"username": "u", "password_file": file}})), Some("Basic dTpjdXJyZW50")),
        ] {
            // Written after `auth` was created, to show that every request reads the file.
            std::fs::write(&file, "current\n").unwrap();
            let request = auth.authorize(client.post("http://a")).await.unwrap().build().unwrap();
            std::fs::write(&file, "old").unwrap();
            let got = request.headers().get(http::header::AUTHORIZATION).map(|value| value.to_str().unwrap());
            assert_eq!(got, expect, "{auth:?}");
        }
        let (_socket, address) = crate::mock_server::closed_port();
        for url in [&*format!("http://user:hunter2@{address}/x"), "http://user:hunter2/@host/x"] {
            let mut connection = Connection::new(ClientAuth::default(), Duration::from_secs(10));
            let error = connection.send(|client| client.post(url)).await.unwrap_err().to_string();
            assert!(!error.contains("hunter2"), "{error}");
        }
        assert_eq!(target(json!({"headers": {"User-Agent": "x", "X-Key": "y"}})).headers.len(), 1);
        for text in ["결제", "größe", "😀 a"] {
            let auth = target(json!({"headers": {"Tags": text}, "authorization": {"credentials": text}}));
            let request = auth.authorize(client.post("http://a")).await.unwrap().build().unwrap();
            assert_eq!(request.headers()["tags"].as_bytes(), text.as_bytes());
            assert_eq!(request.headers()["authorization"].as_bytes(), format!("Bearer {text}").as_bytes());
        }
        let missing = target(json!({"basic_auth": {"username": "u", "password_file": "/nowhere"}}));
        let error = missing.authorize(client.post("http://a")).await.unwrap_err().to_string();
        assert!(error.starts_with("/nowhere: "), "{error}");
    }
}
