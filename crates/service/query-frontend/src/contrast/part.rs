//! One set of lines of a contrast: its fields, and the counts of their values.
//!
//! Values are counted by metric queries, so they come from the columns, and large ranges are sharded. The range
//! aggregations of one query share a scan.

use std::collections::{BTreeMap, BTreeSet};

use skald_logql::{
    LogExpr,
    syntax::ast::{LabelFilter, Stage},
};
use skald_model::{Direction, Stretch};

use crate::{
    context::RequestContext,
    engine::Engine,
    error::{QueryError, unexpected_outcome},
    inner::MILLISECOND_NS,
    request::{FieldsRequest, RangeRequest, StreamsRequest},
    tree,
};

/// Number of values that are kept of each field. They include all with a share of one percent.
const FREQUENT_VALUES: usize = 100;

/// Limits on one query: its range aggregations, their series before the most frequent are chosen, and its text.
const BATCH_FIELDS_MAX: usize = 64;
const BATCH_SERIES_MAX: u64 = 50_000;
const BATCH_BYTES_MAX: usize = 100_000;

/// Number of fields that are detected, and of the newest lines that are always examined for them.
const DETECTED_FIELDS_MAX: u64 = 1000;
const NEWEST_LINES: u64 = 100;

/// Label that tells the fields of one query apart.
const TERM: &str = "__term__";

/// A label or field, as far as it is known before its values are counted.
#[derive(Clone, Debug, Default)]
pub(super) struct Known {
    /// Estimated number of values.
    pub(super) values: u64,
    /// The parsers that find it in lines.
    pub(super) parsers: BTreeSet<&'static str>,
}

/// The number of lines for some values of a field. The empty value stands for the lines without the field.
#[derive(Clone, Debug, Default)]
pub(super) struct ValueCounts {
    pub(super) lines: BTreeMap<String, u64>,
    /// Whether all other values have no lines.
    pub(super) is_complete: bool,
}

/// A field to count.
pub(super) struct Term<'a> {
    pub(super) field: &'a str,
    /// The values to count, or `None` for the most frequent ones.
    pub(super) values: Option<Vec<String>>,
    /// Estimated number of series.
    pub(super) series: u64,
}

/// The lines of a log query in a range.
#[derive(Clone)]
pub(super) struct Part {
    pub(super) log: LogExpr,
    pub(super) range: Stretch,
    pub(super) known: BTreeMap<String, Known>,
    pub(super) total: u64,
    pub(super) counts: BTreeMap<String, ValueCounts>,
}

impl Part {
    pub(super) fn new(log: LogExpr, range: Stretch) -> Self {
        Self { log, range, known: BTreeMap::new(), total: 0, counts: BTreeMap::new() }
    }

    /// Returns the range aggregation that counts the lines which also pass `stages`.
    fn counting(&self, stages: &str) -> String {
        let (from, to) = self.range;
        format!("count_over_time({} {stages}[{}ms])", self.log, to.0.saturating_sub(from.0) / MILLISECOND_NS)
    }

