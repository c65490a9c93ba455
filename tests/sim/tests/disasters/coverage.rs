//! Counts of the mechanisms that a history has reached. A simulation that never reaches one proves nothing about it.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use prometheus_client::{encoding::text::encode, registry::Registry};

pub(crate) const MEMORY_SECTION_READ: &str = "reads of memory sections";
pub(crate) const SUMMARY_READ: &str = "reads of summaries";
pub(crate) const WINDOW_FILTER_READ: &str = "reads of window filters";
pub(crate) const PUSH_IN_LOOKUP: &str = "pushes during lookups";
pub(crate) const FLUSH_IN_LOOKUP: &str = "flushes during lookups";
pub(crate) const CUTOFF: &str = "cutoffs";

/// The services' own counters of mechanisms.
pub(crate) const METRICS: [&str; 9] = [
    "loki_query_frontend_result_cache_hits_total",
    "skald_compactor_deleted_rows_total",
    "skald_compactor_expired_rows_total",
    "skald_compactor_duplicates_total",
    "skald_distributor_spare_calls_total",
    r#"skald_querier_staged_reads_total{kind="index"}"#,
    r#"skald_querier_staged_reads_total{kind="scan"}"#,
    r#"skald_querier_staged_reads_total{kind="log"}"#,
    r#"skald_querier_staged_reads_total{kind="delete"}"#,
];

/// Queriers make up for this bug, so it shows in no answer.
const MISSED_COLUMNS: &str = "skald_querier_missed_columns_total";

pub(crate) type Counts = BTreeMap<String, u64>;

#[derive(Clone, Default)]
pub(crate) struct Coverage {
    counts: Arc<Mutex<Counts>>,
    registries: Arc<Mutex<Vec<Registry>>>,
}

impl Coverage {
    pub(crate) fn note(&self, event: &str) {
        self.add(event, 1);
    }

    /// Counts the [`METRICS`] of one start of a process.
    pub(crate) fn watch(&self, registry: Registry) {
        self.registries.lock().push(registry);
    }

    /// Returns the counts, and releases the registries, which may refer back to this.
    pub(crate) fn finish(&self) -> Counts {
        let mut text = String::new();
        for registry in self.registries.lock().drain(..) {
            encode(&mut text, &registry).expect("a string takes any text");
        }
        for (series, value) in text.lines().filter_map(|line| line.rsplit_once(' ')) {
            assert!(series != MISSED_COLUMNS || value == "0", "the dry runs of {value} tasks have missed a column");
            if let Some(name) = METRICS.into_iter().find(|name| series.starts_with(name)) {
                self.add(name, value.parse().expect("a counter"));
            }
        }
        self.counts.lock().clone()
    }

    fn add(&self, event: &str, count: u64) {
        *self.counts.lock().entry(event.to_owned()).or_default() += count;
    }
}
