//! The stages of a log query over batches of rows.
//!
//! Line filters that every line passes are left out, so that lines need not even be read for them. Those
//! that stand before anything that changes lines run first, over the whole column. Then
//! come hints: what lines must contain for a later label filter to pass, in runs where the label can
//! only come from the line. What is left of the selection goes row by row through the other stages.

mod hint;
mod program;
mod tally;

use skald_model::{Labels, Rows, Timestamp};

use crate::{
    error::QueryError,
    row::{ERROR, Names},
    stage::Needed,
    syntax::ast::{LogExpr, Stage},
};

pub(crate) use program::{Passed, Program};

/// Splits an ascending selection into the parts of the runs of `rows`; parts without rows are left out.
pub(crate) fn selected_runs<'a>(rows: &'a Rows, selection: &'a [u32]) -> impl Iterator<Item = (&'a Labels, &'a [u32])> {
    let mut rest = selection;
    rows.streams().filter_map(move |(labels, range)| {
        let count = rest.partition_point(|row| (*row as usize) < range.end);
        let (here, behind) = rest.split_at(count);
        rest = behind;
        (!here.is_empty()).then_some((labels, here))
    })
}

/// Which rows of a batch pass the stages of a log query: for whoever narrows rows before they travel.
#[derive(Debug)]
pub struct Pipeline {
    program: Program,
    needs_metadata: bool,
}

impl Pipeline {
    /// Compiles the stages of `log`; its matchers are the caller's business. `now` is what templates take
    /// for the present.
    ///
    /// # Errors
    /// What is wrong with a pattern, template or regular expression.
    pub fn compile(log: &LogExpr, now: Timestamp) -> Result<Self, QueryError> {
        // Only the decision is asked for, no label of the result.
        let mut needed = Needed::none();
        // Rows with errors pass filters of addresses, so parsers must read on to an error as they do for a whole answer.
        if log.stages.iter().any(|stage| matches!(stage, Stage::LabelFilter(filter) if filter.tests_addresses())) {
            needed.add(ERROR);
        }
        let program = Program::compile(log, Names::new(), needed, now)?;
        let needs_metadata = !program.only_line_filters();
        Ok(Self { program, needs_metadata })
    }

    /// The same without hints, to compare with.
    #[cfg(test)]
    pub(crate) fn without_hints(mut self) -> Self {
        self.program.hints.clear();
        self
    }

    /// Replaces `out` by the rows that pass, ascending.
    ///
    /// # Errors
    /// None at present; reserved for stages with a budget.
    pub fn select(&mut self, rows: &Rows, out: &mut Vec<u32>) -> Result<(), QueryError> {
        out.clear();
        out.extend(0..rows.len() as u32);
        self.program.filter_lines(rows, out);
        if self.program.only_line_filters() {
            return Ok(());
        }
        let candidates = std::mem::take(out);
        for (labels, selected) in selected_runs(rows, &candidates) {
            let view = self.program.view(labels, rows, selected);
            self.program.run(rows, &view, selected, |passed| {
                out.push(passed.row as u32);
                Ok::<(), QueryError>(())
            })?;
        }
        self.program.end_batch();
        Ok(())
    }

    /// True when the decision depends on lines.
    pub fn needs_lines(&self) -> bool {
        self.program.reads_lines()
    }

    /// True when the decision may depend on structured metadata.
    pub fn needs_metadata(&self) -> bool {
        self.needs_metadata
    }
}
