//! Test fixture: an in-memory bucket, flushed objects and compactors.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use skald_blob::{BlobStore, MemoryStore};
use skald_catalog::{Catalog, Content, FlushBody, FlushOutcome, RootCursor};
use skald_limits::{DeletionMode, Limits, LimitsTable, Period};
use skald_memory::Memory;
use skald_model::{DEMOTED_VALUE, Labels, LogPosition, Rows, RowsBuilder, TenantId, Timestamp, Writer};
use skald_ring::{COMPACTOR_RING, INGESTER_RING, Instance, RingConfig, Rings, State};
use skald_runtime::{Clock, MonotonicClock};
use skald_segment::{
    Columns, CommitInfo, Directory, Level, ObjectWriter, SectionIndex, SectionKey, WriterOptions, describe, plan_read,
    sort_rows,
};
use skald_wire::api::GatewayApi;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::{Compactor, CompactorConfig, CompactorParts, MeasureDisk};

/// tenant, stream, timestamp, arrival, line. A stream `x/p` has the app `x` and the demoted pod `p`.
pub(super) type Line = (&'static str, &'static str, i64, u64, String);

/// Reading of the compactors' wall clocks.
pub(super) const NOW_MS: u64 = 1_800_000_000_000;

/// The offset in an object at which the timestamps of its first page begin.
pub(super) const FIRST_PAGE_BYTE: usize = 8;

pub(super) struct Cluster {
    store: Arc<dyn BlobStore>,
    pub(super) catalog: Catalog,
    pub(super) rings: watch::Sender<Arc<Rings>>,
    pub(super) ring: RingConfig,
    /// Reading of the compactors' monotonic clocks.
    pub(super) seconds: Arc<AtomicU64>,
    /// Time after `NOW_MS` at which the wall clocks of new compactors stand.
    pub(super) later_ms: u64,
    pub(super) limits: Arc<Mutex<Limits>>,
    /// The `retention_period` in the overrides of the tenant `t`.
    pub(super) own_period: Arc<Mutex<Option<Period>>>,
    /// The tenant whose delete requests only hide rows.
    pub(super) filter_only: Arc<Mutex<Option<&'static str>>>,
    /// Window length of flushed sections.
    pub(super) window_ns: i64,
    /// Options of flushed objects.
    pub(super) flush_options: WriterOptions,
    pub(super) config: CompactorConfig,
    pub(super) cancel_period: Duration,
    pub(super) measure_disk: Option<MeasureDisk>,
    pub(super) started: Arc<Mutex<BTreeMap<String, Arc<Compactor>>>>,
    /// The generations that compactors have announced to gossip.
    pub(super) announced: Arc<Mutex<Rings>>,
    /// The client of all gateways in the ring.
    pub(super) gateway: Option<Arc<dyn GatewayApi>>,
    /// Shared by all compactors: with equal commit ids, two of them would both claim the same root.
    next_id: Arc<AtomicU64>,
}

impl Cluster {
    pub(super) fn new() -> Self {
        Self::on(Arc::new(MemoryStore::new()))
    }

    pub(super) fn on(store: Arc<dyn BlobStore>) -> Self {
        let catalog = Catalog::new(store.clone(), 0);
        // Another compactor is the only member, so these run only on request.
        let mut rings = Rings::new();
        let owner = Instance { state: State::Active, ..Instance::new(COMPACTOR_RING, "owner", "o:1") };
        rings.update(COMPACTOR_RING, owner, NOW_MS).expect("a new instance");
        Self {
            store,
            catalog,
            rings: watch::Sender::new(Arc::new(rings)),
            ring: RingConfig::default(),
            seconds: Arc::default(),
            later_ms: 0,
            limits: Arc::default(),
            own_period: Arc::default(),
            filter_only: Arc::default(),
            window_ns: 1000,
            flush_options: WriterOptions::default(),
            // Like the cancel period, the delay has tests of its own.
            config: CompactorConfig {
                interval: Duration::from_hours(1),
                retention_delay: Duration::ZERO,
                ..CompactorConfig::default()
            },
            cancel_period: Duration::ZERO,
            measure_disk: None,
            started: Arc::default(),
            announced: Arc::default(),
            gateway: None,
            next_id: Arc::new(AtomicU64::new(1)),
        }
    }

