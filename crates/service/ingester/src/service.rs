//! The ingester as a whole: start, and what it does for others. `shared` is what its parts have in
//! common, `upkeep` what changes with time, `stop` the way down.
//!
//! Start: lock and read the log, register (PENDING), replay, open the log for writing, take the place
//! in the ring. Stop: refuse pushes and wait for those under way, flush, leave the ring with the end
//! of the log, close the log. What a stop cannot flush stays in the log for the next start.

mod shared;
mod stop;
mod upkeep;

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

use async_trait::async_trait;
use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use skald_blob::BlobStore;
use skald_catalog::{Catalog, SHARD_ZERO};
use skald_config::LimitsHandle;
use skald_disk::Disk;
use skald_gossip::{Gossip, Lifecycler, LifecyclerConfig, LifecyclerError};
use skald_memory::Memory;
use skald_model::{CommitVector, Timestamp};
use skald_ring::RingConfig;
use skald_runtime::Clock;
use skald_server::{Turn, Workers};
use skald_wal::{Wal, WalDir, WalError, WalOptions};
use skald_wire::{
    RpcError,
    api::{IngesterApi, RpcStream},
    pb,
};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

pub(crate) use shared::Shared;
pub(crate) use stop::StopOptions;

use crate::{
    flush::{Flusher, blocking, new_writer},
    gateways::Gateways,
    http,
    metrics::{Metrics, Sizes},
    push::push,
    read::{self, Wanted},
    replay::replay,
    settings::{DiskUsage, Entropy, Settings},
    tables::{TableOwner, Tables},
};

/// What an ingester is made of.
pub struct IngesterParts<'a> {
    /// How it works.
    pub settings: Settings,
    /// Where the log lies.
    pub disk: Arc<dyn Disk>,
    /// Where encoded memtables lie; the object store reads them there, so it is the machine's disk
    /// unless a test injects faults.
    pub flush_disk: Arc<dyn Disk>,
    /// The bucket.
    pub store: Arc<dyn BlobStore>,
    /// Limits per tenant.
    pub limits: LimitsHandle,
    /// The memory budget of the process, from which rows in memory take theirs.
    pub memory: Memory,
    /// The ring's state.
    pub gossip: Gossip,
    /// Its place in the ring; the writer id is filled in.
    pub lifecycler: LifecyclerConfig,
    /// What makes the ring.
    pub ring: RingConfig,
    /// Who hears of commits.
    pub gateways: Gateways,
    /// Threads that read rows for queries and tails.
    pub workers: Workers,
    /// The time.
    pub clock: Clock,
    /// Randomness.
    pub entropy: Entropy,
    /// How full the log's disk is.
    pub disk_usage: DiskUsage,
    /// Cancelled when `/ingester/shutdown` asks for the end of the process.
    pub terminate: CancellationToken,
    /// Where its metrics go.
    pub registry: &'a mut Registry,
}

