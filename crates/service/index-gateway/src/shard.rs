//! One shard's view, and its catch-up with the positions that callers need.
//!
//! Reading the view takes a short lock and no I/O. Only one catch-up runs at a time, and each re-checks the view after
//! it gets the lock. A burst of queries with the same need thus fetches each footer once.

mod damage;

use std::{
    collections::BTreeMap,
    ops::{Range, RangeInclusive},
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use futures::{StreamExt, stream};
use parking_lot::RwLock;
use skald_blob::BlobError;
use skald_catalog::{
    Catalog, CatalogError, Entry, LogObject, LossRecord, MISSING_OBJECTS_MAX, RootCursor, Stored, View, keys,
};
use skald_model::{CommitVector, LogPosition, TenantId, Timestamp, Writer};
use skald_runtime::MonotonicClock;
use tokio::sync::{Mutex, mpsc};

use crate::{config::GatewayConfig, deletes::Deletes, metrics::GatewayMetrics};

/// Concurrent footer reads. Hides the bucket's latency and stays far below its limits.
const FOOTER_READS_MAX: usize = 16;

/// Root refreshes after a missing object before a read gives up. One is enough unless folds and garbage collection
/// run concurrently.
const REFRESHES_MAX: usize = 3;

/// The view of one shard, shared by all requests.
pub(crate) struct ShardReader {
    catalog: Catalog,
    clock: MonotonicClock,
    grace: Duration,
    /// Bytes of memory for directories of flushed objects.
    unfolded_bytes_max: u64,
    view: RwLock<View>,
    pub(crate) deletes: Deletes,
    cursor: Mutex<RootCursor>,
    catch_up_lock: Mutex<()>,
    usage_lock: Mutex<()>,
    /// Time at which the root was last confirmed to be the newest, in milliseconds of `clock`.
    confirmed_ms: AtomicU64,
    /// Time before which lost objects are not looked for again, likewise.
    next_recheck_ms: AtomicU64,
    reports: mpsc::Sender<LossRecord>,
    metrics: GatewayMetrics,
}

impl ShardReader {
    /// Reads the newest root and every log above it.
    pub(crate) async fn open(
        catalog: Catalog,
        clock: MonotonicClock,
        config: &GatewayConfig,
        reports: mpsc::Sender<LossRecord>,
        metrics: GatewayMetrics,
    ) -> Result<Self, CatalogError> {
        let GatewayConfig { grace, unfolded_bytes_max, .. } = *config;
        let writers = catalog.writers().await?;
        let mut cursor = RootCursor::new(catalog.clone(), clock.clone(), grace);
        let confirmed_ms = AtomicU64::new(clock.now().as_millis() as u64);
        let content = cursor.refresh().await?.clone();
        let deletes = Deletes::default();
        deletes.follow(&catalog, content.root()).await?;
        let reader = Self {
            catalog,
            clock,
            grace,
            unfolded_bytes_max,
            view: RwLock::new(View::new(content)),
            deletes,
            cursor: Mutex::new(cursor),
            catch_up_lock: Mutex::new(()),
            usage_lock: Mutex::new(()),
            confirmed_ms,
            next_recheck_ms: AtomicU64::new(0),
            reports,
            metrics,
        };
        reader.probe_logs(writers).await?;
        let root = reader.with_view(|view| view.root().clone());
        reader.cover(&reader.catalog.log_watermarks(&root).await?).await?;
        Ok(reader)
    }

    pub(crate) fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    /// Runs `read` on the current view.
    pub(crate) fn with_view<T>(&self, read: impl FnOnce(&View) -> T) -> T {
        read(&self.view.read())
    }

    /// Reads the left-out sections of `tenant` that may hold rows of `range`. Returns them with their view.
    pub(crate) async fn read_left_out(
        &self,
        tenant: &TenantId,
        range: &Range<Timestamp>,
    ) -> Result<(View, Vec<Entry>), CatalogError> {
        let mut refreshes = 0;
        loop {
            let view = self.with_view(View::clone);
            let objects = view.content().left_out(tenant, range).len() + view.left_out(range).len();
            self.metrics.left_out_reads.inc_by(objects as u64);
            match self.catalog.find_left_out(&view, tenant, range.clone()).await {
                Ok(entries) => return Ok((view, entries)),
                // An object that a newer root no longer needs may have been deleted.
                Err(
                    CatalogError::Blob(BlobError::NotFound { key } | BlobError::NotServed { key, .. })
                    | CatalogError::Missing { key }
                    | CatalogError::LostPage { key, .. }
                    | CatalogError::Segment { key, .. },
                ) if refreshes < REFRESHES_MAX => {
                    refreshes += 1;
                    self.refresh_root(view.root().generation).await?;
                    self.examine_flushed(&key).await?;
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Storage usage per tenant. Calls run one at a time, because each may walk the whole catalog and queries come
    /// first.
    pub(crate) async fn usage(
        &self,
        tenant: Option<&TenantId>,
        range: &Range<Timestamp>,
    ) -> Result<BTreeMap<TenantId, Stored>, CatalogError> {
        let _guard = self.usage_lock.lock().await;
        self.ensure_fresh().await?;
        self.catalog.usage(&self.with_view(View::clone), tenant, range).await
    }

    /// Adds a log object to the view.
    pub(crate) fn insert(&self, position: &LogPosition, object: LogObject) {
        let mut view = self.view.write();
        view.insert(&position.writer, position.seq, object);
        view.leave_out(self.unfolded_bytes_max);
        self.metrics.unfolded(view.unfolded_size());
    }

    /// Advances the view until it covers `need` and its root's objects cannot have been garbage-collected.
    /// Objects that neither exist nor are consumed by the newest root become lost positions.
    ///
    /// # Errors
    /// If the bucket fails, or lacks too many objects.
    pub(crate) async fn cover(&self, need: &CommitVector) -> Result<(), CatalogError> {
        self.ensure_fresh().await?;
        while !self.gaps(need).is_empty() {
            let _guard = self.catch_up_lock.lock().await;
            if self.fetch(need, 1).await?.is_empty() {
                continue;
            }
            // Most likely a newer root has consumed the object.
            self.probe_root().await?;
            let absent = self.fetch(need, MISSING_OBJECTS_MAX + 1).await?;
            if let Some(LogPosition { writer, seq }) = absent.get(MISSING_OBJECTS_MAX) {
                return Err(CatalogError::Missing { key: keys::log_key(writer, *seq) });
            }
            // The fetch may have found a SEAL before them.
            let attainable = self.with_view(|view| view.attainable(need));
            let missing: Vec<_> = absent.into_iter().filter(|at| at.seq <= attainable.get(&at.writer)).collect();
            if !missing.is_empty() {
                self.mark_missing(missing).await?;
            }
        }
        Ok(())
    }

    fn gaps(&self, need: &CommitVector) -> Vec<(Writer, RangeInclusive<u64>)> {
        self.with_view(|view| view.gaps(&view.attainable(need)))
    }

    /// Looks for a root newer than `generation`, unless another task has found one in the meantime.
    pub(crate) async fn refresh_root(&self, generation: u64) -> Result<(), CatalogError> {
        let mut cursor = self.cursor.lock().await;
        if self.with_view(|view| view.root().generation) > generation {
            return Ok(());
        }
        self.refresh(&mut cursor).await
    }

    /// Looks for a newer root unconditionally.
    pub(crate) async fn probe_root(&self) -> Result<(), CatalogError> {
        self.refresh(&mut *self.cursor.lock().await).await
    }

    /// Reads past the log watermarks of `writers` and of all writers in the view.
    pub(crate) async fn probe_logs(&self, mut writers: Vec<Writer>) -> Result<(), CatalogError> {
        let _guard = self.catch_up_lock.lock().await;
        writers.extend(self.with_view(View::writers));
        writers.sort();
        writers.dedup();
        let probes = stream::iter(writers).map(|writer| self.probe_log(writer)).buffer_unordered(FOOTER_READS_MAX);
        probes.fold(Ok(()), |all: Result<(), CatalogError>, one| async { all.and(one) }).await
    }

    async fn probe_log(&self, writer: Writer) -> Result<(), CatalogError> {
        while !self.with_view(|view| view.ended(&writer)) {
            let seq = self.with_view(|view| view.watermark(&writer)) + 1;
            if !self.read(&LogPosition { writer: writer.clone(), seq }).await? {
                break;
            }
        }
        Ok(())
    }

    /// Fetches the positions up to `need` that the view lacks. Returns those that do not exist, and stops at `limit` of
    /// them.
    async fn fetch(&self, need: &CommitVector, limit: usize) -> Result<Vec<LogPosition>, CatalogError> {
        let positions = self
            .gaps(need)
            .into_iter()
            .flat_map(|(writer, span)| span.map(move |seq| LogPosition { writer: writer.clone(), seq }));
        let unknown =
            positions.filter(|position| self.with_view(|view| !view.contains(&position.writer, position.seq)));
        let mut reads = stream::iter(unknown)
            .map(|position| async {
                self.metrics.footer_reads.inc();
                (self.read(&position).await, position)
            })
            .buffer_unordered(FOOTER_READS_MAX);
        let mut absent = Vec::new();
        while absent.len() < limit
            && let Some((exists, position)) = reads.next().await
        {
            if !exists? {
                absent.push(position);
            }
        }
        Ok(absent)
    }

    /// Refreshes a root that was last confirmed half the grace period ago, as it may reference deleted objects.
    async fn ensure_fresh(&self) -> Result<(), CatalogError> {
        if self.is_fresh() {
            return Ok(());
        }
        let mut cursor = self.cursor.lock().await;
        if self.is_fresh() {
            return Ok(());
        }
        self.refresh(&mut cursor).await
    }

    fn is_fresh(&self) -> bool {
        let now = self.clock.now().as_millis() as u64;
        now.saturating_sub(self.confirmed_ms.load(Ordering::Relaxed)) < self.grace.as_millis() as u64 / 2
    }

    async fn refresh(&self, cursor: &mut RootCursor) -> Result<(), CatalogError> {
        let now = self.clock.now().as_millis() as u64;
        self.metrics.root_refreshes.inc();
        let content = cursor.refresh().await?.clone();
        self.deletes.follow(&self.catalog, content.root()).await?;
        let mut view = self.view.write();
        view.install(content);
        self.metrics.unfolded(view.unfolded_size());
        self.metrics.generation.set(view.root().generation as i64);
        self.confirmed_ms.store(now, Ordering::Relaxed);
        Ok(())
    }
}