    /// Starts a compactor with retention enabled. It runs only on request.
    pub(super) fn compactor(&self) -> Arc<Compactor> {
        self.compactor_with(true)
    }

    pub(super) fn compactor_with(&self, retention_enabled: bool) -> Arc<Compactor> {
        self.start("c", retention_enabled, &mut Registry::default())
    }

    /// Starts the compactor `id`, which the others can call.
    pub(super) fn start(&self, id: &str, retention_enabled: bool, registry: &mut Registry) -> Arc<Compactor> {
        let started = self.started.clone();
        let (seconds, limits, rings) = (self.seconds.clone(), self.limits.clone(), self.rings.clone());
        let (filter_only, own_period) = (self.filter_only.clone(), self.own_period.clone());
        let current_limits = move || {
            let limits = limits.lock().clone();
            let hiding = Limits { deletion_mode: DeletionMode::FilterOnly, ..limits.clone() };
            let hiding = filter_only.lock().map(|tenant| (tenant, hiding));
            let own = own_period.lock().map(|retention_period| ("t", Limits { retention_period, ..limits.clone() }));
            let tenants = hiding.into_iter().chain(own).map(|(name, own)| (TenantId::new(name).unwrap(), own));
            Arc::new(LimitsTable::with_tenants(limits, tenants))
        };
        let next_id = self.next_id.clone();
        let (announced, gateway) = (self.announced.clone(), self.gateway.clone());
        let parts = CompactorParts {
            workers: skald_server::Workers::new(2),
            config: CompactorConfig {
                retention_enabled,
                delete_cancel_period: self.cancel_period,
                delete_settle: Duration::ZERO,
                ..self.config.clone()
            },
            instance_id: id.into(),
            store: self.store.clone(),
            wall_clock: Clock::fixed((NOW_MS + self.later_ms) as i64 * 1_000_000),
            clock: MonotonicClock::new(move || Duration::from_secs(seconds.load(Ordering::Relaxed))),
            ids: Arc::new(move || u128::from(next_id.fetch_add(1, Ordering::Relaxed))),
            rings: self.rings.subscribe(),
            ring_config: self.ring,
            limits: Arc::new(current_limits),
            announce: Arc::new(move |name, generation| _ = announced.lock().raise_generation(name, generation, 0)),
            mark_sealed: Arc::new(move |id, stamp| {
                rings.send_modify(|rings| _ = Arc::make_mut(rings).mark_sealed(INGESTER_RING, id, stamp, 1));
            }),
            gateways: Arc::new(move |_| gateway.clone().expect("no gateway is in the ring")),
            compactors: Arc::new(move |member| started.lock()[&member.id].peer_api()),
            measure_disk: self.measure_disk.clone(),
            memory: Memory::unlimited(),
            shutdown: CancellationToken::new(),
        };
        let compactor = Compactor::start(parts, registry);
        self.started.lock().insert(id.to_owned(), compactor.clone());
        compactor
    }

    /// Commits an object of the writer `id`, as an ingester does.
    pub(super) async fn flush(&self, id: &str, seq: u64, lines: &[Line]) {
        let mut groups: BTreeMap<SectionKey, RowsBuilder> = BTreeMap::new();
        for (tenant, app, timestamp, arrival, line) in lines {
            let key = SectionKey {
                shard: 0,
                tenant: TenantId::new(tenant).unwrap(),
                window_start: Timestamp(timestamp.div_euclid(self.window_ns) * self.window_ns),
                window_len: self.window_ns as u64,
            };
            let (app, pod) = app.split_once('/').unwrap_or((app, ""));
            let labels = Labels::from_pairs([("app", app), ("pod", if pod.is_empty() { "" } else { DEMOTED_VALUE })]);
            let metadata = [("pod", pod.as_bytes())];
            groups.entry(key).or_default().push(&labels, Timestamp(*timestamp), *arrival, line.as_bytes(), metadata);
        }
        self.flush_rows(id, seq, groups.into_iter().map(|(key, rows)| (key, rows.finish()))).await;
    }

