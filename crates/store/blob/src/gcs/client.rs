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
use crate::remote;
use crate::transport::{chain_text, connection_error};

/// Idle timeout of a read. After it, a retry is faster than waiting.
const READ_IDLE_TIMEOUT: Duration = Duration::from_secs(4);

/// Two HTTP clients: reads have an idle timeout, and writes do not.
pub(super) struct Client {
    pub(super) reads: reqwest::Client,
    pub(super) writes: reqwest::Client,
    credentials: Option<GcpCredentialProvider>,
}

/// A response with its complete body.
pub(super) struct FullResponse {
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
}

impl Client {
    pub(super) fn new(config: &GcsConfig) -> Result<Self, BlobError> {
        let fault = |e: &dyn std::error::Error| BlobError::Other { key: config.bucket.clone(), reason: chain_text(e) };
        let reads = config.tls.builder().read_timeout(READ_IDLE_TIMEOUT).build().map_err(|e| fault(&e))?;
        let writes = config.tls.builder().build().map_err(|e| fault(&e))?;
        Ok(Self { reads, writes, credentials: config.credentials().map_err(|e| fault(&e))? })
    }

    /// Adds a bearer token to `request`.
    pub(super) async fn authorized(&self, key: &str, request: RequestBuilder) -> Result<RequestBuilder, BlobError> {
        let Some(credentials) = &self.credentials else { return Ok(request) };
        let credential = credentials.get_credential().await.map_err(|e| remote::map_error(key, &e))?;
        Ok(if credential.bearer.is_empty() { request } else { request.bearer_auth(&credential.bearer) })
    }

    /// Sends `request`, and retries transient failures.
    pub(super) async fn read(&self, key: &str, request: RequestBuilder) -> Result<FullResponse, BlobError> {
        let retry = remote::read_retry();
        let deadline = Instant::now() + retry.retry_timeout;
        let mut backoff = remote::jittered_backoff(retry.backoff.init_backoff, retry.backoff.max_backoff);
        let mut tries = 0;
        loop {
            let copy = request.try_clone().expect("the body is in memory, so it can be sent again");
            let remaining = deadline.saturating_duration_since(Instant::now());
            let response = self.send(key, copy.timeout(remaining)).await;
            let delay = backoff.next_delay();
            match response {
                Err(e) if e.is_transient() && tries < retry.max_retries && Instant::now() + delay < deadline => {}
                other => return other,
            }
            tokio::time::sleep(delay).await;
            tries += 1;
        }
    }

    async fn send(&self, key: &str, request: RequestBuilder) -> Result<FullResponse, BlobError> {
        let lost = |e: reqwest::Error| connection_error(key.to_owned(), chain_text(&e.without_url()));
        let response = self.authorized(key, request).await?.send().await.map_err(lost)?;
        let (status, headers) = (response.status(), response.headers().clone());
        let response = FullResponse { status, headers, body: response.bytes().await.map_err(lost)? };
        match status.as_u16() {
            429 => Err(BlobError::Throttled { key: key.to_owned(), reason: response.error_text() }),
            408 | 500.. => Err(BlobError::Unavailable { key: key.to_owned(), reason: response.error_text() }),
            _ => Ok(response),
        }
    }
}

impl FullResponse {
    /// Passes a successful response through, and maps any other to an error.
    pub(super) fn success(self, key: &str) -> Result<Self, BlobError> {
        let key = key.to_owned();
        match self.status.as_u16() {
            200..=299 => Ok(self),
            404 => Err(BlobError::NotFound { key }),
            401 | 403 => Err(BlobError::Denied { key, reason: self.error_text() }),
            _ => Err(BlobError::Other { key, reason: self.error_text() }),
        }
    }

    /// Like `success`, for listings: a 404 means that the bucket is missing, not an object.
    pub(super) fn listing(self, key: &str) -> Result<Self, BlobError> {
        let error_text = self.error_text();
        self.success(key).map_err(|e| match e {
            BlobError::NotFound { key } => BlobError::Other { key, reason: error_text },
            other => other,
        })
    }

    pub(super) fn json<T: DeserializeOwned>(&self, key: &str) -> Result<T, BlobError> {
        let fault = |e: serde_json::Error| BlobError::Other { key: key.to_owned(), reason: e.to_string() };
        serde_json::from_slice(&self.body).map_err(fault)
    }

    /// The status and the start of the body.
    fn error_text(&self) -> String {
        /// Enough for the message in an error's JSON.
        const TEXT_BYTES_MAX: usize = 512;
        let text = &self.body[..self.body.len().min(TEXT_BYTES_MAX)];
        format!("{}: {}", self.status, String::from_utf8_lossy(text))
    }
}
