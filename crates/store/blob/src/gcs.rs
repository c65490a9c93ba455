//! Google Cloud Storage, through its JSON API. Emulators implement this API, and it is the only one with conditional
//! uploads in all of them. Credentials come from the `object_store` crate.
//!
//! Reference: <https://cloud.google.com/storage/docs/json_api/v1/objects>.

use std::ops::Range;
use std::path::Path;

use async_trait::async_trait;
use bytes::Bytes;
use futures::{StreamExt, stream};
use reqwest::header::{CONTENT_RANGE, CONTENT_TYPE, RANGE};
use reqwest::{Method, StatusCode, Url};
use serde::Deserialize;

use crate::remote::LIST_PAGE_KEYS_MAX;
use crate::upload::{self, Body, Mode, response_error};
use crate::{BlobError, BlobMeta, BlobStore, Pacer, check_key, check_prefix};

mod client;
mod config;

use client::{Client, FullResponse};
pub use config::{GcsConfig, GcsLogin};

/// Concurrent deletes. Each object takes one request.
const DELETES_MAX: usize = 16;

/// Metadata fields to request.
const META_FIELDS: &str = "name,size,updated";

/// A bucket on Google Cloud Storage.
pub struct GcsStore {
    client: Client,
    /// URL of the bucket's objects.
    objects: Url,
    /// URL for uploads.
    uploads: Url,
}

impl GcsStore {
    /// Creates the clients without sending a request.
    ///
    /// # Errors
    /// If the endpoint is not a URL, or the credentials cannot be read.
    pub fn new(config: &GcsConfig) -> Result<GcsStore, BlobError> {
        Self::paced(config, Pacer::default())
    }

    pub(crate) fn paced(config: &GcsConfig, pacer: Pacer) -> Result<GcsStore, BlobError> {
        // Endpoints for Google's own client, and so for Loki, include the path of the API.
        let endpoint = config.endpoint.trim_end_matches('/').trim_end_matches("/storage/v1");
        let url = |interface: &str| {
            let text = format!("{endpoint}/{interface}/b/{}/o", config.bucket);
            let fault = |reason| BlobError::Other { key: config.bucket.clone(), reason };
            Url::parse(&text).map_err(|e| fault(format!("{}: {e}", config.endpoint)))
        };
        let (objects, uploads) = (url("storage/v1")?, url("upload/storage/v1")?);
        Ok(GcsStore { client: Client::new(config, pacer)?, objects, uploads })
    }

    fn object(&self, key: &str) -> Result<Url, BlobError> {
        check_key(key)?;
        let mut url = self.objects.clone();
        if let Ok(mut segments) = url.path_segments_mut() {
            // One segment: the slashes of the key are escaped.
            segments.push(key);
        }
        Ok(url)
    }

    fn upload(&self, key: &str) -> Result<Url, BlobError> {
        check_key(key)?;
        let mut url = self.uploads.clone();
        url.query_pairs_mut().append_pair("uploadType", "media").append_pair("name", key);
        Ok(url)
    }

    /// Reads the object, or the given `range` of it, which has `bytes` if that is known.
    async fn read(&self, key: &str, range: Option<String>, bytes: Option<u64>) -> Result<FullResponse, BlobError> {
        let mut url = self.object(key)?;
        url.query_pairs_mut().append_pair("alt", "media");
        let mut request = self.client.reads.request(Method::GET, url);
        if let Some(range) = range {
            request = request.header(RANGE, range);
        }
        self.client.read(key, bytes, request).await
    }

    async fn write(&self, key: &str, body: &Body, mode: Mode) -> Result<(), BlobError> {
        let mut url = self.upload(key)?;
        if mode == Mode::Create {
            // Generation 0 matches only a missing object.
            url.query_pairs_mut().append_pair("ifGenerationMatch", "0");
        }
        let request = || {
            let request = self.client.writes.post(url.clone()).header(CONTENT_TYPE, "application/octet-stream");
            self.client.authorized(key, request)
        };
        upload::write(&self.client.pacer, key, body, mode, request, |response| {
            response_error(key, response, write_error)
        })
        .await
    }
}

/// Maps the response to a conditional upload. Only 429 guarantees that nothing happened.
fn write_error(key: &str, status: StatusCode, text: &str) -> BlobError {
    let (key, reason) = (key.to_owned(), format!("{status}: {text}"));
    match status.as_u16() {
        412 => BlobError::AlreadyExists { key },
        429 => BlobError::Throttled { key, reason },
        401 | 403 => BlobError::Denied { key, reason },
        // 409 is a conflict with a concurrent change of the same object.
        408 | 409 | 500.. => BlobError::Ambiguous { key, reason },
        _ => BlobError::Other { key, reason },
    }
}

/// An object as the service describes it.
#[derive(Deserialize)]
struct Object {
    name: String,
    size: String,
    updated: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Page {
    #[serde(default)]
    items: Vec<Object>,
    next_page_token: Option<String>,
}

impl Object {
    fn meta(self) -> Result<BlobMeta, BlobError> {
        match (self.size.parse(), self.updated.parse::<jiff::Timestamp>()) {
            (Ok(size), Ok(updated)) => Ok(BlobMeta { key: self.name, size, modified_ms: updated.as_millisecond() }),
            _ => Err(BlobError::Other { key: self.name, reason: format!("size {}, time {}", self.size, self.updated) }),
        }
    }
}

#[async_trait]
impl BlobStore for GcsStore {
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
        Ok(self.read(key, None, None).await?.success(key)?.body)
    }

