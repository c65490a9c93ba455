//! Azure Blob Storage.
//!
//! Reads and listings use the `object_store` crate. Writes are PUTs signed here, for the reason given in
//! [`crate::upload`]. The service has no suffix ranges, so a suffix read first requests the object's size.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use futures::{StreamExt, stream};
use object_store::azure::{AzureAuthorizer, MicrosoftAzure, MicrosoftAzureBuilder};
use object_store::client::HttpRequestBody;
use object_store::path::Path as ObjectPath;
use reqwest::header::{CONTENT_LENGTH, IF_NONE_MATCH};
use reqwest::{StatusCode, Url};

use crate::remote::{self, Remote, object_path};
use crate::transport::chain_text;
use crate::upload::{self, Body, Mode, response_error};
use crate::{BlobError, BlobMeta, BlobStore, Pacer, check_key, renewal};

mod config;
mod lister;

pub use config::{AzureConfig, AzureLogin};

/// Concurrent deletes. Each object takes one request.
const DELETES_MAX: usize = 16;

/// A container of Azure Blob Storage.
pub struct AzureStore {
    remote: Remote,
    /// Source of credentials.
    client: Arc<MicrosoftAzure>,
    account: String,
    /// URL of the container.
    container: Url,
    http: reqwest::Client,
}

impl AzureStore {
    /// Creates the clients without sending a request.
    ///
    /// # Errors
    /// If the endpoint is not a URL, or the credentials are incomplete.
    pub fn new(config: &AzureConfig) -> Result<AzureStore, BlobError> {
        Self::paced(config, Pacer::default())
    }

    pub(crate) fn paced(config: &AzureConfig, pacer: Pacer) -> Result<AzureStore, BlobError> {
        let fault = |reason: String| BlobError::Other { key: config.container.clone(), reason };
        let container = format!("{}/{}", config.endpoint.trim_end_matches('/'), config.container);
        let container = Url::parse(&container).map_err(|e| fault(format!("{container}: {e}")))?;
        let build = |builder: MicrosoftAzureBuilder| builder.build().map(Arc::new).map_err(|e| fault(chain_text(&e)));
        let environment = MicrosoftAzureBuilder::from_env();
        let login = config.builder(&environment).with_retry(remote::login_retry());
        let login = build(login.with_client_options(remote::login_options(container.scheme() == "http")))?;
        let credentials = renewal::keeping_old(login.credentials().clone());
        let client = || {
            let builder =
                config.builder(&environment).with_credentials(credentials.clone()).with_retry(remote::no_retry());
            build(builder.with_http_connector(config.tls.connector().map_err(fault)?))
        };
        let reads = client()?;
        let writes = client()?;
        let http = config.tls.client().map_err(fault)?;
        let remote = Remote::new(reads.clone(), writes, Arc::new(lister::Lister(reads.clone())), pacer);
        Ok(AzureStore { remote, client: reads, account: config.account.clone(), container, http })
    }

    async fn write(&self, key: &str, body: &Body, mode: Mode) -> Result<(), BlobError> {
        let url = self.url(&object_path(key)?);
        let request = || {
            // The length is part of the signature.
            let request = http::Request::put(url.as_str()).header(CONTENT_LENGTH, body.len());
            let request = request.header("x-ms-blob-type", "BlockBlob");
            self.signed(key, if mode == Mode::Create { request.header(IF_NONE_MATCH, "*") } else { request })
        };
        upload::write(&self.remote.pacer, key, body, mode, request, |response| {
            response_error(key, response, write_error)
        })
        .await
    }

    /// Deletes one object. Some servers reject signatures on batch requests, and the client does not retry those.
    async fn delete_one(&self, key: &str) -> Result<(), BlobError> {
        let url = self.url(&object_path(key)?);
        let request = || self.signed(key, http::Request::delete(url.as_str()).header(CONTENT_LENGTH, 0));
        upload::delete(&self.remote.pacer, key, request, write_error).await
    }

