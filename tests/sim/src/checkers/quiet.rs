//! FlushTerminates, FoldTerminates, PlanTerminates and NoListInSteadyState: once the faults end, all rows are flushed,
//! folded and merged, and then no work is left. Only process starts and garbage collection use LIST.

use std::time::Duration;

use skald_compactor::{CompactError, FoldSummary};

use super::Violations;
use crate::settings::{COMPACTORS, GC_INTERVAL};

/// LISTs of one start: the newest root, the writers, the logs, and without a root the folded objects.
const LISTS_PER_START: u64 = 4;

/// LISTs of one garbage collection: the roots, the pages and three days of packs, two days for healing, the writers
/// for retired logs, and the refusals.
const LISTS_PER_ROUND: u64 = 9;

/// Observations at the end of a history.
#[derive(Default)]
pub(crate) struct Quiet {
    last_fold: Option<Result<FoldSummary, String>>,
    /// Number of forced compactor runs.
    runs: u64,
    pub(super) violations: Violations,
}

impl Quiet {
    /// Checks the number of ingesters that still hold rows after all had time to flush.
    pub(crate) fn flushed(&mut self, unflushed: usize) {
        if unflushed > 0 {
            self.violations.add("FlushTerminates", || format!("{unflushed} ingesters hold rows"));
        }
    }

    /// Records the outcome of a forced run. Returns whether it had nothing to do.
    pub(crate) fn folded(&mut self, outcome: Result<FoldSummary, CompactError>) -> bool {
        self.runs += 1;
        self.last_fold = Some(outcome.map_err(|error| error.to_string()));
        matches!(&self.last_fold, Some(Ok(done)) if jobs(done) == 0)
    }

    /// Checks the outcome of the last run.
    pub(crate) fn settled(&mut self) {
        match &self.last_fold {
            Some(Ok(done)) if jobs(done) > 0 => {
                self.violations.add("PlanTerminates", || format!("a quiet shard is not at rest: {done:?}"));
            }
            Some(Err(error)) => self.violations.add("FoldTerminates", || error.clone()),
            _ => {}
        }
    }

    /// Checks the number of LISTs in the whole history against its process starts and its duration.
    pub(crate) fn listed(&mut self, lists: u64, starts: u64, elapsed: Duration) {
        // Garbage collection runs at each start, once per interval and compactor, and at the end of each forced run. A
        // forced run also lists the writers and the logs.
        let periods = elapsed.as_secs() / GC_INTERVAL.as_secs() + 1;
        let rounds = starts + COMPACTORS as u64 * periods + self.runs;
        // A start whose LIST failed retries within the same process.
        if lists > starts * LISTS_PER_START * 2 + rounds * LISTS_PER_ROUND + 2 * self.runs {
            self.violations.add("NoListInSteadyState", || format!("{lists} LISTs by {starts} starts, {rounds} rounds"));
        }
    }
}

/// Number of folds and merges, including lost ones.
fn jobs(done: &FoldSummary) -> u64 {
    done.folds + done.merges + done.lost
}
