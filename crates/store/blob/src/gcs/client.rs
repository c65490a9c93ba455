//! HTTP clients for Google Cloud Storage, and retries of reads.

use std::time::Duration;

use bytes::Bytes;
use object_store::gcp::GcpCredentialProvider;
use reqwest::header::HeaderMap;
use reqwest::{RequestBuilder, StatusCode};
use serde::de::DeserializeOwned;
use tokio::time::Instant;

use super::GcsConfig;
use crate::BlobError;
use crate::remote::{self, CONNECT_TIMEOUT, chain_text};

/// Idle timeout of a read. After it, a retry is faster than waiting.
const READ_SILENCE_MAX: Duration = Duration::from_secs(4);

/// Two HTTP clients: reads have an idle timeout, and writes do not.
pub(super) struct Client {
    pub(super) reads: reqwest::Client,
    pub(super) writes: reqwest::Client,
    credentials: Option<GcpCredentialProvider>,
}

/// A response with its complete body.
pub(super) struct Answer {
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
}

impl Client {
    pub(super) fn new(config: &GcsConfig) -> Result<Self, BlobError> {
        let fault = |e: &dyn std::error::Error| BlobError::Other { key: config.bucket.clone(), reason: chain_text(e) };
        // With HTTP/2 a hedged request would share the connection of the one that hangs.
        let http = || reqwest::Client::builder().connect_timeout(CONNECT_TIMEOUT).http1_only().no_gzip();
        let reads = http().read_timeout(READ_SILENCE_MAX).build().map_err(|e| fault(&e))?;
        let writes = http().build().map_err(|e| fault(&e))?;
        Ok(Self { reads, writes, credentials: config.credentials().map_err(|e| fault(&e))? })
    }

    /// Adds a bearer token to `request`.
    pub(super) async fn authorized(&self, key: &str, request: RequestBuilder) -> Result<RequestBuilder, BlobError> {
        let Some(credentials) = &self.credentials else { return Ok(request) };
        let credential = credentials.get_credential().await.map_err(|e| remote::map_error(key, &e))?;
        Ok(if credential.bearer.is_empty() { request } else { request.bearer_auth(&credential.bearer) })
    }

    /// Sends `request`, and retries transient failures.
    #[allow(clippy::disallowed_methods, reason = "jitter between processes; no outcome depends on it")]
    pub(super) async fn read(&self, key: &str, request: RequestBuilder) -> Result<Answer, BlobError> {
        let (_, patience) = remote::read_options(false);
        let end = Instant::now() + patience.retry_timeout;
        let mut wait = patience.backoff.init_backoff;
        let mut tries = 0;
        loop {
            let copy = request.try_clone().expect("the body is in memory, so it can be sent again");
            let left = end.saturating_duration_since(Instant::now());
            let answer = self.send(key, copy.timeout(left)).await;
            let pause = wait.mul_f64(rand::random_range(0.5..1.5));
            match answer {
                Err(e) if e.is_transient() && tries < patience.max_retries && Instant::now() + pause < end => {}
                other => return other,
            }
            tokio::time::sleep(pause).await;
            tries += 1;
            wait = (wait * 2).min(patience.backoff.max_backoff);
        }
    }

    async fn send(&self, key: &str, request: RequestBuilder) -> Result<Answer, BlobError> {
        let lost =
            |e: reqwest::Error| BlobError::Unavailable { key: key.to_owned(), reason: chain_text(&e.without_url()) };
        let answer = self.authorized(key, request).await?.send().await.map_err(lost)?;
        let (status, headers) = (answer.status(), answer.headers().clone());
        let answer = Answer { status, headers, body: answer.bytes().await.map_err(lost)? };
        match status.as_u16() {
            429 => Err(BlobError::Throttled { key: key.to_owned(), reason: answer.words() }),
            408 | 500.. => Err(BlobError::Unavailable { key: key.to_owned(), reason: answer.words() }),
            _ => Ok(answer),
        }
    }
}

impl Answer {
    /// Passes a successful response through, and maps any other to an error.
    pub(super) fn success(self, key: &str) -> Result<Self, BlobError> {
        let key = key.to_owned();
        match self.status.as_u16() {
            200..=299 => Ok(self),
            404 => Err(BlobError::NotFound { key }),
            401 | 403 => Err(BlobError::Denied { key, reason: self.words() }),
            _ => Err(BlobError::Other { key, reason: self.words() }),
        }
    }

    /// Like `success`, for listings: a 404 means that the bucket is missing, not an object.
    pub(super) fn listing(self, key: &str) -> Result<Self, BlobError> {
        let words = self.words();
        self.success(key).map_err(|e| match e {
            BlobError::NotFound { key } => BlobError::Other { key, reason: words },
            other => other,
        })
    }

    pub(super) fn json<T: DeserializeOwned>(&self, key: &str) -> Result<T, BlobError> {
        let fault = |e: serde_json::Error| BlobError::Other { key: key.to_owned(), reason: e.to_string() };
        serde_json::from_slice(&self.body).map_err(fault)
    }

    /// The status and the start of the body.
    fn words(&self) -> String {
        /// Enough for the message in an error's JSON.
        const TEXT_BYTES_MAX: usize = 512;
        let text = &self.body[..self.body.len().min(TEXT_BYTES_MAX)];
        format!("{}: {}", self.status, String::from_utf8_lossy(text))
    }
}
