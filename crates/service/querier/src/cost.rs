//! Cost counters of a task, shared by all of its concurrent work.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    time::Instant,
};

use parking_lot::Mutex;
use skald_logql::Optimizations;
use skald_model::{Rows, TenantId};
use skald_pace::{Caller, Class};
use skald_planner::Piece;
use skald_segment::Matching;
use skald_server::Jobs;
use skald_wire::pb;

/// Cost of one task.
#[derive(Debug, Default)]
pub(crate) struct TaskCost {
    /// The account on which it uses workers and the bucket.
    pub(crate) jobs: Jobs,
    /// See [`pb::ExecuteRequest::without_read_limit`].
    pub(crate) without_read_limit: bool,
    /// See [`pb::ExecuteRequest::query_ns`].
    pub(crate) query_ns: u64,
    /// See [`pb::ExecuteRequest::memory_max`].
    pub(crate) memory_max: u64,
    /// See [`pb::ExecuteRequest::no_optimizations`].
    pub(crate) optimizations: Optimizations,
    /// See [`pb::ExecuteRequest::history_before_ns`].
    pub(crate) history_before_ns: Option<i64>,
    pub(crate) rows: AtomicU64,
    pub(crate) bytes: AtomicU64,
    pub(crate) rows_after_filter: AtomicU64,
    pub(crate) metadata_bytes: AtomicU64,
    /// Rows that were counted from indexes and not read.
    pub(crate) rows_counted: AtomicU64,
    /// Part of `rows` that was evaluated without whole lines.
    pub(crate) rows_from_columns: AtomicU64,
    pub(crate) sections: AtomicU64,
    pub(crate) pages_read: AtomicU64,
    pub(crate) sections_skipped: AtomicU64,
    pub(crate) pages_skipped_by_time: AtomicU64,
    pub(crate) pages_skipped_by_labels: AtomicU64,
    pub(crate) pages_skipped_by_statistics: AtomicU64,
    pub(crate) pages_skipped_by_text: AtomicU64,
    pub(crate) pages_skipped_by_index: AtomicU64,
    /// Part of `pages_read` in which the full-text index has decided a filter.
    pub(crate) pages_selected_by_index: AtomicU64,
    /// Part of `pages_read` whose columns were found in their stored path index.
    pub(crate) pages_read_by_paths: AtomicU64,
    pub(crate) duplicates: AtomicU64,
    pub(crate) ingesters: AtomicU64,
    pub(crate) ingester_rows: AtomicU64,
    /// Rows in the pages that were read from memory sections.
    pub(crate) memory_section_rows: AtomicU64,
    /// Rows of memory sections and flushed sections, by [`RowPath`].
    pub(crate) unfolded_rows: [AtomicU64; 3],
    pub(crate) memory_bytes: AtomicU64,
    pub(crate) disk_bytes: AtomicU64,
    pub(crate) redis_bytes: AtomicU64,
    pub(crate) memcached_bytes: AtomicU64,
    pub(crate) bucket_bytes: AtomicU64,
    pub(crate) bucket_requests: AtomicU64,
    pub(crate) late_reads: LateReads,
    pub(crate) page_cache: CacheUse,
    pub(crate) index_cache: CacheUse,
    pub(crate) times: Times,
    pipelines: Mutex<Vec<pb::PipelineRows>>,
    /// Numbers of pieces and of their streams, by action and reason.
    plan: Mutex<BTreeMap<(&'static str, &'static str), (u64, u64)>>,
}

/// The way in which a query reads the rows of a section, from the cheapest to the dearest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RowPath {
    Counted,
    Unmerged,
    Merged,
}

/// Numbers of reads with late materialisation, which fetch one part to learn which others they need.
#[derive(Debug, Default)]
pub(crate) struct LateReads {
    /// Indexes whose streams are loaded by block.
    pub(crate) indexes: AtomicU64,
    /// Parts of scans, in whose pages the heads or searched columns tell which others are needed.
    pub(crate) scans: AtomicU64,
    /// Batches of pages in the prefilter passes of log queries.
    pub(crate) prefilters: AtomicU64,
    /// Parts of sections that are searched for deleted rows before their read.
    pub(crate) deletes: AtomicU64,
}