    async fn get_range(&self, key: &str, range: Range<u64>) -> Result<Bytes, BlobError> {
        check_key(key)?;
        let outside = || BlobError::InvalidRange { key: key.to_owned(), start: range.start, end: range.end };
        if range.start >= range.end {
            return if range.start == range.end { Ok(Bytes::new()) } else { Err(outside()) };
        }
        let header = format!("bytes={}-{}", range.start, range.end - 1);
        let response = self.read(key, Some(header), Some(range.end - range.start)).await?;
        if response.status == StatusCode::RANGE_NOT_SATISFIABLE {
            return Err(outside());
        }
        let bytes = response.success(key)?.body;
        // A range beyond the end returns fewer bytes, which the caller would misread.
        if bytes.len() as u64 == range.end - range.start { Ok(bytes) } else { Err(outside()) }
    }

    async fn get_suffix(&self, key: &str, len: u64) -> Result<(Bytes, u64), BlobError> {
        let response = self.read(key, Some(format!("bytes=-{len}")), None).await?.success(key)?;
        if response.status == StatusCode::OK {
            // A server without suffix ranges returns the whole object.
            let size = response.body.len();
            return Ok((response.body.slice(size - size.min(usize::try_from(len).unwrap_or(size))..), size as u64));
        }
        let range = response.headers.get(CONTENT_RANGE).and_then(|range| range.to_str().ok());
        let size = range.and_then(|range| range.rsplit_once('/')?.1.parse().ok());
        let unknown = || BlobError::Other { key: key.to_owned(), reason: format!("no size in {range:?}") };
        Ok((response.body, size.ok_or_else(unknown)?))
    }

    async fn head(&self, key: &str) -> Result<BlobMeta, BlobError> {
        let mut url = self.object(key)?;
        url.query_pairs_mut().append_pair("fields", META_FIELDS);
        let response = self.client.read(key, None, self.client.reads.request(Method::GET, url)).await?;
        response.success(key)?.json::<Object>(key)?.meta()
    }

    async fn list(&self, prefix: &str, start_after: Option<&str>, limit: usize) -> Result<Vec<BlobMeta>, BlobError> {
        check_prefix(prefix)?;
        let error_key = if prefix.is_empty() { "/" } else { prefix };
        let mut found: Vec<BlobMeta> = Vec::new();
        let mut page_token = None;
        while found.len() < limit {
            let mut url = self.objects.clone();
            // One extra, because `startOffset` is inclusive.
            let keys = (limit - found.len()).saturating_add(1).min(LIST_PAGE_KEYS_MAX);
            let fields = format!("items({META_FIELDS}),nextPageToken");
            url.query_pairs_mut()
                .append_pair("prefix", prefix)
                .append_pair("maxResults", &keys.to_string())
                .append_pair("fields", &fields)
                .extend_pairs(start_after.map(|key| ("startOffset", key)))
                .extend_pairs(page_token.take().map(|token: String| ("pageToken", token)));
            let response = self.client.read(error_key, None, self.client.reads.request(Method::GET, url)).await?;
            let page: Page = response.listing(error_key)?.json(error_key)?;
            for object in page.items {
                // A name with a final slash marks a folder. Some emulators ignore the offset.
                if !object.name.ends_with('/') && start_after.is_none_or(|after| *object.name > *after) {
                    found.push(object.meta()?);
                }
            }
            page_token = page.next_page_token;
            if page_token.is_none() {
                break;
            }
        }
        if !found.is_sorted_by(|a, b| a.key < b.key) {
            let reason = "the bucket does not list in order of keys".to_owned();
            return Err(BlobError::Other { key: prefix.to_owned(), reason });
        }
        found.truncate(limit);
        Ok(found)
    }

    async fn delete(&self, keys: &[String]) -> Result<(), BlobError> {
        let urls =
            keys.iter().map(|key| Ok((key.clone(), self.object(key)?))).collect::<Result<Vec<_>, BlobError>>()?;
        let delete = |(key, url): (String, Url)| async move {
            let request = || self.client.authorized(&key, self.client.writes.delete(url.clone()));
            upload::delete(&self.client.pacer, &key, request, write_error).await
        };
        // Try all keys, even after a failure.
        let results = stream::iter(urls).map(delete).buffer_unordered(DELETES_MAX);
        results.fold(Ok(()), |all, one| async { all.and(one) }).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::StoreTls;

    #[test]
    fn an_endpoint_may_include_the_path_of_the_api() {
        for endpoint in ["http://gcs", "http://gcs/", "http://gcs/storage/v1/"] {
            let config = GcsConfig {
                bucket: "logs".into(),
                endpoint: endpoint.into(),
                login: GcsLogin::Anonymous,
                tls: StoreTls::default(),
            };
            let store = GcsStore::new(&config).unwrap();
            assert_eq!(store.objects.as_str(), "http://gcs/storage/v1/b/logs/o");
            assert_eq!(store.uploads.as_str(), "http://gcs/upload/storage/v1/b/logs/o");
        }
    }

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
            (412, "exists"),
            (409, "ambiguous"),
            (429, "throttled"),
            (500, "ambiguous"),
            (503, "ambiguous"),
            (408, "ambiguous"),
            (401, "denied"),
            (403, "denied"),
            (404, "other"),
            (400, "other"),
        ];
        for (status, expected) in table {
            let status = StatusCode::from_u16(status).unwrap();
            assert_eq!(name(&write_error("k", status, "")), expected, "{status}");
        }
    }
}
