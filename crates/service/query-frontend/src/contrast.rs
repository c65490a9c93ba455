//! Contrasts: the values of labels and fields whose share differs most between selected lines and a baseline.
//!
//! Each set of lines is a [`Part`]. Its fields are detected, and their most frequent values counted over its whole range.
//! A value that is frequent in one part is then counted in the others, so that all counts of a response are exact.
//! [`skald_patterns::contrast`] judges the differences.

mod part;
mod request;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use futures::future::try_join_all;
use skald_limits::ByteSize;
use skald_logql::{
    LogExpr, MatchOp, Matcher,
    label_names::ERROR_NAME,
    syntax::{
        ast::{LabelFilter, SearchTerm, Stage},
        quote,
    },
};
use skald_model::{Direction, Stretch};
use skald_patterns::contrast::{self, Lines, ValueLines};

use part::{Known, Part, Term};
use request::Baseline;
pub(crate) use request::ContrastRequest;

use crate::{context::RequestContext, engine::Engine, error::QueryError, request::RangeRequest, tree};

/// Maximum number of fields that are compared.
const FIELDS_MAX: usize = 200;

/// A field with more values in a part is counted there only for the frequent values of the other parts.
const FIELD_VALUES_MAX: u64 = 20_000;

/// Limit on the values of all compared fields. It bounds the number of scans.
const ALL_VALUES_MAX: u64 = 300_000;

/// The result of a contrast.
#[derive(Default)]
pub(crate) struct Contrast {
    pub(crate) totals: Lines,
    /// Number of fields that were compared.
    pub(crate) fields: usize,
    /// Each value with the stages that select its lines.
    pub(crate) values: Vec<(ValueLines, String)>,
    /// The fields that were not compared, because of their number or that of their values.
    pub(crate) skipped: Vec<String>,
    pub(crate) warnings: Vec<String>,
}

/// The parts of a contrast. The first has the selected lines.
struct Parts {
    all: Vec<Part>,
    /// Whether the other parts include the selected lines.
    overlap: bool,
    /// The fields of all parts, each with the most values that it has in any.
    known: BTreeMap<String, Known>,
}

impl Parts {
    /// Adds up a number that each part has.
    fn lines(&self, of_part: impl Fn(&Part) -> u64) -> Lines {
        let selected = self.all.first().map_or(0, &of_part);
        let others: u64 = self.all.iter().skip(1).map(of_part).sum();
        // Lines may arrive between the counts.
        Lines { selected, baseline: if self.overlap { others.saturating_sub(selected) } else { others } }
    }

    /// Returns the values of `field` that have enough lines in some part to differ.
    fn candidates(&self, field: &str) -> BTreeSet<String> {
        let baseline = self.lines(|part| part.total).baseline;
        let mut values = BTreeSet::new();
        for (number, part) in self.all.iter().enumerate() {
            let Some(counts) = part.counts.get(field) else { continue };
            let total = if number == 0 { part.total } else { part.total.min(baseline) };
            let is_frequent = |lines: u64| self.all.len() == 1 || contrast::may_differ(lines, total);
            values
                .extend(counts.lines.iter().filter(|(_, lines)| is_frequent(**lines)).map(|(value, _)| value.clone()));
        }
        values
    }
}

impl Engine {
    /// Compares the lines of `query` that `parameters` select. `condition` has the filters of `where`.
    pub(crate) async fn contrast(
        &self,
        request: &RequestContext,
        parameters: ContrastRequest,
        query: LogExpr,
        condition: Option<LogExpr>,
    ) -> Result<Contrast, QueryError> {
        let tested = condition.as_ref().map(tested_labels).transpose()?.unwrap_or_default();
        let Some(range) = parameters.range else { return Ok(Contrast::default()) };
        let mut ranges = vec![range];
        if let Baseline::Ranges(others) = &parameters.baseline {
            ranges.extend(others);
        }
        let mut parts = self.contrast_parts(request, &query, &ranges).await?;
        let filters = match condition {
            Some(condition) => Some(self.resolved(request, condition, range).await?.stages),
            None => None,
        };
        // The size is checked, and the same lines are read several times.
        let mut request = request.clone();
        Arc::make_mut(&mut request.limits).max_query_bytes_read = ByteSize(0);
        // For the results cache, each field would be counted by scans of its own.
        request.no_cache = true;
        let request = &request;
        self.prepare_parts(request, &mut parts, filters).await?;

        let mut result = Contrast { totals: parts.lines(|part| part.total), ..Contrast::default() };
        let has_baseline = parameters.baseline != Baseline::None;
        if result.totals.selected == 0 || has_baseline && result.totals.baseline == 0 {
            let side = if result.totals.selected == 0 { "selection" } else { "baseline" };
            result.warnings.push(format!("the {side} has no lines, so there is nothing to compare"));
            return Ok(result);
        }
        let fields = choose_fields(&parts, &tested, &mut result);
        let found = self.count_candidates(request, &mut parts, &fields).await?;
        let compared = fields.iter().map(|field| parts.known[field].values + 1).sum();
        let mut values = if has_baseline {
            contrast::differing(found, result.totals, compared)
        } else {
            contrast::frequent(found, result.totals)
        };
        values.truncate(parameters.limit);
        for value in values {
            let filter = filter_of(&query, &value, &parts.known[&value.field]);
            result.values.push((value, filter));
        }
        Ok(result)
    }

