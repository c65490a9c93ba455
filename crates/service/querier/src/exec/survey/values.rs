//! The survey that counts lines by the values of their labels and fields.

use skald_logql::{Budget, LogEntries, LogExpr};
use skald_model::{Labels, LineShape, Rows, ShapeFields};
use skald_patterns::contrast::{self, Count, ValueCounter};
use skald_segment::{ColumnPage, ValueSink};
use skald_wire::pb;

use super::Survey;
use crate::error::Failure;

/// Limit on the memory of the counts that a task returns.
const RETURNED_BYTES_MAX: usize = 1 << 20;

pub(super) struct ValueSurvey(ValueCounter);

impl ValueSurvey {
    pub(super) fn new(expr: &LogExpr, only: &[(String, String)], budget: &Budget) -> Result<Self, Failure> {
        budget.charge(contrast::BYTES_MAX)?;
        Ok(Self(ValueCounter::new(expr, only)))
    }
}

impl ValueSink for ValueSurvey {
    fn counts(&self) -> bool {
        true
    }

    fn begin_page(&mut self, metadata_keys: &[&str]) {
        self.0.begin_page(metadata_keys);
    }

    fn stream(&mut self, labels: &Labels, rows: u64) {
        self.0.add_stream(labels, rows);
    }

    fn shape(&mut self, labels: &Labels, shape: &dyn LineShape, rows: u64) -> ShapeFields {
        self.0.of_shape(labels, shape, rows)
    }

    fn metadata(&mut self, labels: &Labels, key: &str) -> Option<u32> {
        Some(self.0.of_metadata(labels, key))
    }

    fn takes_json(&self, field: u32) -> bool {
        skald_patterns::is_container(field)
    }

    fn ignores_instants(&self, example: &[u8]) -> bool {
        str::from_utf8(example).is_ok_and(contrast::is_time)
    }

    fn value(&mut self, field: u32, value: &[u8], rows: u64) {
        self.0.add_value(field, value, rows);
    }
}

/// Its tasks have no limit on their bytes, so all weights are 1.
impl Survey for ValueSurvey {
    const COUNTS: bool = true;
    const COLUMN_BYTES: u64 = 1;
    const NEEDS_TIMES: bool = false;

    fn entries(&mut self, entries: &LogEntries, _: f64) {
        self.0.add_entries(entries);
    }

    fn columns(&mut self, page: &mut ColumnPage<'_>, weight: f64) -> Result<(Rows, f64), Failure> {
        page.values(self)?;
        self.0.add_lines(&page.rows()?);
        Ok((Rows::default(), weight))
    }

    fn finish(self) -> pb::SurveyOutcome {
        let mut counts = self.0.counts;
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