    /// Returns the query for `term`, whose series get `number` as the label [`TERM`].
    fn query_of(&self, term: &Term<'_>, number: usize) -> Result<String, QueryError> {
        let (label, mut stages) = nameable(term.field);
        if let Some(values) = &term.values {
            let filter = LabelFilter::one_of(&label, false, values).map_err(QueryError::bad_request)?;
            stages += &Stage::LabelFilter(filter).to_string();
        }
        let mut query = format!("sum by ({label}) ({})", self.counting(&stages));
        if term.values.is_none() {
            query = format!("topk({FREQUENT_VALUES}, {query})");
        }
        Ok(format!(r#"label_replace({query}, "{TERM}", "{number}", "{TERM}", ".*")"#))
    }
}

/// Like [`skald_logql::nameable()`], with the stage as text.
pub(super) fn nameable(field: &str) -> (String, String) {
    let (label, stage) = skald_logql::nameable(field);
    // Users see this text, and the template has no backquote or escape.
    (label, stage.map_or_else(String::new, |stage| format!("{stage} ").replace('"', "`")))
}

impl Engine {
    /// Detects the labels and fields of `part`.
    pub(super) async fn detect(&self, request: &RequestContext, part: &mut Part) -> Result<(), QueryError> {
        let (from, to) = part.range;
        let lines = RangeRequest::of_lines(part.log.to_string(), part.range, NEWEST_LINES, Direction::Backward);
        let detected =
            self.fields(request, FieldsRequest { lines, limit: DETECTED_FIELDS_MAX }, &part.log, None).await?;
        for (name, field) in detected.fields {
            part.known.insert(name, Known { values: field.distinct.count(), parsers: field.parsers });
        }
        let selectors = vec![tree::log_selection(&part.log, from.0, to.0).selector];
        let parameters = StreamsRequest { selectors, start_ns: from.0, end_ns: to.0 };
        let streams = self.streams(request, &parameters).await?;
        let count_values = move || {
            let pairs: BTreeSet<(&str, &str)> = streams.keys().flat_map(|labels| labels.iter()).collect();
            let mut values: BTreeMap<String, u64> = BTreeMap::new();
            pairs.into_iter().for_each(|(name, _)| *values.entry(name.to_owned()).or_default() += 1);
            Ok(values)
        };
        for (name, values) in self.work(count_values).await? {
            part.known.entry(name).or_default().values += values;
        }
        Ok(())
    }

    /// Counts all lines of `part`.
    pub(super) async fn count_total(&self, request: &RequestContext, part: &mut Part) -> Result<(), QueryError> {
        let (series, _) = self.own_instant(request, format!("sum({})", part.counting("")), part.range.1.0 - 1).await?;
        part.total = series.first().and_then(|series| series.samples.first()).map_or(0, |(_, lines)| *lines as u64);
        Ok(())
    }

    /// Adds the counts of `terms` to `part`.
    pub(super) async fn count_values(
        &self,
        request: &RequestContext,
        part: &mut Part,
        mut terms: &[Term<'_>],
    ) -> Result<(), QueryError> {
        while !terms.is_empty() {
            let mut queries = Vec::new();
            let mut series = 0;
            let mut bytes = 0;
            for term in terms.iter().take(BATCH_FIELDS_MAX) {
                let query = part.query_of(term, queries.len())?;
                series += term.series;
                bytes += query.len();
                if !queries.is_empty() && (series > BATCH_SERIES_MAX || bytes > BATCH_BYTES_MAX) {
                    break;
                }
                queries.push(query);
            }
            let batch;
            (batch, terms) = terms.split_at(queries.len());
            self.count_batch(request, part, batch, queries.join(" or ")).await?;
        }
        Ok(())
    }

    async fn count_batch(
        &self,
        request: &RequestContext,
        part: &mut Part,
        terms: &[Term<'_>],
        query: String,
    ) -> Result<(), QueryError> {
        let sizes = terms.iter().map(|term| term.values.as_ref().map_or(FREQUENT_VALUES, Vec::len));
        // The other elements of an array pass a filter along with the wanted ones.
        let series_max = sizes.sum::<usize>().max(BATCH_SERIES_MAX as usize);
        let request = request.with_series_max(series_max as u32);
        let (all_series, _) = self.own_instant(&request, query, part.range.1.0 - 1).await?;
        let mut found = vec![BTreeMap::new(); terms.len()];
        for series in all_series {
            let number = series.labels.get(TERM).and_then(|number| number.parse::<usize>().ok());
            let lines = number.and_then(|number| found.get_mut(number)).ok_or_else(unexpected_outcome)?;
            let value = series.labels.iter().find(|(name, _)| *name != TERM).map_or("", |(_, value)| value);
            lines.extend(series.samples.first().map(|(_, count)| (value.to_owned(), *count as u64)));
        }
        for (term, mut lines) in terms.iter().zip(found) {
            let counts = part.counts.entry(term.field.to_owned()).or_default();
            match &term.values {
                Some(values) => lines.retain(|value, _| values.contains(value)),
                None => counts.is_complete = lines.len() < FREQUENT_VALUES,
            }
            counts.lines.extend(lines);
        }
        Ok(())
    }
}
