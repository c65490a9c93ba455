//! Grouped and pre-counted rows, for which the stages run once per group.

use skald_logql::{QueryError, demoted, pipeline::runs};
use skald_model::{GroupedRows, KeyedValues, Labels, Rows};

use super::{
    RangeState, SampleKind, Samples,
    keys::{Kept, Keys},
};
use crate::{
    eval::{
        RowCounts,
        hashed_series::HashedLabels,
        series::{Keying, SeriesTable},
    },
    metric::Position,
};

impl RangeState {
    /// Adds pre-counted rows. Only for counting aggregations.
    pub(in crate::eval) fn push_counts(&mut self, rows: &Rows, counts: &[RowCounts]) -> Result<(), QueryError> {
        let is_plain = self.program.only_line_filters() && rows.metadata.is_empty() && !self.keeps_errors;
        // Rows without a level have no metadata, but their stream may still have the level as a demoted label.
        if is_plain && !rows.runs.iter().any(|run| demoted::is_in(&run.labels)) && matches!(self.keying, Keying::By(_))
        {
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
    pub(super) fn series_of_stream(&mut self, labels: &Labels) -> Result<u32, QueryError> {
        let (Keying::By(grouping), SeriesTable::Labelled(series)) = (&self.keying, &mut self.series) else {
            unreachable!("only called for `by`, whose series are not hashed")
        };
        self.encoder.clear();
        for name in grouping.iter().map(|name| self.program.names.text(*name)) {
            self.encoder.push(name.as_bytes(), labels.get(name).unwrap_or_default().as_bytes());
        }
        series.number(self.encoder.finish(), &mut self.account)
    }

    /// Adds grouped rows. Each row gets the outcome of its group's example row.
    pub(in crate::eval) fn push_groups(&mut self, rows: &GroupedRows) -> Result<(), QueryError> {
        let examples = &rows.examples;
        let selection: Vec<u32> = (0..examples.len() as u32).collect();
        let (mut kept, mut further) = (vec![None; examples.len()], Vec::new());
        let mut weights = vec![0; examples.len()];
        (0..).zip(&rows.sizes).for_each(|(group, size)| weights[rows.example_of(group)] += size);
        self.program.begin_examples(&weights, &selection);
        let mut streams = vec![0; if self.orders_samples { examples.len() } else { 0 }];
        for run in runs(examples, &selection) {
            if self.orders_samples {
                run.selected.iter().for_each(|&example| streams[example as usize] = run.labels.hash64());
            }
            self.push_rows(examples, &run, Samples::Kept(&mut kept, &mut further))?;
        }
        self.program.end_examples();
        self.end_batch();
        self.program.check_spread()?;
        if kept.iter().all(Option::is_none) {
            return Ok(());
        }
        if self.orders_samples {
            streams = (0..rows.sizes.len() as u32).map(|group| streams[rows.example_of(group)]).collect();
        }
        self.add_kept(rows, kept, &streams)?;
        further.sort_unstable_by_key(|(element, ..)| *element);
        for round in further.chunk_by(|a, b| a.0 == b.0) {
            skald_job::spend(rows.timestamps.len());
            let mut kept = vec![None; examples.len()];
            round.iter().for_each(|&(_, example, sample)| kept[example] = Some(sample));
            self.add_kept(rows, kept, &streams)?;
        }
        Ok(())
    }

    /// Adds one sample for each row whose example has a series and a value in `kept`.
    fn add_kept(&mut self, rows: &GroupedRows, mut kept: Kept<u32>, streams: &[u64]) -> Result<(), QueryError> {
        if !rows.digests.is_empty() || rows.keyed.is_some() && matches!(self.series, SeriesTable::Hashed(_)) {
            return self.add_by_digest(rows, &kept, streams);
        }
        if let Some(keyed) = &rows.keyed {
            kept = self.series_of_groups(keyed, &kept)?;
        }
        let grown = match self.kind {
            SampleKind::Line => self.store.count_groups(rows, &kept),
            SampleKind::LineBytes | SampleKind::Unwrapped(_) => self.store.add_groups(rows, &kept, streams),
        };
        self.account.add(grown)
    }

    /// Gives each group the series of its example, with its own values for the keyed labels.
    fn series_of_groups(&mut self, keyed: &KeyedValues, kept: &Kept<u32>) -> Result<Kept<u32>, QueryError> {
        let (SeriesTable::Labelled(series), Some(plan)) = (&mut self.series, &self.fields) else {
            return Err(QueryError::Internal("keyed values for a query without keyed labels".to_owned()));
        };
        Keys::new(plan.keyed_labels(), keyed).series(kept, series, &mut self.account)
    }

    /// Adds the rows of the groups that have a series and a value in `kept`. A row's digest completes that series.
    fn add_by_digest(&mut self, rows: &GroupedRows, kept: &Kept<u32>, streams: &[u64]) -> Result<(), QueryError> {
        let (SeriesTable::Hashed(series), Some(plan)) = (&mut self.series, &self.fields) else {
            return Err(QueryError::Internal("only hashed series take digests".to_owned()));
        };
        let mut bases: Kept<HashedLabels> =
            kept.iter().map(|kept| kept.map(|(base, sample)| (series.get(base), sample))).collect();
        if let Some(keyed) = &rows.keyed {
            let (of_groups, grown) = Keys::new(plan.keyed_labels(), keyed).rehash(&bases, &mut series.sets);
            self.account.add(grown)?;
            bases = of_groups;
        }
        skald_job::spend(rows.timestamps.len());
        for (row, &group) in rows.groups.iter().enumerate() {
            let Some((HashedLabels { hash, set }, value)) = bases[group as usize] else { continue };
            let hash = hash.wrapping_add(rows.digests.get(row).copied().unwrap_or(0));
            let number = series.number(HashedLabels { hash, set }, &mut self.account)?;
            self.account.add(self.store.add(
                number,
                Position::of_grouped(rows, row, streams),
                rows.sample(row).unwrap_or(value),
            ))?;
        }
        Ok(())
    }
}