/// Why an ingester does not start.
#[derive(Debug, thiserror::Error)]
pub enum IngesterError {
    /// The log cannot be used.
    #[error(transparent)]
    Wal(#[from] WalError),
    /// The ring cannot be joined.
    #[error(transparent)]
    Lifecycler(#[from] LifecyclerError),
    /// The disk or the system refused something else.
    #[error("ingester: {0}")]
    Io(#[from] io::Error),
}

/// A running ingester.
pub struct Ingester {
    shared: Arc<Shared>,
    workers: Workers,
    lifecycler: Arc<Lifecycler>,
    gateways: Gateways,
    disk_usage: DiskUsage,
    gossip: Gossip,
    tokens_file: Option<std::path::PathBuf>,
    tasks: Mutex<Vec<JoinHandle<()>>>,
    stop: CancellationToken,
    stopping: AtomicBool,
    stopped: CancellationToken,
    terminate: CancellationToken,
    prepared: AtomicBool,
}

impl Ingester {
    /// Replays the log and takes the place in the ring.
    ///
    /// # Errors
    /// When the data directory is in use, cannot be read or written, or the ring refuses the instance.
    pub async fn start(parts: IngesterParts<'_>) -> Result<Arc<Self>, IngesterError> {
        let settings = parts.settings;
        let metrics = Metrics::register(parts.registry);
        let (disk, wal_dir, entropy) = (parts.disk.clone(), settings.wal_dir.clone(), parts.entropy.clone());
        let id = parts.lifecycler.id.clone();
        let recovered = blocking(move || WalDir::open(disk, &wal_dir, || new_writer(&id, &entropy), entropy())).await?;
        if recovered.manifest_lost {
            tracing::error!(
                "the manifest of the write-ahead log is lost, its rows are flushed again under a new writer id"
            );
            metrics.corruptions.inc();
        }
        let (disk, flush_dir, marker) = (parts.flush_disk.clone(), settings.flush_dir.clone(), settings.marker.clone());
        let prepared = blocking(move || -> io::Result<bool> {
            disk.create_dir_all(&flush_dir)?;
            for entry in disk.list(&flush_dir)? {
                disk.remove(&flush_dir.join(entry.name))?;
            }
            Ok(marker.exists())
        })
        .await?;

        let manifest = recovered.dir.manifest();
        let mut need: CommitVector = manifest.former.iter().cloned().collect();
        need.raise(&manifest.writer, manifest.committed);
        let shared = Arc::new(Shared::new(
            settings,
            recovered.dir.clone(),
            Tables::new(need, parts.memory),
            parts.limits,
            parts.ring,
            metrics.clone(),
            parts.clock.clone(),
        ));
        parts.registry.register_collector(Box::new(Sizes(shared.clone())));
        let tokens_file = parts.lifecycler.tokens_file.clone();
        let config = LifecyclerConfig { writer: Some(manifest.writer), ..parts.lifecycler };
        let lifecycler = Arc::new(Lifecycler::start(parts.gossip.clone(), config).await?);
        lifecycler.set_last_seq(manifest.committed);
        let stop = CancellationToken::new();
        let flusher = Arc::new(Flusher {
            tables: shared.tables.clone(),
            dir: shared.dir.clone(),
            disk: parts.flush_disk,
            flush_dir: shared.settings.flush_dir.clone(),
            object_bytes_max: shared.settings.object_bytes_max,
            catalog: Catalog::new(parts.store, SHARD_ZERO),
            gateways: parts.gateways.clone(),
            gossip: parts.gossip.clone(),
            lifecycler: lifecycler.clone(),
            metrics: metrics.clone(),
            clock: parts.clock,
            entropy: parts.entropy,
            numbering: tokio::sync::Mutex::new(()),
            registered: Mutex::new(None),
            stop: stop.clone(),
        });
        let tasks = vec![tokio::spawn(flusher.clone().seal_loop()), tokio::spawn(flusher.upload_loop())];
        let ingester = Arc::new(Self {
            shared: shared.clone(),
            workers: parts.workers,
            lifecycler,
            gateways: parts.gateways,
            disk_usage: parts.disk_usage,
            gossip: parts.gossip,
            tokens_file,
            tasks: Mutex::new(tasks),
            stop,
            stopping: AtomicBool::new(false),
            stopped: CancellationToken::new(),
            terminate: parts.terminate,
            prepared: AtomicBool::new(prepared),
        });

        let started_ns = shared.clock.now_ns();
        metrics.replay_active.set(1);
        let replayed = replay(&shared, recovered).await;
        metrics.replay_active.set(0);
        let (active, replayed) = replayed.inspect_err(|_| ingester.stop.cancel())?;
        let millis = (shared.clock.now_ns() - started_ns) / 1_000_000;
        metrics.replay_millis.set(millis);
        metrics.replayed_records.inc_by(replayed.report.records);
        metrics.corruptions.inc_by(replayed.report.skipped + replayed.malformed);
        if replayed.files > 0 {
            let report = replayed.report;
            tracing::info!(
                files = replayed.files,
                records = report.records,
                damaged_places = report.skipped,
                damaged_bytes = report.skipped_bytes,
                malformed_batches = replayed.malformed,
                torn_bytes = report.torn_bytes,
                millis,
                "replayed the write-ahead log"
            );
        }
        let options = WalOptions { sync: shared.settings.sync, file_bytes_max: shared.file_bytes_max() };
        let owner = TableOwner::new(shared.tables.clone(), shared.settings.memtable_bytes);
        let wal = Wal::start(shared.dir.clone(), active, options, Box::new(owner))?;
        shared.set_wal(wal);
        ingester.look_around().await;
        ingester.tasks.lock().push(tokio::spawn(ingester.clone().tick_loop()));
        ingester.lifecycler.activate();
        Ok(ingester)
    }

    /// Its public routes.
    pub fn router(self: &Arc<Self>) -> axum::Router {
        http::router(self.clone())
    }

    /// Stops as configured: flushes and leaves the ring, or lets the log keep what is not flushed.
    /// Returns when it has stopped, also when somebody else has begun to stop it.
    pub async fn shutdown(&self) {
        let flush = self.shared.settings.unregister_on_shutdown || self.is_prepared();
        self.stop(StopOptions { flush, delete_token: false }).await;
    }

    /// Freezes the memtable being filled, so that it is flushed as soon as possible.
    pub async fn freeze(&self) {
        if let Ok(wal) = self.shared.wal() {
            // A closed log has nothing to freeze.
            let _ = wal.rotate().await;
        }
    }

    /// Freezes what there is and waits until everything is committed.
    pub async fn flush(&self) {
        self.freeze().await;
        self.shared.tables.until(|t| t.frozen().is_empty()).await;
    }

    /// Returns when every row that `tenant` has pushed to streams that `matchers` (`{app="x"}`; empty for all)
    /// accepts is in the bucket. The rows of others that share a memtable with them go along.
    ///
    /// # Errors
    /// When the matchers cannot be read, or memory cannot be looked into.
    pub async fn flush_tenant(&self, tenant: &str, matchers: &str) -> Result<(), RpcError> {
        let matchers = if matchers.is_empty() { "{}" } else { matchers };
        let selection = pb::Selection {
            tenant: tenant.to_owned(),
            matchers: matchers.to_owned(),
            from_ns: i64::MIN,
            to_ns: i64::MAX,
            labels: None,
        };
        let found = self.streams(selection).await?.streams;
        if found.is_empty() {
            return Ok(());
        }
        self.freeze().await;
        let end = self.shared.tables.frozen_up_to();
        self.shared.tables.until(|t| t.frozen().iter().all(|f| f.rotated.active_from > end)).await;
        Ok(())
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Relaxed)
    }

    pub(crate) fn is_prepared(&self) -> bool {
        self.prepared.load(Relaxed)
    }

    /// Whether the ring sends new lines to others.
    pub(crate) fn is_read_only(&self) -> bool {
        self.lifecycler.record().read_only_since_ms.is_some()
    }

    pub(crate) fn set_read_only(&self, read_only: bool) {
        self.lifecycler.set_read_only(read_only);
    }

    pub(crate) fn terminate(&self) {
        self.terminate.cancel();
    }

    #[cfg(test)]
    pub(crate) fn shared(&self) -> &Arc<Shared> {
        &self.shared
    }
}

#[async_trait]
impl IngesterApi for Ingester {
    async fn push(&self, request: pb::PushBatches) -> Result<pb::PushOutcome, RpcError> {
        push(&self.shared, request).await
    }

    async fn query(&self, request: pb::QueryRows) -> Result<RpcStream<pb::QueryRowsPart>, RpcError> {
        read::query(&self.shared, &self.workers, request).await
    }

    async fn streams(&self, request: pb::Selection) -> Result<pb::StreamsAnswer, RpcError> {
        let _room = self.shared.query_room().await?;
        let snapshot = self.shared.tables.snapshot();
        let need = (&snapshot.need).into();
        let find = move |_: &Turn| {
            let wanted = Wanted::parse(&request)?;
            let found = match &request.labels {
                Some(labels) => read::labels(&snapshot, wanted, labels),
                None => read::streams(&snapshot, &wanted).map(|streams| (Vec::new(), streams)),
            };
            found.map_err(|e| RpcError::Internal(e.to_string()))
        };
        let (labels, streams) = read::on_thread(&self.workers, find).await?;
        Ok(pb::StreamsAnswer { need: Some(need), streams, labels })
    }

    async fn bounds(&self, request: pb::BoundsRequest) -> Result<pb::BoundsAnswer, RpcError> {
        let snapshot = self.shared.tables.snapshot();
        let bounds = read::bounds(&snapshot, &request.tenant);
        let (min_ns, max_ns) = bounds.map_or((0, 0), |(min, max)| (min.0, max.0));
        Ok(pb::BoundsAnswer { need: Some((&snapshot.need).into()), any: bounds.is_some(), min_ns, max_ns })
    }

    async fn tail(&self, request: pb::TailRequest) -> Result<RpcStream<pb::TailPart>, RpcError> {
        let (shared, workers) = (self.shared.clone(), self.workers.clone());
        let listen = move |_: &Turn| shared.tails.listen(&request, Timestamp(shared.clock.now_ns()), workers);
        read::on_thread(&self.workers, listen).await
    }
}
