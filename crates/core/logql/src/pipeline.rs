//! Runs the stages of a log query over batches of rows.
//!
//! Line filters that every line passes are removed, so they never cause lines to be read. The rest runs in this order:
//!
//! 1. Line filters before the first line-changing stage, over the whole column of lines.
//! 2. Hints: searches for text that a later label filter requires, in runs where its label can only come from the line.
//! 3. The other stages, row by row, over the remaining selection.

mod hint;
mod program;
mod run;
mod screen;
mod tally;

use std::convert::Infallible;

use skald_model::{Rows, Timestamp};

use crate::{error::QueryError, row::Names, stage::Needed, syntax::ast::LogExpr};

pub use program::{Passed, Program};
pub use run::{SelectedRun, runs, stored_runs};
pub use screen::Screen;

/// Selects the rows of a batch that pass the stages of a log query, for filtering rows before they are sent.
#[derive(Debug)]
pub struct Pipeline {
    program: Program,
    needs_metadata: bool,
}

impl Pipeline {
    /// Compiles the stages of `log`. The caller must apply its matchers. `now` is the value of `now` in templates.
    ///
    /// # Errors
    /// A pattern, template or regular expression is invalid.
    pub fn compile(log: &LogExpr, now: Timestamp) -> Result<Self, QueryError> {
        let program = Program::compile(log, Names::new(), Needed::none(), now)?;
        let needs_metadata = !program.only_line_filters();
        Ok(Self { program, needs_metadata })
    }

    /// Names labels as a delete request does: a removed stream label keeps its name taken. So after `| drop zone | logfmt`,
    /// the line's field is `zone_extracted`. Requests are stored for good, and every version must find the same lines.
    #[must_use]
    pub fn keeping_removed_names(mut self) -> Self {
        self.program.keep_removed_names();
        self
    }

    /// Removes the hints, for comparison in tests.
    #[cfg(test)]
    pub(crate) fn without_hints(mut self) -> Self {
        self.program.hints.clear();
        self
    }

    /// Replaces the contents of `out` with the indexes of the passing rows, in ascending order.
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
        let mut is_interleaved = false;
        for run in runs(rows, &candidates) {
            is_interleaved |= run.stored.is_some();
            let base = self.program.base_labels(rows, &run);
            self.program.run(rows, &base, &run.selected, |passed| {
                out.push(passed.row as u32);
                Ok::<(), QueryError>(())
            })?;
        }
        if is_interleaved {
            out.sort_unstable();
        }
        self.program.end_batch();
        Ok(())
    }

    /// Like [`Pipeline::select`], but narrows the ascending `selection`. Rows on which a template reaches a limit stay
    /// selected, because they might have passed. Returns the first such limit.
    pub fn narrow(&mut self, rows: &Rows, selection: &mut Vec<u32>) -> Option<&'static str> {
        self.program.filter_lines(rows, selection);
        if self.program.only_line_filters() {
            return None;
        }
        let candidates = std::mem::take(selection);
        let mut limit_error = None;
        for run in runs(rows, &candidates) {
            let base = self.program.base_labels(rows, &run);
            for &row in run.selected.iter() {
                self.program.limit_error = None;
                let mut has_passed = false;
                let Ok(()) = self.program.run(rows, &base, &[row], |_| {
                    has_passed = true;
                    Ok::<(), Infallible>(())
                });
                if has_passed || self.program.limit_error.is_some() {
                    selection.push(row);
                }
                limit_error = limit_error.or(self.program.limit_error.take());
            }
        }
        selection.sort_unstable();
        self.program.end_batch();
        limit_error
    }

    /// Returns whether the selection depends on lines.
    pub fn needs_lines(&self) -> bool {
        self.program.reads_lines()
    }

    /// Returns whether the selection may depend on structured metadata.
    pub fn needs_metadata(&self) -> bool {
        self.needs_metadata
    }
}
