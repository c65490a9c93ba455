//! A cluster with a repository, and the faults that tests inject into both.

use std::{
    num::NonZeroUsize,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures::FutureExt;
use skald_blob::{BlobError, BlobStore, FaultStore, MemoryStore, Operation};
use skald_runtime::Clock;
use tokio::time::{Instant, advance, timeout};

use super::cluster::{Cluster, monotonic, unique};
use crate::{Created, Merged, Progress, Repository, Reuse, Selection, create, error::Result, merge, restore};

struct Silent;

impl Progress for Silent {
    fn begin(&self, _: &str, _: u64) {}
    fn advance(&self, _: u64) {}
    fn note(&self, _: &str) {}
}

pub(super) struct Site {
    pub(super) cluster: Cluster,
    /// The repository's bucket.
    pub(super) store: Arc<FaultStore>,
    pub(super) repository: Repository,
    /// Follows the test's paused time.
    clock: Clock,
}

impl Site {
    pub(super) fn new() -> Self {
        let start = Instant::now();
        let clock = Clock::new(move || start.elapsed().as_nanos() as i64);
        let store = Arc::new(FaultStore::new(Arc::new(MemoryStore::with_clock(clock.clone())), 2));
        let repository = Repository::new(store.clone(), NonZeroUsize::new(2).unwrap(), Arc::new(Silent));
        Self { cluster: Cluster::new(), store, repository, clock }
    }

    /// Takes a backup a second from now.
    pub(super) async fn try_create(&self, reuse: Reuse) -> Result<Created> {
        advance(Duration::from_secs(1)).await;
        create(&self.cluster.catalog, &self.repository, reuse, self.clock.clone(), monotonic(), unique()).await
    }

    pub(super) async fn create(&self) -> Created {
        self.try_create(Reuse::Listed).await.unwrap()
    }

    /// A new cluster from backup `id`.
    pub(super) async fn restored(&self, id: &str) -> Cluster {
        let cluster = Cluster::new();
        restore(&self.repository, id, &cluster.destination(), &[], false).await.unwrap();
        cluster
    }

    /// Restores from the newest backup into the site's cluster.
    pub(super) async fn merge(&self, selection: &Selection) -> Merged {
        let id = self.repository.resolve(None).await.unwrap();
        merge(&self.repository, &id, &self.cluster.destination(), selection).await.unwrap()
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Damage {
    Missing,
    Cut,
    Flipped,
    NotServed,
}

impl Damage {
    pub(super) const ALL: [Self; 4] = [Self::Missing, Self::Cut, Self::Flipped, Self::NotServed];

    pub(super) async fn apply(self, store: &FaultStore, key: &str) {
        let mut body = store.get(key).await.unwrap().to_vec();
        match self {
            Self::Missing => return store.delete(&[key.to_owned()]).await.unwrap(),
            Self::Cut => body.truncate(body.len() / 2),
            Self::Flipped => body[20] ^= 1,
            Self::NotServed => {
                let error = BlobError::NotServed { key: key.to_owned(), reason: "500".to_owned() };
                return store.set_read_error(key, Some(error));
            }
        }
        store.put(key, body.into()).await.unwrap();
    }
}

/// Runs `event` before one request to `store`: the one that follows `skipped` others that also pass `filter`.
pub(super) fn before_request(
    store: &FaultStore,
    skipped: usize,
    filter: fn(Operation, &str) -> bool,
    event: impl Future<Output = ()> + Send + 'static,
) {
    let events = Mutex::new((0..skipped).map(|_| None).chain([Some(event.boxed())]));
    store.set_hook(move |operation, key| {
        let event = filter(operation, key).then(|| events.lock().unwrap().next()).flatten().flatten();
        event.unwrap_or_else(|| async {}.boxed())
    });
}

/// Removes an event that has not happened.
pub(super) fn clear_events(store: &FaultStore) {
    store.set_hook(|_, _| async {}.boxed());
}

/// Kills `work` at a request to `store`. Returns false if it ended before.
pub(super) async fn is_killed_at(store: &FaultStore, request: usize, work: impl Future) -> bool {
    before_request(store, request, |_, _| true, std::future::pending());
    let is_killed = timeout(Duration::from_secs(3), work).await.is_err();
    clear_events(store);
    is_killed
}
