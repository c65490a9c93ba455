//! Tests of whole ingesters, on a simulated disk and an in-memory bucket.

mod crash;
mod damage;
mod demoted;
mod disk_full;
mod encoding;
mod flush;
mod forgetting;
mod kept;
mod limits;
mod operate;
mod reads;
mod replacement;
mod replicas;
mod sections;
mod standby;
mod volumes;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicI64, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::TryStreamExt;
use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use skald_blob::{BlobStore, FaultStore, MemoryStore, OBJECT_BYTES_MAX};
use skald_catalog::{Catalog, LossRecord, Root, SHARD_ZERO};
use skald_config::LimitsHandle;
use skald_disk::{Disk, RealDisk, SimDisk};
use skald_gossip::{Gossip, LifecyclerConfig};
use skald_limits::{Limits, LimitsTable};
use skald_memory::Memory;
use skald_model::{CommitVector, Labels, Rows, StreamBatchBuilder, Timestamp};
use skald_ring::{INGESTER_RING, RingConfig};
use skald_runtime::{Clock, MonotonicClock};
use skald_segment::{Columns, Directory, DirectoryRead, SectionIndex, plan_read};
use skald_server::Workers;
use skald_wal::SyncMode;
use skald_wire::{
    RpcError,
    api::{GatewayApi, IngesterApi},
    pb,
};
use tokio_util::sync::CancellationToken;

use crate::{
    BucketKind, DiskSpace, Ingester, IngesterError, IngesterParts, Origin, Settings,
    service::{FinalFlush, StopOptions},
    tables::{Backing, Tables},
};

const WAL_DIR: &str = "/data/wal";

/// Contents by name.
type Files = BTreeMap<String, Vec<u8>>;

/// Stream, timestamp, line.
type Row = (String, i64, String);

/// State that survives restarts, and the settings for the next startup.
struct World {
    disk: SimDisk,
    temp: tempfile::TempDir,
    memory: Arc<MemoryStore>,
    store: Arc<FaultStore>,
    now_ns: Arc<AtomicI64>,
    disk_space: Arc<Mutex<DiskSpace>>,
    limits: Limits,
    memtable_bytes: u64,
    field_columns: bool,
    object_bytes_max: u64,
    flush_disk: Arc<dyn Disk>,
    frozen_bytes_max: u64,
    process: Memory,
    unregister: bool,
    shutdown_wait: Duration,
    incarnations: AtomicU64,
    terminate: CancellationToken,
    registry: Mutex<Registry>,
    gossip: Mutex<Option<Gossip>>,
    gateways: Vec<Arc<dyn GatewayApi>>,
    id: &'static str,
    label: &'static str,
    origin: Origin,
    replication_factor: usize,
    probe_interval: Duration,
    unsynced_for: Duration,
    /// Added to the monotonic clock.
    skipped: Arc<Mutex<Duration>>,
    bucket: BucketKind,
    heartbeat_period: Duration,
    /// Whether other processes keep the ring's state during a restart.
    keeps_ring: bool,
    /// The ring and the network, if there are other ingesters.
    peers: Option<Arc<replicas::Peers>>,
}

impl World {
    fn new(seed: u64) -> World {
        let memory = Arc::new(MemoryStore::new());
        World {
            disk: SimDisk::new(seed),
            temp: tempfile::tempdir().unwrap(),
            store: Arc::new(FaultStore::new(memory.clone(), seed)),
            memory,
            // Less than the age of a memtable after the arrival numbers of the tests.
            now_ns: Arc::new(AtomicI64::new(30_000_000_000)),
            disk_space: Arc::new(Mutex::new(DiskSpace { used: 0.1, free_bytes: 999 })),
            limits: Limits { max_global_streams_per_user: 0, ..Limits::default() },
            memtable_bytes: 64 << 20,
            field_columns: true,
            object_bytes_max: OBJECT_BYTES_MAX,
            flush_disk: Arc::new(RealDisk),
            frozen_bytes_max: 1 << 30,
            process: Memory::unlimited(),
            unregister: true,
            shutdown_wait: Duration::from_secs(30),
            incarnations: AtomicU64::new(0),
            terminate: CancellationToken::new(),
            registry: Mutex::new(Registry::default()),
            gossip: Mutex::new(None),
            gateways: Vec::new(),
            id: "ing-0",
            label: "",
            origin: Origin::default(),
            replication_factor: 1,
            probe_interval: Duration::from_secs(3600),
            unsynced_for: Duration::ZERO,
            skipped: Arc::default(),
            bucket: BucketKind::Remote,
            heartbeat_period: Duration::from_secs(5),
            keeps_ring: false,
            peers: None,
        }
    }

    async fn start(&self) -> Arc<Ingester> {
        self.try_start().await.unwrap()
    }

    async fn try_start(&self) -> Result<Arc<Ingester>, IngesterError> {
        self.try_start_pending().await.inspect(|ingester| ingester.activate())
    }

