//! Reads, listings and deletes of cloud backends, through the `object_store` crate. Uploads are in [`crate::upload`].

mod listing;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures::{StreamExt, TryStreamExt, stream};
use object_store::list::PaginatedListStore;
use object_store::path::Path as ObjectPath;
use object_store::{
    BackoffConfig, ClientOptions, GetOptions, GetRange, ObjectMeta, ObjectStore, ObjectStoreExt, RetryConfig,
};
use skald_runtime::Backoff;

use crate::hedge::{Attempt, Pace, Progress, hedged};
use crate::transport::{CONNECT_TIMEOUT, chain_text, connection_error};
use crate::{BlobError, BlobMeta, check_key};

/// A caller is waiting for each read. It is hedged if it hangs, and gets a few quick retries if it fails.
pub(crate) const READ_TIMEOUT: Duration = Duration::from_secs(15);
const READ_RETRIES_MAX: usize = 3;

/// Writes run in the background, and abandoning one costs more than waiting.
pub(crate) const WRITE_TIMEOUT: Duration = Duration::from_secs(90);
const WRITE_RETRIES_MAX: usize = 6;

/// Keys per page of a listing, which is S3's maximum.
pub(crate) const LIST_PAGE_KEYS_MAX: usize = 1000;

/// Error codes for an object in an archive class. S3 sends its code with 403, and Azure sends the others with 409.
const ARCHIVED_CODES: [&str; 3] = ["InvalidObjectState", "BlobArchived", "BlobBeingRehydrated"];

pub(crate) fn read_retry() -> RetryConfig {
    retry(READ_TIMEOUT, READ_RETRIES_MAX, Duration::from_millis(50), Duration::from_secs(1))
}

pub(crate) fn write_retry() -> RetryConfig {
    retry(WRITE_TIMEOUT, WRITE_RETRIES_MAX, Duration::from_millis(100), Duration::from_secs(5))
}

fn retry(retry_timeout: Duration, max_retries: usize, init_backoff: Duration, max_backoff: Duration) -> RetryConfig {
    RetryConfig { backoff: BackoffConfig { init_backoff, max_backoff, base: 2.0 }, max_retries, retry_timeout }
}

/// Options of the clients that `object_store` builds itself, to fetch credentials.
pub(crate) fn login_options(allow_http: bool) -> ClientOptions {
    ClientOptions::new().with_allow_http(allow_http).with_connect_timeout(CONNECT_TIMEOUT).with_timeout(READ_TIMEOUT)
}

/// A backoff whose mean delay doubles from `min` to `max`. Jitter spreads out processes that failed together.
#[allow(clippy::disallowed_methods, reason = "jitter between processes; no outcome depends on it")]
pub(crate) fn jittered_backoff(min: Duration, max: Duration) -> Backoff {
    // Jitter adds half of a delay on average.
    Backoff::new(min * 2 / 3, max * 2 / 3).with_jitter(rand::random())
}

/// A bucket with two clients: one with short timeouts for reads, and one with long timeouts for writes.
pub(crate) struct Remote {
    pub(crate) reads: Arc<dyn ObjectStore>,
    /// Also sends hedged reads, because it has separate connections.
    pub(crate) writes: Arc<dyn ObjectStore>,
    pub(crate) lister: Arc<dyn PaginatedListStore>,
    pace: Pace,
}

impl Remote {
    pub(crate) fn new(
        reads: Arc<dyn ObjectStore>,
        writes: Arc<dyn ObjectStore>,
        lister: Arc<dyn PaginatedListStore>,
    ) -> Self {
        Self { reads, writes, lister, pace: Pace::default() }
    }

    /// The client for an attempt to read.
    fn reader(&self, attempt: Attempt) -> Arc<dyn ObjectStore> {
        match attempt {
            Attempt::First => self.reads.clone(),
            Attempt::Second => self.writes.clone(),
        }
    }

    /// The bytes of `range`, or all, and the object's size.
    async fn fetch(&self, path: &ObjectPath, range: Option<GetRange>) -> object_store::Result<(Bytes, u64)> {
        let request = |attempt, progress| fetch(self.reader(attempt), path.clone(), range.clone(), progress);
        match &range {
            Some(GetRange::Bounded(range)) => self.pace.hedged(range.end - range.start, READ_TIMEOUT, request).await,
            _ => hedged(READ_TIMEOUT, request).await,
        }
    }

    pub(crate) async fn get(&self, key: &str) -> Result<Bytes, BlobError> {
        let path = object_path(key)?;
        let (bytes, _) = self.fetch(&path, None).await.map_err(|e| map_error(key, &e))?;
        Ok(bytes)
    }

    pub(crate) async fn get_range(&self, key: &str, range: Range<u64>) -> Result<Bytes, BlobError> {
        let path = object_path(key)?;
        if range.start == range.end {
            return Ok(Bytes::new());
        }
        let outside = || BlobError::InvalidRange { key: key.to_owned(), start: range.start, end: range.end };
        if range.start > range.end {
            return Err(outside());
        }
        let bytes = match self.fetch(&path, Some(GetRange::Bounded(range.clone()))).await {
            Ok((bytes, _)) => bytes,
            Err(e) if status_of(&e) == Some(416) || is_range_error(&e) => return Err(outside()),
            Err(e) => return Err(map_error(key, &e)),
        };
        // A range beyond the end returns fewer bytes, which the caller would misread.
        if bytes.len() as u64 == range.end - range.start { Ok(bytes) } else { Err(outside()) }
    }