    pub(super) async fn flush_rows(&self, id: &str, seq: u64, sections: impl IntoIterator<Item = (SectionKey, Rows)>) {
        let position = LogPosition { writer: Writer::new(id).unwrap(), seq };
        let mut object = ObjectWriter::new(Vec::new(), self.flush_options).unwrap();
        for (key, rows) in sections {
            let sources = [(position.writer.clone(), seq)].into_iter().collect();
            object.begin_section(key, Level::FLUSHED, 1, sources).unwrap();
            sort_rows(vec![rows]).for_each(|rows| object.push(&rows).unwrap());
        }
        let commit = CommitInfo { position: position.clone(), flush_id: 7, row_hash: 0, receipts: Vec::new() };
        let (body, directory) = object.finish(Some(commit)).unwrap();
        self.catalog.register_flush(None, &position, &directory).await.unwrap();
        let outcome = self.catalog.commit_flush(&position.writer, seq, 7, FlushBody::Bytes(body.into())).await;
        assert_eq!(outcome.unwrap(), FlushOutcome::Committed);
    }

    /// Adds the ingester `id` to the ring, with a writer of the same name.
    pub(super) fn join(&self, id: &str) {
        self.join_with(id, false);
    }

    /// Like [`Cluster::join`]. Forgetting an ingester that `holds_nothing` gives no loss record.
    pub(super) fn join_with(&self, id: &str, holds_nothing: bool) {
        let mut instance = Instance { holds_nothing, ..Instance::new(INGESTER_RING, id, "i:1") };
        instance.state = State::Active;
        instance.writer = Writer::new(id);
        self.rings.send_modify(|rings| _ = Arc::make_mut(rings).update(INGESTER_RING, instance, 1).unwrap());
    }

    /// Marks the ingester `id` as forgotten in the ring.
    pub(super) fn forget(&self, id: &str) {
        self.rings.send_modify(|rings| _ = Arc::make_mut(rings).forget(INGESTER_RING, id, 1));
    }

    /// The forgotten ingesters whose logs count as open.
    pub(super) fn missed(&self) -> Vec<String> {
        let rings = self.rings.borrow();
        let missed = rings.records(INGESTER_RING).filter(|record| record.instance.has_unsealed_log());
        missed.map(|record| record.instance.id.clone()).collect()
    }

    pub(super) async fn content(&self) -> Arc<Content> {
        let mut cursor =
            RootCursor::new(self.catalog.clone(), MonotonicClock::new(|| Duration::ZERO), Duration::from_secs(9));
        cursor.refresh().await.unwrap().clone()
    }

    /// The objects that the newest root references.
    pub(super) async fn objects(&self) -> BTreeSet<Arc<str>> {
        self.content().await.entries().map(|entry| entry.object.clone()).collect()
    }

    /// Kind of chunk, encodings and compressions of the lines of each folded section, in time order.
    pub(super) async fn line_encodings(&self) -> Vec<String> {
        let mut encodings = Vec::new();
        for entry in self.content().await.entries() {
            let bytes = self.store.get_range(&entry.object, entry.section.index.clone()).await.unwrap();
            let index = SectionIndex::decode(&entry.section, &bytes).unwrap();
            let directory = Directory { sections: vec![entry.section.clone()], commit: None };
            let columns = describe(&directory, &[index]).sections.remove(0).1.unwrap();
            let lines =
                columns.into_iter().find(|share| share.column.ends_with("lines") || share.column == "fields").unwrap();
            encodings.push(format!("{}: {}", lines.column, lines.encodings));
        }
        encodings
    }

    /// Every folded row as `tenant app timestamp line`, section by section.
    pub(super) async fn folded(&self) -> Vec<Vec<String>> {
        let content = self.content().await;
        let mut sections = Vec::new();
        for entry in content.entries() {
            let bytes = self.store.get_range(&entry.object, entry.section.index.clone()).await.unwrap();
            let index = SectionIndex::decode(&entry.section, &bytes).unwrap();
            let mut lines = Vec::new();
            for page in plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages {
                let fetched = self.store.get_ranges(&entry.object, &page.ranges).await.unwrap();
                lines.extend(show(entry.tenant(), &page.decode(&fetched).unwrap()));
            }
            sections.push(lines);
        }
        sections
    }
}

fn show(tenant: &TenantId, rows: &Rows) -> Vec<String> {
    let mut out = Vec::new();
    for (labels, range) in rows.streams() {
        for i in range {
            let line = String::from_utf8_lossy(rows.lines.get(i)).into_owned();
            out.push(format!("{tenant} {} {} {line}", labels.get("app").unwrap(), rows.timestamps[i]));
        }
    }
    out
}
