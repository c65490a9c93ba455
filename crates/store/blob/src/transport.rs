//! HTTP clients of the cloud backends: TLS and redirects.

use std::sync::Arc;
use std::time::Duration;

use object_store::ClientOptions;
use object_store::client::{HttpClient, HttpConnector};
use reqwest::{Client, ClientBuilder, StatusCode, redirect};
use rustls::ClientConfig;

use crate::BlobError;
use crate::resolver::{self, Resolver};

/// Buckets are nearby, so a connection that takes longer will not open. One that has timed out on a lost lookup must not
/// meet that lookup again.
pub(crate) const CONNECT_TIMEOUT: Duration = resolver::SHARED_FOR;

/// Idle timeout of pooled connections. It closes them before servers or middleboxes silently drop them, which would
/// make a request hang.
const IDLE_MAX: Duration = Duration::from_secs(30);

/// Redirects that one request may follow.
const REDIRECTS_MAX: usize = 3;

/// The words with which `skald-tls` begins the reason for refusing a server.
const REFUSED_CERTIFICATE: &str = "the server's certificate is refused";

/// The TLS configuration of a store's connections. The default is that of the HTTP library.
#[derive(Clone, Debug, Default)]
pub struct StoreTls(Option<Arc<ClientConfig>>);

impl StoreTls {
    /// Uses `config`, with HTTP/1.1 as its only protocol.
    pub fn new(mut config: ClientConfig) -> Self {
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Self(Some(Arc::new(config)))
    }

    /// The settings that all clients of a store share.
    pub(crate) fn builder(&self) -> ClientBuilder {
        let builder = Client::builder()
            .user_agent(concat!("skald/", env!("CARGO_PKG_VERSION")))
            .connect_timeout(CONNECT_TIMEOUT)
            .pool_idle_timeout(IDLE_MAX)
            .redirect(redirect::Policy::custom(follow))
            .dns_resolver(Arc::new(Resolver::system()))
            // One connection per request, so that neither a large response nor one that hangs blocks others.
            .http1_only()
            .no_gzip();
        match &self.0 {
            Some(config) => builder.tls_backend_preconfigured(ClientConfig::clone(config)),
            None => builder,
        }
    }

    /// A client whose requests bring their own timeouts.
    pub(crate) fn client(&self) -> Result<Client, String> {
        self.builder().build().map_err(|e| chain_text(&e))
    }

    /// A client for `object_store`. Its callers watch the progress of each request.
    pub(crate) fn connector(&self) -> Result<Connector, String> {
        Connector::new(self.builder())
    }
}

/// Configurations cannot be compared, so only clones are equal.
impl PartialEq for StoreTls {
    fn eq(&self, other: &Self) -> bool {
        self.0.as_ref().map(Arc::as_ptr) == other.0.as_ref().map(Arc::as_ptr)
    }
}

impl Eq for StoreTls {}

/// The error of a request that got no response and had no effect. A refused certificate is final, so that tools report
/// it at once.
pub(crate) fn connection_error(key: String, reason: String) -> BlobError {
    match reason.contains(REFUSED_CERTIFICATE) {
        true => BlobError::Other { key, reason },
        false => BlobError::Unavailable { key, reason },
    }
}

/// Whether the `reason` of an error says that no connection was made, so that the store had no work with the request.
pub(crate) fn is_unconnected(reason: &str) -> bool {
    reason.contains("client error (Connect)")
}

/// Follows only redirects that keep the method. Others turn a PUT into a GET, whose success proves nothing about the
/// write.
fn follow(attempt: redirect::Attempt<'_>) -> redirect::Action {
    let same_method = matches!(attempt.status(), StatusCode::TEMPORARY_REDIRECT | StatusCode::PERMANENT_REDIRECT);
    if same_method && attempt.previous().len() <= REDIRECTS_MAX { attempt.follow() } else { attempt.stop() }
}

/// Passes a prebuilt client to `object_store`, whose options take no TLS configuration.
#[derive(Debug)]
pub(crate) struct Connector(Client);

impl Connector {
    pub(crate) fn new(client: ClientBuilder) -> Result<Self, String> {
        client.build().map(Self).map_err(|e| chain_text(&e))
    }
}

impl HttpConnector for Connector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.0.clone()))
    }
}

/// The text of an error and its causes.
pub(crate) fn chain_text(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        let cause_text = cause.to_string();
        if !text.contains(&cause_text) {
            text.push_str(": ");
            text.push_str(&cause_text);
        }
        source = cause.source();
    }
    text
}
