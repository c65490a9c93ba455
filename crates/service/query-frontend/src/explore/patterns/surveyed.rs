//! Patterns in two rounds of tasks: queriers return skeletons and lines, then count the patterns derived from them.

use std::collections::BTreeMap;

use skald_logql::LogExpr;
use skald_logql_engine::LogEntries;
use skald_model::Direction;
use skald_patterns::{Examples, Line};
use skald_server::TimeSlice;
use skald_wire::{
    pb,
    task::{SampleRatio, SurveyKind},
};

use super::{
    PatternSeries, Patterns, SECOND_NS,
    sample::{sampled_step, whole_steps},
};
use crate::{
    engine::Engine,
    error::QueryError,
    explore::{
        matching::matching_size,
        survey::{self, run_surveys},
    },
    log_query::run_log_query,
    request::{RangeRequest, RequestContext},
};

/// Number of examples from which patterns are derived, and the total that all tasks return.
pub(super) const EXAMPLES: usize = 6000;
const EXAMPLES_SENT: usize = 8000;
/// The examples of one task in a long range, so that each day can show its rare lines.
const TASK_EXAMPLES_MIN: usize = 600;
/// Number of newest lines added to the examples if the queriers sampled.
const NEWEST: u64 = 1000;
/// Bytes of text in which patterns are counted: the total, and the minimum and maximum per task.
const COUNTED_BYTES: u64 = 4 << 30;
const TASK_BYTES_MIN: u64 = 32 << 20;
const TASK_BYTES_MAX: u64 = 1 << 30;

const SCALED: &str =
    "patterns were counted in a part of the lines, and their counts are scaled up; a shorter time has exact ones";

/// Finds the patterns of a query with surveys. Returns `None` if the caller must fall back to sampling.
pub(super) async fn find_by_surveys(
    engine: &Engine,
    request: &RequestContext,
    range: &RangeRequest,
    expr: &LogExpr,
) -> Result<Option<Patterns>, QueryError> {
    let sample = matching_size(engine, request, &[(expr, range.times())]).await?.sample();
    let (mut parts, before) = (survey::parts(range), request.memory.used());
    let kind = SurveyKind::Examples { limit: examples_per_task(parts.len()) };
    let outcomes = run_surveys(&engine.dispatcher, request, &range.query, &parts, sample, kind).await?;
    let all = outcomes.iter().map(|outcome| outcome.stored_bytes).sum::<u64>().max(1) as f64;
    for ((_, bytes_max), outcome) in parts.iter_mut().zip(&outcomes) {
        let share = COUNTED_BYTES as f64 * outcome.stored_bytes as f64 / all;
        *bytes_max = (share as u64).clamp(TASK_BYTES_MIN, TASK_BYTES_MAX);
        // A sample of pages may miss the few matches of a selective filter.
        let wanted_bytes = outcome.stored_bytes as f64 * sample.map_or(1.0, SampleRatio::get);
        if !expr.stages.is_empty() && wanted_bytes > *bytes_max as f64 {
            return Ok(None);
        }
    }
    let mut newest = Vec::new();
    let is_sampled = outcomes.iter().any(|outcome| outcome.sampled);
    if is_sampled {
        let lines = RangeRequest { limit: NEWEST, interval_ns: 0, direction: Direction::Backward, ..range.clone() };
        newest = run_log_query(&engine.dispatcher, request, &lines, expr).await?.0;
    }
    let patterns =
        engine.dispatcher.work_cancellable(move |time_slice| find(&outcomes, &newest, EXAMPLES, time_slice)).await?;
    request.release_since(before, 0)?;
    if patterns.is_empty() {
        return Ok(Some(Patterns::new(Vec::new(), is_sampled.then(|| SCALED.to_owned()))));
    }
    let step_ns = if sample.is_some() { sampled_step(range) } else { whole_steps(range.step_ns, SECOND_NS) };
    let texts = patterns.iter().map(|(text, _)| text.clone()).collect();
    let kind = SurveyKind::Counts { patterns: texts, step_ns };
    let outcomes = run_surveys(&engine.dispatcher, request, &range.query, &parts, sample, kind).await?;
    engine.dispatcher.work(move || Ok(Some(add_up(patterns, &outcomes, step_ns, sample.is_some() && is_sampled)))).await
}

/// Returns the patterns of about `examples` lines of a query, the most frequent first.
pub(crate) async fn leading_patterns(
    engine: &Engine,
    request: &RequestContext,
    range: &RangeRequest,
    expr: &LogExpr,
    examples: usize,
) -> Result<Vec<String>, QueryError> {
    let sample = matching_size(engine, request, &[(expr, range.times())]).await?.sample();
    let mut parts = survey::parts(range);
    // A sample of pages may miss the few matches of a selective filter.
    parts.iter_mut().filter(|_| !expr.stages.is_empty()).for_each(|(_, bytes_max)| *bytes_max = TASK_BYTES_MAX);
    let kind = SurveyKind::Examples { limit: examples as u32 };
    let outcomes = run_surveys(&engine.dispatcher, request, &range.query, &parts, sample, kind).await?;
    let patterns =
        engine.dispatcher.work_cancellable(move |time_slice| find(&outcomes, &[], examples, time_slice)).await?;
    Ok(patterns.into_iter().map(|(text, _)| text).collect())
}

pub(super) fn examples_per_task(tasks: usize) -> u32 {
    (EXAMPLES_SENT / tasks.max(1)).clamp(TASK_EXAMPLES_MIN, EXAMPLES) as u32
}

fn line_of(sent: &pb::ExampleLine) -> Line<'_> {
    Line { text: &sent.line, group: &sent.level, count: sent.count, weight: sent.weight }
}

/// Derives the patterns and returns the text and level of each.
pub(super) fn find(
    outcomes: &[pb::SurveyOutcome],
    newest: &[LogEntries],
    examples_max: usize,
    time_slice: &TimeSlice,
) -> Result<Vec<(String, String)>, QueryError> {
    let mut examples = Examples::new(examples_max);
    for outcome in outcomes {
        time_slice.check()?;
        outcome.examples.iter().for_each(|sent| examples.add(line_of(sent), sent.priority));
    }
    for entry in newest.iter().flat_map(LogEntries::iter) {
        examples.offer(Line::of(entry), entry.timestamp().0, 1.0);
    }
    Ok(examples.patterns(|| time_slice.check())?)
}

/// `is_partial` means that the patterns come from a sample of too many lines, even if these `outcomes` have counted all.
pub(super) fn add_up(
    patterns: Vec<(String, String)>,
    outcomes: &[pb::SurveyOutcome],
    step_ns: i64,
    is_partial: bool,
) -> Patterns {
    let series = patterns.into_iter().enumerate().filter_map(|(number, (pattern, level))| {
        let mut steps = BTreeMap::<i64, f64>::new();
        for counts in outcomes.iter().filter_map(|outcome| outcome.counts.get(number)) {
            counts.steps.iter().zip(&counts.lines).for_each(|(&step, lines)| *steps.entry(step).or_default() += lines);
        }
        let samples =
            steps.iter().map(|(step, lines)| (step.saturating_mul(step_ns / SECOND_NS), lines.round() as u64));
        (!steps.is_empty()).then(|| PatternSeries { pattern, level, samples: samples.collect() })
    });
    let is_sampled = is_partial || outcomes.iter().any(|outcome| outcome.sampled);
    Patterns::new(series.collect(), is_sampled.then(|| SCALED.to_owned()))
}
