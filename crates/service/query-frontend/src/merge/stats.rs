//! The cost of a query, summed over its tasks.

use std::time::Duration;

use skald_logql_engine::LogEntries;
use skald_wire::pb;

use crate::request::Scope;

/// Sums over all tasks of a query.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Stats {
    pub(crate) tasks: pb::TaskStats,
    /// Number of tasks run.
    pub(crate) subqueries: u64,
    /// Number of splits by time.
    pub(crate) splits: u64,
    /// Number of shards of streams, for splits too large for one querier.
    pub(crate) shards: u64,
    /// Entries or samples returned.
    pub(crate) entries: u64,
    /// Time from the start of the request to the end of its last task.
    pub(crate) elapsed: Duration,
    /// Entries of the results cache requested, found and stored.
    pub(crate) cache_requested: u64,
    pub(crate) cache_found: u64,
    pub(crate) cache_stored: u64,
    /// Human-readable explanation; empty unless requested. Loki's block has no such field.
    pub(crate) explanation: String,
    /// Warnings for the client, written outside the block.
    pub(crate) warnings: Vec<String>,
}

impl Stats {
    /// Adds one task's counts.
    pub(crate) fn add(&mut self, task: &pb::TaskStats) {
        let sum = &mut self.tasks;
        sum.rows += task.rows;
        sum.bytes += task.bytes;
        sum.rows_after_filter += task.rows_after_filter;
        sum.metadata_bytes += task.metadata_bytes;
        sum.sections += task.sections;
        sum.pages_read += task.pages_read;
        sum.pages_skipped += task.pages_skipped;
        sum.pages_skipped_by_text += task.pages_skipped_by_text;
        sum.pages_skipped_by_index += task.pages_skipped_by_index;
        sum.pages_selected_by_index += task.pages_selected_by_index;
        sum.pages_read_by_paths += task.pages_read_by_paths;
        sum.rows_counted += task.rows_counted;
        sum.rows_from_columns += task.rows_from_columns;
        sum.sections_skipped += task.sections_skipped;
        sum.pages_skipped_by_time += task.pages_skipped_by_time;
        sum.pages_skipped_by_labels += task.pages_skipped_by_labels;
        sum.pages_skipped_by_statistics += task.pages_skipped_by_statistics;
        sum.duplicates += task.duplicates;
        // Every task queries the same ingesters.
        sum.ingesters = sum.ingesters.max(task.ingesters);
        sum.ingester_rows += task.ingester_rows;
        sum.fetched_memory_bytes += task.fetched_memory_bytes;
        sum.fetched_disk_bytes += task.fetched_disk_bytes;
        sum.fetched_redis_bytes += task.fetched_redis_bytes;
        sum.fetched_memcached_bytes += task.fetched_memcached_bytes;
        sum.fetched_bucket_bytes += task.fetched_bucket_bytes;
        sum.bucket_requests += task.bucket_requests;
        sum.queue_ns += task.queue_ns;
        sum.exec_ns += task.exec_ns;
        add_cache(&mut sum.page_cache, task.page_cache);
        add_cache(&mut sum.index_cache, task.index_cache);
        add_times(&mut sum.times, task.times);
        add_pipelines(&mut sum.pipelines, &task.pipelines);
        task.plan.iter().for_each(|pieces| add_pieces(&mut sum.plan, pieces));
        self.subqueries += 1;
    }

    /// Returns true if the counts show that the query has selected a stream with lines in its range.
    pub(crate) fn has_streams(&self) -> bool {
        let tasks = &self.tasks;
        [tasks.sections, tasks.ingester_rows, tasks.pages_skipped_by_text].iter().any(|count| *count > 0)
    }

    /// Returns the statistics that the client of `scope` may see, for a result with the log lines `returned`.
    ///
    /// Streams share pages, and pages are skipped, measured and sharded whole. So even the number of a user's own rows
    /// that were read tells whether a hidden stream contains a text. With a bound, all counts describe the result.
    pub(crate) fn shown_to(self, scope: &Scope, returned: &[LogEntries]) -> Self {
        if !scope.hides_streams() {
            return self;
        }
        let rows = returned.iter().map(|part| part.len() as u64).sum();
        let bytes = returned.iter().flat_map(|part| part.iter()).map(|entry| entry.line().len() as u64).sum();
        let tasks = pb::TaskStats { rows, bytes, rows_after_filter: rows, ..pb::TaskStats::default() };
        Self { tasks, entries: self.entries, elapsed: self.elapsed, warnings: self.warnings, ..Self::default() }
    }

    /// Adds another part of the same query.
    pub(crate) fn merge(&mut self, other: &Self) {
        let subqueries = self.subqueries + other.subqueries;
        self.add(&other.tasks);
        self.subqueries = subqueries;
        self.shards += other.shards;
        self.cache_requested += other.cache_requested;
        self.cache_found += other.cache_found;
        self.cache_stored += other.cache_stored;
    }
}

fn add_cache(sum: &mut Option<pb::CacheUse>, more: Option<pb::CacheUse>) {
    let (sum, more) = (sum.get_or_insert_default(), more.unwrap_or_default());
    sum.requests += more.requests;
    sum.requested += more.requested;
    sum.found += more.found;
    sum.stored += more.stored;
    sum.found_bytes += more.found_bytes;
    sum.stored_bytes += more.stored_bytes;
}

fn add_times(sum: &mut Option<pb::TaskTimes>, more: Option<pb::TaskTimes>) {
    let (sum, more) = (sum.get_or_insert_default(), more.unwrap_or_default());
    sum.ingesters += more.ingesters;
    sum.view += more.view;
    sum.indexes += more.indexes;
    sum.filters += more.filters;
    sum.fetch += more.fetch;
    sum.decode += more.decode;
    sum.merge += more.merge;
    sum.evaluate += more.evaluate;
}

fn add_pieces(sum: &mut Vec<pb::PlannedPieces>, more: &pb::PlannedPieces) {
    match sum.iter_mut().find(|known| known.action == more.action && known.reason == more.reason) {
        Some(known) => {
            known.pieces += more.pieces;
            known.streams += more.streams;
        }
        None => sum.push(more.clone()),
    }
}

/// Sums row counts step by step. All tasks of a query have the same steps.
fn add_pipelines(sum: &mut Vec<pb::PipelineRows>, more: &[pb::PipelineRows]) {
    for pipeline in more {
        match sum.iter_mut().find(|existing| existing.selector == pipeline.selector) {
            Some(existing) => existing.rows.iter_mut().zip(&pipeline.rows).for_each(|(total, more)| *total += more),
            None => sum.push(pipeline.clone()),
        }
    }
}
