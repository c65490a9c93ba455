//! Tells an unreadable object from an unavailable store. No status does: both get 500, 503 or a broken connection.
//!
//! A read that keeps failing starts an `examination` of its key, which all reads of that key share. If other objects
//! are served meanwhile, they end with [`BlobError::NotServed`]. Otherwise they go on as if nothing had happened.

mod examination;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::pacer::Retries;
use crate::{BlobError, BlobMeta, BlobStore};
use examination::{Examination, Extent, Verdict, failure_of};

/// Retries of a read after which its key is examined.
const SUSPECT_AFTER_RETRIES: u32 = 3;
/// Time for which reads of an unreadable key get one request each, and no new examination.
const UNREADABLE_FOR: Duration = Duration::from_mins(1);
/// Time without examinations after one has not found its object at fault. They would add to the store's load.
const PAUSE: Duration = Duration::from_secs(2);
/// The store is at fault if more keys await their examination, or more are suspected and unreadable together.
const WAITING_KEYS_MAX: usize = 4;
const KEYS_MAX: usize = 16;

/// A store whose reads fail with [`BlobError::NotServed`] if the fault is with their object alone.
pub struct DiagnosingStore {
    inner: Arc<dyn BlobStore>,
    control_prefix: &'static str,
    suspects: Arc<Suspects>,
}

#[derive(Default)]
struct Suspects {
    keys: Mutex<BTreeMap<String, Suspect>>,
    /// The end of the last pause. The running examination holds the lock.
    turn: tokio::sync::Mutex<Option<Instant>>,
}

struct Suspect {
    /// The read that has failed.
    extent: Extent,
    verdict: Shared<BoxFuture<'static, Verdict>>,
    /// Ends the examination when a retry succeeds, as some do if the store limits the requests for one object.
    recovered: CancellationToken,
    unreadable_until: Option<Instant>,
}

impl DiagnosingStore {
    /// Wraps `inner`. An object without readable neighbours is compared with those below `control_prefix`.
    pub fn new(inner: Arc<dyn BlobStore>, control_prefix: &'static str) -> Self {
        Self { inner, control_prefix, suspects: Arc::default() }
    }

    async fn read<'a, T>(
        &self,
        key: &str,
        extent: Extent,
        request: impl Fn() -> BoxFuture<'a, Result<T, BlobError>>,
    ) -> Result<T, BlobError> {
        if !self.suspects.is_unreadable(key)
            && let Some(result) = self.read_unless_unreadable(key, &extent, &request).await
        {
            return result;
        }
        // The object may be back, or only another part of it may be broken.
        let result = Retries::Off.apply(request()).await;
        if let Some(reason) = failure_of(&result) {
            return Err(BlobError::NotServed { key: key.to_owned(), reason: reason.to_owned() });
        }
        self.suspects.served(key, &extent);
        result
    }

    /// Reads with the usual retries. Returns `None` if the key is found to be unreadable.
    async fn read_unless_unreadable<'a, T>(
        &self,
        key: &str,
        extent: &Extent,
        request: &impl Fn() -> BoxFuture<'a, Result<T, BlobError>>,
    ) -> Option<Result<T, BlobError>> {
        let (count, mut retries) = watch::channel(0);
        let read = Retries::Counted(count.clone()).apply(request());
        let found_unreadable = async {
            // The sender outlives this future.
            let _ = retries.wait_for(|&retries| retries >= SUSPECT_AFTER_RETRIES).await;
            while self.examine(key, extent).await != Verdict::Unreadable {
                // Only another failure is a reason to ask again.
                let _ = retries.changed().await;
            }
        };
        let result = tokio::select! {
            biased;
            result = read => result,
            () = found_unreadable => return None,
        };
        if failure_of(&result).is_none() {
            if *count.borrow() > 0 {
                self.suspects.recovered(key);
            }
            return Some(result);
        }
        match self.examine(key, extent).await {
            Verdict::Unreadable => None,
            Verdict::Readable => Some(request().await),
            Verdict::StoreFails => Some(result),
        }
    }

    /// Starts an examination of `key`, or joins one. It is a task, since a read that is not polled must hold up no other.
    fn examine(&self, key: &str, extent: &Extent) -> BoxFuture<'static, Verdict> {
        let mut keys = self.suspects.keys.lock();
        keys.retain(|_, suspect| suspect.unreadable_until.is_none_or(|until| Instant::now() < until));
        if let Some(suspect) = keys.get(key) {
            return suspect.verdict.clone().boxed();
        }
        if keys.len() == KEYS_MAX {
            return std::future::ready(Verdict::StoreFails).boxed();
        }
        let examination = Examination {
            store: self.inner.clone(),
            control_prefix: self.control_prefix,
            key: key.to_owned(),
            extent: extent.clone(),
        };
        let recovered = CancellationToken::new();
        let task = tokio::spawn(self.suspects.clone().examine_in_turn(examination, recovered.clone()));
        let verdict = task.map(|verdict| verdict.unwrap_or(Verdict::StoreFails)).boxed().shared();
        let suspect = Suspect { extent: extent.clone(), verdict: verdict.clone(), recovered, unreadable_until: None };
        keys.insert(key.to_owned(), suspect);
        verdict.boxed()
    }
}

