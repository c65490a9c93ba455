//! Checkpoints: how the history of a group reaches the ruler that runs it next.
//!
//! Groups read and write only the `table` in memory. In the background it is copied to the `bucket` and the local
//! `disk`, and from the `peers`. None of the three waits for another, and any one is enough to go on. A checkpoint
//! holds all groups, so the number of requests does not grow with them.

mod bucket;
mod disk;
mod format;
mod peers;
mod table;
#[cfg(test)]
mod tests;

use std::{collections::BTreeSet, path::PathBuf, sync::Arc, time::Duration};

use skald_blob::BlobStore;
use tokio::{
    sync::Mutex,
    time::{Instant, sleep, timeout},
};

use crate::{metrics::Metrics, rulers::Rulers, rules::GroupKey};
use bucket::Bucket;
use disk::Disk;
pub(crate) use format::encode;
pub(crate) use peers::PATH;
use peers::Peers;
use table::Changes;
pub(crate) use table::Table;

/// Shortest time between two checkpoints, however often alerts change.
const GAP_MIN: Duration = Duration::from_millis(500);

/// Large checkpoints lengthen that time, so that they take about this bandwidth.
const BYTES_PER_SECOND: f64 = 100e3;

/// Longest wait for other rulers when a group starts. The one that had the group may be frozen.
const PEERS_WAIT: Duration = Duration::from_millis(500);

/// Interval for asking the other rulers whether they have released a group.
const RELEASE_POLL: Duration = Duration::from_millis(250);

/// Longest delay of a shutdown by one checkpoint.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// The table and its copies.
pub(crate) struct Checkpoints {
    pub(crate) table: Arc<Table>,
    bucket: Bucket,
    disk: Disk,
    peers: Peers,
    bucket_read: SharedRead<bool>,
    peers_read: SharedRead<bool>,
    taken_read: SharedRead<Arc<BTreeSet<GroupKey>>>,
    released_read: SharedRead<()>,
    metrics: Metrics,
}

#[derive(Clone, Copy)]
enum Store {
    Bucket,
    Disk,
}

impl Checkpoints {
    /// Fills `table` from the checkpoint in `folder`.
    pub(crate) async fn open(
        table: Table,
        store: Arc<dyn BlobStore>,
        folder: PathBuf,
        rulers: Rulers,
        metrics: Metrics,
    ) -> Self {
        let table = Arc::new(table);
        Self {
            bucket: Bucket::new(store, Arc::clone(&table)),
            disk: Disk::open(folder, Arc::clone(&table)).await,
            peers: Peers::new(rulers, Arc::clone(&table)),
            bucket_read: SharedRead::default(),
            peers_read: SharedRead::default(),
            taken_read: SharedRead::default(),
            released_read: SharedRead::default(),
            table,
            metrics,
        }
    }

    /// Brings the table up to date. Returns false if a checkpoint in the bucket was unreadable.
    pub(crate) async fn refresh(&self) -> bool {
        let peers = self.peers_read.run(async { timeout(PEERS_WAIT, self.peers.read_all()).await.is_ok() });
        tokio::join!(self.bucket_read.run(self.read_bucket()), peers).0
    }

    /// Waits until no other ruler runs the group or sends for it, and merges what the last one has sent.
    pub(crate) async fn until_released(&self, key: &GroupKey) {
        while self.taken_read.run(async { Arc::new(self.peers.read_taken().await) }).await.contains(key) {
            sleep(RELEASE_POLL).await;
        }
        // A ruler that has left the ring meanwhile has saved its table first.
        let read = async { _ = tokio::join!(self.peers.read_healthy(), timeout(PEERS_WAIT, self.read_bucket())) };
        self.released_read.run(read).await;
    }

    /// Keeps all copies at most `period` behind, until the future is dropped.
    pub(crate) async fn run(&self, period: Duration) {
        // Groups whose rules are unreadable are known only from checkpoints.
        let first_read = async {
            while !self.refresh().await {
                sleep(period).await;
            }
        };
        let peers = async {
            loop {
                sleep(period).await;
                self.peers.read_news().await;
            }
        };
        tokio::join!(first_read, peers, self.keep_saving(Store::Bucket, period), self.keep_saving(Store::Disk, period));
    }

    /// Saves the table now, with a timeout.
    pub(crate) async fn flush(&self) {
        let saves = async { tokio::join!(self.save(Store::Bucket), self.save(Store::Disk)) };
        let has_changed = self.table.changes.borrow().all > 0;
        if has_changed && timeout(FLUSH_TIMEOUT, saves).await.is_err() {
            tracing::warn!(
                "timed out saving the final checkpoint of alert state; the next ruler may repeat some rule evaluations"
            );
        }
    }

    async fn keep_saving(&self, store: Store, period: Duration) {
        let mut changes = self.table.changes.subscribe();
        let mut saved = Changes::default();
        loop {
            drop(timeout(period, changes.wait_for(|changes| changes.urgent > saved.urgent)).await);
            let current = *changes.borrow();
            if current == saved {
                continue;
            }
            if matches!(store, Store::Bucket) {
                self.read_bucket().await;
            }
            let mut gap = period;
            if let Some(size) = self.save(store).await {
                saved = current;
                gap = Duration::from_secs_f64(size as f64 / BYTES_PER_SECOND).max(GAP_MIN).min(period);
            }
            sleep(gap).await;
        }
    }

    async fn read_bucket(&self) -> bool {
        let Err(error) = self.bucket.read().await else { return true };
        tracing::warn!(
            %error,
            "cannot read a checkpoint of alert state from the object store; retrying, and alerting continues"
        );
        self.metrics.checkpoint_failures.inc();
        false
    }

    /// Returns the size of the checkpoint, or `None` after a failure.
    async fn save(&self, store: Store) -> Option<usize> {
        let (place, saved) = match store {
            Store::Bucket => ("bucket", self.bucket.write().await),
            Store::Disk => ("disk", self.disk.write().await),
        };
        if let Err(error) = &saved {
            tracing::warn!(
                place, %error,
                "cannot write a checkpoint of alert state; retrying, and alerting continues with fewer copies of the \
                 state"
            );
            self.metrics.checkpoint_failures.inc();
        }
        saved.ok()
    }
}

/// Lets the groups that start together share a read. Holds the start and the result of the last one.
#[derive(Default)]
struct SharedRead<T>(Mutex<Option<(Instant, T)>>);

impl<T: Clone> SharedRead<T> {
    /// Runs `read`, unless another has begun since this call.
    async fn run(&self, read: impl Future<Output = T>) -> T {
        let called = Instant::now();
        let mut last = self.0.lock().await;
        if let Some((began, result)) = &*last
            && *began > called
        {
            return result.clone();
        }
        last.insert((Instant::now(), read.await)).1.clone()
    }
}
