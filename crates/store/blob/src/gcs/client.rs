//! HTTP clients for Google Cloud Storage.

use bytes::Bytes;
use object_store::gcp::GcpCredentialProvider;
use reqwest::header::HeaderMap;
use reqwest::{RequestBuilder, StatusCode};
use serde::de::DeserializeOwned;

use super::GcsConfig;
use crate::transport::{chain_text, connection_error};
use crate::{Attempt, BlobError, OBJECT_BYTES_MAX, Pacer, Progress, remote};

/// Two HTTP clients with separate connections. That for writes also sends hedged reads.
#[derive(Clone)]
pub(super) struct Client {
    pub(super) reads: reqwest::Client,
    pub(super) writes: reqwest::Client,
    pub(super) pacer: Pacer,
    credentials: Option<GcpCredentialProvider>,
}

/// A response with its complete body.
pub(super) struct FullResponse {
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
}

impl Client {
    pub(super) fn new(config: &GcsConfig, pacer: Pacer) -> Result<Self, BlobError> {
        let fault = |e: &dyn std::error::Error| BlobError::Other { key: config.bucket.clone(), reason: chain_text(e) };
        let reads = config.tls.builder().build().map_err(|e| fault(&e))?;
        let writes = config.tls.builder().build().map_err(|e| fault(&e))?;
        Ok(Self { reads, writes, pacer, credentials: config.credentials().map_err(|e| fault(&e))? })
    }

    /// Adds a bearer token to `request`.
    pub(super) async fn authorized(&self, key: &str, request: RequestBuilder) -> Result<RequestBuilder, BlobError> {
        let Some(credentials) = &self.credentials else { return Ok(request) };
        let credential = credentials.get_credential().await.map_err(|e| remote::map_error(key, &e))?;
        Ok(if credential.bearer.is_empty() { request } else { request.bearer_auth(&credential.bearer) })
    }

    /// Sends `request` through the pacer. Its response has `bytes`, if that is known.
    pub(super) async fn read(
        &self,
        key: &str,
        bytes: Option<u64>,
        request: RequestBuilder,
    ) -> Result<FullResponse, BlobError> {
        let request = request.build().map_err(|e| BlobError::Other { key: key.to_owned(), reason: chain_text(&e) })?;
        let (client, owned_key) = (self.clone(), key.to_owned());
        let send = move |attempt, progress| {
            let (client, key) = (client.clone(), owned_key.clone());
            let http = if attempt == Attempt::First { &client.reads } else { &client.writes };
            let copy = RequestBuilder::from_parts(http.clone(), request.try_clone().expect("a read has no body"));
            async move { client.send(&key, copy, progress).await }
        };
        self.pacer.read(key, bytes, send).await
    }

    async fn send(&self, key: &str, request: RequestBuilder, progress: Progress) -> Result<FullResponse, BlobError> {
        let lost = |e: reqwest::Error| connection_error(key.to_owned(), chain_text(&e.without_url()));
        let mut response = self.authorized(key, request).await?.send().await.map_err(lost)?;
        progress.record();
        let (status, headers) = (response.status(), response.headers().clone());
        let mut body = Vec::with_capacity(response.content_length().unwrap_or(0).min(OBJECT_BYTES_MAX) as usize);
        while let Some(chunk) = response.chunk().await.map_err(lost)? {
            progress.receive(chunk.len());
            body.extend_from_slice(&chunk);
        }
        let response = FullResponse { status, headers, body: body.into() };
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
