//! Seeded injection of realistic faults, for tests of the layers above.
//!
//! It rejects requests, loses responses after the work is done, and applies writes minutes late or twice. The same seed
//! and the same sequence of calls give the same faults.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use crate::{BlobError, BlobMeta, BlobStore, Operation};

/// Frequency of each fault, per thousand calls. The faults of creates are mutually exclusive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FaultPlan {
    /// Any call fails with `Unavailable` without effect.
    pub rejected: u32,
    /// A create takes effect, but returns `Ambiguous`.
    pub landed: u32,
    /// A create has no effect and returns `Ambiguous`.
    pub lost: u32,
    /// A create returns `Ambiguous` and takes effect only at [`FaultStore::land_late`].
    pub late: u32,
    /// A create succeeds, and is sent once more at [`FaultStore::land_late`].
    pub doubled: u32,
    /// A delete removes the first half of its keys and fails.
    pub torn: u32,
}

/// Awaited before each operation, so that tests can delay, reorder or count them.
type Hook = Arc<dyn Fn(Operation, &str) -> BoxFuture<'static, ()> + Send + Sync>;

/// A store that injects faults.
pub struct FaultStore {
    inner: Arc<dyn BlobStore>,
    state: Mutex<State>,
}

struct State {
    plan: FaultPlan,
    rng: SmallRng,
    reject_next: u64,
    is_full: bool,
    late: Vec<(String, Bytes)>,
    hook: Option<Hook>,
    errors: BTreeMap<String, BlobError>,
    read_errors: BTreeMap<String, BlobError>,
}

enum CreateFault {
    None,
    Landed,
    Lost,
    Late,
    Doubled,
}

impl FaultStore {
    /// Wraps `inner`. There are no faults until a plan is set.
    pub fn new(inner: Arc<dyn BlobStore>, seed: u64) -> FaultStore {
        let rng = SmallRng::seed_from_u64(seed);
        let state = State {
            plan: FaultPlan::default(),
            rng,
            reject_next: 0,
            is_full: false,
            late: Vec::new(),
            hook: None,
            errors: BTreeMap::new(),
            read_errors: BTreeMap::new(),
        };
        FaultStore { inner, state: Mutex::new(state) }
    }

    /// Sets the frequencies of random faults.
    pub fn set_plan(&self, plan: FaultPlan) {
        self.state.lock().plan = plan;
    }

    /// Makes the next `calls` calls fail with `Unavailable`; `u64::MAX` for all until further notice.
    pub fn reject_next(&self, calls: u64) {
        self.state.lock().reject_next = calls;
    }

    /// Makes all writes fail with `Full`, or work again.
    pub fn set_full(&self, is_full: bool) {
        self.state.lock().is_full = is_full;
    }

    /// Makes every call for `key` fail with `error`.
    pub fn set_error(&self, key: &str, error: BlobError) {
        self.state.lock().errors.insert(key.to_owned(), error);
    }

    /// Makes reads of the bytes of `key` fail with `error`, as after damage that the store has noticed. `None` ends
    /// that, and so does overwriting the object.
    pub fn set_read_error(&self, key: &str, error: Option<BlobError>) {
        let errors = &mut self.state.lock().read_errors;
        match error {
            Some(error) => errors.insert(key.to_owned(), error),
            None => errors.remove(key),
        };
    }

    /// Sets a hook to await before every operation.
    pub fn set_hook(&self, hook: impl Fn(Operation, &str) -> BoxFuture<'static, ()> + Send + Sync + 'static) {
        self.state.lock().hook = Some(Arc::new(hook));
    }

    /// Sends the late and doubled creates in order, and returns how many took effect.
    pub async fn land_late(&self) -> usize {
        let late = std::mem::take(&mut self.state.lock().late);
        let mut landed = 0;
        for (key, body) in late {
            landed += usize::from(self.inner.create(&key, body).await.is_ok());
        }
        landed
    }

    async fn before(&self, operation: Operation, key: &str) -> Result<(), BlobError> {
        let (hook, rejected) = {
            let mut state = self.state.lock();
            let forced = state.reject_next > 0;
            if forced && state.reject_next != u64::MAX {
                state.reject_next -= 1;
            }
            let rejected = state.plan.rejected;
            (state.hook.clone(), forced || state.rng.random_range(0..1000) < rejected)
        };
        if let Some(hook) = hook {
            hook(operation, key).await;
        }
        if rejected {
            return Err(BlobError::Unavailable { key: key.to_owned(), reason: "simulated".to_owned() });
        }
        if matches!(operation, Operation::Create | Operation::Put) && self.state.lock().is_full {
            return Err(BlobError::Full { key: key.to_owned(), reason: "simulated".to_owned() });
        }
        let state = self.state.lock();
        let is_read = matches!(operation, Operation::Get | Operation::GetRange | Operation::GetSuffix);
        let read_error = if is_read { state.read_errors.get(key) } else { None };
        state.errors.get(key).or(read_error).cloned().map_or(Ok(()), Err)
    }

    fn create_fault(&self) -> CreateFault {
        let mut state = self.state.lock();
        let plan = state.plan;
        let dice = state.rng.random_range(0..1000);
        let bounds = [plan.landed, plan.lost, plan.late, plan.doubled];
        let mut upto = 0;
        let hit = bounds.iter().position(|share| {
            upto += share;
            dice < upto
        });
        match hit {
            Some(0) => CreateFault::Landed,
            Some(1) => CreateFault::Lost,
            Some(2) => CreateFault::Late,
            Some(_) => CreateFault::Doubled,
            None => CreateFault::None,
        }
    }
}

