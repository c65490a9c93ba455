//! A querier with fake ingesters and a fake gateway, filled by the test.

mod folds;
mod gateway;
mod ingester;
mod memory_sections;
mod summaries;
mod window_filters;

use std::{
    cell::Cell,
    collections::{BTreeMap, HashMap},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use skald_blob::{BlobStore, FaultStore, MemoryStore};
use skald_cache::{MemoryCache, MemoryConfig};
use skald_config::LimitsHandle;
use skald_logql_engine::{LogEntries, LogEntry};
use skald_memory::Memory;
use skald_model::{CommitVector, DEMOTED_VALUE, Labels, Rows, RowsBuilder, TenantId, Timestamp, Writer, imported};
use skald_outliers::{Gateways, Outliers};
use skald_ring::{Health, INDEX_GATEWAY_RING, INGESTER_RING, Instance, RingConfig, RingView, Rings, State};
use skald_runtime::Clock;
use skald_segment::{Arrivals, Codec, Level, ObjectWriter, SectionKey, TextFilters, WriterOptions, sort_rows};
use skald_server::Workers;
use skald_wire::{
    api::{ClientFactory, GatewayApi, IngesterApi},
    labels_from_bytes,
    pb::{self, query_task::Task, task_outcome::Outcome},
};
use tokio::sync::watch;

use crate::{cluster::Cluster, executor::Executor, fetcher::Fetcher, prometheus::PrometheusMetrics};
pub(super) use folds::{CacheLog, Packed};
use gateway::{FakeGateway, FakeSection};
use ingester::{Caller, FakeIngester, Mode};
pub(super) use memory_sections::Reads;

pub(super) const SECOND: i64 = 1_000_000_000;
/// The beginning of a window of two hours.
pub(super) const WINDOW: i64 = 1_699_992_000 * SECOND;
const WINDOW_LEN: i64 = 7_200 * SECOND;
pub(super) const TENANT: &str = "t";
const INGESTERS: usize = 3;

thread_local! {
    /// The size of the pages that the running test writes.
    pub(super) static PAGE_BYTES: Cell<usize> = const { Cell::new(512) };
}

/// Location of a row or of one of its duplicates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Location {
    /// In the memory of an ingester.
    Memory(usize),
    /// In the flushed object of an ingester.
    Flushed(usize),
    /// In the folded segment.
    Folded,
    /// In a segment that was imported from Loki.
    Imported,
    /// In one of many folded objects: its run, and its number in the run.
    Run(u8, u8),
}

#[derive(Clone, Debug, Default)]
pub(super) struct Row {
    pub(super) app: String,
    pub(super) time: i64,
    pub(super) arrival: u64,
    pub(super) line: Vec<u8>,
    /// Value of the metadata key `note`; empty for none.
    pub(super) note: Vec<u8>,
    /// All its metadata, in place of `note` and of the keys that the arrival number gives.
    pub(super) metadata: Option<Vec<(String, Vec<u8>)>>,
    /// Stream labels besides `app`.
    pub(super) labels: Vec<(&'static str, String)>,
    /// Names of the `labels` that are stored demoted.
    pub(super) demoted: Vec<&'static str>,
}

pub(super) fn row(app: &str, time: i64, arrival: u64, line: &str) -> Row {
    Row { app: app.into(), time, arrival, line: line.into(), ..Row::default() }
}

pub(super) fn to_rows<'a>(rows: impl IntoIterator<Item = &'a Row>) -> Rows {
    let mut builder = RowsBuilder::new();
    for row in rows {
        let pairs = row.labels.iter().map(|(name, value)| (*name, value.as_str()));
        let (demoted, ordinary): (Vec<_>, Vec<_>) = pairs.partition(|(name, _)| row.demoted.contains(name));
        let placeholders = demoted.iter().map(|(name, _)| (*name, DEMOTED_VALUE));
        let labels = Labels::from_pairs(placeholders.chain(ordinary).chain([("app", row.app.as_str())]));
        // Some rows get metadata, depending on their arrival number.
        let trace = (row.arrival % 4 == 1).then_some(("trace", &b"1"[..]));
        let level = [None, Some(&b"info"[..]), Some(&b"error"[..])][row.arrival as usize % 3];
        let metadata = trace.into_iter().chain(level.map(|level| ("detected_level", level)));
        let metadata = metadata.chain([("note", row.note.as_slice())]).filter(|_| row.metadata.is_none());
        let metadata = metadata.chain(row.metadata.iter().flatten().map(|(name, value)| (&name[..], &value[..])));
        let metadata = metadata.chain(demoted.iter().map(|(name, value)| (*name, value.as_bytes())));
        builder.push(&labels, Timestamp(row.time), row.arrival, &row.line, metadata);
    }
    sort_rows(vec![builder.finish()]).into_rows()
}