/// Nanoseconds, see [`pb::TaskTimes`].
#[derive(Debug, Default)]
pub(crate) struct Times {
    pub(crate) ingesters: AtomicU64,
    pub(crate) view: AtomicU64,
    pub(crate) indexes: AtomicU64,
    pub(crate) filters: AtomicU64,
    pub(crate) fetch: AtomicU64,
    /// Part of `rows` spent waiting for fetches.
    pub(crate) wait: AtomicU64,
    /// Part of `rows` spent decoding.
    pub(crate) decode: AtomicU64,
    /// Time to produce rows: waiting, decoding and merging.
    pub(crate) rows: AtomicU64,
    pub(crate) evaluate: AtomicU64,
}

impl Times {
    /// Calls `next`, which produces rows, and records its duration.
    pub(crate) fn reading<T>(&self, next: impl FnOnce() -> T) -> T {
        let _timer = Timer::start(&self.rows);
        next()
    }

    fn to_message(&self) -> pb::TaskTimes {
        let wait = self.wait.load(Relaxed);
        let decode = self.decode.load(Relaxed);
        pb::TaskTimes {
            ingesters: self.ingesters.load(Relaxed),
            view: self.view.load(Relaxed),
            indexes: self.indexes.load(Relaxed),
            filters: self.filters.load(Relaxed),
            fetch: self.fetch.load(Relaxed),
            decode,
            merge: self.rows.load(Relaxed).saturating_sub(wait + decode),
            evaluate: self.evaluate.load(Relaxed),
        }
    }
}

/// Guard that adds its lifetime in nanoseconds to a counter.
pub(crate) struct Timer<'a> {
    counter: &'a AtomicU64,
    started: Instant,
}

impl<'a> Timer<'a> {
    pub(crate) fn start(counter: &'a AtomicU64) -> Self {
        Self { counter, started: Instant::now() }
    }
}

impl Drop for Timer<'_> {
    fn drop(&mut self) {
        add(self.counter, self.started.elapsed().as_nanos() as u64);
    }
}

/// Cache lookups of one kind of value, summed over all tiers.
#[derive(Debug, Default)]
pub(crate) struct CacheUse {
    requests: AtomicU64,
    requested: AtomicU64,
    found: AtomicU64,
    found_bytes: AtomicU64,
    stored: AtomicU64,
    stored_bytes: AtomicU64,
}

impl CacheUse {
    /// Counts one request for `keys`.
    pub(crate) fn requested(&self, keys: u64) {
        add(&self.requests, 1);
        add(&self.requested, keys);
    }

    /// Counts a value that was fetched from the bucket and cached.
    pub(crate) fn stored(&self, bytes: u64) {
        add(&self.stored, 1);
        add(&self.stored_bytes, bytes);
    }

    fn to_message(&self) -> pb::CacheUse {
        pb::CacheUse {
            requests: self.requests.load(Relaxed),
            requested: self.requested.load(Relaxed),
            found: self.found.load(Relaxed),
            stored: self.stored.load(Relaxed),
            found_bytes: self.found_bytes.load(Relaxed),
            stored_bytes: self.stored_bytes.load(Relaxed),
        }
    }
}

impl TaskCost {
    pub(crate) fn of(request: &pb::ExecuteRequest, jobs: Jobs) -> Self {
        Self {
            jobs,
            without_read_limit: request.without_read_limit,
            query_ns: request.query_ns,
            memory_max: request.memory_max,
            history_before_ns: request.history_before_ns,
            optimizations: Optimizations::off_if(request.no_optimizations),
            ..Self::default()
        }
    }

    /// Begins work for `tenant` that no scheduler has sent.
    pub(crate) fn unscheduled(tenant: &TenantId) -> Self {
        Self { jobs: Jobs::of(Caller::new(Class::Query, tenant.as_str(), "")), ..Self::default() }
    }

    pub(crate) fn is_rule(&self) -> bool {
        self.jobs.caller().class == Class::Rule
    }

    /// Forgets the processed rows before they are read again, so that they count once against the read limit.
    pub(crate) fn forget_rows(&self) {
        for counter in [
            &self.rows,
            &self.rows_counted,
            &self.rows_from_columns,
            &self.memory_section_rows,
            &self.bytes,
            &self.metadata_bytes,
            &self.duplicates,
        ] {
            counter.store(0, Relaxed);
        }
        self.plan.lock().clear();
    }

    /// Counts the rows that the search of a page has left out as processed, and returns the others.
    pub(crate) fn count_omitted(&self, matching: Matching) -> Rows {
        add(&self.rows, matching.omitted_rows);
        add(&self.bytes, matching.omitted_bytes);
        matching.rows
    }