#[async_trait]
impl BlobStore for FaultStore {
    async fn create(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.before(Operation::Create, key).await?;
        let ambiguous = || BlobError::Ambiguous { key: key.to_owned(), reason: "simulated".to_owned() };
        match self.create_fault() {
            CreateFault::None => self.inner.create(key, body).await,
            CreateFault::Lost => Err(ambiguous()),
            CreateFault::Landed => {
                // The caller never learns the outcome.
                let _ = self.inner.create(key, body).await;
                Err(ambiguous())
            }
            CreateFault::Late => {
                self.state.lock().late.push((key.to_owned(), body));
                Err(ambiguous())
            }
            CreateFault::Doubled => {
                let result = self.inner.create(key, body.clone()).await;
                self.state.lock().late.push((key.to_owned(), body));
                result
            }
        }
    }

    async fn create_from_file(&self, key: &str, file: &Path) -> Result<(), BlobError> {
        let read = tokio::fs::read(file).await;
        let body = read.map_err(|e| BlobError::Other { key: key.to_owned(), reason: e.to_string() })?;
        self.create(key, body.into()).await
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), BlobError> {
        self.before(Operation::Put, key).await?;
        self.set_read_error(key, None);
        self.inner.put(key, body).await
    }

    async fn get(&self, key: &str) -> Result<Bytes, BlobError> {
        self.before(Operation::Get, key).await?;
        self.inner.get(key).await
    }

    async fn get_range(&self, key: &str, range: Range<u64>) -> Result<Bytes, BlobError> {
        self.before(Operation::GetRange, key).await?;
        self.inner.get_range(key, range).await
    }

    async fn get_suffix(&self, key: &str, len: u64) -> Result<(Bytes, u64), BlobError> {
        self.before(Operation::GetSuffix, key).await?;
        self.inner.get_suffix(key, len).await
    }

    async fn head(&self, key: &str) -> Result<BlobMeta, BlobError> {
        self.before(Operation::Head, key).await?;
        self.inner.head(key).await
    }

    async fn list(&self, prefix: &str, start_after: Option<&str>, limit: usize) -> Result<Vec<BlobMeta>, BlobError> {
        self.before(Operation::List, prefix).await?;
        self.inner.list(prefix, start_after, limit).await
    }

    async fn delete(&self, keys: &[String]) -> Result<(), BlobError> {
        let first = keys.first().map_or("", String::as_str);
        self.before(Operation::Delete, first).await?;
        let torn = {
            let mut state = self.state.lock();
            state.plan.torn > 0 && state.rng.random_range(0..1000) < state.plan.torn
        };
        if !torn {
            return self.inner.delete(keys).await;
        }
        self.inner.delete(&keys[..keys.len().div_ceil(2)]).await?;
        Err(BlobError::Unavailable { key: first.to_owned(), reason: "simulated, half done".to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemoryStore;

    #[tokio::test]
    async fn each_fault_of_a_create() {
        // Plan, whether the call succeeds, whether the object exists at once, and after `land_late`.
        let every = FaultPlan::default();
        let table = [
            (every, true, true, true),
            (FaultPlan { rejected: 1000, ..every }, false, false, false),
            (FaultPlan { landed: 1000, ..every }, false, true, true),
            (FaultPlan { lost: 1000, ..every }, false, false, false),
            (FaultPlan { late: 1000, ..every }, false, false, true),
            (FaultPlan { doubled: 1000, ..every }, true, true, true),
        ];
        for (plan, ok, there, after) in table {
            let inner = Arc::new(MemoryStore::new());
            let store = FaultStore::new(inner.clone(), 1);
            store.set_plan(plan);
            let result = store.create("k", Bytes::from_static(b"v")).await;
            assert_eq!(result.is_ok(), ok, "{plan:?}");
            let ambiguous = matches!(result, Err(BlobError::Ambiguous { .. }));
            assert_eq!(ambiguous, !ok && plan.rejected == 0, "{plan:?}");
            assert_eq!(inner.get("k").await.is_ok(), there, "{plan:?}");
            store.land_late().await;
            assert_eq!(inner.get("k").await.is_ok(), after, "{plan:?}");
        }
    }

    #[tokio::test]
    async fn a_doubled_create_comes_back_after_a_delete() {
        let store = FaultStore::new(Arc::new(MemoryStore::new()), 1);
        store.set_plan(FaultPlan { doubled: 1000, ..FaultPlan::default() });
        store.create("k", Bytes::from_static(b"v")).await.unwrap();
        store.delete(&["k".to_owned()]).await.unwrap();
        assert_eq!(store.land_late().await, 1);
        assert!(store.get("k").await.is_ok());
    }

    #[tokio::test]
    async fn a_torn_delete_takes_half() {
        let store = FaultStore::new(Arc::new(MemoryStore::new()), 1);
        let keys = ["a", "b", "c"].map(str::to_owned);
        for key in &keys {
            store.put(key, Bytes::new()).await.unwrap();
        }
        store.set_plan(FaultPlan { torn: 1000, ..FaultPlan::default() });
        assert!(store.delete(&keys).await.unwrap_err().is_transient());
        assert_eq!(store.list("", None, 9).await.unwrap().len(), 1);
    }

    #[tokio::test]
    async fn refusals_are_counted_and_hooks_awaited() {
        let store = FaultStore::new(Arc::new(MemoryStore::new()), 1);
        let seen = Arc::new(Mutex::new(Vec::new()));
        let log = seen.clone();
        store.set_hook(move |operation, key| {
            log.lock().push((operation, key.to_owned()));
            Box::pin(std::future::ready(()))
        });
        store.reject_next(2);
        for rejected in [true, true, false] {
            assert_eq!(store.put("k", Bytes::new()).await.is_err(), rejected);
        }
        assert_eq!(*seen.lock(), vec![(Operation::Put, "k".to_owned()); 3]);
    }
}