    /// Checks the size of all `ranges` together, and returns a part for each.
    async fn contrast_parts(
        &self,
        request: &RequestContext,
        query: &LogExpr,
        ranges: &[Stretch],
    ) -> Result<Parts, QueryError> {
        let selections = ranges.iter().map(|(from, to)| tree::log_selection(query, from.0, to.0)).collect();
        self.check_size(request, selections).await?;
        let mut all = Vec::new();
        for range in ranges {
            all.push(Part::new(self.resolved(request, query.clone(), *range).await?, *range));
        }
        Ok(Parts { all, overlap: false, known: BTreeMap::new() })
    }

    async fn resolved(&self, request: &RequestContext, log: LogExpr, range: Stretch) -> Result<LogExpr, QueryError> {
        let mut range = RangeRequest::of_lines(String::new(), range, 1, Direction::Backward);
        Ok(self.resolve_log(request, &mut range, log).await?.0)
    }

    /// Detects the fields of the parts, adds the parsers that these need and the part that passes `filters`, and counts
    /// the lines of each.
    async fn prepare_parts(
        &self,
        request: &RequestContext,
        parts: &mut Parts,
        filters: Option<Vec<Stage>>,
    ) -> Result<(), QueryError> {
        try_join_all(parts.all.iter_mut().map(|part| self.detect(request, part))).await?;
        for (name, field) in parts.all.iter().flat_map(|part| &part.known) {
            let known = parts.known.entry(name.clone()).or_default();
            known.values = known.values.max(field.values);
            known.parsers.extend(&field.parsers);
        }
        let parsers: BTreeSet<&str> = parts.known.values().flat_map(|known| known.parsers.iter().copied()).collect();
        for part in &mut parts.all {
            part.log.stages.extend(missing_parsers(&part.log, parsers.iter().copied()));
            part.log = part.log.clone().without_errors();
        }
        if let Some(filters) = filters {
            let mut selected = parts.all[0].clone();
            // A value that is no number fails a comparison.
            let no_error = Matcher::new(ERROR_NAME, MatchOp::Eq, "").map_err(QueryError::internal)?;
            let no_error = Stage::LabelFilter(LabelFilter::Matcher(no_error));
            selected.log.stages.extend(filters.into_iter().chain([no_error]));
            parts.all.insert(0, selected);
            parts.overlap = true;
        }
        try_join_all(parts.all.iter_mut().map(|part| self.count_total(request, part))).await?;
        let selected = &mut parts.all[0];
        if parts.overlap && selected.known.keys().any(|field| values_in(selected, field) > FIELD_VALUES_MAX) {
            // So far these are the numbers of all lines, and the selected ones may have far fewer values.
            selected.known.clear();
            self.detect(request, selected).await?;
        }
        Ok(())
    }

    /// Returns the lines of each value of `fields` that may differ.
    async fn count_candidates(
        &self,
        request: &RequestContext,
        parts: &mut Parts,
        fields: &[String],
    ) -> Result<Vec<ValueLines>, QueryError> {
        let mut frequent = Vec::new();
        for part in &parts.all {
            let terms = fields.iter().map(|field| Term { field, values: None, series: values_in(part, field) });
            frequent.push(terms.filter(|term| term.series <= FIELD_VALUES_MAX).collect());
        }
        self.count_terms(request, parts, frequent).await?;

        let candidates: Vec<BTreeSet<String>> = fields.iter().map(|field| parts.candidates(field)).collect();
        let missing = parts.all.iter().map(|part| missing_terms(part, fields, &candidates)).collect();
        self.count_terms(request, parts, missing).await?;

        let mut found = Vec::new();
        for (field, values) in fields.iter().zip(candidates) {
            for value in values {
                let of_part = |part: &Part| part.counts.get(field).and_then(|counts| counts.lines.get(&value)).copied();
                let lines = parts.lines(|part| of_part(part).unwrap_or(0));
                found.push(ValueLines { field: field.clone(), value, lines });
            }
        }
        Ok(found)
    }

