//! Startup: lock and inspect the WAL, register in the ring as PENDING, check the volume against the bucket, replay,
//! open the WAL for writing, become ACTIVE.

use std::{
    io,
    sync::{Arc, atomic::AtomicBool},
};

use futures::future::BoxFuture;
use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use skald_blob::BlobStore;
use skald_catalog::{Catalog, ClusterId, GRACE, LogWriter, SHARD_ZERO};
use skald_config::LimitsHandle;
use skald_disk::Disk;
use skald_gossip::{Gossip, Lifecycler, LifecyclerConfig, LifecyclerError, Roster};
use skald_memory::Memory;
use skald_ring::RingConfig;
use skald_runtime::{Clock, MonotonicClock, blocking, essential, restarting};
use skald_server::{MetricRegistry, Workers};
use skald_wal::{Cluster, Origin, Recovered, Wal, WalDir, WalError, WalOptions};
use skald_wire::api::{ClientFactory, IngesterApi};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::{
    Ingester,
    collector::collect,
    inspect::{Accepted, BUCKET_WAIT, Evidence, ForeignVolume},
};
use crate::{
    flush::Flusher,
    flushed::{Flushed, FlushedParts},
    gateways::Gateways,
    integrity::{Check, Integrity},
    metrics::Metrics,
    replay::replay,
    replication::{Confirmer, Keeper, Roots},
    sections::Builder,
    settings::{BucketKind, DiskUsage, Entropy, Settings, random128},
    shared::Shared,
    tables::{TableOwner, Tables},
    volume::{is_writer_of, new_writer},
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
    /// Clients of the other ingesters, which own the standby frames.
    pub ingesters: ClientFactory<dyn IngesterApi>,
    /// Threads that read rows for queries and live tails.
    pub workers: Workers,
    /// The wall clock.
    pub clock: Clock,
    /// The clock that measures pauses.
    pub monotonic: MonotonicClock,
    /// Source of random numbers.
    pub entropy: Entropy,
    /// Usage of the WAL's disk.
    pub disk_usage: DiskUsage,
    /// Cancelled when the process should exit: on `/ingester/shutdown`, or if the volume turns out to be foreign.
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
    /// The WAL must not be flushed into this bucket.
    #[error(transparent)]
    Foreign(#[from] ForeignVolume),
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
    /// If the data directory is locked, cannot be read or written, or is of another cluster or a newer release, or if
    /// the ring rejects the instance.
    pub async fn start(parts: IngesterParts<'_>) -> Result<Arc<Self>, IngesterError> {
        let ingester = Self::start_pending(parts).await?;
        ingester.activate();
        Ok(ingester)
    }

    /// Like [`Ingester::start`], but stays PENDING until [`Ingester::activate`], for a caller that does not serve yet.
    ///
    /// # Errors
    /// Those of [`Ingester::start`].
    pub async fn start_pending(parts: IngesterParts<'_>) -> Result<Arc<Self>, IngesterError> {
        let catalog = Catalog::new(parts.store.clone(), SHARD_ZERO);
        let mut log = log_writer(&parts, catalog.clone());
        let roots = Roots::new(catalog.clone(), parts.monotonic.clone(), parts.gossip.clone());
        let (accepted, recovered) = open_volume(&parts, &mut log).await?;
        let log = log.with_wal_end(recovered.end);
        let prepared = clear_flush_dir(&parts).await?;

        let metrics = Metrics::register(parts.registry);
        let tokens_file = parts.lifecycler.tokens_file.clone();
        let writer = Some(accepted.volume.writer.clone());
        let config = LifecyclerConfig { writer, starts_empty: is_empty(&recovered), ..parts.lifecycler };
        let lifecycler = Arc::new(Lifecycler::start(parts.gossip.clone(), config).await?);
        let has_replicas = parts.ring.replication_factor > 1;
        let (check, clock) = (accepted.check(), parts.clock.clone());
        let integrity =
            Integrity::new(check, has_replicas, lifecycler.clone(), metrics.clone(), clock, parts.monotonic);
        let shared = Arc::new(Shared::new(
            parts.settings,
            recovered.dir.clone(),
            Tables::new(accepted.volume.logs().into_iter().collect(), parts.memory, (parts.entropy)()),
            parts.limits,
            parts.ring,
            Arc::new(integrity),
            &lifecycler.record().id,
        ));
        let watched = shared.clone();
        parts.registry.on_scrape(move |scrape| collect(&watched, scrape));
        let stop = CancellationToken::new();
        let builder = Arc::new(Builder {
            sections: shared.sections.clone(),
            tables: shared.tables.clone(),
            dir: shared.dir.clone(),
            metrics: metrics.clone(),
            entropy: parts.entropy.clone(),
        });
        let flushed = Arc::new(Flushed::new(FlushedParts {
            period: shared.settings.keep_period(),
            object_bytes_max: shared.settings.object_bytes_max,
            dir: shared.dir.clone(),
            catalog: catalog.clone(),
            gateways: parts.gateways.clone(),
            integrity: shared.integrity.clone(),
            memory: shared.tables.memory.clone(),
            entropy: parts.entropy.clone(),
        }));
        let flusher = Arc::new(Flusher {
            flushed: flushed.clone(),
            sections: shared.sections.clone(),
            tables: shared.tables.clone(),
            dir: shared.dir.clone(),
            disk: parts.flush_disk,
            flush_dir: shared.settings.flush_dir.clone(),
            object_bytes_max: shared.settings.object_bytes_max,
            catalog,
            gateways: parts.gateways.clone(),
            gossip: parts.gossip.clone(),
            lifecycler: lifecycler.clone(),
            metrics,
            clock: parts.clock,
            entropy: parts.entropy,
            integrity: shared.integrity.clone(),
            probe_interval: shared.settings.probe_interval,
            cluster_label: shared.settings.cluster_label.clone(),
            terminate: parts.terminate.clone(),
            stop: stop.clone(),
        });
        compare_with_ring(&flusher, &accepted, &recovered).await?;
        compare_origin(&flusher, &accepted, shared.settings.origin.clone()).await;
        let tasks = vec![
            // Rows that make it panic would end each replica in turn, and again at every replay.
            tokio::spawn(restarting("encoder", flusher.clone(), |flusher| Box::pin(flusher.clone().encode_loop()))),
            tokio::spawn(essential("uploader", flusher.upload_loop(log))),
        ];
        let ingester = Arc::new(Self {
            shared: shared.clone(),
            flushed: flushed.clone(),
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

        let active = ingester.recover(&accepted, recovered).await.inspect_err(|_| ingester.stop.cancel())?;

        let options = WalOptions { sync: shared.settings.sync, file_bytes_max: shared.file_bytes_max() };
        let owner = TableOwner::new(shared.tables.clone(), shared.dir.clone(), shared.settings.memtable_bytes);
        let wal = Wal::start(shared.dir.clone(), active, options, Box::new(owner))?;
        shared.set_wal(wal);
        ingester.refresh_status().await;
        if shared.unflushed_since_ns().is_none() && !shared.replication.has_kept() {
            // An import waits only for ingesters whose record has this time.
            ingester.lifecycler.set_flushed(ingester.gossip.now_ms());
        }
        ingester.spawn("maintenance", ingester.clone(), |this, _| Box::pin(this.clone().maintenance_loop()));
        let (clock, tick) = (shared.clock.clone(), shared.settings.tick);
        ingester.spawn("memory sections", builder, move |builder, stop| {
            Box::pin(builder.clone().run(clock.ticks(tick), stop))
        });
        let (replication, write_path) = (shared.replication.clone(), Arc::new(shared.clone()));
        let confirmer =
            Confirmer::new(replication.clone(), write_path.clone(), ingester.gossip.clone(), parts.ingesters);
        ingester.spawn("confirmer", confirmer, |confirmer, stop| Box::pin(confirmer.run(stop)));
        let keeper = Keeper {
            replication,
            flushed,
            write_path,
            settings: shared.settings.clone(),
            roots,
            disk_usage: ingester.disk_usage.clone(),
        };
        ingester.spawn("keeper", keeper, |keeper, stop| Box::pin(keeper.run(stop)));
        Ok(ingester)
    }

    /// Spawns a task that restarts after a panic. The shutdown cancels its token, and waits for it.
    fn spawn<S, F>(&self, name: &'static str, state: S, mut run: F)
    where
        S: Send + 'static,
        F: for<'a> FnMut(&'a mut S, CancellationToken) -> BoxFuture<'a, ()> + Send + 'static,
    {
        let stop = self.stop.clone();
        self.tasks.lock().push(tokio::spawn(restarting(name, state, move |state| run(state, stop.clone()))));
    }

    /// Replays the WAL and notes its losses. Returns the files of the active memtable.
    async fn recover(&self, accepted: &Accepted, mut recovered: Recovered) -> Result<Vec<u64>, WalError> {
        let Shared { integrity, dir, .. } = &*self.shared;
        for damage in recovered.damage.drain(..) {
            integrity.damaged(accepted.volume.writer.clone(), damage);
        }
        if accepted.is_confirmed {
            // A loss record must name the log that goes on. After a timeout the uploader keeps trying.
            let _ = timeout(BUCKET_WAIT, integrity.settled()).await;
        }
        let active = replay_and_report(&self.shared, recovered).await?;
        self.lifecycler.set_wal_position(dir.position());
        if accepted.is_confirmed {
            let _ = timeout(BUCKET_WAIT, integrity.settled()).await;
        }
        Ok(active)
    }
}

/// Acts on a rollback or a copy of the volume that the bucket may not show, because nothing was flushed since.
async fn compare_with_ring(flusher: &Arc<Flusher>, accepted: &Accepted, recovered: &Recovered) -> Result<(), WalError> {
    let volume = &accepted.volume;
    let record = flusher.lifecycler.record();
    if recovered.manifest_lost {
        // All files are replayed, but the ingester cannot tell readers where its flushed rows are.
        flusher.lifecycler.report_lost_rows();
    } else if let Some(last) = accepted.missing_after(recovered.end) {
        flusher.integrity.replaced(last.clone());
        if last.writer == volume.writer {
            let gossiped = flusher.gossip.snapshot().watermarks().get(&last.writer);
            let mut former = volume.former.clone();
            former.push((last.writer, last.seq.max(record.last_seq).max(gossiped)));
            return flusher.begin_new_log(former, "the WAL is older than the ring's record of it").await;
        }
    }
    if accepted.is_confirmed && !is_writer_of(&volume.writer, &record.id) {
        flusher.begin_new_log(volume.logs(), "the WAL was copied or moved from another ingester").await?;
    }
    Ok(())
}

/// Doubts a volume that was restored from copies of its files, and records that it is used at `origin`.
async fn compare_origin(flusher: &Flusher, accepted: &Accepted, origin: Origin) {
    if accepted.is_copy(&origin) {
        // The original may have taken rows after the last position that the ring or the bucket has.
        tracing::warn!(
            "the WAL is a copy, and may lack recent lines; until the other ingesters have flushed, queries need all \
             of them"
        );
        flusher.lifecycler.report_lost_rows();
    }
    let is_own = accepted.is_confirmed || accepted.check() == Check::Trusted;
    if !is_own || accepted.evidence.origin.as_ref() == Some(&origin) {
        return;
    }
    let dir = flusher.dir.clone();
    // A full disk must not prevent the flush that frees it.
    if let Err(error) = blocking(move || dir.set_origin(&origin)).await.expect("writing the origin does not panic") {
        tracing::warn!(
            %error,
            "cannot record in the WAL directory which bucket it belongs to; the next start may fail if the object \
             store is unreachable"
        );
    }
}

/// True if the WAL has no rows, and shows no sign of having lost any.
fn is_empty(recovered: &Recovered) -> bool {
    let Recovered { frozen, active, kept, damage, .. } = recovered;
    frozen.is_empty() && active.is_empty() && kept.is_empty() && damage.is_empty()
}

fn log_writer(parts: &IngesterParts<'_>, catalog: Catalog) -> LogWriter {
    let running = parts.lifecycler.roster.as_ref().and_then(Roster::running_cluster);
    let proposed = ClusterId(running.map_or_else(|| random128(&parts.entropy), |tag| tag.0));
    let log = LogWriter::new(catalog, parts.monotonic.clone(), GRACE, proposed);
    match parts.settings.bucket {
        BucketKind::Directory { created_ms } => log.with_directory_created_at(created_ms),
        BucketKind::Remote | BucketKind::Memory => log,
    }
}

/// Opens the WAL directory. It is not changed before all reasons to reject it are ruled out.
async fn open_volume(parts: &IngesterParts<'_>, log: &mut LogWriter) -> Result<(Accepted, Recovered), IngesterError> {
    let LifecyclerConfig { ring, id, join_wait, .. } = &parts.lifecycler;
    let disk = parts.disk.clone();
    let path = parts.settings.wal_dir.clone();
    let writer = new_writer(id, &parts.entropy);
    let salts = (parts.entropy)();
    let (origin, inspected) = blocking(move || {
        let inspected = WalDir::inspect(disk, &path, writer, salts)?;
        inspected.check_versions()?;
        inspected.origin().map(|origin| (origin, inspected))
    })
    .await
    .expect("reading the WAL does not panic")?;

    parts.gossip.joined(*join_wait).await;
    let previous = parts.gossip.snapshot().get(ring, id).map(|record| record.instance.clone());
    let evidence = Evidence { previous, members: parts.gossip.cluster(), origin };
    let accepted = Accepted::new(&inspected, log, evidence, &parts.settings).await?;

    let label = parts.settings.cluster_label.clone();
    let recovered = blocking(move || -> Result<Recovered, WalError> {
        let recovered = inspected.open()?;
        if let Some(cluster) = recovered.dir.cluster() {
            recovered.dir.set_cluster(Cluster { label, ..cluster })?;
        }
        Ok(recovered)
    })
    .await
    .expect("opening the WAL does not panic")?;
    Ok((accepted, recovered))
}

/// Removes the flush files of the last process. Returns whether the marker of a prepared shutdown exists.
async fn clear_flush_dir(parts: &IngesterParts<'_>) -> io::Result<bool> {
    let disk = parts.flush_disk.clone();
    let Settings { flush_dir, marker, .. } = parts.settings.clone();
    blocking(move || {
        disk.create_dir_all(&flush_dir)?;
        for entry in disk.list(&flush_dir)? {
            disk.remove(&flush_dir.join(entry.name))?;
        }
        Ok(marker.exists())
    })
    .await
    .expect("the cleanup does not panic")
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
