//! A cluster's bucket in memory, changed as ingesters and compactors would change it.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use skald_blob::{BlobStore, FaultStore, MemoryStore};
use skald_catalog::{
    Catalog, Change, CommitId, Content, DeleteChange, DeleteLedger, DeleteRequest, Entry, GRACE, RootCursor, WINDOW_NS,
    keys,
};
use skald_import::Destination;
use skald_limits::{Limits, LimitsTable};
use skald_model::{CommitVector, DEMOTED_VALUE, Labels, RowsBuilder, TenantId, Timestamp, Writer};
use skald_runtime::{Clock, MonotonicClock};
use skald_segment::{
    Columns, Level, ObjectWriter, SectionEntry, SectionIndex, SectionKey, WriterOptions, plan_read, sort_rows,
};

/// A number that no other call returns.
pub(super) fn unique() -> u128 {
    static NEXT: AtomicU64 = AtomicU64::new(2);
    NEXT.fetch_add(1, Ordering::Relaxed).into()
}

pub(super) fn monotonic() -> MonotonicClock {
    MonotonicClock::new(|| Duration::ZERO)
}

/// Rows are words such as `a7`: a line of tenant `a` at second 7. It is second 100.
/// `a7*` is its retry, with a label demoted.
#[derive(Clone)]
pub(super) struct Cluster {
    pub(super) store: Arc<FaultStore>,
    pub(super) catalog: Catalog,
}

impl Cluster {
    pub(super) fn new() -> Self {
        let store = Arc::new(FaultStore::new(Arc::new(MemoryStore::new()), 1));
        Self { catalog: Catalog::new(store.clone(), 0), store }
    }

    /// Gives the bucket a cluster id, as the first ingester does.
    pub(super) async fn name(&self) {
        let mut body = [&b"SKALDCLU\x01"[..], &unique().to_le_bytes()].concat();
        body.extend(crc32fast::hash(&body).to_le_bytes());
        self.store.put(keys::CLUSTER_KEY, body.into()).await.unwrap();
    }

    pub(super) fn destination(&self) -> Destination {
        Destination {
            catalog: self.catalog.clone(),
            ingesters: None,
            limits: LimitsTable::new(Limits::default()),
            retention_record: skald_retention::RetentionRecord::default(),
            retention_enabled: true,
            field_columns: true,
            clock: Clock::fixed(Timestamp::from_secs(100).0),
            monotonic: monotonic(),
            seed: unique(),
        }
    }

    pub(super) async fn content(&self) -> Arc<Content> {
        RootCursor::new(self.catalog.clone(), monotonic(), GRACE).refresh().await.unwrap().clone()
    }

    pub(super) async fn commit(&self, change: Change) {
        self.catalog.commit(&*self.content().await, CommitId(unique()), Timestamp(0), change).await.unwrap();
    }

    /// Returns the key of the new object.
    pub(super) async fn flush(&self, writer: &str, seq: u64, rows: &str) -> String {
        let writer = Writer::new(writer).unwrap();
        let key = keys::log_key(&writer, seq);
        self.catalog.register_writer(&writer).await.unwrap();
        self.store.put(&key, encode(rows, Level::FLUSHED, &[(writer, seq)].into_iter().collect()).0).await.unwrap();
        key
    }

    /// Replaces all objects with one folded object of `rows`, collects the garbage, and returns the new key.
    pub(super) async fn rewrite(&self, rows: &str) -> String {
        let content = self.content().await;
        let mut garbage = self.keys(keys::LOGS_PREFIX).await;
        let mut consumed = content.root().consumed.clone();
        for (writer, seq) in garbage.iter().filter_map(|key| keys::parse_log_key(key)) {
            consumed.raise(&writer, seq);
        }
        garbage.extend(self.keys("seg/").await);
        let key = keys::segment_key(0, Timestamp(0), unique());
        let (body, sections) = encode(rows, Level::FOLDED, &consumed);
        self.store.put(&key, body).await.unwrap();
        let added = sections.into_iter().map(|section| Entry::new(key.as_str().into(), section)).collect();
        self.commit(Change {
            consumed,
            added,
            removed: content.entries().map(Entry::key).collect(),
            ..Change::default()
        })
        .await;
        self.store.delete(&garbage).await.unwrap();
        key
    }