    /// Counts in each part its list of `terms`.
    async fn count_terms(
        &self,
        request: &RequestContext,
        parts: &mut Parts,
        terms: Vec<Vec<Term<'_>>>,
    ) -> Result<(), QueryError> {
        let mut counting = Vec::new();
        for (part, terms) in parts.all.iter_mut().zip(&terms) {
            counting.push(self.count_values(request, part, terms));
        }
        try_join_all(counting).await.map(drop)
    }
}

/// Returns the estimated number of values of `field` in `part`.
fn values_in(part: &Part, field: &str) -> u64 {
    part.known.get(field).map_or(0, |known| known.values).min(part.total)
}

/// Returns the terms for those `candidates` of each field whose number of lines in `part` is still unknown.
fn missing_terms<'a>(part: &Part, fields: &'a [String], candidates: &[BTreeSet<String>]) -> Vec<Term<'a>> {
    let mut terms = Vec::new();
    for (field, candidates) in fields.iter().zip(candidates) {
        let counts = part.counts.get(field);
        let is_known =
            |value: &String| counts.is_some_and(|counts| counts.is_complete || counts.lines.contains_key(value));
        let values: Vec<String> = candidates.iter().filter(|value| !is_known(value)).cloned().collect();
        if !values.is_empty() {
            terms.push(Term { field, series: values.len() as u64, values: Some(values) });
        }
    }
    terms
}

/// Returns the labels that the filters of `condition` test.
///
/// # Errors
/// If a stage is no filter. It would give the selected lines other fields than the baseline.
fn tested_labels(condition: &LogExpr) -> Result<Vec<String>, QueryError> {
    let mut labels = Vec::new();
    for stage in &condition.stages {
        if !stage.is_filter() {
            return Err(QueryError::bad_request(format!("where takes only filters; put {stage} into the query")));
        }
        match stage {
            Stage::LabelFilter(filter) => labels.extend(filter.names().into_iter().map(str::to_owned)),
            Stage::Search(search) => add_searched_fields(&search.term, &mut labels),
            _ => {}
        }
    }
    Ok(labels)
}

fn add_searched_fields(term: &SearchTerm, fields: &mut Vec<String>) {
    match term {
        SearchTerm::Text(_) => {}
        SearchTerm::Field { name, .. } => fields.push(name.clone()),
        SearchTerm::Not(term) => add_searched_fields(term, fields),
        SearchTerm::All(terms) | SearchTerm::Any(terms) => {
            terms.iter().for_each(|term| add_searched_fields(term, fields));
        }
    }
}

/// Returns the fields to compare, and notes those that are skipped.
fn choose_fields(parts: &Parts, tested: &[String], result: &mut Contrast) -> Vec<String> {
    let telling = parts.known.keys().filter(|field| contrast::is_telling(field, tested)).cloned();
    let is_countable = |field: &String| parts.all.iter().any(|part| values_in(part, field) <= FIELD_VALUES_MAX);
    let (mut fields, skipped): (Vec<String>, Vec<String>) = telling.partition(is_countable);
    result.skipped = skipped;
    fields.sort_by_key(|field| parts.known[field].values);
    let mut values = 0;
    let fits = |field: &&String| {
        values += parts.known[*field].values.min(FIELD_VALUES_MAX);
        values <= ALL_VALUES_MAX
    };
    let count = fields.iter().take(FIELDS_MAX).take_while(fits).count();
    if count < fields.len() {
        result.skipped.extend(fields.drain(count..));
        result.warnings.push(format!("only the {count} fields with the fewest values are compared"));
    }
    result.fields = fields.len();
    fields
}

/// Returns the stages for those of `parsers` that `log` does not have.
fn missing_parsers<'a>(log: &LogExpr, parsers: impl Iterator<Item = &'a str>) -> Vec<Stage> {
    let stage = |parser| match parser {
        "json" => Stage::Json(Vec::new()),
        _ => Stage::Logfmt { strict: false, keep_empty: false, extractions: Vec::new() },
    };
    parsers.map(stage).filter(|stage| !log.stages.contains(stage)).collect()
}

/// Returns the stages that select the lines of `query` with a value.
fn filter_of(query: &LogExpr, found: &ValueLines, known: &Known) -> String {
    let parsers: String =
        missing_parsers(query, known.parsers.iter().copied()).iter().map(|stage| format!("{stage} ")).collect();
    let (label, stages) = part::nameable(&found.field);
    format!("{parsers}{stages}| {label}={}", quote(&found.value))
}
