//! The survey that counts lines by the values of their labels and fields.

use skald_logql::{Budget, LogEntries, LogExpr};
use skald_patterns::contrast::{self, Count, ValueCounter};
use skald_segment::ColumnPage;
use skald_wire::pb;

use crate::{error::Failure, snapshot::Survey};

/// Limit on the memory of the counts that a task returns.
const RETURNED_BYTES_MAX: usize = 1 << 20;

/// Creates the survey of the lines of `expr`: of all values, or `only` of these fields and values.
pub(super) fn counter(expr: &LogExpr, only: &[(String, String)], budget: &Budget) -> Result<ValueCounter, Failure> {
    budget.charge(contrast::BYTES_MAX)?;
    Ok(ValueCounter::new(expr, only))
}

/// Its tasks have no limit on their bytes, so all weights are 1.
impl Survey for ValueCounter {
    const COUNTS: bool = true;
    const COLUMN_BYTES: u64 = 1;
    const NEEDS_TIMES: bool = false;

    fn entries(&mut self, entries: &LogEntries, _: f64) {
        self.add_entries(entries);
    }

    fn columns(&mut self, page: &mut ColumnPage<'_>, _: f64) -> Result<(), Failure> {
        self.add_streams(&page.streams());
        page.values(self)?;
        self.add_lines(&page.rows()?);
        Ok(())
    }

    fn finish(self) -> pb::SurveyOutcome {
        let mut counts = self.counts;
        counts.shrink_to(RETURNED_BYTES_MAX);
        let sent = |text: &str, Count { lines, missed }| pb::TextCount { text: text.to_owned(), lines, missed };
        let fields = counts.fields().map(|(name, field)| pb::FieldCounts {
            present: Some(sent(name, field.present)),
            parsers: field.parsers,
            values: field.values.iter().map(|(value, count)| sent(value, *count)).collect(),
            unlisted_max: field.unlisted_max,
        });
        let (lines, unlisted_max, seen_values) = (counts.lines, counts.unlisted_max, counts.seen_values);
        let values = vec![pb::ValueCounts { lines, unlisted_max, seen_values, fields: fields.collect() }];
        pb::SurveyOutcome { values, ..Default::default() }
    }
}