impl Suspects {
    fn is_unreadable(&self, key: &str) -> bool {
        self.keys
            .lock()
            .get(key)
            .and_then(|suspect| suspect.unreadable_until)
            .is_some_and(|until| Instant::now() < until)
    }

    fn recovered(&self, key: &str) {
        if let Some(suspect) = self.keys.lock().get(key) {
            suspect.recovered.cancel();
        }
    }

    /// Forgets that `key` was unreadable, if `extent` includes what has failed.
    fn served(&self, key: &str, extent: &Extent) {
        let mut keys = self.keys.lock();
        let unreadable = keys.get(key).filter(|suspect| suspect.unreadable_until.is_some());
        if unreadable.is_some_and(|suspect| *extent == Extent::Whole || *extent == suspect.extent) {
            keys.remove(key);
        }
    }

    async fn examine_in_turn(self: Arc<Self>, examination: Examination, recovered: CancellationToken) -> Verdict {
        let mut paused_until = self.turn.lock().await;
        if paused_until.is_some_and(|until| Instant::now() < until) {
            return self.conclude(&examination.key, Verdict::StoreFails);
        }
        let verdict = recovered.run_until_cancelled(examination.run()).await;
        let verdict = self.conclude(&examination.key, verdict.unwrap_or(Verdict::StoreFails));
        *paused_until = (verdict != Verdict::Unreadable).then(|| Instant::now() + PAUSE);
        verdict
    }

    /// Weighs the `verdict` on `key` against what other reads have met meanwhile, and keeps it if it stands.
    fn conclude(&self, key: &str, verdict: Verdict) -> Verdict {
        let mut keys = self.keys.lock();
        let waiting = keys.values().filter(|suspect| suspect.unreadable_until.is_none()).count();
        let Some(suspect) = keys.remove(key) else { return verdict };
        if verdict != Verdict::Unreadable {
            return verdict;
        }
        if waiting > WAITING_KEYS_MAX {
            return Verdict::StoreFails;
        }
        keys.insert(key.to_owned(), Suspect { unreadable_until: Some(Instant::now() + UNREADABLE_FOR), ..suspect });
        verdict
    }
}

#[async_trait]
impl BlobStore for DiagnosingStore {
    async fn create(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.inner.create(key, body).await
    }

    async fn create_from_file(&self, key: &str, file: &Path) -> Result<(), BlobError> {
        self.inner.create_from_file(key, file).await
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.inner.put(key, body).await
    }

    async fn put_long_lived(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.inner.put_long_lived(key, body).await
    }

    async fn create_long_lived(&self, key: &str, file: &Path) -> Result<(), BlobError> {
        self.inner.create_long_lived(key, file).await
    }

    async fn get(&self, key: &str) -> Result<Bytes, BlobError> {
        self.read(key, Extent::Whole, || self.inner.get(key)).await
    }

    async fn get_range(&self, key: &str, range: Range<u64>) -> Result<Bytes, BlobError> {
        self.read(key, Extent::Range(range.clone()), || self.inner.get_range(key, range.clone())).await
    }

    async fn get_suffix(&self, key: &str, len: u64) -> Result<(Bytes, u64), BlobError> {
        self.read(key, Extent::Suffix(len), || self.inner.get_suffix(key, len)).await
    }

    async fn head(&self, key: &str) -> Result<BlobMeta, BlobError> {
        self.read(key, Extent::Metadata, || self.inner.head(key)).await
    }

    async fn list(&self, prefix: &str, start_after: Option<&str>, limit: usize) -> Result<Vec<BlobMeta>, BlobError> {
        self.inner.list(prefix, start_after, limit).await
    }

    async fn delete(&self, keys: &[String]) -> Result<(), BlobError> {
        self.inner.delete(keys).await
    }
}
