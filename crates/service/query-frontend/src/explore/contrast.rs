//! Contrasts: the values of labels and fields whose share differs most between selected lines and a baseline.
//!
//! The first of two `passes` counts all values of both `sides` in bounded memory, in a sample if a side is large. The second
//! counts the few that may be listed, if the first has only bounds or estimates for them, so that all counts of a response
//! are exact. [`skald_patterns::contrast`] judges them. A deep contrast also compares the messages of plain `text`.
//! A `recount` corrects the fields that a record may have in several places.

mod complement;
mod count;
mod passes;
mod recount;
mod request;
mod services;
mod sides;
mod text;

use std::collections::BTreeSet;

use skald_logql::{
    FieldParser, LogExpr, MatchOp, Matcher, Resolved, Resolver, field_names,
    label_names::ERROR_NAME,
    syntax::{
        ast::{Extraction, LabelFilter, SearchTerm, Stage},
        quote,
    },
};
use skald_model::{Direction, TimeRange};
use skald_patterns::contrast::{Derived, LINE, Lines, ValueLines};

use count::LineSet;
use passes::FirstPass;
pub(crate) use request::ContrastRequest;
use request::{Baseline, Order};
use sides::Candidates;
use text::TextValues;

use crate::{
    dispatch::check_size,
    engine::Engine,
    error::QueryError,
    inner_query::resolve_log,
    request::{RangeRequest, RequestContext, inspect},
};
use passes::{first_pass, second_pass};

const SAMPLED: &str =
    "a sample of the lines chose the values to compare, so more may differ; the listed counts are exact";

const MANY_MESSAGES: &str = "only the most frequent messages were compared, so more may differ";

/// The name and the value of a label that a filter sets for its own use.
const UNSET: &str = "field_unset";

/// A listed value.
pub(crate) struct Finding {
    /// With the text of a template or a range.
    pub(crate) value: ValueLines,
    /// `value`, `element`, `template`, `range`, `pattern` or `header`.
    pub(crate) kind: &'static str,
    /// The stages that select its lines.
    pub(crate) filter: String,
}

/// The result of a contrast.
#[derive(Default)]
pub(crate) struct Contrast {
    pub(crate) totals: Lines,
    /// Number of fields that were compared.
    pub(crate) fields: usize,
    /// The values of each row, of which there is at least one.
    pub(crate) rows: Vec<Vec<Finding>>,
    pub(crate) is_deep: bool,
    /// The fields of which values were left out, because of their number or their length.
    pub(crate) skipped: Vec<String>,
    /// The services whose other lines are the baseline, if it is narrowed to some.
    pub(crate) services: Vec<String>,
    /// True if a sample has chosen the values.
    pub(crate) is_sampled: bool,
    pub(crate) warnings: Vec<String>,
}

/// Compares the lines of `query` that `parameters` select. `condition` has the filters of `where`.
pub(crate) async fn run_contrast(
    engine: &Engine,
    request: &RequestContext,
    parameters: ContrastRequest,
    query: LogExpr,
    condition: Option<LogExpr>,
) -> Result<Contrast, QueryError> {
    let ContrastRequest { range, baseline, order, limit } = parameters;
    let mut tested = match &condition {
        Some(condition) => tested_by_condition(condition)?,
        None if baseline == Baseline::Services => {
            tested_labels(&query.stages).into_iter().chain(services::tested_matchers(&query)).collect()
        }
        None => Vec::new(),
    };
    tested.extend(bound_fields(&query, &tested));
    let is_deep = order == Order::Deep;
    let Some(range) = range else { return Ok(Contrast { is_deep, ..Contrast::default() }) };
    let sets = line_sets(engine, request, &query, (range, is_deep), &baseline, condition).await?;
    let FirstPass { sets, sides, services, is_sampled, is_selection_sampled } =
        first_pass(engine, request, &query, sets, &baseline).await?;
    let has_text = is_deep && text::is_plain(&sides.selected);
    let choosing = engine.dispatcher.work(move || {
        if !is_sampled {
            return Ok((sides.candidates(&tested, order, limit), None));
        }
        let (found, selected) = (sides.shortlist(&tested, order, limit), sides.selected);
        let is_exact = |(field, value): &(String, String)| selected.get(field, value).missed == 0;
        let is_known = !is_selection_sampled && found.unsure.iter().all(is_exact);
        Ok((found, is_known.then_some(selected)))
    });
    let (mut found, known) = choosing.await?;
    if is_sampled {
        found.totals = second_pass(&engine.dispatcher, request, &sets, &baseline, &mut found, known).await?;
    }
    let totals = found.totals;
    if totals.selected == 0 || baseline != Baseline::None && totals.baseline == 0 {
        let side = if totals.selected == 0 { "selection" } else { "baseline" };
        let warnings = vec![format!("the {side} has no lines, so there is nothing to compare")];
        return Ok(Contrast { totals, services, is_deep, warnings, ..Contrast::default() });
    }
    if !found.unsure.is_empty() {
        second_pass(&engine.dispatcher, request, &sets, &baseline, &mut found, None).await?;
    }
    recount::stored_fields(engine, request, &query, &sets, &baseline, &mut found).await?;
    let mut text = TextValues::default();
    if has_text {
        text = text::add_values(engine, request, &sets, baseline.includes_selection(), &mut found).await?;
    }
    let reporting = move || Ok(Contrast { services, is_sampled, is_deep, ..report(&query, found, &text, limit) });
    let mut result = engine.dispatcher.work(reporting).await?;
    result.warnings.extend(is_sampled.then(|| SAMPLED.to_owned()));
    Ok(result)
}

