//! The survey that counts lines by the values of their labels and fields.

use std::{collections::BTreeSet, sync::Arc};

use skald_logql::{Budget, LogExpr, label_names};
use skald_logql_engine::{FieldPlan, FieldQuery, LogEntries};
use skald_model::LineCondition;
use skald_patterns::contrast::{self, Count, ValueCounter};
use skald_segment::{ColumnPage, PageRead};
use skald_wire::pb;

use crate::{error::Failure, snapshot::Survey};

/// Limit on the memory of the counts that a task returns.
const RETURNED_BYTES_MAX: usize = 1 << 20;

pub(super) struct ValueSurvey {
    counter: ValueCounter,
    /// The reader of the fields that `counter` takes from groups.
    nested: Option<FieldQuery>,
}

impl ValueSurvey {
    /// Creates the survey of the lines of `expr`: of all values, or `only` of these fields and values.
    pub(super) fn new(
        expr: &LogExpr,
        only: &[(String, String)],
        derives: bool,
        budget: &Budget,
    ) -> Result<Self, Failure> {
        budget.charge(contrast::BYTES_MAX)?;
        let mut counter = ValueCounter::new(expr, only);
        counter.counts.derives = derives;
        Ok(Self { counter, nested: None })
    }
}

/// Returns a reader whose groups differ in the values of these labels of `| fields`.
fn reader_of(labels: &BTreeSet<String>) -> Option<FieldQuery> {
    let template: String = labels.iter().map(|label| format!("{{{{.{label}}}}}")).collect();
    let log = skald_logql::parse_log_task(&format!("{{}} | fields | label_format all=`{template}`")).ok()?;
    FieldQuery::new(Arc::new(FieldPlan::of_filters(&log)?)).ok()
}

/// All weights are 1 unless the task has a sample ratio. They are then large enough to be rounded.
impl Survey for ValueSurvey {
    const COUNTS: bool = true;
    const COLUMN_BYTES: u64 = 1;
    const NEEDS_TIMES: bool = false;
    const SEEKS_RARE_LINES: bool = false;
    // The shares of values vary far more between pages than between the rows of one.
    const SAMPLED_ROWS: f64 = 1.0 / 8.0;

    fn entries(&mut self, entries: &LogEntries, weight: f64) {
        self.counter.weight = weight.round() as u64;
        self.counter.add_entries(entries);
    }

    /// Columns are counted one by one. So a row would count twice if renamed metadata met another value of its new name.
    /// A parser of the query would also hide that metadata.
    fn takes_columns(page: &PageRead) -> bool {
        let names = page.names();
        let may_collide = |name: &&str| label_names::original(name).is_some_and(|original| names.contains(&original));
        page.has_columns() && !names.iter().any(may_collide) && !page.renames_metadata()
    }

    fn columns(&mut self, page: &mut ColumnPage<'_>, weight: f64) -> Result<(), Failure> {
        let Self { counter, nested } = self;
        if page.selection.is_empty() {
            return Ok(());
        }
        counter.weight = weight.round() as u64;
        counter.add_streams(&page.streams());
        if let Some(reader) = nested {
            counter.add_groups(&page.groups(&LineCondition::Always, reader)?);
        }
        page.values(counter)?;
        counter.add_lines(&page.rows()?);
        if let Some(reader) = counter.nested_fields().and_then(reader_of) {
            *nested = Some(reader);
            counter.group_nested_fields();
        }
        Ok(())
    }

    fn finish(self) -> pb::SurveyOutcome {
        let mut counts = self.counter.counts;
        counts.shrink_to(RETURNED_BYTES_MAX);
        let sent = |text: &str, Count { lines, missed }| pb::TextCount { text: text.to_owned(), lines, missed };
        let fields = counts.fields().map(|(name, field)| pb::FieldCounts {
            present: Some(sent(name, field.present)),
            parsers: field.parsers,
            values: field.values.iter().map(|(value, count)| sent(value, *count)).collect(),
            unlisted_max: field.unlisted_max,
            buckets: field.buckets.keys().copied().collect(),
            bucket_lines: field.buckets.values().copied().collect(),
        });
        let (lines, unlisted_max, seen_values) = (counts.lines, counts.unlisted_max, counts.seen_values);
        let values = vec![pb::ValueCounts { lines, unlisted_max, seen_values, fields: fields.collect() }];
        pb::SurveyOutcome { values, ..Default::default() }
    }
}