    /// Records `pieces` of a plan that is executed.
    pub(crate) fn record_pieces(&self, pieces: &[Piece]) {
        let mut plan = self.plan.lock();
        for Piece { slice, action } in pieces {
            let (pieces, streams) = plan.entry(action.describe()).or_default();
            *pieces += 1;
            *streams += slice.streams.len() as u64;
        }
    }

    /// Counts a cache hit for a value of `kind` in `tier`.
    pub(crate) fn found(&self, kind: &CacheUse, tier: &str, bytes: u64) {
        add(&kind.found, 1);
        add(&kind.found_bytes, bytes);
        match tier {
            "redis" => add(&self.redis_bytes, bytes),
            "memcached" => add(&self.memcached_bytes, bytes),
            "disk" => add(&self.disk_bytes, bytes),
            _ => add(&self.memory_bytes, bytes),
        }
    }

    /// Records the row counts through the stages of `selector`, see [`pb::PipelineRows`].
    pub(crate) fn pipeline(&self, selector: String, rows: Vec<u64>) {
        add(&self.rows_after_filter, rows.last().copied().unwrap_or(0));
        self.pipelines.lock().push(pb::PipelineRows { selector, rows });
    }

    /// Converts the counters to a message. The worker fills in the queue and execution times.
    pub(crate) fn to_stats(&self) -> pb::TaskStats {
        let skipped = [
            &self.pages_skipped_by_time,
            &self.pages_skipped_by_labels,
            &self.pages_skipped_by_statistics,
            &self.pages_skipped_by_text,
            &self.pages_skipped_by_index,
        ];
        let sent_rows = self.ingester_rows.load(Relaxed);
        // A page also has rows outside the range, which are not processed.
        let section_rows =
            self.memory_section_rows.load(Relaxed).min(self.rows.load(Relaxed).saturating_sub(sent_rows));
        let planned = |(&(action, reason), &(pieces, streams)): (&(&str, &str), &(u64, u64))| pb::PlannedPieces {
            action: action.to_owned(),
            reason: reason.to_owned(),
            pieces,
            streams,
        };
        let plan = self.plan.lock().iter().map(planned).collect();
        pb::TaskStats {
            rows: self.rows.load(Relaxed),
            bytes: self.bytes.load(Relaxed),
            rows_after_filter: self.rows_after_filter.load(Relaxed),
            metadata_bytes: self.metadata_bytes.load(Relaxed),
            sections: self.sections.load(Relaxed),
            rows_counted: self.rows_counted.load(Relaxed),
            rows_from_columns: self.rows_from_columns.load(Relaxed),
            pages_read: self.pages_read.load(Relaxed),
            pages_skipped: skipped.iter().map(|pages| pages.load(Relaxed)).sum(),
            sections_skipped: self.sections_skipped.load(Relaxed),
            pages_skipped_by_time: self.pages_skipped_by_time.load(Relaxed),
            pages_skipped_by_labels: self.pages_skipped_by_labels.load(Relaxed),
            pages_skipped_by_statistics: self.pages_skipped_by_statistics.load(Relaxed),
            pages_skipped_by_text: self.pages_skipped_by_text.load(Relaxed),
            pages_skipped_by_index: self.pages_skipped_by_index.load(Relaxed),
            pages_selected_by_index: self.pages_selected_by_index.load(Relaxed),
            pages_read_by_paths: self.pages_read_by_paths.load(Relaxed),
            duplicates: self.duplicates.load(Relaxed),
            ingesters: self.ingesters.load(Relaxed),
            ingester_rows: sent_rows + section_rows,
            fetched_memory_bytes: self.memory_bytes.load(Relaxed),
            fetched_disk_bytes: self.disk_bytes.load(Relaxed),
            fetched_redis_bytes: self.redis_bytes.load(Relaxed),
            fetched_memcached_bytes: self.memcached_bytes.load(Relaxed),
            fetched_bucket_bytes: self.bucket_bytes.load(Relaxed),
            bucket_requests: self.bucket_requests.load(Relaxed),
            queue_ns: 0,
            exec_ns: 0,
            page_cache: Some(self.page_cache.to_message()),
            index_cache: Some(self.index_cache.to_message()),
            times: Some(self.times.to_message()),
            pipelines: self.pipelines.lock().clone(),
            plan,
        }
    }
}

/// Adds to a counter.
pub(crate) fn add(counter: &AtomicU64, n: u64) {
    counter.fetch_add(n, Relaxed);
}