    /// Adds a pending request for the lines of tenant `a` that contain `text`.
    pub(super) async fn request_delete(&self, text: &str) -> DeleteRequest {
        let request = DeleteRequest {
            number: self.content().await.root().generation + 1,
            tenant: TenantId::new("a").unwrap(),
            query: format!("{{}} |= {text:?}"),
            from: Timestamp(0),
            through: Timestamp::from_secs(100),
            created_at: Timestamp::from_secs(40),
            sections: 0,
            rows: 0,
            finished_at: None,
        };
        self.change_deletes(DeleteChange::Add(request.clone())).await;
        request
    }

    /// Finishes the request when the rows of second 50 arrive.
    pub(super) async fn finish_delete(&self, request: &DeleteRequest) {
        self.change_deletes(DeleteChange::Finish { number: request.number, at: arrival(Timestamp::from_secs(50)) })
            .await;
    }

    pub(super) async fn change_deletes(&self, change: DeleteChange) {
        self.commit(Change { deletes: vec![change], ..Change::default() }).await;
        let mut ledger = DeleteLedger::load(&self.catalog).await.unwrap();
        ledger.record(&self.catalog, self.content().await.root()).await.unwrap();
    }

    pub(super) async fn requests_in_force(&self) -> usize {
        DeleteLedger::load(&self.catalog).await.unwrap().in_force(self.content().await.root()).len()
    }

    pub(super) async fn keys(&self, prefix: &str) -> Vec<String> {
        self.catalog.list_all(prefix).await.unwrap().into_iter().map(|meta| meta.key).collect()
    }

    /// Every stored row, sorted, with its duplicates.
    pub(super) async fn rows(&self) -> String {
        let mut entries: Vec<_> = self.content().await.entries().cloned().collect();
        for key in self.keys(keys::LOGS_PREFIX).await {
            if let Some(directory) = self.catalog.directory(&key).await.unwrap() {
                entries
                    .extend(directory.sections.iter().map(|section| Entry::new(key.as_str().into(), section.clone())));
            }
        }
        let mut words = Vec::new();
        for Entry { object, section, .. } in entries {
            let index = self.store.get_range(&object, section.index.clone()).await.unwrap();
            let index = SectionIndex::decode(&section, &index).unwrap();
            for page in plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages {
                let rows = page.decode(&self.store.get_ranges(&object, &page.ranges).await.unwrap()).unwrap();
                words.extend((0..rows.len()).map(|row| String::from_utf8_lossy(rows.lines.get(row)).into_owned()));
            }
        }
        words.sort();
        words.join(" ")
    }
}

/// When a row arrives. Much smaller numbers would mark it as imported.
fn arrival(time: Timestamp) -> Timestamp {
    time.later_by(Duration::from_secs(3600))
}

fn encode(rows: &str, level: Level, sources: &CommitVector) -> (Bytes, Vec<SectionEntry>) {
    let mut tenants: BTreeMap<&str, RowsBuilder> = BTreeMap::new();
    for row in rows.split_whitespace() {
        let word = row.trim_end_matches('*');
        let (tenant, digits) = word.split_at(word.find(|c: char| c.is_ascii_digit()).unwrap());
        let time = Timestamp::from_secs(digits.parse().unwrap());
        let labels =
            Labels::from_pairs([("app", &digits[..1]), ("id", if row == word { word } else { DEMOTED_VALUE })]);
        let id = if row == word { "" } else { word };
        tenants.entry(tenant).or_default().push(
            &labels,
            time,
            arrival(time).0 as u64,
            word.as_bytes(),
            [("id", id.as_bytes())],
        );
    }
    let mut object =
        ObjectWriter::new(Vec::new(), WriterOptions { page_bytes: 32, ..WriterOptions::default() }).unwrap();
    for (tenant, rows) in tenants {
        let tenant = TenantId::new(tenant).unwrap();
        let key = SectionKey { shard: 0, tenant, window_start: Timestamp(0), window_len: WINDOW_NS as u64 };
        object.begin_section(key, level, unique(), sources.clone()).unwrap();
        sort_rows(vec![rows.finish()]).for_each(|rows| object.push(&rows).unwrap());
    }
    let (body, directory) = object.finish(None).unwrap();
    (body.into(), directory.sections)
}
