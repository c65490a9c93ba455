//! Grouped and pre-counted rows, for which the stages run once per group.

use skald_model::{GroupedRows, Labels, Rows};

use super::{RangeState, SampleKind, Samples};
use crate::{
    error::QueryError,
    eval::{
        RowCounts,
        series::{Keying, SeriesTable, append_to_identity},
    },
    pipeline::runs,
};

impl RangeState {
    /// Adds pre-counted rows. Only for counting aggregations.
    pub(in crate::eval) fn push_counts(&mut self, rows: &Rows, counts: &[RowCounts]) -> Result<(), QueryError> {
        let is_plain = self.program.only_line_filters() && rows.metadata.is_empty() && !self.keeps_errors;
        if is_plain && matches!(self.keying, Keying::By(_)) {
            return self.push_stream_counts(rows, counts);
        }
        // These are not real rows, so they must not show up in the row counts of the steps.
        let tally = self.program.tally();
        let all: Vec<u32> = (0..rows.len() as u32).collect();
        for run in runs(rows, &all) {
            self.push_rows(rows, &run, Samples::Counted(counts))?;
        }
        self.program.set_tally(tally);
        self.end_batch();
        Ok(())
    }

    /// Adds pre-counted rows whose series follow from the stream labels in `by`, without running any stage.
    ///
    /// An instant query over many sections has one such row per stream and section, so the setup of the stages would be
    /// most of its cost.
    fn push_stream_counts(&mut self, rows: &Rows, counts: &[RowCounts]) -> Result<(), QueryError> {
        for (labels, range) in rows.streams() {
            let series = self.series_of_stream(labels)?;
            for row in range {
                let RowCounts { rows: row_count, line_bytes } = counts[row];
                let sum = if matches!(self.kind, SampleKind::LineBytes) { line_bytes } else { row_count };
                self.account.add(self.store.add_sum(series, rows.timestamps[row], row_count, sum))?;
            }
        }
        Ok(())
    }

    /// Returns the series that the labels in `by` select for a stream.
    fn series_of_stream(&mut self, labels: &Labels) -> Result<u32, QueryError> {
        let Keying::By(grouping) = &self.keying else { unreachable!("only called for `by`") };
        let names = grouping.iter().map(|name| &**self.program.names.text(*name));
        let pairs = names.map(|name| (name, labels.get(name).unwrap_or_default()));
        self.key.clear();
        pairs.clone().for_each(|(_, value)| append_to_identity(&mut self.key, value.as_bytes()));
        if let Some(series) = self.identities.series(&self.key) {
            return Ok(series);
        }
        self.builder.clear();
        pairs.for_each(|(name, value)| self.builder.push(name, value));
        let series = self.series.number(self.builder.build(), &mut self.account)?;
        self.identities.insert(&self.key, series, &mut self.account)?;
        Ok(series)
    }

    /// Adds grouped rows. Each row gets the outcome of its group's example row.
    pub(in crate::eval) fn push_groups(&mut self, rows: &GroupedRows) -> Result<(), QueryError> {
        let examples = &rows.examples;
        let selection: Vec<u32> = (0..examples.len() as u32).collect();
        let mut kept = vec![None; examples.len()];
        self.program.weigh(&rows.sizes);
        self.program.skip_line_filters(&selection);
        for run in runs(examples, &selection) {
            self.push_rows(examples, &run, Samples::Kept(&mut kept))?;
        }
        self.program.weigh(&[]);
        self.end_batch();
        if kept.iter().all(Option::is_none) {
            return Ok(());
        }
        if !rows.digests.is_empty() {
            return self.add_by_digest(rows, &kept);
        }
        let grown = match self.kind {
            SampleKind::Line => self.store.count_groups(rows, &kept),
            SampleKind::LineBytes | SampleKind::Unwrapped(_) => self.store.add_groups(rows, &kept),
        };
        self.account.add(grown)
    }

    /// Adds the rows of the groups that have a series and a value in `kept`. A row's digest completes that series.
    fn add_by_digest(&mut self, rows: &GroupedRows, kept: &[Option<(u32, f64)>]) -> Result<(), QueryError> {
        let SeriesTable::Hashed(series) = &mut self.series else {
            return Err(QueryError::Internal("only hashed series take digests".to_owned()));
        };
        skald_job::spend(rows.digests.len());
        for (row, (&group, &digest)) in rows.groups.iter().zip(&rows.digests).enumerate() {
            let Some((base, value)) = kept[group as usize] else { continue };
            let number = series.number_of_digest(base, digest, &mut self.account)?;
            self.account.add(self.store.add(number, rows.timestamps[row], rows.sample(row).unwrap_or(value)))?;
        }
        Ok(())
    }
}
