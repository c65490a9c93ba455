//! The best lines found so far.
//!
//! New lines are put behind those that are held. When a quarter more than wanted have come together, all are
//! put in order, freed of copies and cut: less work for each than a place in a tree.

use skald_model::{Direction, Labels, Rows};

use super::{
    columns::Columns,
    log_params::{LogParams, turned},
};
use crate::{
    answer::{LogEntries, Row},
    budget::Account,
    error::QueryError,
    pipeline::Passed,
};

/// So many lines beyond those wanted come together at least before they are cut.
const EXCESS_MIN: usize = 64;

/// Bytes that are used before the account hears of them.
const UNCHARGED_MAX: usize = 16 << 10;

/// With an interval every line may turn out to be the next one to show, so all are held: up to so many.
const INTERVAL_CANDIDATES_MAX: usize = 1_000_000;

/// See the module.
#[derive(Debug)]
pub(super) struct Held {
    params: LogParams,
    candidates: Vec<Candidate>,
    /// How many of these are in order, without copies and not too many.
    settled: usize,
    /// The last place once as many lines as wanted are held: what comes behind it cannot enter.
    worst: Option<Place>,
    columns: Columns,
    account: Account,
    charged: usize,
}

/// A line and its place. Timestamps and arrivals of backward queries are turned around.
#[derive(Clone, Copy, Debug)]
struct Candidate {
    stream_hash: u64,
    row_hash: u64,
    row: Row,
}

/// Place of a line in the answer, lesser places are better: time, stream, arrival, row.
type Place = (i64, u64, u64, u64);

impl Candidate {
    fn place(&self) -> Place {
        (self.row.timestamp, self.stream_hash, self.row.arrival, self.row_hash)
    }

    /// Equal for copies of a row.
    fn identity(&self) -> (i64, u64, u64) {
        (self.row.timestamp, self.stream_hash, self.row_hash)
    }
}

impl Held {
    pub(super) fn new(params: LogParams, account: Account) -> Self {
        Self {
            params,
            candidates: Vec::new(),
            settled: 0,
            worst: None,
            columns: Columns::default(),
            account,
            charged: 0,
        }
    }

    /// How many lines may be in the answer, as far as is known before its end.
    fn capacity(&self) -> usize {
        if self.params.interval_ns > 0 { INTERVAL_CANDIDATES_MAX + 1 } else { self.params.limit }
    }

    /// The turned timestamp behind which nothing can enter any more.
    pub(super) fn worst_time(&self) -> Option<i64> {
        self.worst.map(|(time, ..)| time)
    }

    /// To be called before the lines of a batch, of which `selected` may come.
    pub(super) fn begin_batch(&mut self, rows: &Rows, selected: usize) {
        let expected = selected.min(self.capacity());
        self.candidates.reserve(expected);
        self.columns.reserve(expected * (rows.lines.buffer().len() / rows.len().max(1)));
    }

    /// To be called before the lines of a run.
    pub(super) fn begin_run(&mut self) {
        self.columns.begin_run();
    }

    /// Takes a row of the stream `labels` that passed all stages, unless it is too bad.
    ///
    /// # Errors
    /// A budget of the query is exceeded.
    #[inline]
    pub(super) fn add(&mut self, rows: &Rows, labels: &Labels, passed: &Passed<'_>) -> Result<(), QueryError> {
        let (i, direction) = (passed.row, self.params.direction);
        let timestamp = turned(direction, rows.timestamps[i]);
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
        let capacity = self.capacity();
        if self.candidates.len() >= capacity.saturating_add(EXCESS_MIN.max(capacity / 4)) {
            self.settle()?;
        }
        if self.bytes() > self.charged + UNCHARGED_MAX {
            self.charge()?;
        }
        Ok(())
    }

    /// To be called after the last line of a batch: from here on it is known which lines are too bad.
    ///
    /// # Errors
    /// As [`Held::add`].
    pub(super) fn end_batch(&mut self) -> Result<(), QueryError> {
        if self.candidates.len() >= self.capacity() {
            self.settle()?;
        }
        self.charge()
    }

    /// To be called when numbers of names begin anew.
    pub(super) fn forget_names(&mut self) {
        self.columns.forget_names();
    }

    /// Puts the lines in order and drops copies and those that are too many.
    fn settle(&mut self) -> Result<(), QueryError> {
        if self.settled == self.candidates.len() {
            return Ok(());
        }
        let (capacity, direction, candidates) = (self.capacity(), self.params.direction, &mut self.candidates);
        candidates.sort_by_key(Candidate::identity);
        candidates.dedup_by(|later, kept| {
            let copy = later.identity() == kept.identity();
            if copy {
                // The row stands where its first arrival puts it.
                kept.row.arrival = match direction {
                    Direction::Forward => kept.row.arrival.min(later.row.arrival),
                    Direction::Backward => kept.row.arrival.max(later.row.arrival),
                };
            }
            copy
        });
        let near = |a: &Candidate, b: &Candidate| a.row.timestamp == b.row.timestamp && a.stream_hash == b.stream_hash;
        candidates.chunk_by_mut(near).for_each(|near| near.sort_by_key(Candidate::place));
        candidates.truncate(capacity);
        self.settled = candidates.len();
        self.worst = if self.settled == capacity { candidates.last().map(Candidate::place) } else { None };
        if self.params.interval_ns > 0 && self.settled > INTERVAL_CANDIDATES_MAX {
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

    /// The lines in the query's direction, as many as are wanted.
    pub(super) fn finish(mut self) -> LogEntries {
        // With too many lines for an interval the query has failed before.
        let _ = self.settle();
        let LogParams { direction, limit, interval_ns, .. } = self.params;
        let mut rows: Vec<Row> = self.candidates.into_iter().map(|candidate| candidate.row).collect();
        if interval_ns > 0 {
            let mut last: Option<i64> = None;
            rows.retain(|row| {
                let apart = last.is_none_or(|last| row.timestamp.abs_diff(last) >= interval_ns.unsigned_abs());
                last = if apart { Some(row.timestamp) } else { last };
                apart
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
