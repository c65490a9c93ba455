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

use crate::error::{NO_WRITE_QUORUM, no_write_quorum};
use crate::transport::{CONNECT_TIMEOUT, chain_text, connection_error};
use crate::upload::{self, Mode};
use crate::xml_error::error_text;
use crate::{Attempt, BlobError, BlobMeta, Pacer, Progress, check_key};

/// Time for fetching credentials, with a few quick retries.
pub(crate) const LOGIN_TIMEOUT: Duration = Duration::from_secs(15);
const LOGIN_RETRIES_MAX: usize = 3;

/// Time for deleting one batch of keys. That runs in the background, and abandoning it costs more than waiting.
const DELETE_TIMEOUT: Duration = Duration::from_secs(90);

/// The codes with which S3 and Azure mark a 503 as throttling.
const THROTTLED_CODES: [&str; 2] = ["SlowDown", "ServerBusy"];

/// Keys per page of a listing and per batch of deletes, which is S3's maximum.
pub(crate) const LIST_PAGE_KEYS_MAX: usize = 1000;

/// Error codes for an object in an archive class. S3 sends its code with 403, and Azure sends the others with 409.
const ARCHIVED_CODES: [&str; 3] = ["InvalidObjectState", "BlobArchived", "BlobBeingRehydrated"];

pub(crate) fn login_retry() -> RetryConfig {
    let backoff =
        BackoffConfig { init_backoff: Duration::from_millis(50), max_backoff: Duration::from_secs(1), base: 2.0 };
    RetryConfig { backoff, max_retries: LOGIN_RETRIES_MAX, retry_timeout: LOGIN_TIMEOUT }
}

/// The retries of `object_store` would go around the pacer.
pub(crate) fn no_retry() -> RetryConfig {
    RetryConfig { max_retries: 0, ..RetryConfig::default() }
}

/// Options of the clients that `object_store` builds itself, to fetch credentials.
pub(crate) fn login_options(allow_http: bool) -> ClientOptions {
    ClientOptions::new().with_allow_http(allow_http).with_connect_timeout(CONNECT_TIMEOUT).with_timeout(LOGIN_TIMEOUT)
}

/// A bucket with two clients.
pub(crate) struct Remote {
    pub(crate) reads: Arc<dyn ObjectStore>,
    /// Also sends hedged reads, because it has separate connections.
    pub(crate) writes: Arc<dyn ObjectStore>,
    pub(crate) lister: Arc<dyn PaginatedListStore>,
    pub(crate) pacer: Pacer,
}

impl Remote {
    pub(crate) fn new(
        reads: Arc<dyn ObjectStore>,
        writes: Arc<dyn ObjectStore>,
        lister: Arc<dyn PaginatedListStore>,
        pacer: Pacer,
    ) -> Self {
        Self { reads, writes, lister, pacer }
    }

    /// Returns a function that gives the client for an attempt to read.
    fn readers(&self) -> impl Fn(Attempt) -> Arc<dyn ObjectStore> + use<> {
        let (reads, writes) = (self.reads.clone(), self.writes.clone());
        move |attempt| match attempt {
            Attempt::First => reads.clone(),
            Attempt::Second => writes.clone(),
        }
    }

    /// The bytes of `range`, or all, and the object's size.
    async fn fetch(&self, key: &str, range: Option<GetRange>) -> Result<(Bytes, u64), BlobError> {
        let (path, reader) = (object_path(key)?, self.readers());
        let bytes = if let Some(GetRange::Bounded(range)) = &range { Some(range.end - range.start) } else { None };
        let request = move |attempt, progress| {
            let (client, path, range) = (reader(attempt), path.clone(), range.clone());
            async move {
                let result = fetch(client, &path, range.clone(), progress).await;
                result.map_err(|error| read_error(path.as_ref(), range, &error))
            }
        };
        self.pacer.read(key, bytes, request).await
    }

    pub(crate) async fn get(&self, key: &str) -> Result<Bytes, BlobError> {
        let (bytes, _) = self.fetch(key, None).await?;
        Ok(bytes)
    }

    pub(crate) async fn get_range(&self, key: &str, range: Range<u64>) -> Result<Bytes, BlobError> {
        check_key(key)?;
        if range.start == range.end {
            return Ok(Bytes::new());
        }
        let outside = || BlobError::InvalidRange { key: key.to_owned(), start: range.start, end: range.end };
        if range.start > range.end {
            return Err(outside());
        }
        let (bytes, _) = self.fetch(key, Some(GetRange::Bounded(range.clone()))).await?;
        // A range beyond the end returns fewer bytes, which the caller would misread.
        if bytes.len() as u64 == range.end - range.start { Ok(bytes) } else { Err(outside()) }
    }

    pub(crate) async fn get_suffix(&self, key: &str, len: u64) -> Result<(Bytes, u64), BlobError> {
        let result = self.fetch(key, Some(GetRange::Suffix(len))).await;
        // No range of an empty object is valid, and servers differ in how they say so.
        if let Err(BlobError::Other { reason, .. } | BlobError::Unavailable { reason, .. }) = &result
            && reason.to_lowercase().contains("range")
            && self.head(key).await.is_ok_and(|meta| meta.size == 0)
        {
            return Ok((Bytes::new(), 0));
        }
        result
    }