    async fn try_start_pending(&self) -> Result<Arc<Ingester>, IngesterError> {
        let incarnation = self.incarnations.fetch_add(1, Relaxed);
        let settings = Settings {
            wal_dir: PathBuf::from(WAL_DIR),
            // An earlier incarnation that the test aborted may still be writing to its own directory.
            flush_dir: self.temp.path().join(format!("flush-{incarnation}")),
            marker: self.temp.path().join("marker"),
            sync: SyncMode::Always,
            memtable_bytes: self.memtable_bytes,
            memtable_age: Duration::from_secs(60),
            field_columns: self.field_columns,
            object_bytes_max: self.object_bytes_max,
            frozen_bytes_max: self.frozen_bytes_max,
            disk_full_threshold: 0.9,
            disk_free_bytes: 1000,
            stream_idle: Duration::from_secs(60),
            tick: Duration::from_millis(5),
            unregister_on_shutdown: self.unregister,
            shutdown_wait: self.shutdown_wait,
            probe_interval: self.probe_interval,
            unsynced_for: self.unsynced_for,
            cluster_label: self.label.to_owned(),
            bucket: self.bucket,
            origin: self.origin.clone(),
        };
        let (now, space, state) =
            (self.now_ns.clone(), self.disk_space.clone(), Arc::new(AtomicU64::new(incarnation << 32)));
        let millis = now.clone();
        let peers = self.peers.clone();
        let gossip = match &peers {
            Some(peers) => peers.gossip.clone(),
            None => Gossip::in_process(Clock::new(move || millis.load(Relaxed))),
        };
        if let Some(before) = self.gossip.lock().replace(gossip.clone()).filter(|_| self.keeps_ring) {
            gossip.merge(&before.snapshot());
        }
        let gateways = self.gateways.clone();
        let (system, skipped) = (MonotonicClock::system(), self.skipped.clone());
        let mut registry = Registry::default();
        let started = Ingester::start_pending(IngesterParts {
            settings,
            disk: Arc::new(self.disk.clone()),
            flush_disk: self.flush_disk.clone(),
            store: self.store.clone(),
            limits: LimitsHandle::new(LimitsTable::new(self.limits.clone())),
            memory: self.process.clone(),
            gossip,
            lifecycler: LifecyclerConfig {
                join_wait: Duration::ZERO,
                heartbeat_period: self.heartbeat_period,
                unregister_on_shutdown: self.unregister,
                ..LifecyclerConfig::new(INGESTER_RING, self.id, "127.0.0.1:9095")
            },
            ring: RingConfig { replication_factor: self.replication_factor, ..RingConfig::default() },
            gateways: Arc::new(move || gateways.clone()),
            ingesters: Arc::new(move |instance| peers.as_ref().unwrap().client(&instance.id)),
            workers: Workers::new(2),
            clock: Clock::new(move || now.load(Relaxed)),
            monotonic: MonotonicClock::new(move || system.now() + *skipped.lock()),
            entropy: Arc::new(move || state.fetch_add(1, Relaxed).wrapping_mul(0x9E37_79B9_7F4A_7C15)),
            disk_usage: Arc::new(move || Some(*space.lock())),
            terminate: self.terminate.clone(),
            registry: &mut registry,
        })
        .await;
        *self.registry.lock() = registry;
        started
    }

    /// Stops `ingester`. Unless it leaves the ring, its rows stay in the WAL.
    async fn stop(&self, ingester: &Ingester) {
        let flush = if self.unregister { FinalFlush::All } else { FinalFlush::Nothing };
        ingester.stop(StopOptions { flush, delete_token: false }).await;
    }

    /// A world in which [`World::stop`] leaves the rows in the WAL.
    fn without_final_flush() -> World {
        World { unregister: false, ..World::new(1) }
    }

    /// The files of the WAL directory.
    fn volume(&self) -> Files {
        let names = self.disk.list(Path::new(WAL_DIR)).unwrap().into_iter().map(|entry| entry.name);
        names.map(|name| (name.clone(), self.disk.read(&Path::new(WAL_DIR).join(name)).unwrap())).collect()
    }

    /// Gives the next ingester a disk with these files.
    fn mount(&mut self, files: &Files) {
        self.disk = SimDisk::new(1);
        self.disk.create_dir_all(Path::new(WAL_DIR)).unwrap();
        for (name, content) in files {
            self.disk.create(&Path::new(WAL_DIR).join(name)).unwrap().append(content).unwrap();
        }
    }

    /// The lasting loss records.
    async fn losses(&self) -> Vec<LossRecord> {
        Catalog::new(self.memory.clone(), SHARD_ZERO).losses(&Root::genesis(SHARD_ZERO)).await.unwrap()
    }

    fn is_witness(&self) -> bool {
        let rings = self.gossip.lock().as_ref().unwrap().snapshot();
        rings.get(INGESTER_RING, self.id).unwrap().instance.lost.is_none()
    }

    fn metrics(&self) -> String {
        let mut out = String::new();
        prometheus_client::encoding::text::encode(&mut out, &self.registry.lock()).unwrap();
        out
    }