fn writer(i: usize) -> Writer {
    Writer::new(&format!("w{i}")).unwrap()
}

/// Three ingesters, a gateway, a bucket and the executor of a querier.
pub(super) struct World {
    pub(super) executor: Arc<Executor>,
    /// The bucket as the querier sees it.
    pub(super) bucket: Arc<FaultStore>,
    pub(super) rings: watch::Sender<Arc<Rings>>,
    pub(super) health: Arc<Mutex<Health>>,
    ingesters: Vec<Arc<FakeIngester>>,
    gateway: Arc<FakeGateway>,
}

impl World {
    pub(super) async fn new(rows: &[(Row, Vec<Location>)]) -> Self {
        let store = Arc::new(MemoryStore::new());
        let mut by_location: BTreeMap<Location, Vec<&Row>> = BTreeMap::new();
        for (row, locations) in rows {
            locations.iter().for_each(|location| by_location.entry(*location).or_default().push(row));
        }
        let mut gateway = FakeGateway::default();
        let mut ingesters = Vec::new();
        for i in 0..INGESTERS {
            let flushed = by_location.get(&Location::Flushed(i));
            let mut need = CommitVector::new();
            if let Some(rows) = flushed {
                need.raise(&writer(i), 1);
                let position = Some((writer(i), 1));
                put(&store, &mut gateway, &format!("log/w{i}/{:020}", 1), &need, Level::FLUSHED, position, rows).await;
            }
            let memory =
                by_location.get(&Location::Memory(i)).map(|rows| to_rows(rows.iter().copied())).unwrap_or_default();
            ingesters.push(Arc::new(FakeIngester::new(memory, need)));
        }
        if let Some(rows) = by_location.get(&Location::Folded) {
            let sources = [(writer(0), 1)].into_iter().collect();
            put(&store, &mut gateway, "seg/0/20231114/x", &sources, Level::FOLDED, None, rows).await;
        }
        if let Some(rows) = by_location.get(&Location::Imported) {
            let sources = [(imported::source(1), 1)].into_iter().collect();
            put(&store, &mut gateway, "seg/0/20231114/y", &sources, Level::FOLDED, None, rows).await;
        }
        for (location, rows) in &by_location {
            let Location::Run(run, number) = location else { continue };
            let first = gateway.sections.len();
            let sources = [(writer(0), 1)].into_iter().collect();
            put(&store, &mut gateway, &format!("seg/0/{run}/{number}"), &sources, Level::FOLDED, None, rows).await;
            for FakeSection { section, entry, .. } in &mut gateway.sections[first..] {
                entry.run_id = 100 + u128::from(*run);
                section.entry = entry.encode().into();
            }
            gateway.has_windows = true;
        }
        let gateway = Arc::new(gateway);
        let bucket = Arc::new(FaultStore::new(store, 1));
        let rings = watch::Sender::new(Arc::default());
        let health = Arc::new(Mutex::new(Health::Well));
        let executor = Arc::new(executor(bucket.clone(), &ingesters, &gateway, &rings, health.clone()));
        let mut world = Self { executor, bucket, rings, health, ingesters, gateway };
        // The pages of tests are too few to be shared among workers otherwise.
        world.fetcher_mut().thresholds.alone_for = Duration::ZERO;
        // The sections of tests are too small to be read in stages otherwise.
        world.fetcher_mut().thresholds.store.round_trip_bytes = 0;
        // Their lines have so few shapes that a search would often be cheaper than the index.
        world.fetcher_mut().thresholds.full_text_gain_min = 0;
        world
    }

    /// Returns the fetcher, to change its limits before the first task.
    pub(super) fn fetcher_mut(&mut self) -> &mut Fetcher {
        Arc::get_mut(&mut Arc::get_mut(&mut self.executor).unwrap().fetcher).unwrap()
    }

