//! A Loki bucket, the rows that it stands for, and imports of it.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use parking_lot::Mutex;
use skald_blob::{BlobStore, MemoryStore, MeteredStore};
use skald_catalog::{Catalog, SHARD_ZERO};
use skald_import::{
    Bucket, Budgets, ChunkCounts, DayReport, Destination, Event, ImportError, LineCounts, Location, Requests, Settings,
    Source, import,
};
use skald_limits::LimitsTable;
use skald_loki_bucket::{LokiConfig, NameStyle, Naming};
use skald_loki_writer::{self as writer, DAY_NS, Entry, Format, Store};
use skald_model::{Labels, Timestamp};
use skald_runtime::{Clock, MonotonicClock};

use crate::skald::Skald;

/// Start of the first day with data, and the time of all imports.
pub(crate) const DAY: i64 = 20_000 * DAY_NS;
pub(crate) const NOW: i64 = DAY + 10 * DAY_NS;

pub(crate) const HOUR: i64 = DAY_NS / 24;

/// Budgets with which a few lines spill, split and fill packs.
pub(crate) const TINY: Budgets = Budgets {
    pack_bytes: 300,
    slice_bytes: 3000,
    sort_bytes: 1000,
    chunk_memory_bytes: 1000,
    chunk_disk_bytes: 1 << 30,
    day_window_bytes: 1 << 20,
};

/// Tenant, stream and entry.
pub(crate) type Row = (String, Labels, Entry);

pub(crate) struct World {
    pub(crate) loki: writer::Bucket,
    /// Loki's bucket as the importer sees it.
    pub(crate) loki_store: Arc<MeteredStore>,
    pub(crate) loki_retention: Option<LimitsTable>,
    pub(crate) skald: Skald,
    pub(crate) destination: Destination,
    pub(crate) settings: Settings,
    /// The rows that Skald must have in the end.
    pub(crate) expected: BTreeSet<Row>,
    runs: Mutex<u128>,
}

/// Result of one run.
#[derive(Debug, Default)]
pub(crate) struct Outcome {
    pub(crate) requests: Requests,
    pub(crate) days: Vec<DayReport>,
    pub(crate) damaged: Vec<String>,
    pub(crate) notices: Vec<String>,
    pub(crate) lines: LineCounts,
    pub(crate) chunks: ChunkCounts,
}

/// `count` lines, `step` nanoseconds apart.
pub(crate) fn entries(start: i64, step: i64, count: i64) -> Vec<Entry> {
    (0..count).map(|n| Entry::new(start + n * step, format!("n={n} at={}", start + n * step))).collect()
}

impl World {
    pub(crate) fn new() -> Self {
        Self::with_format(Format::v13(Store::S3))
    }

    pub(crate) fn with_format(format: Format) -> Self {
        let skald = Skald::new();
        let destination = Destination {
            catalog: skald.catalog.clone(),
            ingesters: None,
            limits: LimitsTable::default(),
            retention_record: skald_retention::RetentionRecord::default(),
            retention_enabled: false,
            field_columns: true,
            clock: Clock::fixed(NOW),
            monotonic: MonotonicClock::new(|| Duration::ZERO),
            seed: 0,
        };
        Self {
            loki: writer::Bucket::new(format),
            loki_store: Arc::new(MeteredStore::new(Arc::new(MemoryStore::new()))),
            loki_retention: None,
            skald,
            destination,
            settings: Settings::new(std::env::temp_dir(), Timestamp(NOW)),
            expected: BTreeSet::new(),
            runs: Mutex::new(0),
        }
    }

    /// Adds a chunk to Loki's bucket and its rows to the expected ones. Returns its key.
    pub(crate) fn chunk(&mut self, tenant: &str, labels: &[(&str, &str)], entries: &[Entry]) -> String {
        let has_metadata = self.loki.format.chunk_version == 4;
        for entry in entries {
            let metadata = if has_metadata { entry.metadata.clone() } else { Vec::new() };
            let entry = Entry { metadata, ..entry.clone() };
            self.expected.insert((tenant.to_owned(), Labels::from_pairs(labels.iter().copied()), entry));
        }
        self.loki.chunk(tenant, labels, entries)
    }

    /// Indexes the new chunks and uploads all objects.
    pub(crate) async fn flush(&mut self, compacted: bool) {
        self.loki.index(compacted);
        for (key, object) in &self.loki.objects {
            self.loki_store.put(key, object.clone().into()).await.unwrap();
        }
    }

    pub(crate) async fn import(&self) -> Outcome {
        self.import_through(self.skald.catalog.store().clone(), self.loki_store.clone()).await.unwrap()
    }

    /// Imports as a new process that reaches the two buckets through these stores.
    pub(crate) async fn import_through(
        &self,
        skald: Arc<dyn BlobStore>,
        loki: Arc<dyn BlobStore>,
    ) -> Result<Outcome, ImportError> {
        let style = match self.loki.format.store {
            Store::Filesystem => NameStyle::Base64,
            Store::S3 | Store::Gcs => NameStyle::Delimited(":".to_owned()),
            Store::Azure => NameStyle::Delimited("-".to_owned()),
        };
        let location = Location { bucket: Bucket::Store(loki), naming: Naming { prefix: String::new(), style } };
        let config = LokiConfig::parse(&self.loki.schema_config()).unwrap();
        let source = Source {
            periods: config.periods().iter().map(|period| (period.clone(), location.clone())).collect(),
            deletes: Some((location, config.delete_requests().1)),
            retention: self.loki_retention.clone(),
        };
        *self.runs.lock() += 1;
        let (catalog, seed) = (Catalog::new(skald, SHARD_ZERO), *self.runs.lock());
        let destination = Destination { catalog, seed, ..self.destination.clone() };
        let outcome = Arc::new(Mutex::new(Outcome::default()));
        let observed = outcome.clone();
        let observer = move |event| match event {
            Event::Damaged { key, .. } => observed.lock().damaged.push(key),
            Event::Notice(text) => observed.lock().notices.push(text),
            Event::Finished(day) => {
                observed.lock().lines += day.line_counts;
                observed.lock().chunks += day.chunk_counts;
                observed.lock().days.push(*day);
            }
            Event::Planned { .. } | Event::Advanced(_) => {}
        };
        let requests = import(source, destination, self.settings.clone(), Arc::new(observer)).await?;
        Ok(Outcome { requests, ..std::mem::take(&mut outcome.lock()) })
    }

    /// Asserts that Skald has exactly the expected rows.
    pub(crate) async fn check(&self) {
        let found: BTreeSet<Row> = self.skald.rows().await.into_iter().collect();
        let (lost, extra) = (self.expected.difference(&found).next(), found.difference(&self.expected).next());
        assert_eq!((lost, extra), (None, None), "first lost and first unexpected row");
    }
}