    /// All rows of tenant `t` in the bucket.
    async fn bucket_rows(&self) -> Vec<Row> {
        let mut found = Vec::new();
        for meta in self.memory.list("log/", None, 1000).await.unwrap() {
            let object = self.memory.get(&meta.key).await.unwrap();
            if !skald_catalog::is_seal(&object) {
                found.extend(rows_of_object(&object));
            }
        }
        found
    }

    async fn bucket_keys(&self) -> Vec<String> {
        self.memory.list("log/", None, 1000).await.unwrap().into_iter().map(|m| m.key).collect()
    }
}

fn rows_of_object(object: &Bytes) -> Vec<Row> {
    pages_of_object(object).iter().flat_map(flatten).collect()
}

fn pages_of_object(object: &Bytes) -> Vec<Rows> {
    let DirectoryRead::Directory(directory) = Directory::locate(object, object.len() as u64).unwrap() else {
        panic!("whole")
    };
    let mut found = Vec::new();
    for entry in &directory.sections {
        let index = SectionIndex::decode(entry, &slice(object, entry.index.start, entry.index.end)).unwrap();
        let plan = plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL);
        for page in plan.pages {
            let fetched: Vec<Bytes> = page.ranges.iter().map(|r| slice(object, r.start, r.end)).collect();
            found.push(page.decode(&fetched).unwrap());
        }
    }
    found
}

/// Range of the arrival numbers in an object.
fn arrivals_of_object(object: &Bytes) -> std::ops::RangeInclusive<u64> {
    let arrivals: Vec<u64> = pages_of_object(object).iter().flat_map(|rows| rows.arrivals.clone()).collect();
    *arrivals.iter().min().unwrap()..=*arrivals.iter().max().unwrap()
}

fn slice(bytes: &Bytes, start: u64, end: u64) -> Bytes {
    bytes.slice(start as usize..end as usize)
}

fn flatten(rows: &Rows) -> Vec<Row> {
    let row = |labels: &Labels, i: usize| {
        (labels.get("app").unwrap_or_default().to_owned(), rows.timestamps[i], text(rows.lines.get(i)))
    };
    rows.streams().flat_map(|(labels, range)| range.map(move |i| row(labels, i))).collect()
}

fn text(line: &[u8]) -> String {
    String::from_utf8(line.to_vec()).unwrap()
}

fn batch(app: &str, arrival: u64, rows: &[(i64, String)]) -> Bytes {
    let mut builder = StreamBatchBuilder::with_capacity(64);
    for (timestamp, line) in rows {
        builder.push(Timestamp(*timestamp), line.as_bytes(), []);
    }
    builder.finish(&Labels::from_pairs([("app", app)]), arrival).unwrap().bytes().clone()
}

fn push_of(number: u64, batches: Vec<Bytes>) -> pb::PushBatches {
    pb::PushBatches { tenant: "t".to_owned(), distributor: "d".to_owned(), number, batches }
}

/// Pushes one line that contains `number`.
async fn push(ingester: &Ingester, number: u64) -> Result<Row, RpcError> {
    let row = (format!("app{}", number % 3), number as i64, format!("line {number}"));
    let batch = batch(&row.0, number, &[(row.1, row.2.clone())]);
    let outcome = ingester.push(push_of(number, vec![batch])).await?;
    assert!(outcome.refused.is_empty());
    Ok(row)
}

fn selection(matchers: &str, from: i64, to: i64) -> pb::Selection {
    pb::Selection {
        tenant: "t".to_owned(),
        matchers: matchers.to_owned(),
        from_ns: from,
        to_ns: to,
        ..Default::default()
    }
}

fn all() -> pb::QueryRows {
    let selection = Some(selection("{}", i64::MIN, i64::MAX));
    pb::QueryRows { selection, lines: true, metadata: true, ..pb::QueryRows::default() }
}

/// Runs a query and returns the commit vector and the rows, in order.
async fn query(ingester: &Ingester, request: pb::QueryRows) -> Result<(CommitVector, Vec<Row>), RpcError> {
    let parts: Vec<pb::QueryRowsPart> = ingester.query(request).await?.try_collect().await?;
    let need = parts[0].need.as_ref().expect("the first part carries it");
    assert!(parts[0].rows.is_empty());
    let rows = parts[1..].iter().flat_map(|p| flatten(&Rows::decode(&p.rows).unwrap())).collect();
    Ok((need.try_into()?, rows))
}

/// All rows in memory and in the bucket, deduplicated because a row may be in both. Panics if memory has a row twice.
async fn read_everything(world: &World, ingester: &Ingester) -> BTreeSet<Row> {
    let (_, memory) = query(ingester, all()).await.unwrap();
    let distinct: BTreeSet<Row> = memory.iter().cloned().collect();
    assert_eq!(distinct.len(), memory.len(), "a row twice in memory");
    let mut everything = distinct;
    everything.extend(world.bucket_rows().await);
    everything
}