/// Checks the size of all ranges together. Returns the selected lines, and then the sets of their baseline.
async fn line_sets(
    engine: &Engine,
    request: &RequestContext,
    query: &LogExpr,
    (range, is_deep): (TimeRange, bool),
    baseline: &Baseline,
    condition: Option<LogExpr>,
) -> Result<Vec<LineSet>, QueryError> {
    let mut ranges = vec![range];
    if let Baseline::Ranges(others) = baseline {
        ranges.extend(others);
    }
    let selections = ranges.iter().map(|(from, to)| inspect::log_selection(query, from.0, to.0)).collect();
    check_size(&engine.dispatcher, request, selections).await?;
    let mut sets = Vec::new();
    for range in ranges {
        sets.push(LineSet { log: with_inner_values(engine, request, query.clone(), range).await?, range, is_deep });
    }
    if let Some(condition) = condition {
        let filters = with_inner_values(engine, request, condition, range).await?.stages;
        // The baseline gets the stage too, so that both sides count the same labels.
        sets[0].log.stages.extend(binding_for(&filters));
        sets.insert(0, LineSet { log: filtered(sets[0].log.clone(), filters)?, range, is_deep });
    }
    Ok(sets)
}

async fn with_inner_values(
    engine: &Engine,
    request: &RequestContext,
    log: LogExpr,
    range: TimeRange,
) -> Result<LogExpr, QueryError> {
    let mut range = RangeRequest::of_lines(String::new(), range, 1, Direction::Backward);
    Ok(resolve_log(engine, request, &mut range, log).await?.0)
}

/// Returns the stage that makes labels of the fields beyond ASCII that the label filters among `filters` test, if any.
fn binding_for(filters: &[Stage]) -> Option<Stage> {
    let names = filters.iter().flat_map(|stage| match stage {
        Stage::LabelFilter(filter) => filter.names(),
        _ => Vec::new(),
    });
    let names: BTreeSet<&str> = names.filter(|name| !name.is_ascii()).collect();
    let binding = |name: &str| Extraction { label: name.to_owned(), source: name.to_owned() };
    (!names.is_empty()).then(|| Stage::Fields(names.iter().copied().map(binding).collect()))
}

/// Returns the lines of `log` that pass `filters`, whose labels need no parser.
fn filtered(mut log: LogExpr, filters: Vec<Stage>) -> Result<LogExpr, QueryError> {
    if filters.iter().all(|stage| !matches!(stage, Stage::LabelFilter(_))) {
        log.stages.extend(filters);
        return Ok(log);
    }
    log = log.without_errors();
    // A value that is no number fails a comparison.
    let no_error = Matcher::new(ERROR_NAME, MatchOp::Eq, "").map_err(QueryError::internal)?;
    let no_error = Stage::LabelFilter(LabelFilter::Matcher(no_error));
    log.stages.extend([Stage::ALL_FIELDS].into_iter().chain(filters).chain([no_error]));
    Ok(log)
}

