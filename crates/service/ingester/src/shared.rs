//! State shared by the write path, the read path and replay, with the admission control for pushes and queries.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use parking_lot::Mutex;
use skald_config::LimitsHandle;
use skald_memory::Part;
use skald_model::{StreamBatch, TenantId};
use skald_ring::{INGESTER_RING, RingConfig, RingView, Rings};
use skald_runtime::Clock;
use skald_wal::{Wal, WalDir};
use skald_wire::RpcError;
use tokio::{
    sync::{Notify, OwnedSemaphorePermit, RwLock, Semaphore},
    time::timeout,
};

use crate::{
    arrivals::Arrivals,
    dedup::RecentPushes,
    integrity::Integrity,
    listeners::Listeners,
    metrics::Metrics,
    replication::Replication,
    sections::Sections,
    settings::Settings,
    streams::{StreamLimit, Streams},
    tables::Tables,
    tenant_list::TenantList,
    wal_handle::WalHandle,
};

/// Size at which a new WAL file is started. Replay reads each file into memory as a whole.
const WAL_FILE_BYTES: u64 = 16 << 20;
/// Limit on the encoded bytes of pushes in flight; more would only queue for the WAL. A larger push runs alone.
const PUSH_BYTES_MAX: usize = 64 << 20;
/// Time that a push waits for memory before it is rejected. Shorter than the distributor's timeout.
const PUSH_WAIT: Duration = Duration::from_secs(4);
/// Minimum size of a memtable that is flushed early while other memtables wait for the bucket.
const EARLY_BYTES_MIN: u64 = 1 << 20;
/// Maximum number of running queries. A query that is waiting for its caller does not count.
const QUERIES_MAX: usize = 32;

/// State shared by the parts of an ingester.
pub(crate) struct Shared {
    pub(crate) settings: Settings,
    pub(crate) tables: Arc<Tables>,
    pub(crate) sections: Arc<Sections>,
    pub(crate) dir: Arc<WalDir>,
    pub(crate) integrity: Arc<Integrity>,
    pub(crate) replication: Arc<Replication>,
    pub(crate) pushes: RecentPushes,
    pub(crate) streams: Streams,
    pub(crate) arrivals: Arrivals,
    pub(crate) tenant_list: TenantList,
    pub(crate) tails: Listeners,
    pub(crate) limits: LimitsHandle,
    pub(crate) ring: RingConfig,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) clock: Clock,
    /// False once shutdown has begun. Every push holds a read lock until it ends.
    pub(crate) accepts_pushes: RwLock<bool>,
    wal: Arc<WalHandle>,
    pub(crate) disk_full: AtomicBool,
    /// Whether a write to the WAL has lately found no space. A quota, or a lack of inodes, shows only in this way.
    pub(crate) wal_lacks_space: AtomicBool,
    /// Whether a burst could fill the disk between two ticks. Each push then notifies `disk_check`.
    pub(crate) disk_tight: AtomicBool,
    pub(crate) disk_check: Notify,
    /// The ring as of the last tick.
    pub(crate) ring_view: Mutex<Arc<RingView>>,
    instance_id: Arc<str>,
    push_permits: Semaphore,
    pub(crate) query_permits: Arc<Semaphore>,
}

impl Shared {
    /// Creates the state. `tables` must be empty.
    pub(crate) fn new(
        settings: Settings,
        dir: Arc<WalDir>,
        tables: Tables,
        limits: LimitsHandle,
        ring: RingConfig,
        integrity: Arc<Integrity>,
        instance_id: &str,
    ) -> Self {
        let metrics = integrity.metrics.clone();
        let (tables, wal) = (Arc::new(tables), Arc::<WalHandle>::default());
        let replication =
            Replication::new(instance_id, &settings, ring, tables.clone(), dir.clone(), wal.clone(), integrity.clone());
        Self {
            tails: Listeners::new(tables.memory.clone(), metrics.clone()),
            replication: Arc::new(replication),
            tables,
            sections: Arc::new(Sections::new(settings.field_columns, limits.clone(), integrity.clock.clone())),
            dir,
            pushes: RecentPushes::default(),
            streams: Streams::default(),
            limits,
            ring,
            metrics,
            tenant_list: TenantList::new(integrity.clock.now_ns()),
            arrivals: Arrivals::new(integrity.clock.now_ns()),
            clock: integrity.clock.clone(),
            integrity,
            accepts_pushes: RwLock::new(true),
            wal,
            disk_full: AtomicBool::new(false),
            wal_lacks_space: AtomicBool::new(false),
            disk_tight: AtomicBool::new(false),
            disk_check: Notify::new(),
            ring_view: Mutex::new(Arc::new(RingView::new(&Rings::new(), INGESTER_RING, 0, &ring))),
            instance_id: instance_id.into(),
            push_permits: Semaphore::new(PUSH_BYTES_MAX),
            query_permits: Arc::new(Semaphore::new(QUERIES_MAX)),
            settings,
        }
    }

    /// Makes the WAL available to pushes, after replay.
    pub(crate) fn set_wal(&self, wal: Wal) {
        self.wal.set(wal);
    }

