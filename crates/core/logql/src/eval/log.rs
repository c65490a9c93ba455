//! Log queries: the best `limit` lines of all that pass the pipeline.
//!
//! Rows come in any order and possibly more than once (replicas). Little more than `limit` entries are held;
//! what cannot enter any more is not even run through the stages.

use skald_model::{Direction, Labels, Rows, Timestamp};

use super::{
    held::Held,
    log_params::{LogParams, turned},
};
use crate::{
    answer::LogEntries,
    budget::{Account, Budget},
    error::QueryError,
    pipeline::{Program, selected_runs},
    row::Names,
    stage::{Needed, Step},
    syntax::ast::LogExpr,
};

/// Evaluates one log query.
#[derive(Debug)]
pub struct LogEvaluator {
    program: Program,
    params: LogParams,
    held: Held,
    selection: Vec<u32>,
}

impl LogEvaluator {
    /// Compiles the query.
    ///
    /// # Errors
    /// What is wrong with a pattern, template or regular expression.
    pub fn new(log: &LogExpr, params: LogParams) -> Result<Self, QueryError> {
        Ok(Self {
            program: Program::compile(log, Names::new(), Needed::All, params.end)?,
            params,
            held: Held::new(params, Account::new(Budget::unlimited())),
            selection: Vec::new(),
        })
    }

    /// Says what templates take for the present; without it that is the end of the range.
    pub fn set_now(&mut self, now: Timestamp) {
        self.program.set_now(now);
    }

    /// What rows go through, in this order.
    pub fn steps(&self) -> &[Step] {
        self.program.steps()
    }

    /// How many rows were offered to the steps so far, and how many were left after each.
    pub fn rows_left(&self) -> Vec<u64> {
        self.program.rows_left()
    }

    /// Charges the lines that are held to `budget`; to be called before rows are pushed.
    #[must_use]
    pub fn with_budget(mut self, budget: &Budget) -> Self {
        self.held = Held::new(self.params, Account::new(budget.clone()));
        self
    }

    /// Takes rows of streams that match the query's matchers.
    ///
    /// # Errors
    /// A budget of the query is exceeded.
    pub fn push(&mut self, rows: &Rows) -> Result<(), QueryError> {
        let (from, to) = self.range();
        let mut selection = std::mem::take(&mut self.selection);
        selection.clear();
        let worst = self.held.worst_time();
        selection.extend(
            (0..rows.len())
                .filter(|i| {
                    let timestamp = rows.timestamps[*i];
                    from <= timestamp && timestamp <= to && worst.is_none_or(|worst| self.time_key(timestamp) <= worst)
                })
                .map(|i| i as u32),
        );
        self.program.filter_lines(rows, &mut selection);
        self.held.begin_batch(rows, selection.len());
        let mut part = Vec::new();
        for (labels, selected) in selected_runs(rows, &selection) {
            // A run that ends with the best rows is looked at from there, so that the others need no stages.
            part.clear();
            part.extend_from_slice(selected);
            if self.params.direction == Direction::Backward {
                part.reverse();
            }
            self.push_run(rows, labels, &part)?;
        }
        self.selection = selection;
        if self.program.end_batch() {
            self.held.forget_names();
        }
        self.held.end_batch()
    }

    fn push_run(&mut self, rows: &Rows, labels: &Labels, selected: &[u32]) -> Result<(), QueryError> {
        let Self { program, params, held, .. } = self;
        let view = program.view(labels, rows, selected);
        held.begin_run();
        // Rows too bad to enter are dropped in chunks, since the bound moves while rows enter.
        const CHUNK: usize = 64;
        for chunk in selected.chunks(CHUNK) {
            let worst = held.worst_time();
            let turn = |timestamp: i64| turned(params.direction, timestamp);
            let mut good: smallvec::SmallVec<[u32; CHUNK]> = smallvec::SmallVec::from_slice(chunk);
            good.retain(|row| worst.is_none_or(|worst| turn(rows.timestamps[*row as usize]) <= worst));
            program.run(rows, &view, &good, |passed| held.add(rows, labels, &passed))?;
        }
        Ok(())
    }

    /// First and last instant that count.
    fn range(&self) -> (i64, i64) {
        let LogParams { start, end, .. } = self.params;
        (start.0, if start == end { end.0 } else { end.0.saturating_sub(1) })
    }

    fn time_key(&self, timestamp: i64) -> i64 {
        turned(self.params.direction, timestamp)
    }

    /// Once `limit` entries are held: rows beyond this timestamp can no longer enter (later ones for a
    /// forward query, earlier ones for a backward query), so a reader may stop there.
    pub fn bound(&self) -> Option<Timestamp> {
        self.held.worst_time().map(|time| Timestamp(turned(self.params.direction, time)))
    }

    /// The answer: its lines in the query's direction.
    pub fn finish(self) -> LogEntries {
        self.held.finish()
    }
}
