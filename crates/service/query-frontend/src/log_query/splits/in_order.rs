//! Runs the parts of a log query side by side, and takes their entries in order.
//!
//! A part that runs *ahead* of the first is needed only if the earlier ones leave room in the result. If it has much to read,
//! it therefore stops at a fraction of the limit. A search for something rare never gets there. One for something common
//! saves most of the work that it would do in vain.

use futures::{StreamExt, TryStreamExt, future::BoxFuture, stream};
use skald_logql_engine::LogEntries;

use crate::{error::QueryError, merge::Stats};

/// A large part that runs ahead looks for this fraction of the entries that are still wanted. If it runs twice, it
/// has at least that many, so few parts of a query do.
const AHEAD_LIMIT_PART: u64 = 4;
/// A smaller limit would save little.
const AHEAD_LIMIT_MIN: u64 = 100;

/// The result of some consecutive parts.
#[derive(Default)]
pub(super) struct Found {
    pub(super) entries: Vec<LogEntries>,
    pub(super) stats: Stats,
    /// True if the parts have stopped at a reduced limit.
    pub(super) is_cut: bool,
}

impl Found {
    pub(super) fn new(entries: LogEntries, stats: Stats) -> Self {
        Self { entries: vec![entries], stats, is_cut: false }
    }

    fn count(&self) -> u64 {
        self.entries.iter().map(|entries| entries.len() as u64).sum()
    }

    /// Adds the cost of other tasks.
    pub(super) fn add_cost(&mut self, cost: &Stats) {
        self.stats.merge(cost);
        self.stats.splits += cost.splits;
    }

    /// Marks the result of a read with `own_limit`, in a query that has `limit`.
    pub(super) fn under(self, own_limit: u64, limit: u64) -> Self {
        Self { is_cut: own_limit < limit && self.count() >= own_limit, ..self }
    }
}

/// Returns the limit of a large part.
pub(super) fn limit_of_part(limit: u64, is_ahead: bool) -> u64 {
    if is_ahead { (limit / AHEAD_LIMIT_PART).max(AHEAD_LIMIT_MIN).min(limit) } else { limit }
}

/// Runs `parallel` of the `parts` at a time, until they have `wanted` entries. Then it cancels the others. `run` is told
/// the number of entries that are still wanted, and whether a part is ahead. If not, its result must not be cut.
pub(super) async fn run_in_order<'a, P: Clone>(
    mut parts: &[P],
    wanted: u64,
    parallel: usize,
    run: impl Fn(P, u64, bool) -> BoxFuture<'a, Result<Found, QueryError>>,
) -> Result<Found, QueryError> {
    let mut all = Found::default();
    let mut count = 0;
    while !parts.is_empty() && count < wanted {
        let mut pending = Vec::with_capacity(parts.len());
        for (number, part) in parts.iter().enumerate() {
            pending.push(run(part.clone(), wanted - count, number > 0 && parallel > 1));
        }
        let mut results = stream::iter(pending).buffered(parallel);
        while count < wanted
            && let Some(found) = results.try_next().await?
        {
            all.add_cost(&found.stats);
            if found.is_cut && count + found.count() < wanted {
                // It runs again as the first.
                break;
            }
            count += found.count();
            all.entries.extend(found.entries);
            parts = &parts[1..];
        }
    }
    Ok(all)
}