    pub(crate) async fn head(&self, key: &str) -> Result<BlobMeta, BlobError> {
        let (path, reader) = (object_path(key)?, self.readers());
        let request = move |attempt, _| {
            let (client, path) = (reader(attempt), path.clone());
            async move { client.head(&path).await.map_err(|error| head_error(path.as_ref(), &error)) }
        };
        self.pacer.read(key, None, request).await.map(blob_meta)
    }

    pub(crate) async fn delete(&self, keys: &[String]) -> Result<(), BlobError> {
        let paths = keys.iter().map(|key| object_path(key)).collect::<Result<Vec<_>, _>>()?;
        let mut result = Ok(());
        // Try all keys, even after a failure.
        for batch in paths.chunks(LIST_PAGE_KEYS_MAX) {
            let key = batch[0].as_ref();
            let deleted = upload::send(&self.pacer, key, Mode::Replace, Duration::ZERO, |_| self.delete_batch(batch));
            result = result.and(deleted.await);
        }
        result
    }

    /// Sends one request for the `paths`, of which there is at least one.
    async fn delete_batch(&self, paths: &[ObjectPath]) -> Result<(), BlobError> {
        let key = paths[0].as_ref();
        let results = self.writes.delete_stream(stream::iter(paths.to_vec()).map(Ok).boxed());
        let all = results.fold(Ok(()), |all, one| {
            std::future::ready(match one {
                Ok(_) | Err(object_store::Error::NotFound { .. }) => all,
                // Garage lists a missing key among the failures of a batch.
                Err(e) if chain_text(&e).contains("(code: NoSuchKey)") => all,
                // A policy's refusal is listed there too, and no retry fixes it.
                Err(e) if chain_text(&e).contains("(code: AccessDenied)") => {
                    Err(BlobError::Denied { key: key.to_owned(), reason: chain_text(&e) })
                }
                Err(e) => Err(map_error(key, &e)),
            })
        });
        let timed_out = |_| BlobError::Unavailable { key: key.to_owned(), reason: "no answer in time".to_owned() };
        tokio::time::timeout(DELETE_TIMEOUT, all).await.map_err(timed_out)?
    }
}

/// Sends one request, and reports every received chunk to `progress`.
async fn fetch(
    client: Arc<dyn ObjectStore>,
    path: &ObjectPath,
    range: Option<GetRange>,
    progress: Progress,
) -> object_store::Result<(Bytes, u64)> {
    let result = client.get_opts(path, GetOptions { range, ..GetOptions::default() }).await?;
    progress.record();
    let (size, len) = (result.meta.size, result.range.end - result.range.start);
    let mut chunks = result.into_stream();
    let first = chunks.try_next().await?.unwrap_or_default();
    progress.receive(first.len());
    if first.len() as u64 == len {
        return Ok((first, size));
    }
    let mut bytes = BytesMut::with_capacity(usize::try_from(len).unwrap_or_default());
    bytes.extend_from_slice(&first);
    while let Some(chunk) = chunks.try_next().await? {
        progress.receive(chunk.len());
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

fn read_error(key: &str, range: Option<GetRange>, error: &object_store::Error) -> BlobError {
    match range {
        Some(GetRange::Bounded(Range { start, end })) if status_of(error) == Some(416) || is_range_error(error) => {
            BlobError::InvalidRange { key: key.to_owned(), start, end }
        }
        _ => map_error(key, error),
    }
}

/// The response to a HEAD has no body that could tell throttling from an outage.
fn head_error(key: &str, error: &object_store::Error) -> BlobError {
    match status_of(error) {
        Some(503) => BlobError::Throttled { key: key.to_owned(), reason: chain_text(error) },
        _ => map_error(key, error),
    }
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
        E::PermissionDenied { .. } | E::Unauthenticated { .. } => {
            BlobError::Denied { key, reason: denial_text(reason) }
        }
        E::Generic { .. } => match status_of(error) {
            // The client does not recognise these statuses for every kind of request.
            Some(401 | 403) => BlobError::Denied { key, reason: denial_text(reason) },
            Some(408) => BlobError::Unavailable { key, reason },
            Some(429) => BlobError::Throttled { key, reason },
            Some(503) if reason.contains(NO_WRITE_QUORUM) => BlobError::Unavailable { key, reason: no_write_quorum() },
            Some(503) if THROTTLED_CODES.iter().any(|code| reason.contains(code)) => {
                BlobError::Throttled { key, reason }
            }
            Some(400..=499) => BlobError::Other { key, reason },
            // The server returns whole objects instead of ranges, which is permanent.
            None if reason.contains("non-partial response") => BlobError::Other { key, reason },
            Some(_) => BlobError::Unavailable { key, reason },
            None => connection_error(key, reason),
        },
        _ => BlobError::Other { key, reason },
    }
}

/// Reduces the client's text for a denied request to the address, the status, and the store's code and message.
fn denial_text(reason: String) -> String {
    let Some((request, response)) = reason.split_once("status code: ") else { return reason };
    let url = request.split([' ', '?']).find(|word| word.contains("://")).unwrap_or("the server");
    let (status, body) = response.split_once(": ").unwrap_or((response, ""));
    // Azure names the cause only in this element.
    let body = if body.contains("<AuthenticationErrorDetail>") { body.to_owned() } else { error_text(body) };
    format!("{url} responds with {status}: {body}")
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
