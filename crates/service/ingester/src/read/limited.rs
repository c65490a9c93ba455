//! Queries with a limit: finds the first rows in one direction of time without sorting all rows.
//!
//! Batches are visited in the order of their best timestamp. A heap of the best timestamps so far shows when no further
//! batch can contribute. Ties are broken by (stream, arrival), so that every ingester cuts off at the same row.

use std::collections::{BinaryHeap, HashSet};

use skald_logql::Pipeline;
use skald_model::{Direction, Rows, StreamBatch};
use skald_segment::{RowSource, sort_rows};
use skald_wire::RpcError;

use super::{RowSelector, Selected, rows::select_rows};
use crate::flush_file::FileError;

/// Extra rows to buffer before those outside the limit are dropped.
const SLACK_ROWS: usize = 1 << 16;

/// Returns the first `limit` selected rows in `direction` that pass `filter`, in the usual sort order.
///
/// Checks `is_cancelled` between batches. After a cancellation the result is incomplete and must be discarded.
pub(crate) fn limited(
    selected: Selected,
    selector: &RowSelector,
    mut filter: Option<&mut Pipeline>,
    limit: usize,
    direction: Direction,
    is_cancelled: &dyn Fn() -> bool,
) -> Result<Rows, RpcError> {
    let internal_error = |e: FileError| RpcError::Internal(e.to_string());
    let Selected { streams, files } = selected;
    let mut top =
        TopRows { limit, direction, ranks: BinaryHeap::new(), seen: HashSet::new(), kept: Vec::new(), rows: 0 };
    let mut scratch = Vec::new();
    for mut pages in files {
        while !is_cancelled()
            && let Some(rows) = pages.next().map_err(internal_error)?
        {
            top.offer(&select_rows(rows, &selector.matchers, filter.as_deref_mut(), &mut scratch)?);
        }
    }
    let mut batches: Vec<StreamBatch> = streams.into_iter().flat_map(|s| s.batches).collect();
    let rank = |batch: &StreamBatch| {
        let (min, max) = batch.time_range();
        rank(direction, if direction == Direction::Forward { min.0 } else { max.0 })
    };
    batches.sort_by_key(rank);
    for batch in batches {
        if is_cancelled() || top.worst().is_some_and(|worst| rank(&batch) > worst) {
            break;
        }
        let rows = batch.rows();
        let inside = |&i: &u32| {
            let time = rows.timestamps[i as usize];
            time >= selector.from.0 && (time < selector.to.0 || selector.to.0 == i64::MAX) && top.is_candidate(time)
        };
        let selection: Vec<u32> = (0..rows.len() as u32).filter(inside).collect();
        let rows = if selection.len() == rows.len() { rows } else { rows.gather(&selection) };
        top.offer(&select_rows(rows, &selector.matchers, filter.as_deref_mut(), &mut scratch)?);
    }
    Ok(top.finish())
}

/// Sort key of a timestamp. Smaller is better.
fn rank(direction: Direction, timestamp: i64) -> i64 {
    match direction {
        Direction::Forward => timestamp,
        Direction::Backward => !timestamp,
    }
}

struct TopRows {
    limit: usize,
    direction: Direction,
    /// Ranks of the best distinct rows so far, with the worst on top.
    ranks: BinaryHeap<i64>,
    /// Stream hash, timestamp and row hash of the rows counted in `ranks`.
    seen: HashSet<(u64, i64, u64)>,
    kept: Vec<Rows>,
    rows: usize,
}

impl TopRows {
    /// Worst rank that can still qualify, or `None` until the limit is reached.
    fn worst(&self) -> Option<i64> {
        (self.ranks.len() >= self.limit).then(|| self.ranks.peek().copied()).flatten()
    }

    fn is_candidate(&self, timestamp: i64) -> bool {
        self.worst().is_none_or(|worst| rank(self.direction, timestamp) <= worst)
    }

    fn offer(&mut self, rows: &Rows) {
        let mut selection = Vec::new();
        for (labels, range) in rows.streams() {
            for i in range {
                let timestamp = rows.timestamps[i];
                if !self.is_candidate(timestamp) {
                    continue;
                }
                // Duplicates are kept for now. The final sort keeps the one that arrived first.
                selection.push(i as u32);
                if self.seen.insert((labels.hash64(), timestamp, rows.row_hash(i))) {
                    self.ranks.push(rank(self.direction, timestamp));
                    if self.ranks.len() > self.limit {
                        self.ranks.pop();
                    }
                }
            }
        }
        if selection.is_empty() {
            return;
        }
        self.rows += selection.len();
        self.kept.push(rows.gather(&selection));
        if self.rows > self.limit.saturating_mul(2).saturating_add(SLACK_ROWS) {
            self.compact();
        }
    }

    /// Drops the rows that can no longer qualify.
    fn compact(&mut self) {
        let kept = std::mem::take(&mut self.kept);
        self.rows = 0;
        for rows in kept {
            let selection: Vec<u32> =
                (0..rows.len() as u32).filter(|&i| self.is_candidate(rows.timestamps[i as usize])).collect();
            if !selection.is_empty() {
                self.rows += selection.len();
                self.kept.push(if selection.len() == rows.len() { rows } else { rows.gather(&selection) });
            }
        }
        let worst = self.worst();
        let direction = self.direction;
        self.seen.retain(|&(_, timestamp, _)| worst.is_none_or(|worst| rank(direction, timestamp) <= worst));
    }

    fn finish(self) -> Rows {
        let rows = sort_rows(self.kept).into_rows();
        if rows.len() <= self.limit {
            return rows;
        }
        let mut order: Vec<u32> = (0..rows.len() as u32).collect();
        // The rows are sorted by (stream, timestamp, arrival), so the index breaks ties.
        order.sort_unstable_by_key(|&i| (rows.timestamps[i as usize], i));
        if self.direction == Direction::Backward {
            order.reverse();
        }
        order.truncate(self.limit);
        order.sort_unstable();
        rows.gather(&order)
    }
}