    /// The WAL. Fails until replay has ended.
    pub(crate) fn wal(&self) -> Result<&Wal, RpcError> {
        self.wal.get()
    }

    /// Freezes the active memtable, so that it is flushed as soon as possible.
    pub(crate) async fn freeze(&self) {
        self.wal.freeze().await;
    }

    /// Arrival time of the oldest acknowledged row that is not known to be in the bucket.
    pub(crate) fn unflushed_since_ns(&self) -> Option<i64> {
        // Frames move from the first to the second.
        let in_standby = self.replication.uncovered().since_ns;
        in_standby.into_iter().chain(self.tables.unflushed_since_ns()).min()
    }

    pub(crate) fn stream_limit(&self, tenant: &TenantId) -> Option<StreamLimit> {
        let ring = Arc::clone(&self.ring_view.lock());
        StreamLimit::of(tenant, &self.limits.for_tenant(tenant), ring, Arc::clone(&self.instance_id))
    }

    pub(crate) const fn file_bytes_max(&self) -> u64 {
        WAL_FILE_BYTES
    }

    /// Calls [`Streams::admit`] for the streams of `batches` and counts the new ones in the metrics.
    pub(crate) fn admit_streams(
        &self,
        tenant: &TenantId,
        batches: &[StreamBatch],
        limit: Option<&StreamLimit>,
    ) -> Vec<bool> {
        let labels = batches.iter().map(StreamBatch::labels);
        let (admitted, created) = self.streams.admit(tenant, labels, limit, self.clock.now_ns());
        self.count_new_streams(tenant, created);
        admitted
    }

    /// Calls [`Streams::admit_hashes`] and counts the new streams in the metrics. Returns whether all were admitted.
    pub(crate) fn admit_standby_streams(
        &self,
        tenant: &TenantId,
        hashes: impl Iterator<Item = u64>,
        limit: Option<&StreamLimit>,
    ) -> bool {
        let created = self.streams.admit_hashes(tenant, hashes, limit, self.clock.now_ns());
        self.count_new_streams(tenant, created.unwrap_or(0));
        created.is_some()
    }

    fn count_new_streams(&self, tenant: &TenantId, created: u64) {
        if created > 0 {
            let label = tenant.as_str().into();
            self.metrics.streams_created.get_or_create(&label).inc_by(created);
            self.metrics.streams.get_or_create(&label).inc_by(i64::try_from(created).unwrap_or(i64::MAX));
        }
    }

    /// Rejects a push while the disk is nearly full. The remaining space is for flushes, which free more.
    pub(crate) fn check_disk(&self) -> Result<(), RpcError> {
        if self.disk_tight.load(Relaxed) {
            self.disk_check.notify_one();
        }
        match self.disk_full.load(Relaxed) {
            true => Err(RpcError::Unavailable(format!(
                "{}: free some of it, or raise ingester.wal.disk_full_threshold; if it also holds the store, see \
                 compactor.retention_disk_percent",
                skald_wire::DISK_FULL
            ))),
            false => Ok(()),
        }
    }

    /// Waits for memory for a push of `bytes`, and returns a guard that releases it. If the process is out of memory,
    /// memory sections are dropped and the active memtable is flushed early.
    pub(crate) async fn reserve_push_memory(&self, bytes: usize) -> Result<impl Sized, RpcError> {
        let share = u32::try_from(bytes.clamp(1, PUSH_BYTES_MAX)).expect("PUSH_BYTES_MAX fits");
        let max = self.settings.frozen_bytes_max;
        let (memory, bytes) = (self.tables.memory.share(Part::Rows), bytes as u64);
        let reservation = async {
            let permit = self.push_permits.acquire_many(share).await;
            self.tables.wait_until(|t| t.frozen_bytes() <= max && !t.is_encoder_behind()).await;
            if !memory.hold_if_free(bytes) {
                self.sections.clear();
            }
            if memory.hold(bytes).is_err() {
                self.flush_early().await;
                memory.wait_for(bytes).await;
            }
            permit
        };
        match timeout(PUSH_WAIT, reservation).await {
            Ok(Ok(permit)) => Ok((permit, memory)),
            Ok(Err(_)) => Err(RpcError::Unavailable("ingester is shutting down".into())),
            Err(_) => Err(RpcError::Unavailable(match memory.hold(bytes) {
                Err(shortage) => shortage.to_string(),
                Ok(()) => "ingester has no memory for more rows until some are flushed".into(),
            })),
        }
    }

    /// Freezes the active memtable, unless frozen ones are about to free memory. While the bucket is down, memtables
    /// that are read from their flush files have no memory to free.
    async fn flush_early(&self) {
        let is_worth_flushing =
            self.tables.active().stats().bytes >= EARLY_BYTES_MIN && self.tables.frozen_bytes() == 0;
        if is_worth_flushing || self.tables.frozen().is_empty() {
            self.freeze().await;
        }
    }

    /// Waits for a permit to run a query.
    pub(crate) async fn query_permit(&self) -> Result<OwnedSemaphorePermit, RpcError> {
        self.integrity.admit_read().await?;
        let permit = self.query_permits.clone().acquire_owned().await;
        permit.map_err(|_| RpcError::Unavailable("ingester is shutting down".into()))
    }
}
