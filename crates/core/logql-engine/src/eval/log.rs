//! Evaluation of log queries: the first `limit` lines, in the query's direction, that pass the pipeline.
//!
//! Rows arrive in any order, and replicas may send duplicates. Only slightly more than `limit` entries are buffered.
//! Rows that can no longer be part of the result skip the stages.

use skald_logql::{
    Optimizations, QueryError,
    budget::{Account, Budget},
    pipeline::{Program, SelectedRun, runs},
    row::Names,
    stage::{Needed, Step},
    syntax::ast::LogExpr,
};
use skald_model::{Direction, Rows, Timestamp};

use super::{
    best_lines::BestLines,
    log_params::{LogParams, directed},
    table::Table,
};
use crate::entries::LogEntries;

/// Evaluates one log query.
#[derive(Debug)]
pub struct LogEvaluator {
    program: Program,
    params: LogParams,
    best: BestLines,
    selection: Vec<u32>,
}

impl LogEvaluator {
    /// Compiles the query.
    ///
    /// # Errors
    /// A pattern, template or regular expression is invalid.
    pub fn new(log: &LogExpr, params: LogParams) -> Result<Self, QueryError> {
        Self::with_optimizations(log, params, Optimizations::On)
    }

    /// Compiles the query with or without optimisations.
    ///
    /// # Errors
    /// Same as [`LogEvaluator::new`].
    pub fn with_optimizations(
        log: &LogExpr,
        params: LogParams,
        optimizations: Optimizations,
    ) -> Result<Self, QueryError> {
        Ok(Self {
            program: Program::with_optimizations(log, Names::new(), Needed::All, params.end, optimizations)?,
            params,
            best: BestLines::new(params, Account::new(Budget::unlimited())),
            selection: Vec::new(),
        })
    }

    /// Sets the value of `now` in templates. The default is the end of the range.
    pub fn set_now(&mut self, now: Timestamp) {
        self.program.set_now(now);
    }

    /// Returns the steps of the pipeline in execution order.
    pub fn steps(&self) -> &[Step] {
        self.program.steps()
    }

    /// Returns the number of input rows so far, followed by the number left after each step.
    pub fn rows_left(&self) -> Vec<u64> {
        self.program.rows_left()
    }

    /// Charges buffered lines to `budget`. Must be called before rows are pushed.
    #[must_use]
    pub fn with_budget(mut self, budget: &Budget) -> Self {
        self.best = BestLines::new(self.params, Account::new(budget.clone()));
        self
    }

    /// Processes rows that match the query's matchers.
    ///
    /// # Errors
    /// The budget or the limit on buffered lines is exceeded.
    pub fn push(&mut self, rows: &Rows) -> Result<(), QueryError> {
        let (from, to) = self.range();
        let mut selection = std::mem::take(&mut self.selection);
        selection.clear();
        let worst = self.best.worst_time();
        selection.extend(
            (0..rows.len())
                .filter(|i| {
                    let timestamp = rows.timestamps[*i];
                    from <= timestamp && timestamp <= to && worst.is_none_or(|worst| self.time_key(timestamp) <= worst)
                })
                .map(|i| i as u32),
        );
        self.program.filter_lines(rows, &mut selection);
        self.best.begin_batch(rows, selection.len());
        let mut part = Vec::new();
        for run in runs(rows, &selection) {
            // Start at the end of the run that has the best rows, so that the others can skip the stages.
            part.clear();
            part.extend_from_slice(&run.selected);
            if self.params.direction == Direction::Backward {
                part.reverse();
            }
            self.push_run(rows, &run, &part)?;
        }
        self.selection = selection;
        if self.program.end_batch() {
            self.best.clear_name_cache();
        }
        self.best.end_batch()
    }

    /// Takes entries within the range that have passed the stages already.
    ///
    /// # Errors
    /// Same as [`LogEvaluator::push`].
    pub fn push_table(&mut self, table: Table) -> Result<(), QueryError> {
        self.best.add_table(table)
    }

    /// Processes the rows of `run` in the order of `selected`.
    fn push_run(&mut self, rows: &Rows, run: &SelectedRun<'_>, selected: &[u32]) -> Result<(), QueryError> {
        let Self { program, params, best, .. } = self;
        let base = program.base_labels(rows, run);
        best.begin_run();
        // The bound tightens as rows are added, so it is checked again for each chunk.
        const CHUNK: usize = 64;
        for chunk in selected.chunks(CHUNK) {
            let worst = best.worst_time();
            let time_key = |timestamp: i64| directed(params.direction, timestamp);
            let mut eligible: smallvec::SmallVec<u32, CHUNK> = smallvec::SmallVec::from(chunk);
            eligible.retain(|row| worst.is_none_or(|worst| time_key(rows.timestamps[*row as usize]) <= worst));
            program.run(rows, &base, &eligible, |passed| best.add(rows, &run.labels, &passed))?;
        }
        Ok(())
    }

    /// Returns the time range with both ends inclusive.
    fn range(&self) -> (i64, i64) {
        let LogParams { start, end, .. } = self.params;
        (start.0, if start == end { end.0 } else { end.0.saturating_sub(1) })
    }

    fn time_key(&self, timestamp: i64) -> i64 {
        directed(self.params.direction, timestamp)
    }

    /// Returns the timestamp at which a reader may stop, once `limit` entries are buffered. Later rows cannot be part
    /// of a forward query's result, nor earlier rows of a backward query's.
    pub fn bound(&self) -> Option<Timestamp> {
        self.best.worst_time().map(|time| Timestamp(directed(self.params.direction, time)))
    }

    /// Returns the result, ordered in the query's direction.
    pub fn finish(self) -> LogEntries {
        self.best.finish()
    }
}
