//! Startup: lock and read the WAL, register in the ring as PENDING, replay, open the WAL for writing, become ACTIVE.

use std::{
    io,
    sync::{Arc, atomic::AtomicBool},
};

use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use skald_blob::BlobStore;
use skald_catalog::{Catalog, SHARD_ZERO};
use skald_config::LimitsHandle;
use skald_disk::Disk;
use skald_gossip::{Gossip, Lifecycler, LifecyclerConfig, LifecyclerError};
use skald_memory::Memory;
use skald_model::CommitVector;
use skald_ring::RingConfig;
use skald_runtime::{Clock, blocking};
use skald_server::Workers;
use skald_wal::{Recovered, Wal, WalDir, WalError, WalOptions};
use tokio_util::sync::CancellationToken;

use super::{Ingester, collector::SizeCollector};
use crate::{
    flush::{Flusher, new_writer},
    gateways::Gateways,
    metrics::Metrics,
    replay::replay,
    settings::{DiskUsage, Entropy, Settings},
    shared::Shared,
    tables::{TableOwner, Tables},
};

/// Dependencies of an ingester.
pub struct IngesterParts<'a> {
    /// Settings.
    pub settings: Settings,
    /// Disk for the WAL.
    pub disk: Arc<dyn Disk>,
    /// Disk for flush files. The object store reads them from the real disk, so only tests that inject faults pass
    /// anything else.
    pub flush_disk: Arc<dyn Disk>,
    /// The bucket.
    pub store: Arc<dyn BlobStore>,
    /// Limits per tenant.
    pub limits: LimitsHandle,
    /// Memory budget of the process, which the memtables count against.
    pub memory: Memory,
    /// State of the ring.
    pub gossip: Gossip,
    /// Configuration of this instance's ring membership. Startup fills in the writer id.
    pub lifecycler: LifecyclerConfig,
    /// Configuration of the ring.
    pub ring: RingConfig,
    /// Index gateways to notify of commits.
    pub gateways: Gateways,
    /// Threads that read rows for queries and live tails.
    pub workers: Workers,
    /// The wall clock.
    pub clock: Clock,
    /// Source of random numbers.
    pub entropy: Entropy,
    /// Usage of the WAL's disk.
    pub disk_usage: DiskUsage,
    /// Cancelled when `/ingester/shutdown` requests that the process exit.
    pub terminate: CancellationToken,
    /// Registry for the ingester's metrics.
    pub registry: &'a mut Registry,
}

/// Failure to start an ingester.
#[derive(Debug, thiserror::Error)]
pub enum IngesterError {
    /// The WAL cannot be used.
    #[error(transparent)]
    Wal(#[from] WalError),
    /// The ring cannot be joined.
    #[error(transparent)]
    Lifecycler(#[from] LifecyclerError),
    /// Any other I/O error.
    #[error("ingester: {0}")]
    Io(#[from] io::Error),
}

impl Ingester {
    /// Replays the WAL and joins the ring.
    ///
    /// # Errors
    /// If the data directory is locked or cannot be read or written, or if the ring rejects the instance.
    pub async fn start(parts: IngesterParts<'_>) -> Result<Arc<Self>, IngesterError> {
        let settings = parts.settings;
        let metrics = Metrics::register(parts.registry);
        let (disk, wal_dir, entropy) = (parts.disk.clone(), settings.wal_dir.clone(), parts.entropy.clone());
        let id = parts.lifecycler.id.clone();
        let recovered = blocking(move || WalDir::open(disk, &wal_dir, || new_writer(&id, &entropy), entropy()))
            .await
            .expect("opening the WAL does not panic")?;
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
        .await
        .expect("the cleanup does not panic")?;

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
        parts.registry.register_collector(Box::new(SizeCollector(shared.clone())));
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
        let tasks = vec![tokio::spawn(flusher.clone().encode_loop()), tokio::spawn(flusher.upload_loop())];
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

        let active = replay_and_report(&shared, recovered).await.inspect_err(|_| ingester.stop.cancel())?;

        let options = WalOptions { sync: shared.settings.sync, file_bytes_max: shared.file_bytes_max() };
        let owner = TableOwner::new(shared.tables.clone(), shared.settings.memtable_bytes);
        let wal = Wal::start(shared.dir.clone(), active, options, Box::new(owner))?;
        shared.set_wal(wal);
        ingester.refresh_status().await;
        ingester.tasks.lock().push(tokio::spawn(ingester.clone().maintenance_loop()));
        ingester.lifecycler.activate();
        Ok(ingester)
    }
}

/// Replays the WAL, updates the metrics and logs a summary. Returns the files of the active memtable.
async fn replay_and_report(shared: &Arc<Shared>, recovered: Recovered) -> Result<Vec<u64>, WalError> {
    let metrics = &shared.metrics;
    let started_ns = shared.clock.now_ns();
    metrics.replay_active.set(1);
    let replayed = replay(shared, recovered).await;
    metrics.replay_active.set(0);
    let (active, replayed) = replayed?;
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
    Ok(active)
}
