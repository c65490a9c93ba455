//! A buffer of the best lines found so far.
//!
//! New lines are appended. Once the buffer exceeds the limit by a quarter, it is sorted, deduplicated and truncated.
//! This costs less per line than inserting into a tree.

use skald_logql::{QueryError, budget::Account, pipeline::Passed};
use skald_model::{Direction, Labels, Rows};

use super::{
    columns::Columns,
    log_params::{LogParams, directed},
    table::Table,
};
use crate::entries::{LogEntries, Row};

/// Minimum number of lines beyond the limit before the buffer is truncated.
const EXCESS_MIN: usize = 64;

/// Largest limit for which every batch tightens the bound. That takes a pass over all buffered lines, which for the pages
/// of an export would cost more than the batch.
const TIGHT_LIMIT_MAX: usize = 10_000;

/// Maximum number of bytes in use but not yet charged to the account.
const UNCHARGED_MAX: usize = 16 << 10;

/// Maximum number of lines buffered for a query with an interval. Any line may end up in its result, so all are kept.
const INTERVAL_CANDIDATES_MAX: usize = 1_000_000;

/// The best lines found so far.
#[derive(Debug)]
pub(super) struct BestLines {
    params: LogParams,
    candidates: Vec<Candidate>,
    /// Length of the prefix of `candidates` that is sorted, deduplicated and within the limit.
    sorted_len: usize,
    /// Key of the last line once the buffer is full. Lines with a greater key are rejected.
    worst: Option<SortKey>,
    columns: Columns,
    account: Account,
    charged: usize,
    /// Number of entries from tables so far.
    table_rows: u64,
}

/// A buffered line. In backward queries its timestamp and arrival are inverted.
#[derive(Clone, Copy, Debug)]
struct Candidate {
    stream_hash: u64,
    row_hash: u64,
    row: Row,
}

/// Sort key of a line, best first: timestamp, stream hash, arrival, row hash.
type SortKey = (i64, u64, u64, u64);

impl Candidate {
    fn sort_key(&self) -> SortKey {
        (self.row.timestamp, self.stream_hash, self.row.arrival, self.row_hash)
    }

    /// Returns a key that is equal for duplicates of a row.
    fn identity(&self) -> (i64, u64, u64) {
        (self.row.timestamp, self.stream_hash, self.row_hash)
    }
}

impl BestLines {
    pub(super) fn new(params: LogParams, account: Account) -> Self {
        Self {
            params,
            candidates: Vec::new(),
            sorted_len: 0,
            worst: None,
            columns: Columns::default(),
            account,
            charged: 0,
            table_rows: 0,
        }
    }

    /// Returns the number of lines that must be kept until the query ends.
    fn capacity(&self) -> usize {
        if self.params.interval_ns > 0 { INTERVAL_CANDIDATES_MAX + 1 } else { self.params.limit }
    }

    /// Returns the directed timestamp beyond which lines are rejected.
    pub(super) fn worst_time(&self) -> Option<i64> {
        self.worst.map(|(time, ..)| time)
    }

    /// Starts a batch that adds at most `selected` lines.
    pub(super) fn begin_batch(&mut self, rows: &Rows, selected: usize) {
        let expected = selected.min(self.capacity());
        self.candidates.reserve(expected);
        self.columns.reserve(expected * (rows.lines.buffer().len() / rows.len().max(1)));
    }

    /// Starts a run.
    pub(super) fn begin_run(&mut self) {
        self.columns.begin_run();
    }

    /// Adds a row of the stream `labels` that passed all stages, unless it cannot be part of the result.
    ///
    /// # Errors
    /// The budget or the limit on buffered lines is exceeded.
    #[inline]
    pub(super) fn add(&mut self, rows: &Rows, labels: &Labels, passed: &Passed<'_>) -> Result<(), QueryError> {
        let (i, direction) = (passed.row, self.params.direction);
        let timestamp = directed(direction, rows.timestamps[i]);
        if self.params.limit == 0 || self.worst.is_some_and(|(worst, ..)| timestamp > worst) {
            return Ok(());
        }
        let arrival = match direction {
            Direction::Forward => rows.arrivals[i],
            Direction::Backward => !rows.arrivals[i],
        };
        let (stream_hash, row_hash) = (labels.hash64(), rows.row_hash(i));
        if self.worst.is_some_and(|worst| (timestamp, stream_hash, arrival, row_hash) > worst) {
            return Ok(());
        }
        let row = self.columns.add(timestamp, arrival, passed);
        self.candidates.push(Candidate { stream_hash, row_hash, row });
        if self.is_overfull() {
            self.sort_and_truncate()?;
        }
        if self.bytes() > self.charged + UNCHARGED_MAX {
            self.charge()?;
        }
        Ok(())
    }

