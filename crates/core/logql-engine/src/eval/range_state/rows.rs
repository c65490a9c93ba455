//! The row-by-row path: runs the stages on each row and finds its series.

use std::borrow::Cow;

use skald_go_compat::text::text;
use skald_logql::{
    QueryError,
    pipeline::{Passed, SelectedRun},
};
use skald_model::Rows;

use super::{RangeState, SampleKind, Samples};
use crate::{
    eval::{
        RowCounts,
        hashed_series::HashedSeries,
        series::{Keying, SeriesTable},
    },
    metric::Position,
};

impl RangeState {
    /// Processes the rows of one run without optimisations.
    ///
    /// In LogQL, a line that is malformed only after the last needed label does not fail a metric query. So a row with
    /// an error is processed again by the program that stops at that label.
    pub(super) fn push_unoptimized(&mut self, rows: &Rows, run: &SelectedRun<'_>) -> Result<(), QueryError> {
        // Without `by`, all labels are needed.
        if matches!(self.keying, Keying::Without(_)) {
            return self.push_rows(rows, run, Samples::Each);
        }
        for row in run.selected.chunks(1) {
            let row =
                SelectedRun { labels: Cow::Borrowed(&run.labels), stored: run.stored, selected: Cow::Borrowed(row) };
            match self.push_rows(rows, &row, Samples::Each) {
                Err(QueryError::Pipeline { .. }) => self.push_leniently(rows, &row)?,
                result => result?,
            }
        }
        Ok(())
    }

    fn push_leniently(&mut self, rows: &Rows, run: &SelectedRun<'_>) -> Result<(), QueryError> {
        self.swap_programs();
        let result = self.push_rows(rows, run, Samples::Each).and_then(|()| self.program.check_spread());
        self.end_batch();
        self.swap_programs();
        result
    }

    /// The names of the grouping and of `unwrap` have the same ids in both programs.
    fn swap_programs(&mut self) {
        if let Some(lenient) = &mut self.lenient {
            std::mem::swap(&mut self.program, lenient);
        }
    }

    /// Processes the selected rows of one run individually.
    pub(super) fn push_rows(
        &mut self,
        rows: &Rows,
        run: &SelectedRun<'_>,
        mut samples: Samples<'_>,
    ) -> Result<(), QueryError> {
        let stream = if self.orders_samples { run.labels.hash64() } else { 0 };
        let Self {
            program,
            keying,
            shown_metadata,
            kind,
            keeps_errors,
            hides_lone_details,
            identities,
            account,
            series,
            store,
            key,
            previous,
            builder,
            encoder,
            ..
        } = self;
        let base = program.base_labels(rows, run);
        let hashes_rows = matches!(series, SeriesTable::Hashed(_)) && HashedSeries::takes_rows(&base, &program.names);
        // Series of the previous row. Under `without`, its key is in `previous`.
        let mut number = None;
        program.run(rows, &base, &run.selected, |passed| {
            let Passed { row, base, line, labels, names } = passed;
            let value = match &*kind {
                SampleKind::Line => 1.0,
                SampleKind::LineBytes => line.len() as f64,
                SampleKind::Unwrapped(unwrap) => match unwrap.value(base, labels) {
                    Some(value) => value,
                    None => return Ok(()),
                },
            };
            let timestamp = rows.timestamps[row];
            let mut add = |series: u32| match &mut samples {
                Samples::Each => store.add(series, Position { timestamp, stream }, value),
                Samples::Kept(kept, further) => {
                    if kept[row].is_none() {
                        kept[row] = Some((series, value));
                    } else {
                        let element = further.last().filter(|last| last.1 == row).map_or(0, |last| last.0 + 1);
                        further.push((element, row, (series, value)));
                    }
                    0
                }
                Samples::Counted(counts) => {
                    let RowCounts { rows, line_bytes } = counts[row];
                    let sum = if matches!(kind, SampleKind::LineBytes) { line_bytes } else { rows };
                    store.add_sum(series, timestamp, rows, sum)
                }
            };
            if let Some(error) = labels.error()
                && !*keeps_errors
            {
                let series = labels.build(base, names, builder, &[]);
                return Err(QueryError::Pipeline { kind: error.to_owned(), series });
            }
            if *hides_lone_details && labels.error().is_none() {
                labels.clear_details();
            }
            let without = match (&*keying, &mut *series) {
                (Keying::By(list), SeriesTable::Labelled(series)) => {
                    encoder.clear();
                    for &name in list {
                        let value = match shown_metadata {
                            Some(shown) if !shown.contains(names.text(name)) => {
                                base.labels.get(names.text(name)).map(str::as_bytes)
                            }
                            _ => labels.get(base, name),
                        };
                        let value = value.unwrap_or_default();
                        match value.is_ascii() {
                            true => encoder.push(names.text(name).as_bytes(), value),
                            false => encoder.push(names.text(name).as_bytes(), text(value).as_bytes()),
                        }
                    }
                    let encoded = encoder.finish();
                    let found = match number.filter(|&number| series.sets.get(number) == encoded) {
                        Some(number) => number,
                        None => series.number(encoded, account)?,
                    };
                    number = Some(found);
                    return account.add(add(found));
                }
                (Keying::By(_), SeriesTable::Hashed(_)) => unreachable!("only series with all labels are hashed"),
                (Keying::Without(_), series) if shown_metadata.is_some() => {
                    let found = number.map_or_else(|| series.number(base.labels, account), Ok)?;
                    number = Some(found);
                    return account.add(add(found));
                }
                (Keying::Without(list), SeriesTable::Hashed(hashed)) if hashes_rows => {
                    let found = hashed.number_of_row(labels, base, names, list, account)?;
                    return account.add(add(found));
                }
                (Keying::Without(list), _) => list,
            };
            key.clear();
            labels.identity(base, without, key);
            if let Some(number) = number
                && *key == *previous
            {
                return account.add(add(number));
            }
            let found = match identities.series(key) {
                Some(number) => number,
                None => {
                    let number = series.number(&labels.build(base, names, builder, without), account)?;
                    identities.insert(key, number, account)?;
                    number
                }
            };
            number = Some(found);
            std::mem::swap(key, previous);
            account.add(add(found))
        })
    }
}
