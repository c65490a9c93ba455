//! Skald's side of a test: reads all rows, and commits as ingesters and compactors do.

use std::{
    assert_matches,
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;
use skald_blob::MemoryStore;
use skald_catalog::{Catalog, Change, CommitId, Content, Entry, FlushBody, RootOutcome, SHARD_ZERO, day_of, keys};
use skald_loki_writer as writer;
use skald_model::{CommitVector, LogPosition, Rows, RowsBuilder, TenantId, Timestamp, Writer};
use skald_segment::{
    Columns, CommitInfo, Level, ObjectWriter, SectionEntry, SectionIndex, SectionKey, WriterOptions, plan_read,
    sort_rows,
};

use crate::world::{HOUR, NOW, Row};

pub(crate) struct Skald {
    pub(crate) catalog: Catalog,
    ids: AtomicU64,
}

impl Skald {
    pub(crate) fn new() -> Self {
        Self::with_catalog(Catalog::new(Arc::new(MemoryStore::new()), SHARD_ZERO))
    }

    pub(crate) fn with_catalog(catalog: Catalog) -> Self {
        Self { catalog, ids: AtomicU64::new(1) }
    }

    pub(crate) async fn content(&self) -> Content {
        match self.catalog.newest_root().await.unwrap() {
            Some(root) => self.catalog.content(Arc::new(root), None).await.unwrap(),
            None => Content::genesis(SHARD_ZERO),
        }
    }

    /// The rows of all sections. Asserts that no run has a row twice, because counts rely on that.
    pub(crate) async fn rows(&self) -> Vec<Row> {
        let (mut all, mut by_run) = (Vec::new(), BTreeSet::new());
        for entry in self.content().await.entries() {
            for row in rows_of(entry.tenant(), &self.read(entry).await) {
                assert!(by_run.insert((entry.section.run_id, row.clone())), "twice in one run: {row:?}");
                all.push(row);
            }
        }
        all
    }

    pub(crate) async fn commit(&self, change: Change) {
        let (base, id) = (self.content().await, CommitId(self.id().into()));
        let outcome = self.catalog.commit(&base, id, Timestamp(NOW), change).await.unwrap();
        assert_matches!(outcome, RootOutcome::Committed(_));
    }

    /// Commits a pushed row as a fold does, as a run of its own.
    pub(crate) async fn fold(&self, row: &Row) {
        // A folded object without its log or any root would look like a lost catalog.
        if self.content().await.root().generation == 0 {
            self.commit(Change::default()).await;
        }
        let (key, rows) = pushed(row);
        let sources = CommitVector::from_iter([(Writer::new("folded").unwrap(), self.id())]);
        let added = self.upload(key, self.id().into(), sources, vec![rows]).await;
        self.commit(Change { added, ..Change::default() }).await;
    }

    /// Stores a pushed row as the only flushed object of a new ingester.
    pub(crate) async fn flush(&self, row: &Row) {
        let ((key, rows), writer) = (pushed(row), Writer::new(&format!("ingester-{}", self.id())).unwrap());
        let commit = CommitInfo {
            position: LogPosition { writer: writer.clone(), seq: 1 },
            flush_id: 1,
            row_hash: 0,
            receipts: Vec::new(),
        };
        let (object, _) = encode(key, Level::FLUSHED, 0, CommitVector::new(), vec![rows], Some(commit));
        self.catalog.register_writer(&writer).await.unwrap();
        self.catalog.commit_flush(&writer, 1, 1, FlushBody::Bytes(object)).await.unwrap();
    }

    /// Merges each tenant's day into a new run.
    pub(crate) async fn merge(&self) {
        let mut change = Change::default();
        for (key, entries) in self.days().await {
            change.removed.extend(entries.iter().map(Entry::key));
            let (sources, rows) = self.read_all(&entries).await;
            change.added.extend(self.upload(key, self.id().into(), sources, rows).await);
        }
        self.commit(change).await;
    }

    /// Prepares the change by which all other runs of each day join its largest one, as late rows do. The caller
    /// commits it later, like a compactor that is overtaken.
    pub(crate) async fn prepare_late_merge(&self) -> Change {
        let mut change = Change::default();
        for (key, entries) in self.days().await {
            let run = entries.iter().max_by_key(|entry| entry.section.rows).unwrap().section.run_id;
            let (of_run, late): (Vec<_>, Vec<_>) = entries.into_iter().partition(|entry| entry.section.run_id == run);
            let stored = self.read_all(&of_run).await.1;
            let stored: BTreeSet<Row> = stored.iter().flat_map(|rows| rows_of(&key.tenant, rows)).collect();
            let (sources, mut batches) = self.read_all(&late).await;
            for rows in &mut batches {
                let new = (0..).zip(rows_of(&key.tenant, rows)).filter(|(_, row)| !stored.contains(row));
                *rows = rows.gather(&new.map(|(number, _)| number).collect::<Vec<u32>>());
            }
            change.removed.extend(late.iter().map(Entry::key));
            change.added.extend(self.upload(key, run, sources, batches).await);
        }
        change
    }

    /// Collects garbage without any grace: lists the segments, raises the orphan floor, deletes the unreferenced ones.
    pub(crate) async fn collect_garbage(&self) {
        let listed = self.catalog.list_all(&keys::all_segments_prefix(SHARD_ZERO)).await.unwrap();
        self.commit(Change { orphan_floor: Some(Timestamp(NOW)), ..Change::default() }).await;
        let content = self.content().await;
        let garbage =
            listed.into_iter().map(|meta| meta.key).filter(|key| content.entries().all(|e| *e.object != **key));
        self.catalog.store().delete(&garbage.collect::<Vec<_>>()).await.unwrap();
    }

    fn id(&self) -> u64 {
        self.ids.fetch_add(1, Ordering::Relaxed)
    }

    async fn days(&self) -> BTreeMap<SectionKey, Vec<Entry>> {
        let mut days: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for entry in self.content().await.entries() {
            days.entry(day_of(&entry.section.key)).or_default().push(entry.clone());
        }
        days
    }

    async fn read(&self, entry: &Entry) -> Rows {
        let object = self.catalog.store().get(&entry.object).await.unwrap();
        let part = |range: &std::ops::Range<u64>| object.slice(range.start as usize..range.end as usize);
        let index = SectionIndex::decode(&entry.section, &part(&entry.section.index)).unwrap();
        let pages = plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages;
        pages.iter().map(|page| page.decode(&page.ranges.iter().map(part).collect::<Vec<_>>()).unwrap()).collect()
    }

    async fn read_all(&self, entries: &[Entry]) -> (CommitVector, Vec<Rows>) {
        let (mut sources, mut rows) = (CommitVector::new(), Vec::new());
        for entry in entries {
            sources.merge(&entry.section.sources);
            rows.push(self.read(entry).await);
        }
        (sources, rows)
    }

    async fn upload(&self, key: SectionKey, run: u128, sources: CommitVector, rows: Vec<Rows>) -> Vec<Entry> {
        let (object, sections) = encode(key, Level::FOLDED, run, sources, rows, None);
        let name: Arc<str> = keys::segment_key(SHARD_ZERO, Timestamp(NOW), self.id().into()).into();
        self.catalog.store().put(&name, object).await.unwrap();
        sections.into_iter().map(|section| Entry::new(name.clone(), section)).collect()
    }
}

fn encode(
    key: SectionKey,
    level: Level,
    run: u128,
    sources: CommitVector,
    rows: Vec<Rows>,
    commit: Option<CommitInfo>,
) -> (Bytes, Vec<SectionEntry>) {
    let mut writer = ObjectWriter::new(Vec::new(), WriterOptions::default()).unwrap();
    writer.begin_section(key, level, run, sources).unwrap();
    sort_rows(rows).for_each(|rows| writer.push(&rows).unwrap());
    let (object, directory) = writer.finish(commit).unwrap();
    (object.into(), directory.sections)
}

/// The window of a row, and the row as a distributor numbers it.
fn pushed((tenant, labels, entry): &Row) -> (SectionKey, Rows) {
    let mut rows = RowsBuilder::new();
    let metadata = entry.metadata.iter().map(|(name, value)| (name.as_str(), value.as_bytes()));
    rows.push(labels, Timestamp(entry.timestamp), NOW as u64, &entry.line, metadata);
    let (window_start, window_len) = (Timestamp(entry.timestamp / (2 * HOUR) * (2 * HOUR)), 2 * HOUR as u64);
    (SectionKey { shard: SHARD_ZERO, tenant: TenantId::new(tenant).unwrap(), window_start, window_len }, rows.finish())
}

fn rows_of(tenant: &TenantId, rows: &Rows) -> Vec<Row> {
    let entry = |row: usize| {
        let pairs =
            rows.metadata.row(row).map(|(name, value)| (name.to_owned(), String::from_utf8_lossy(value).into()));
        writer::Entry { timestamp: rows.timestamps[row], line: rows.lines.get(row).to_vec(), metadata: pairs.collect() }
    };
    let streams = rows.streams().flat_map(|(labels, range)| range.map(move |row| (labels, row)));
    streams.map(|(labels, row)| (tenant.to_string(), labels.clone(), entry(row))).collect()
}
