//! What the parts of an ingester share, and the room there is for pushes and queries.

use std::{
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use skald_config::LimitsHandle;
use skald_memory::Part;
use skald_model::{Labels, StreamBatch, TenantId};
use skald_ring::RingConfig;
use skald_runtime::Clock;
use skald_wal::{Wal, WalDir};
use skald_wire::RpcError;
use tokio::{
    sync::{OwnedSemaphorePermit, RwLock, Semaphore},
    time::timeout,
};

use crate::{
    dedup::RecentPushes, listeners::Listeners, metrics::Metrics, settings::Settings, streams::Streams, tables::Tables,
};

/// Bytes at which a new file of the log is begun: replay reads files whole.
const WAL_FILE_BYTES: u64 = 16 << 20;
/// Encoded bytes of pushes under way; a larger push comes alone. More would only wait for the log.
const PUSH_BYTES_MAX: usize = 64 << 20;
/// How long a push waits for memory before it is refused: shorter than a distributor's patience.
const PUSH_WAIT: Duration = Duration::from_secs(4);
/// Bytes of rows that are worth an object of their own while others wait for the bucket.
const EARLY_BYTES_MIN: u64 = 1 << 20;
/// Queries that work at a time; others wait. Whoever waits for its caller has no place.
const QUERIES_MAX: usize = 32;

/// What the parts of an ingester share.
pub(crate) struct Shared {
    pub(crate) settings: Settings,
    pub(crate) tables: Arc<Tables>,
    pub(crate) dir: Arc<WalDir>,
    pub(crate) pushes: RecentPushes,
    pub(crate) streams: Streams,
    pub(crate) tails: Listeners,
    pub(crate) limits: LimitsHandle,
    pub(crate) ring: RingConfig,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) clock: Clock,
    /// True while pushes are taken. Every push holds a read lock to its end.
    pub(crate) accepts_pushes: RwLock<bool>,
    wal: OnceLock<Wal>,
    pub(crate) disk_full: AtomicBool,
    pub(crate) healthy: AtomicUsize,
    /// [`skald_ring::RingView::flush_up_to_ms`].
    pub(crate) flush_up_to_ms: AtomicU64,
    push_permits: Semaphore,
    pub(crate) query_permits: Arc<Semaphore>,
}

impl Shared {
    /// The state of an ingester whose `tables` have no rows yet.
    pub(crate) fn new(
        settings: Settings,
        dir: Arc<WalDir>,
        tables: Tables,
        limits: LimitsHandle,
        ring: RingConfig,
        metrics: Arc<Metrics>,
        clock: Clock,
    ) -> Self {
        Self {
            tails: Listeners::new(tables.memory.clone(), metrics.clone()),
            tables: Arc::new(tables),
            dir,
            pushes: RecentPushes::default(),
            streams: Streams::default(),
            limits,
            ring,
            metrics,
            clock,
            accepts_pushes: RwLock::new(true),
            wal: OnceLock::new(),
            disk_full: AtomicBool::new(false),
            healthy: AtomicUsize::new(1),
            flush_up_to_ms: AtomicU64::new(0),
            push_permits: Semaphore::new(PUSH_BYTES_MAX),
            query_permits: Arc::new(Semaphore::new(QUERIES_MAX)),
            settings,
        }
    }

    /// Opens the log for pushes: replay has ended.
    pub(crate) fn set_wal(&self, wal: Wal) {
        // Only the start sets it, once.
        let _ = self.wal.set(wal);
    }

    /// The log; not there before replay has ended.
    pub(crate) fn wal(&self) -> Result<&Wal, RpcError> {
        self.wal.get().ok_or_else(|| RpcError::Unavailable("ingester is starting".into()))
    }

    pub(crate) fn healthy_ingesters(&self) -> usize {
        self.healthy.load(Relaxed).max(1)
    }

    pub(crate) const fn file_bytes_max(&self) -> u64 {
        WAL_FILE_BYTES
    }

    /// [`Streams::admit`] for the streams of `batches`, with those that are new in the metrics.
    pub(crate) fn admit_streams(
        &self,
        tenant: &TenantId,
        batches: &[StreamBatch],
        limit: usize,
    ) -> Vec<Option<Labels>> {
        let labels = batches.iter().map(StreamBatch::labels);
        let (admitted, created) = self.streams.admit(tenant, labels, limit, self.clock.now_ns());
        if created > 0 {
            let label = tenant.as_str().into();
            self.metrics.streams_created.get_or_create(&label).inc_by(created);
            self.metrics.streams.get_or_create(&label).inc_by(i64::try_from(created).unwrap_or(i64::MAX));
        }
        admitted
    }

    /// Refuses while the disk is nearly full, so that flushes have room to make more.
    pub(crate) fn check_disk(&self) -> Result<(), RpcError> {
        match self.disk_full.load(Relaxed) {
            true => Err(RpcError::Unavailable(
                "the disk of the write-ahead log is nearly full: free some of it, or raise ingester.wal.disk_full_threshold"
                    .into(),
            )),
            false => Ok(()),
        }
    }

    /// Waits until memory has room for a push of `bytes`; gives it back when dropped. Where the process has none, what is
    /// held is flushed early.
    pub(crate) async fn reserve_push_memory(&self, bytes: usize) -> Result<impl Sized, RpcError> {
        let share = u32::try_from(bytes.clamp(1, PUSH_BYTES_MAX)).expect("PUSH_BYTES_MAX fits");
        let max = self.settings.frozen_bytes_max;
        let (memory, bytes) = (self.tables.memory.share(Part::Rows), bytes as u64);
        let reservation = async {
            let permit = self.push_permits.acquire_many(share).await;
            self.tables.wait_until(|t| t.frozen_bytes() <= max && !t.is_encoder_behind()).await;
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

    /// Freezes the memtable being filled, unless others are about to free memory. While the bucket is away those that are
    /// read from their files hold none.
    async fn flush_early(&self) {
        let is_worth_flushing =
            self.tables.active().stats().bytes >= EARLY_BYTES_MIN && self.tables.frozen_bytes() == 0;
        if (is_worth_flushing || self.tables.frozen().is_empty())
            && let Ok(wal) = self.wal()
        {
            // A closed log has nothing to freeze.
            let _ = wal.rotate().await;
        }
    }

    /// Waits for one of the places of queries.
    pub(crate) async fn query_permit(&self) -> Result<OwnedSemaphorePermit, RpcError> {
        let permit = self.query_permits.clone().acquire_owned().await;
        permit.map_err(|_| RpcError::Unavailable("ingester is shutting down".into()))
    }
}
