//! Grouped and pre-counted rows, for which the stages run once per group.

use skald_model::{GroupedRows, Rows};

use super::{RangeState, SampleKind, Samples};
use crate::{error::QueryError, eval::RowCounts, pipeline::selected_runs};

impl RangeState {
    /// Adds pre-counted rows. Only for counting aggregations.
    pub(in crate::eval) fn push_counts(&mut self, rows: &Rows, counts: &[RowCounts]) -> Result<(), QueryError> {
        // These are not real rows, so they must not show up in the row counts of the steps.
        let tally = self.program.tally();
        for (labels, range) in rows.streams() {
            let selected: Vec<u32> = range.map(|row| row as u32).collect();
            self.push_rows(rows, labels, &selected, Samples::Counted(counts))?;
        }
        self.program.set_tally(tally);
        self.end_batch();
        Ok(())
    }

    /// Adds grouped rows. Each row gets the outcome of its group's example row.
    pub(in crate::eval) fn push_groups(&mut self, rows: &GroupedRows) -> Result<(), QueryError> {
        let examples = &rows.examples;
        let mut selection: Vec<u32> = (0..examples.len() as u32).collect();
        let mut kept = vec![None; examples.len()];
        self.program.weigh(&rows.sizes);
        self.program.filter_lines(examples, &mut selection);
        for (labels, selected) in selected_runs(examples, &selection) {
            self.push_rows(examples, labels, selected, Samples::Kept(&mut kept))?;
        }
        self.program.weigh(&[]);
        self.end_batch();
        if kept.iter().all(Option::is_none) {
            return Ok(());
        }
        let grown = match self.kind {
            SampleKind::Line => self.store.count_groups(rows, &kept),
            SampleKind::LineBytes | SampleKind::Unwrapped(_) => self.store.add_groups(rows, &kept),
        };
        self.account.add(grown)
    }
}