/// Judges the exact counts.
fn report(query: &LogExpr, found: Candidates, text: &TextValues, limit: usize) -> Contrast {
    let mut result = Contrast { totals: found.totals, fields: found.fields.len(), ..Contrast::default() };
    let resolver = Resolver::of(query);
    let is_misread = !resolver.changes_lines() && misreads(query, &found);
    let finding = |mut value: ValueLines| {
        if let Some(filter) = text.filters.get(&(value.field.clone(), value.value.clone())) {
            return Finding {
                kind: if value.field == LINE { "pattern" } else { "header" },
                value,
                filter: filter.clone(),
            };
        }
        let derived = Derived::of(&value.value);
        let filter = match resolver.resolve(&value.field, None) {
            stored @ Resolved::Stored(_) if derived.is_none() && !value.value.is_empty() => stored.filter(&value.value),
            _ => label_filter_of(query, &value, found.parsers(&value.field), is_misread),
        };
        let kind = match derived {
            Some(Derived::Template(_)) => "template",
            Some(Derived::Range(_)) => "range",
            None if found.is_array(&value.field) => "element",
            None => "value",
        };
        if let Some(text) = derived.map(|derived| derived.text()) {
            value.value = text;
        }
        Finding { value, kind, filter }
    };
    let rows = found.rows(limit);
    let arrays = found.unlisted_arrays(&Vec::from_iter(rows.iter().flatten().map(|value| &*value.field)));
    result.rows = rows.into_iter().map(|row| row.into_iter().map(finding).collect()).collect();
    result.warnings.extend(text.is_partial.then(|| MANY_MESSAGES.to_owned()));
    result.skipped = found.skipped.union(&arrays).cloned().collect();
    if found.lacks_fields || !result.skipped.is_empty() {
        result.warnings.push("some values were too many or too long to compare, so more may differ".to_owned());
    }
    result
}

/// Returns the labels that the filters of `condition` test.
///
/// # Errors
/// If a stage is no filter. It would give the selected lines other fields than the baseline.
fn tested_by_condition(condition: &LogExpr) -> Result<Vec<String>, QueryError> {
    match condition.stages.iter().find(|stage| !stage.is_filter()) {
        Some(stage) => Err(QueryError::bad_request(format!("where takes only filters; put {stage} into the query"))),
        None => Ok(tested_labels(&condition.stages)),
    }
}

/// Returns the labels that the filters among `stages` test.
fn tested_labels(stages: &[Stage]) -> Vec<String> {
    let mut labels = Vec::new();
    for stage in stages {
        match stage {
            Stage::LabelFilter(filter) => labels.extend(filter.names().into_iter().map(str::to_owned)),
            Stage::Search(search) => add_searched_fields(&search.term, &mut labels),
            _ => {}
        }
    }
    labels
}

/// Returns the fields that `query` binds to one of `labels`.
fn bound_fields(query: &LogExpr, labels: &[String]) -> Vec<String> {
    let labels: BTreeSet<&String> = labels.iter().collect();
    let bindings =
        query.stages.iter().flat_map(|stage| if let Stage::Fields(bindings) = stage { &bindings[..] } else { &[] });
    bindings.filter(|it| labels.contains(&it.label)).map(|it| field_names::of_key(&it.source)).collect()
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

/// Returns the stages that select the lines of `query` with a value that `search` cannot test: a template, a range, a
/// missing field, or a label of the stages. These `parsers` find its field in lines.
fn label_filter_of(query: &LogExpr, found: &ValueLines, parsers: u32, is_misread: bool) -> String {
    let derived = Derived::of(&found.value);
    let test = |label: &str| match &derived {
        // A line with an error passes every comparison, and the last stage would then remove it.
        Some(range @ Derived::Range(_)) if parsers != 0 || !query.only_selects() => {
            format!("| drop __error__, __error_details__ {}", range.filter(label))
        }
        Some(derived) => derived.filter(label),
        None => format!("| {label}={}", quote(&found.value)),
    };
    let (label, renaming) = skald_logql::nameable(&found.field);
    if let Some(binding @ Stage::Fields(_)) = &renaming {
        return format!("{binding} {}", test(&label));
    }
    let field = &found.field;
    let mut stages = String::new();
    if parsers != 0 && is_misread && renaming.is_none() {
        // The counts come from the reader of `fields`, which replaces no label that `logfmt` has set. A plain `drop` would
        // also remove stream labels and metadata. A binding spares those, so it marks the values to drop.
        stages = format!(
            "| label_format {UNSET}=`{UNSET}` | fields {field}=`{UNSET}` \
             | drop {UNSET}, {field}=`{UNSET}`, {field}_extracted=`{UNSET}` "
        );
    }
    // A later stage may have changed the line.
    let has_fields = query.stages.iter().rfind(|stage| !stage.is_filter()) == Some(&Stage::ALL_FIELDS);
    let parser = (parsers != 0 && (is_misread || !has_fields)).then_some(Stage::ALL_FIELDS);
    // Users see this text, and the template has no backquote or escape.
    stages.extend(parser.iter().chain(&renaming).map(|stage| format!("{stage} ").replace('"', "`")));
    stages + &test(&label)
}

/// Returns whether `query` reads lines of other formats with `logfmt`, and so sets labels that were not counted. A message
/// in JSON may mention `code=7`, for example.
fn misreads(query: &LogExpr, found: &Candidates) -> bool {
    let logfmt = 1 << FieldParser::stage_of(Some(FieldParser::Logfmt));
    query.stages.iter().any(|stage| matches!(stage, Stage::Logfmt { .. }))
        && found.fields.values().any(|parsers| parsers & !logfmt != 0)
}
