//! NoAckedLoss, ExactlyOnceRead, RetentionIsExact and DeletedIsHidden: a successful query returns every row
//! acknowledged before it began, no row twice, and no row that is unselected, expired or deleted.

use std::collections::{BTreeMap, HashSet};

use super::Violations;
use crate::{
    removal::{self, DELETE_SETTLE, DeleteRecord},
    rows::{PushedRow, Row},
    settings::GRACE,
};

/// Maximum age of a view that is served. In a real cluster it is an hour, but pushes and gossip refresh views within
/// seconds.
const VIEW_AGE_MAX_NS: i64 = GRACE.as_nanos() as i64 / 2;

/// Checker of query results.
#[derive(Default)]
pub(crate) struct Reads {
    answered: usize,
    pub(super) violations: Violations,
}

/// The result of a query.
pub(crate) struct QueryResult<'a> {
    /// Start and end of the query, in ns since the epoch.
    pub(crate) begun: i64,
    pub(crate) ended: i64,
    /// The rows as returned, including any duplicates.
    pub(crate) rows: &'a [Row],
    /// Ids of the rows that came from folded sections.
    pub(crate) folded: &'a HashSet<u64>,
}

impl Reads {
    /// Checks the `result` of a query that must return the rows `due`, unless they expired or were deleted.
    pub(crate) fn answered(
        &mut self,
        due: &[Row],
        result: &QueryResult<'_>,
        pushed: &BTreeMap<u64, PushedRow>,
        deletes: &[DeleteRecord],
    ) {
        self.answered += 1;
        let (query, begun, ended) = (self.answered, result.begun, result.ended);
        let mut times: BTreeMap<u64, (usize, Row)> = BTreeMap::new();
        result.rows.iter().for_each(|row| times.entry(row.id).or_insert((0, *row)).0 += 1);
        let hidden = |row: &Row| deletes.iter().any(|delete| delete.may_hide(row, begun, ended, VIEW_AGE_MAX_NS));
        let may_miss = |row: &Row| removal::is_expired(row, ended) || hidden(row);
        let missing: Vec<u64> =
            due.iter().filter(|row| !times.contains_key(&row.id) && !may_miss(row)).map(|row| row.id).collect();
        if !missing.is_empty() {
            self.violations.add("NoAckedLoss", || format!("query {query} misses acknowledged rows {missing:?}"));
        }
        for (id, (times, row)) in times {
            if times > 1 {
                self.violations.add("ExactlyOnceRead", || format!("query {query} returns row {id} {times} times"));
            }
            if pushed.get(&id).is_none_or(|entry| entry.row.tenant != row.tenant) {
                self.violations.add("ExactlyOnceRead", || format!("query {query} returns row {id}, not asked for"));
            }
            if removal::is_expired(&row, begun) {
                self.violations
                    .add("RetentionIsExact", || format!("query {query} returns row {id}, which has expired"));
            }
            // A long-stalled ingester may still flush deleted rows. The next fold drops them.
            let settle = DELETE_SETTLE.as_nanos() as i64;
            let hides = |delete: &DeleteRecord| result.folded.contains(&id) || begun - delete.sent_at < settle;
            if deletes.iter().any(|delete| delete.must_hide(&row, begun, VIEW_AGE_MAX_NS) && hides(delete)) {
                self.violations.add("DeletedIsHidden", || format!("query {query} returns row {id}, which was deleted"));
            }
        }
    }

    /// Records a query that failed in every attempt.
    pub(crate) fn starved(&mut self) {
        let query = self.answered + 1;
        self.violations.add("ReadTerminates", || format!("query {query} finds no answer"));
    }

    pub(crate) fn count(&self) -> usize {
        self.answered
    }
}