    /// Adds a delete request to the catalog.
    pub(super) fn delete(&self, query: &str, from_ns: i64, through_ns: i64) {
        let mut deletions = self.gateway.deletions.lock();
        let number = deletions.len() as u64 + 1;
        deletions.push(pb::Deletion { number, query: query.into(), from_ns, through_ns, arrived_by: 0 });
    }

    pub(super) fn cancel_deletes(&self) {
        self.gateway.deletions.lock().clear();
    }

    /// Marks all delete requests as completed, for the rows up to the arrival number `arrived_by`.
    pub(super) fn finish_deletes(&self, arrived_by: u64) {
        let done = std::mem::take(&mut *self.gateway.deletions.lock());
        self.gateway.deleted.lock().extend(done.into_iter().map(|deletion| pb::Deletion { arrived_by, ..deletion }));
    }

    pub(super) fn kill(&self, ingester: usize) {
        *self.ingesters[ingester].mode.lock() = Mode::Dead;
        self.ingesters[ingester].tails.lock().clear();
    }

    pub(super) fn revive(&self, ingester: usize) {
        *self.ingesters[ingester].mode.lock() = Mode::Alive;
    }

    pub(super) fn hang(&self, ingester: usize) {
        *self.ingesters[ingester].mode.lock() = Mode::Hangs;
    }

    pub(super) fn slow_down(&self, ingester: usize, delay: Duration) {
        *self.ingesters[ingester].mode.lock() = Mode::Slow(delay);
    }

    pub(super) fn hang_after_first_message(&self, ingester: usize) {
        *self.ingesters[ingester].mode.lock() = Mode::HangsMidway;
    }

    pub(super) fn pause_after_first_message(&self, ingester: usize, pause: Duration) {
        *self.ingesters[ingester].mode.lock() = Mode::PausesMidway(pause);
    }

    /// Adds an ingester without rows, and starts the querier anew.
    pub(super) fn add_ingester(&mut self) {
        self.ingesters.push(Arc::new(FakeIngester::new(Rows::default(), CommitVector::new())));
        self.executor =
            Arc::new(executor(self.bucket.clone(), &self.ingesters, &self.gateway, &self.rings, self.health.clone()));
    }

    pub(super) fn hang_tails(&self, ingester: usize) {
        *self.ingesters[ingester].mode.lock() = Mode::HangsTails;
    }

    /// Request id and trace context of the last query that an ingester got.
    pub(super) fn last_caller(&self, ingester: usize) -> Caller {
        self.ingesters[ingester].last_caller.lock().clone()
    }

    /// Waits until a hanging ingester has exactly `queries` open queries.
    pub(super) async fn until_hanging(&self, ingester: usize, queries: usize) {
        while self.ingesters[ingester].hanging.load(Ordering::Relaxed) != queries {
            tokio::task::yield_now().await;
        }
    }

    pub(super) fn break_answers(&self, ingester: usize) {
        *self.ingesters[ingester].mode.lock() = Mode::Breaks;
    }

    pub(super) fn answer_once_with_vanished_object(&self) {
        self.gateway.faults.lock().vanished = Some(1);
    }

    pub(super) fn answer_always_with_vanished_object(&self) {
        self.gateway.faults.lock().vanished_always = true;
    }

    pub(super) fn gateway_reports_lost_rows(&self, error: &str) {
        self.gateway.faults.lock().lost_rows = error.to_owned();
    }

    pub(super) fn gateway_lags(&self) {
        self.gateway.faults.lock().lags = true;
    }

    pub(super) fn gateway_hangs_once(&self) {
        self.gateway.faults.lock().hangs_once = true;
    }

    pub(super) fn cut_off_gateway(&self, id: &'static str) {
        self.gateway.faults.lock().unreachable = id;
    }

    pub(super) fn gateway_cannot_catch_up(&self) {
        self.gateway.faults.lock().stuck = true;
    }

    /// Replaces the rows in an ingester's memory, without telling its tails.
    pub(super) fn store(&self, ingester: usize, rows: &[Row]) {
        *self.ingesters[ingester].rows.lock() = to_rows(rows);
    }