    pub(crate) async fn get_suffix(&self, key: &str, len: u64) -> Result<(Bytes, u64), BlobError> {
        let path = object_path(key)?;
        let error = match self.fetch(&path, Some(GetRange::Suffix(len))).await {
            Ok(found) => return Ok(found),
            Err(error) => error,
        };
        // No range of an empty object is valid, and servers differ in how they say so.
        let is_about_range = status_of(&error) == Some(416) || chain_text(&error).to_lowercase().contains("range");
        match map_error(key, &error) {
            missing @ BlobError::NotFound { .. } => Err(missing),
            _ if is_about_range && self.head(key).await.is_ok_and(|meta| meta.size == 0) => Ok((Bytes::new(), 0)),
            error => Err(error),
        }
    }

    pub(crate) async fn head(&self, key: &str) -> Result<BlobMeta, BlobError> {
        let path = object_path(key)?;
        let request = |attempt, _| {
            let (client, path) = (self.reader(attempt), path.clone());
            async move { client.head(&path).await }
        };
        let meta = hedged(READ_TIMEOUT, request).await.map_err(|e| map_error(key, &e))?;
        Ok(blob_meta(meta))
    }

    pub(crate) async fn delete(&self, keys: &[String]) -> Result<(), BlobError> {
        let paths = keys.iter().map(|key| object_path(key)).collect::<Result<Vec<_>, _>>()?;
        let request = |_, progress: Progress| {
            let results = self.writes.delete_stream(stream::iter(paths.clone()).map(Ok).boxed());
            // Try all keys, even after a failure.
            results.fold(Ok(()), move |all, one| {
                progress.record();
                std::future::ready(match one {
                    Ok(_) | Err(object_store::Error::NotFound { .. }) => all,
                    // Garage lists a missing key among the failures of a batch.
                    Err(e) if chain_text(&e).contains("(code: NoSuchKey)") => all,
                    Err(e) => Err(e),
                })
            })
        };
        hedged(WRITE_TIMEOUT, request).await.map_err(|e| map_error(keys.first().map_or("", String::as_str), &e))
    }
}

/// Sends one request, and reports every received chunk to `progress`.
async fn fetch(
    client: Arc<dyn ObjectStore>,
    path: ObjectPath,
    range: Option<GetRange>,
    progress: Progress,
) -> object_store::Result<(Bytes, u64)> {
    let result = client.get_opts(&path, GetOptions { range, ..GetOptions::default() }).await?;
    progress.record();
    let (size, len) = (result.meta.size, result.range.end - result.range.start);
    let mut chunks = result.into_stream();
    let first = chunks.try_next().await?.unwrap_or_default();
    if first.len() as u64 == len {
        return Ok((first, size));
    }
    let mut bytes = BytesMut::with_capacity(usize::try_from(len).unwrap_or_default());
    bytes.extend_from_slice(&first);
    while let Some(chunk) = chunks.try_next().await? {
        progress.record();
        bytes.extend_from_slice(&chunk);
    }
    Ok((bytes.freeze(), size))
}

pub(crate) fn object_path(key: &str) -> Result<ObjectPath, BlobError> {
    check_key(key)?;
    let fault = |_| BlobError::InvalidKey { key: key.to_owned(), reason: "the client refuses it" };
    ObjectPath::parse(key).map_err(fault)
}

fn blob_meta(meta: ObjectMeta) -> BlobMeta {
    let modified_ms = meta.last_modified.timestamp_millis();
    BlobMeta { key: meta.location.into(), size: meta.size, modified_ms }
}

/// Maps an error of the client. Use it only for repeatable operations, because the result does not prove that a write
/// had no effect.
pub(crate) fn map_error(key: &str, error: &object_store::Error) -> BlobError {
    use object_store::Error as E;
    let key = key.to_owned();
    let reason = chain_text(error);
    match error {
        // A server that has started without its volume says nothing about the object.
        E::NotFound { .. } if reason.contains("NoSuchBucket") || reason.contains("ContainerNotFound") => {
            BlobError::Unavailable { key, reason }
        }
        E::NotFound { .. } => BlobError::NotFound { key },
        _ if ARCHIVED_CODES.iter().any(|code| reason.contains(code)) => BlobError::Archived { key },
        E::PermissionDenied { .. } | E::Unauthenticated { .. } => BlobError::Denied { key, reason },
        E::Generic { .. } => match status_of(error) {
            // The client recognises these statuses for reads and writes, but not for listings.
            Some(401 | 403) => BlobError::Denied { key, reason },
            Some(429) => BlobError::Throttled { key, reason },
            Some(503) if reason.contains("SlowDown") => BlobError::Throttled { key, reason },
            Some(400..=499) => BlobError::Other { key, reason },
            // The server returns whole objects instead of ranges, which is permanent.
            None if reason.contains("non-partial response") => BlobError::Other { key, reason },
            Some(_) => BlobError::Unavailable { key, reason },
            None => connection_error(key, reason),
        },
        _ => BlobError::Other { key, reason },
    }
}

/// The HTTP status of an error, parsed from its text because the client's type is private. The conformance suite would
/// detect a change of the format.
fn status_of(error: &object_store::Error) -> Option<u16> {
    let text = chain_text(error);
    let (_, rest) = text.split_once("status code: ")?;
    rest.get(..3)?.parse().ok()
}

/// Whether the client itself rejected a range that starts beyond the object's reported size.
fn is_range_error(error: &object_store::Error) -> bool {
    let text = chain_text(error);
    text.contains("starting at") && text.contains("bytes long")
}
