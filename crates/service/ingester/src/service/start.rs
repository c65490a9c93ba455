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
use skald_wal::{Wal, WalDir, WalError, WalOptions};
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
        ingester.refresh_status().await;
        ingester.tasks.lock().push(tokio::spawn(ingester.clone().maintenance_loop()));
        ingester.lifecycler.activate();
        Ok(ingester)
    }
}