    /// Sends a live row to all tails of an ingester.
    pub(super) async fn send_live(&self, ingester: usize, row: &Row) {
        self.send_part(ingester, pb::TailPart { rows: to_rows([row]).encode(), ..pb::TailPart::default() }).await;
    }

    /// Reports dropped rows, given in order, to all tails of an ingester.
    pub(super) async fn send_dropped(&self, ingester: usize, rows: &[Row]) {
        let dropped_span = rows.first().zip(rows.last()).map(|(first, last)| pb::RowSpan {
            first_arrival: first.arrival,
            last_arrival: last.arrival,
            oldest_ns: first.time,
            newest_ns: last.time,
        });
        let part = pb::TailPart { dropped: rows.len() as u64, dropped_span, ..pb::TailPart::default() };
        self.send_part(ingester, part).await;
    }

    async fn send_part(&self, ingester: usize, part: pb::TailPart) {
        let tails = self.ingesters[ingester].tails.lock().clone();
        for tail in tails {
            // The tail may have ended.
            let _ = tail.send(Ok(part.clone())).await;
        }
    }

    pub(super) async fn run(&self, task: Task) -> Outcome {
        self.run_as(TENANT, task).await
    }

    pub(super) async fn run_as(&self, tenant: &str, task: Task) -> Outcome {
        self.execute(tenant, task).await.outcome.unwrap()
    }

    pub(super) async fn stats(&self, task: Task) -> pb::TaskStats {
        self.execute(TENANT, task).await.stats.unwrap()
    }

    pub(super) async fn outcome(&self, task: Task) -> pb::TaskOutcome {
        self.execute(TENANT, task).await
    }

    async fn execute(&self, tenant: &str, task: Task) -> pb::TaskOutcome {
        let task = Some(pb::QueryTask { task: Some(task) });
        let request = pb::ExecuteRequest { tenant: tenant.into(), task, ..Default::default() };
        self.send(request).await
    }

    pub(super) async fn send(&self, request: pb::ExecuteRequest) -> pb::TaskOutcome {
        let Executor { metrics, fetcher, .. } = &*self.executor;
        let outcome = self.executor.execute(request.clone(), Default::default()).await;
        assert!(metrics.missed_columns.get() == 0 || fetcher.misses_columns, "a plan missed a column: {request:?}");
        outcome
    }
}

fn executor(
    store: Arc<FaultStore>,
    ingesters: &[Arc<FakeIngester>],
    gateway: &Arc<FakeGateway>,
    gossip: &watch::Sender<Arc<Rings>>,
    health: Arc<Mutex<Health>>,
) -> Executor {
    let mut rings = Rings::new();
    let mut by_addr: HashMap<String, Arc<dyn IngesterApi>> = HashMap::new();
    for (i, ingester) in ingesters.iter().enumerate() {
        let (id, addr) = (format!("ingester-{i}"), format!("10.0.0.{i}:9095"));
        let instance = Instance {
            state: State::Active,
            registered_ms: 1,
            writer: Some(writer(i)),
            ..Instance::new(INGESTER_RING, &id, &addr)
        };
        rings.update(INGESTER_RING, instance, 1_000).unwrap();
        by_addr.insert(addr, ingester.clone());
    }
    // Two ring members backed by the same fake.
    for (id, addr) in [("gateway-0", "10.0.1.0:9095"), ("gateway-1", "10.0.1.1:9095")] {
        let instance = Instance { state: State::Active, ..Instance::new(INDEX_GATEWAY_RING, id, addr) };
        rings.update(INDEX_GATEWAY_RING, instance, 1_000).unwrap();
    }
    let gateway = gateway.clone();
    let gateways: ClientFactory<dyn GatewayApi> = Arc::new(move |member| gateway.client(&member.id));
    let gateway_ring = RingView::new(&rings, INDEX_GATEWAY_RING, 2_000, &RingConfig::default());
    let peers = Gateways { ring: Box::new(move || gateway_ring.clone()), clients: gateways.clone() };
    gossip.send_replace(Arc::new(rings));
    let cluster = Cluster {
        rings: gossip.subscribe(),
        ring: RingConfig::default(),
        zone: String::new(),
        tenant_lists: Default::default(),
        laggards: Default::default(),
        lookback: Duration::from_secs(3_600),
        ingesters: Arc::new(move |member: &Instance| by_addr[&member.addr].clone()),
        gateways,
        gateway_outliers: Outliers::new(peers, Default::default()),
        limits: LimitsHandle::default(),
        clock: Clock::fixed(2_000_000_000),
    };
    let workers = Workers::new(2);
    let cache = Arc::new(MemoryCache::new(MemoryConfig::default()));
    let fetcher = Fetcher::new(store, cache, u64::MAX, workers.clone());
    Executor {
        retention_enabled: true,
        deletions: Arc::default(),
        retentions: Mutex::default(),
        memory: Memory::unlimited(),
        id: "querier-0".into(),
        health: Arc::new(move || *health.lock()),
        cluster: Arc::new(cluster),
        rule_fetcher: Arc::new(fetcher.with_own_requests()),
        fetcher: Arc::new(fetcher),
        workers,
        metrics: PrometheusMetrics::new(&mut Registry::default(), 4),
    }
}