    /// Adds authorization to `request`.
    async fn signed(&self, key: &str, request: http::request::Builder) -> Result<reqwest::RequestBuilder, BlobError> {
        let failed = |e: object_store::Error| remote::map_error(key, &e);
        let credential = self.client.credentials().get_credential().await.map_err(failed)?;
        let unfit = |e: http::Error| BlobError::Other { key: key.to_owned(), reason: e.to_string() };
        let mut request = request.body(HttpRequestBody::empty()).map_err(unfit)?;
        AzureAuthorizer::new(&credential, &self.account).try_authorize(&mut request).map_err(failed)?;
        let (signed, _) = request.into_parts();
        Ok(self.http.request(signed.method, signed.uri.to_string()).headers(signed.headers))
    }

    fn url(&self, path: &ObjectPath) -> Url {
        let mut url = self.container.clone();
        if let Ok(mut segments) = url.path_segments_mut() {
            segments.extend(path.parts());
        }
        url
    }
}

/// Maps the response to a conditional PUT, following Azure's "Blob service error codes". Only `ServerBusy` and 429
/// guarantee that nothing happened.
fn write_error(key: &str, status: StatusCode, text: &str) -> BlobError {
    let (key, reason) = (key.to_owned(), format!("{status}: {text}"));
    match status.as_u16() {
        409 if text.contains("BlobAlreadyExists") => BlobError::AlreadyExists { key },
        412 => BlobError::AlreadyExists { key },
        429 => BlobError::Throttled { key, reason },
        503 if text.contains("ServerBusy") => BlobError::Throttled { key, reason },
        401 | 403 => BlobError::Denied { key, reason },
        408 | 500.. => BlobError::Ambiguous { key, reason },
        // Such as a container that is missing or being deleted.
        _ => BlobError::Other { key, reason },
    }
}

#[async_trait]
impl BlobStore for AzureStore {
    async fn create(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.write(key, &Body::Bytes(body), Mode::Create).await
    }

    async fn create_from_file(&self, key: &str, file: &Path) -> Result<(), BlobError> {
        self.write(key, &Body::file(key, file).await?, Mode::Create).await
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.write(key, &Body::Bytes(body), Mode::Replace).await
    }

    async fn get(&self, key: &str) -> Result<Bytes, BlobError> {
        self.remote.get(key).await
    }

    async fn get_range(&self, key: &str, range: Range<u64>) -> Result<Bytes, BlobError> {
        self.remote.get_range(key, range).await
    }

    async fn get_suffix(&self, key: &str, len: u64) -> Result<(Bytes, u64), BlobError> {
        let size = self.remote.head(key).await?.size;
        Ok((self.remote.get_range(key, size.saturating_sub(len)..size).await?, size))
    }

    async fn head(&self, key: &str) -> Result<BlobMeta, BlobError> {
        self.remote.head(key).await
    }

    async fn list(&self, prefix: &str, start_after: Option<&str>, limit: usize) -> Result<Vec<BlobMeta>, BlobError> {
        self.remote.list(prefix, start_after, limit).await
    }

    async fn delete(&self, keys: &[String]) -> Result<(), BlobError> {
        keys.iter().try_for_each(|key| check_key(key))?;
        let delete = |key: String| async move { self.delete_one(&key).await };
        // Try all keys, even after a failure.
        let results = stream::iter(keys.to_vec()).map(delete).buffer_unordered(DELETES_MAX);
        results.fold(Ok(()), |all, one| async { all.and(one) }).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn responses_to_a_create() {
        let name = |e: &BlobError| match e {
            BlobError::AlreadyExists { .. } => "exists",
            BlobError::Ambiguous { .. } => "ambiguous",
            BlobError::Throttled { .. } => "throttled",
            BlobError::Denied { .. } => "denied",
            _ => "other",
        };
        let table = [
            (409, "<Code>BlobAlreadyExists</Code>", "exists"),
            (412, "<Code>ConditionNotMet</Code>", "exists"),
            (409, "<Code>ContainerBeingDeleted</Code>", "other"),
            (404, "<Code>ContainerNotFound</Code>", "other"),
            (400, "", "other"),
            (429, "", "throttled"),
            (503, "<Code>ServerBusy</Code>", "throttled"),
            (503, "", "ambiguous"),
            (500, "<Code>OperationTimedOut</Code>", "ambiguous"),
            (408, "", "ambiguous"),
            (401, "", "denied"),
            (403, "<Code>AuthenticationFailed</Code>", "denied"),
        ];
        for (status, text, expected) in table {
            let status = StatusCode::from_u16(status).unwrap();
            assert_eq!(name(&write_error("k", status, text)), expected, "{status} {text}");
        }
    }
}
