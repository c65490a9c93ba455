//! Test fixture: a cluster whose bucket has a clock of its own, and can be damaged and filled.

use std::{
    sync::{
        Arc,
        atomic::{AtomicI64, AtomicU64, Ordering},
    },
    time::Duration,
};

use skald_blob::{BlobError, BlobStore, FaultStore, MemoryStore};
use skald_catalog::{Audit, GRACE, Loss, LossState, Repair, Step, check_object};
use skald_limits::LimitsTable;
use skald_retention::{Configured, RetentionRecord};
use skald_runtime::Clock;

use super::cluster::{Cluster, FIRST_PAGE_BYTE, NOW_MS};
use crate::Compactor;

pub(super) const ROOTS: &str = "cat/0/r/";
pub(super) const PAGES: &str = "cat/0/p/";
pub(super) const PAGE_COPIES: &str = "cat/0/q/";
pub(super) const ROOT_COPY: &str = "cluster/root/";

/// What happens to an object.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Harm {
    Delete,
    Cut,
    Flip,
}

pub(super) const HARMS: [Harm; 3] = [Harm::Delete, Harm::Cut, Harm::Flip];

pub(super) struct Site {
    pub(super) cluster: Cluster,
    pub(super) store: Arc<FaultStore>,
    /// The rows that [`Site::write`] has flushed.
    pub(super) written: Vec<String>,
    seq: u64,
    /// Seconds by which the bucket's clock is wrong.
    pub(super) clock_error: Arc<AtomicI64>,
}

impl Site {
    pub(super) fn new() -> Self {
        let seconds = Arc::new(AtomicU64::new(0));
        let elapsed = seconds.clone();
        let clock_error = Arc::new(AtomicI64::new(0));
        let error = clock_error.clone();
        let clock = Clock::new(move || {
            let seconds = elapsed.load(Ordering::Relaxed) as i64 + error.load(Ordering::Relaxed);
            (NOW_MS as i64 + seconds * 1000) * 1_000_000
        });
        let store = Arc::new(FaultStore::new(Arc::new(MemoryStore::with_clock(clock)), 0));
        let mut cluster = Cluster::on(store.clone());
        cluster.seconds = seconds;
        Self { cluster, store, written: Vec::new(), seq: 0, clock_error }
    }

    /// Flushes one new row at each timestamp.
    pub(super) async fn write(&mut self, timestamps: impl IntoIterator<Item = i64>) {
        let line = format!("line{}", self.seq + 1);
        self.write_lines(timestamps.into_iter().map(|at| (at, line.clone()))).await;
    }

    /// Flushes one new row for each timestamp and line.
    pub(super) async fn write_lines(&mut self, rows: impl IntoIterator<Item = (i64, String)>) {
        self.pass(Duration::from_secs(1));
        self.seq += 1;
        let lines: Vec<_> = rows.into_iter().map(|(at, line)| ("t", "x", at, 1, line)).collect();
        self.written.extend(lines.iter().map(|line| format!("t x {} {}", line.2, line.4)));
        self.written.sort();
        self.cluster.flush("a", self.seq, &lines).await;
    }

    /// Runs a round of a compactor that has just started.
    pub(super) async fn round(&self) -> Arc<Compactor> {
        let compactor = self.cluster.compactor();
        compactor.run_now().await.unwrap();
        compactor
    }

    /// Records the common limits as having held for a day, before any compactor has applied them.
    pub(super) async fn record_settings(&self) {
        let limits = LimitsTable::new(self.cluster.limits.lock().clone());
        let record = RetentionRecord::settled(&Configured::new(&limits, self.cluster.config.disk_percent));
        self.cluster.catalog.store_retention_record(&record.encode()).await.unwrap();
    }

    pub(super) fn pass(&self, time: Duration) {
        self.cluster.seconds.fetch_add(time.as_secs(), Ordering::Relaxed);
    }

    /// Runs a round, and another one after the grace period.
    pub(super) async fn settle(&self) {
        let compactor = self.round().await;
        self.pass(GRACE);
        compactor.run_now().await.unwrap();
    }

    /// The folded rows, sorted.
    pub(super) async fn rows(&self) -> Vec<String> {
        let mut rows = self.cluster.folded().await.concat();
        rows.sort();
        rows
    }

    pub(super) async fn keys(&self, prefix: &str) -> Vec<String> {
        self.cluster.catalog.list_all(prefix).await.unwrap().into_iter().map(|meta| meta.key).collect()
    }

    pub(super) async fn delete_all(&self, prefix: &str) {
        self.store.delete(&self.keys(prefix).await).await.unwrap();
    }

    pub(super) async fn harm(&self, key: &str, harm: Harm) {
        let mut body = self.store.get(key).await.unwrap().to_vec();
        match harm {
            Harm::Delete => return self.store.delete(&[key.to_owned()]).await.unwrap(),
            Harm::Cut => body.truncate(body.len() / 2),
            Harm::Flip if body.starts_with(b"SKLDSEG") => body[FIRST_PAGE_BYTE] ^= 0x20,
            // In a root, this is the generation.
            Harm::Flip => body[14] ^= 0x20,
        }
        self.store.put(key, body.into()).await.unwrap();
    }

    /// Makes the store stop serving `key`.
    pub(super) fn refuse(&self, key: &str) {
        self.store.set_read_error(key, Some(BlobError::NotServed { key: key.to_owned(), reason: "500".to_owned() }));
    }

    /// The states of all loss records.
    pub(super) async fn states(&self) -> Vec<LossState> {
        let records = self.cluster.catalog.losses(self.cluster.content().await.root()).await.unwrap();
        records.iter().map(|record| record.state).collect()
    }

    /// Audits the bucket and reads all live objects.
    pub(super) async fn verify(&self) -> Audit {
        let mut audit = self.cluster.catalog.audit(GRACE).await.unwrap();
        for live in &audit.live {
            let faults = check_object(live, &self.store.get(&live.key).await.unwrap()).faults;
            audit.losses.extend(faults.into_iter().map(|fault| Loss::of_object(live, fault)));
        }
        audit
    }

    pub(super) fn repairer(&self, spare_replicas: usize) -> Repair {
        let next_id = AtomicU64::new(1 << 32);
        Repair {
            catalog: self.cluster.catalog.clone(),
            clock: Clock::fixed(NOW_MS as i64 * 1_000_000),
            ids: Arc::new(move || next_id.fetch_add(1, Ordering::Relaxed).into()),
            spare_replicas,
            field_columns: true,
        }
    }

    /// Plans and applies a repair, and returns its steps.
    pub(super) async fn repair(&self, spare_replicas: usize) -> Vec<Step> {
        let repair = self.repairer(spare_replicas);
        let steps = repair.plan(&self.verify().await).await.unwrap();
        for step in &steps {
            repair.apply(step).await.unwrap();
        }
        steps
    }
}