/// Writes an object with a section per window.
async fn put(
    store: &MemoryStore,
    gateway: &mut FakeGateway,
    key: &str,
    sources: &CommitVector,
    level: Level,
    position: Option<(Writer, u64)>,
    rows: &[&Row],
) {
    let is_imported = imported::has_imported(sources);
    let (keep_arrivals, run) = if is_imported { (Arrivals::EqualTimestamps, 2) } else { (Arrivals::All, 1) };
    // The first ingester flushes complete sections.
    let histogram = level == Level::FOLDED || sources.get(&writer(0)) > 0;
    let text_filters = if histogram { TextFilters::Full } else { TextFilters::None };
    // Uncompressed pages are large enough to make filters worth reading. Lines with fields become columns.
    let options = WriterOptions {
        page_bytes: PAGE_BYTES.get(),
        codec: Codec::None,
        keep_arrivals,
        text_filters,
        histogram,
        fields: histogram,
    };
    let mut object = ObjectWriter::new(Vec::new(), options).unwrap();
    let mut windows: BTreeMap<i64, Vec<&Row>> = BTreeMap::new();
    rows.iter().for_each(|row| windows.entry(row.time.div_euclid(WINDOW_LEN) * WINDOW_LEN).or_default().push(row));
    for (start, rows) in windows {
        let key = SectionKey {
            shard: 0,
            tenant: TenantId::new(TENANT).unwrap(),
            window_start: Timestamp(start),
            window_len: WINDOW_LEN as u64,
        };
        object.begin_section(key, level, run, sources.clone()).unwrap();
        object.push(&to_rows(rows)).unwrap();
    }
    let (bytes, directory) = object.finish(None).unwrap();
    store.create(key, bytes.into()).await.unwrap();
    for entry in directory.sections {
        let section =
            pb::SectionRef { object: key.to_owned(), entry: entry.encode().into(), unfolded: level == Level::FLUSHED };
        gateway.sections.push(FakeSection { section, entry, position: position.clone() });
    }
}

pub(super) fn app_of(labels: &[u8]) -> String {
    labels_from_bytes(labels).unwrap().get("app").unwrap_or("").to_owned()
}

/// Returns `(stream, time, line)`, with each stream's entries in the order that a client sees.
pub(super) fn shown(outcome: pb::LogOutcome) -> Vec<(String, i64, String)> {
    let entries = LogEntries::decode(&outcome.entries).unwrap();
    let shown = |entry: LogEntry<'_>| {
        let app = entry.stream().get("app").unwrap_or("").to_owned();
        (app, entry.timestamp().0, String::from_utf8(entry.line().to_vec()).unwrap())
    };
    let mut all: Vec<_> = entries.iter().map(shown).collect();
    all.sort_by(|a, b| a.0.cmp(&b.0));
    all
}

pub(super) fn shown_of(outcome: Outcome) -> Vec<(String, i64, String)> {
    match outcome {
        Outcome::Log(outcome) => shown(outcome),
        other => panic!("not a log outcome: {other:?}"),
    }
}

/// True when each stream's entries are ordered.
pub(super) fn in_direction(entries: &[(String, i64, String)], backward: bool) -> bool {
    let ordered = |a: i64, b: i64| if backward { a >= b } else { a <= b };
    entries.windows(2).all(|w| w[0].0 != w[1].0 || ordered(w[0].1, w[1].1))
}