    /// Adds the entries of a table, as a batch of their own.
    ///
    /// # Errors
    /// Same as [`BestLines::add`].
    pub(super) fn add_table(&mut self, Table { entries, stream_hashes }: Table) -> Result<(), QueryError> {
        skald_job::spend(entries.bytes());
        for (mut row, stream_hash) in self.columns.append(entries).zip(stream_hashes) {
            if self.params.direction == Direction::Backward {
                (row.timestamp, row.arrival) = (!row.timestamp, !row.arrival);
            }
            // Lines with equal cells are no duplicates, so a number stands in for the hash of the line.
            self.table_rows += 1;
            let candidate = Candidate { stream_hash, row_hash: self.table_rows, row };
            if self.worst.is_none_or(|worst| candidate.sort_key() <= worst) {
                self.candidates.push(candidate);
            }
        }
        if self.is_overfull() {
            self.sort_and_truncate()?;
        }
        self.end_batch()
    }

    fn is_overfull(&self) -> bool {
        let capacity = self.capacity();
        self.candidates.len() >= capacity.saturating_add(EXCESS_MIN.max(capacity / 4))
    }

    /// Ends a batch and updates the bound for rejecting lines.
    ///
    /// # Errors
    /// Same as [`BestLines::add`].
    pub(super) fn end_batch(&mut self) -> Result<(), QueryError> {
        let wants_bound = self.worst.is_none() || self.params.limit <= TIGHT_LIMIT_MAX;
        if wants_bound && self.candidates.len() >= self.capacity() {
            self.sort_and_truncate()?;
        }
        self.charge()
    }

    /// Clears cached name ids. Must be called when they are reset.
    pub(super) fn clear_name_cache(&mut self) {
        self.columns.clear_name_cache();
    }

    /// Sorts and deduplicates the lines, and drops those beyond the capacity.
    fn sort_and_truncate(&mut self) -> Result<(), QueryError> {
        if self.sorted_len == self.candidates.len() {
            return Ok(());
        }
        let (capacity, direction, candidates) = (self.capacity(), self.params.direction, &mut self.candidates);
        candidates.sort_by_key(Candidate::identity);
        candidates.dedup_by(|later, kept| {
            let duplicate = later.identity() == kept.identity();
            if duplicate {
                // A duplicated row is ordered by its earliest arrival.
                kept.row.arrival = match direction {
                    Direction::Forward => kept.row.arrival.min(later.row.arrival),
                    Direction::Backward => kept.row.arrival.max(later.row.arrival),
                };
            }
            duplicate
        });
        let tied = |a: &Candidate, b: &Candidate| a.row.timestamp == b.row.timestamp && a.stream_hash == b.stream_hash;
        candidates.chunk_by_mut(tied).for_each(|ties| ties.sort_by_key(Candidate::sort_key));
        candidates.truncate(capacity);
        self.sorted_len = candidates.len();
        self.worst = if self.sorted_len == capacity { candidates.last().map(Candidate::sort_key) } else { None };
        if self.params.interval_ns > 0 && self.sorted_len > INTERVAL_CANDIDATES_MAX {
            return Err(QueryError::BadRequest(format!(
                "a query with an interval may not look at more than {INTERVAL_CANDIDATES_MAX} lines; shorten its time range or add filters"
            )));
        }
        if self.columns.is_sparse(self.candidates.iter().map(|candidate| &candidate.row)) {
            self.columns.compact(self.candidates.iter_mut().map(|candidate| &mut candidate.row));
        }
        Ok(())
    }

    fn bytes(&self) -> usize {
        self.candidates.len() * size_of::<Candidate>() + self.columns.bytes()
    }

    fn charge(&mut self) -> Result<(), QueryError> {
        let (before, bytes) = (self.charged, self.bytes());
        self.charged = bytes;
        self.account.sub(before.saturating_sub(bytes));
        self.account.add(bytes.saturating_sub(before))
    }

    /// Returns up to `limit` lines in the query's direction.
    pub(super) fn finish(mut self) -> LogEntries {
        // If there were too many lines for an interval, the query has already failed.
        let _ = self.sort_and_truncate();
        let LogParams { direction, limit, interval_ns, .. } = self.params;
        let mut rows: Vec<Row> = self.candidates.into_iter().map(|candidate| candidate.row).collect();
        if interval_ns > 0 {
            let mut last: Option<i64> = None;
            rows.retain(|row| {
                let spaced = last.is_none_or(|last| row.timestamp.abs_diff(last) >= interval_ns.unsigned_abs());
                last = if spaced { Some(row.timestamp) } else { last };
                spaced
            });
        }
        rows.truncate(limit);
        if direction == Direction::Backward {
            for row in &mut rows {
                (row.timestamp, row.arrival) = (!row.timestamp, !row.arrival);
            }
        }
        self.columns.finish(rows)
    }
}
