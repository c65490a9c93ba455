//! The contract of a bucket.

use std::ops::Range;
use std::path::Path;

use async_trait::async_trait;
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};

use crate::ranges::{join_ranges, slice_joined};
use crate::{BlobError, RANGE_JOIN_BYTES_MAX, RANGE_JOIN_GAP_BYTES};

/// Maximum size of an object. It must fit one conditional PUT, which rules out multipart uploads. Beyond some hundred
/// megabytes, a request takes too long to repeat after a broken connection.
pub const OBJECT_BYTES_MAX: u64 = 128 << 20;

pub(crate) fn check_size(key: &str, bytes: u64) -> Result<(), BlobError> {
    if bytes > OBJECT_BYTES_MAX { Err(BlobError::TooLarge { key: key.to_owned(), bytes }) } else { Ok(()) }
}

/// Concurrent range requests per call: enough to hide the bucket's latency, and few enough that one query does not take
/// every connection.
const RANGE_REQUESTS_MAX: usize = 8;

/// A bucket of immutable objects under `/`-separated keys (see [`crate::check_key`]).
///
/// Guarantees of every implementation, checked by `tests/conformance`:
///
/// 1. `create` is atomic: of any number of concurrent creates of one key at most one succeeds, and
///    a reader sees either no object or the whole one.
/// 2. A `create`, `put` or `delete` that returned `Ok` survives any crash.
/// 3. After a write returned `Ok`, every `get`, `head` and `list` sees it.
/// 4. `list` is sorted by the bytes of the keys, so a complemented number in the key lists the
///    newest first.
/// 5. A call whose future is dropped may still happen, then or later.
/// 6. Errors are precise: only [`BlobError::Ambiguous`] means that a write may
///    have happened.
#[async_trait]
pub trait BlobStore: Send + Sync + 'static {
    /// Creates the object. Fails with `AlreadyExists` if the key exists. After `Ambiguous` the outcome is unknown, so
    /// read the key and compare. Bodies over [`OBJECT_BYTES_MAX`] are rejected.
    async fn create(&self, key: &str, body: Bytes) -> Result<(), BlobError>;

    /// Like `create`, with the content of a local file. The file must never change again, because the backend may keep
    /// a link to it. The caller may unlink it as soon as this returns. Backends stream the file if they can.
    async fn create_from_file(&self, key: &str, file: &Path) -> Result<(), BlobError>;

    /// Writes the object even if the key exists, and retries transient errors. Use it for content that is the same for
    /// all writers.
    async fn put(&self, key: &str, body: Bytes) -> Result<(), BlobError>;

    /// Like `put`, for an object that is expected to stay for weeks. Only such objects get the configured storage
    /// class, because the cheaper classes bill a minimum duration.
    async fn put_long_lived(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.put(key, body).await
    }

    /// Like `create_from_file`, with the storage class of [`BlobStore::put_long_lived`].
    async fn create_long_lived(&self, key: &str, file: &Path) -> Result<(), BlobError> {
        self.create_from_file(key, file).await
    }

    /// The whole object.
    async fn get(&self, key: &str) -> Result<Bytes, BlobError>;

    /// Exactly this range of the object. Fails with `InvalidRange` if the object is shorter.
    async fn get_range(&self, key: &str, range: Range<u64>) -> Result<Bytes, BlobError>;

    /// Several ranges of one object, in the given order. Nearby ranges share a request; see [`join_ranges`].
    async fn get_ranges(&self, key: &str, ranges: &[Range<u64>]) -> Result<Vec<Bytes>, BlobError> {
        let joined = join_ranges(ranges, RANGE_JOIN_GAP_BYTES, RANGE_JOIN_BYTES_MAX);
        let parts: Vec<Bytes> = stream::iter(joined.iter().cloned())
            .map(|range| self.get_range(key, range))
            .buffered(RANGE_REQUESTS_MAX)
            .try_collect()
            .await?;
        Ok(slice_joined(ranges, &joined, &parts))
    }

    /// The last `len` bytes of the object, or all of a shorter one, and the object's size in bytes.
    async fn get_suffix(&self, key: &str, len: u64) -> Result<(Bytes, u64), BlobError>;

    /// Size and age of the object.
    async fn head(&self, key: &str) -> Result<BlobMeta, BlobError>;

    /// The first `limit` objects under `prefix` (empty, or ending in `/`) whose keys are greater
    /// than `start_after`, sorted by key. Fewer than `limit` means that there are no more.
    ///
    /// Servers disagree on whether the folder `a/` or `a-1/` comes first, so paging with `start_after` across such
    /// folders can skip objects. A `limit` of `usize::MAX` lists everything on every server. The marker of an empty
    /// folder may appear as an empty object. `start_after` must not be the name of a folder, which SeaweedFS would skip.
    async fn list(&self, prefix: &str, start_after: Option<&str>, limit: usize) -> Result<Vec<BlobMeta>, BlobError>;

    /// Deletes the objects, ignoring missing ones. After an error, any of them may have been deleted.
    /// In a filesystem store, a key that names an empty directory removes it.
    async fn delete(&self, keys: &[String]) -> Result<(), BlobError>;
}

/// Metadata of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlobMeta {
    /// Its key.
    pub key: String,
    /// Its size in bytes.
    pub size: u64,
    /// Time of the write in milliseconds since the epoch, by the store's clock rather than the local one.
    pub modified_ms: i64,
}
