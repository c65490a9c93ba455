//! Patterns with their lines in a baseline. Lines with a [new word](skald_patterns::new_words) get a pattern of their own.
//!
//! The rounds of tasks are: examples of the range, words of the baseline, words of the range, and counts of both. The third
//! round leaves out the parts whose examples came with all their distinct lines, since their words are counted here.

use std::{collections::HashMap, sync::Arc};

use futures::future::try_join;
use parking_lot::Mutex;
use skald_logql::LogExpr;
use skald_model::{TenantId, TimeRange};
use skald_patterns::{
    Example,
    new_words::{self, Split, Vocabulary, WordCount, WordCounter},
};
use skald_wire::{
    pb,
    task::{SampleRatio, SurveyKind},
};

use super::{
    Comparison, Patterns, SECOND_NS,
    sample::{sampled_step, whole_steps},
    surveyed::{EXAMPLES, add_up, examples_per_task, find},
};
use crate::{
    dispatch::{check_size, split::MILLISECOND_NS},
    engine::Engine,
    error::QueryError,
    explore::{
        matching::matching_size,
        survey::{self, ALL_BYTES, SurveySplit, run_surveys},
    },
    request::{Purpose, RangeRequest, ReadStateSink, RequestContext, inspect},
};

/// Maximum number of the baseline's words that a task is told. It returns needless examples of the others.
const KNOWN_WORDS_MAX: usize = 1 << 17;

const EMPTY: &str = "The baseline has no lines, so every pattern is new.";
const SAMPLED: &str =
    "Only a sample of the lines or words was compared, so the marks are uncertain. Shorten the range.";
const EXPIRED: &str = "Retention or max_query_lookback may hide a part of the baseline, so the marks are uncertain. \
                       Shorten the range.";
const CUT: &str = "More messages are new than are listed. Narrow the query to see them.";

/// The lines of the range, or of the baseline.
struct Side<'a> {
    engine: &'a Engine,
    request: &'a RequestContext,
    query: &'a str,
    parts: Vec<SurveySplit>,
    sample: Option<SampleRatio>,
}

/// The time before which the lookback or a retention period may hide lines. Only queriers know which periods are in effect.
struct Horizon(i64);

impl ReadStateSink for Horizon {
    fn add(&mut self, _: &TenantId, _: Purpose, state: Option<&pb::Basis>) {
        self.0 = state.into_iter().flat_map(|state| &state.horizons_ns).copied().fold(self.0, i64::max);
    }

    fn add_unsummed(&mut self, _: Vec<TimeRange>) {}
}

/// Finds the patterns in the lines of a log query, and compares them with its lines in the ranges of `baseline`.
pub(crate) async fn compare_patterns(
    engine: &Engine,
    request: &RequestContext,
    range: &RangeRequest,
    expr: &LogExpr,
    baseline: &[TimeRange],
    now_ns: i64,
) -> Result<Patterns, QueryError> {
    let (dispatcher, own) = (&engine.dispatcher, [range.times()]);
    let selections = own.iter().chain(baseline).map(|(from, to)| inspect::log_selection(expr, from.0, to.0));
    check_size(dispatcher, request, selections.collect()).await?;
    let side = |ranges| Side::new(engine, request, range, expr, ranges);
    let ((now, before), memory) = (try_join(side(&own), side(baseline)).await?, request.memory.used());

    let mut outcomes = now.survey(SurveyKind::MaskedExamples { limit: examples_per_task(now.parts.len()) }).await?;
    let is_sampled = outcomes.iter().any(|outcome| outcome.sampled);
    let finding = dispatcher.work_cancellable(move |time_slice| {
        let listed = Vec::from_iter(outcomes.iter_mut().map(take_listed));
        Ok((find(&outcomes, &[], EXAMPLES, time_slice)?, listed))
    });
    let (mut patterns, listed) = finding.await?;
    let listed_bytes = listed.iter().flatten().flatten().map(|line| size_of::<Example>() + line.text.len()).sum();
    request.release_since(memory, listed_bytes)?;
    if patterns.is_empty() {
        let comparison = Comparison { uncertain: is_sampled.then_some(SAMPLED), ..Comparison::default() };
        return Ok(Patterns { comparison: Some(comparison), ..add_up(patterns, &[], SECOND_NS, is_sampled) });
    }
    let (split, uncertain) = find_new_words(&now, &before, texts(&patterns), listed, is_sampled).await?;
    request.release_since(memory, 0)?;
    let (found, step_ns) = (
        patterns.len(),
        if now.sample.is_some() { sampled_step(range) } else { whole_steps(range.step_ns, SECOND_NS) },
    );
    patterns.extend(split);
    let counting = now.survey(SurveyKind::Counts { patterns: texts(&patterns), step_ns });
    let horizon = Arc::new(Mutex::new(Horizon(match request.limits.max_query_lookback.as_nanos() {
        0 => i64::MIN,
        // The lookback has cut the baseline to whole milliseconds.
        lookback_ns => now_ns.saturating_sub(lookback_ns) + MILLISECOND_NS,
    })));
    let observed = RequestContext { read_states: vec![horizon.clone()], ..request.clone() };
    let before = Side { request: &observed, ..before };
    let (outcomes, earlier) = try_join(counting, before.count(texts(&patterns))).await?;
    let is_expired = own.iter().chain(baseline).any(|(from, _)| from.0 < horizon.lock().0);
    let finish = move || {
        let proposed = texts(&patterns[found..]);
        let mut patterns = add_up(patterns, &outcomes, step_ns, is_sampled);
        let lines_before = |pattern: &String| earlier.get(pattern).copied().unwrap_or(0);
        patterns.series.retain(|it| lines_before(&it.pattern) == 0 || !proposed.contains(&it.pattern));
        let all = || patterns.series.iter().map(|series| &series.pattern);
        let new = Vec::from_iter(all().filter(|pattern| lines_before(pattern) == 0).map(String::as_str));
        // Hidden lines cast no doubt on an old pattern.
        let has_doubts = is_expired && !new.is_empty() && uncertain != Some(EMPTY);
        let uncertain = has_doubts.then_some(EXPIRED).or(uncertain);
        let mut comparison = Comparison { patterns: Vec::new(), uncertain };
        for pattern in all() {
            let included = if lines_before(pattern) > 0 { new_words::includes(pattern, &new) } else { Vec::new() };
            comparison.patterns.push((lines_before(pattern), included.into_iter().map(str::to_owned).collect()));
        }
        Ok(Patterns { comparison: Some(comparison), ..patterns })
    };
    dispatcher.work(finish).await
}

fn texts(patterns: &[(String, String)]) -> Vec<String> {
    patterns.iter().map(|(text, _)| text.clone()).collect()
}

/// Removes and returns the distinct lines of a part, if all of them follow its examples. They have no weight.
fn take_listed(outcome: &mut pb::SurveyOutcome) -> Option<Vec<Example>> {
    let listed = Vec::from_iter(outcome.examples.extract_if(.., |line| line.weight == 0).map(received));
    (!listed.is_empty() || outcome.examples.is_empty()).then_some(listed)
}

fn received(pb::ExampleLine { line, level, count, weight, priority }: pb::ExampleLine) -> Example {
    Example { text: line.into(), level, count, weight, priority }
}

/// Returns the text and the level of the patterns for new words, and the reason for doubts about them. `listed` has the
/// lines of each part of the range, or `None` if they must be read again.
async fn find_new_words(
    now: &Side<'_>,
    before: &Side<'_>,
    patterns: Vec<String>,
    listed: Vec<Option<Vec<Example>>>,
    is_range_sampled: bool,
) -> Result<(Vec<(String, String)>, Option<&'static str>), QueryError> {
    let dispatcher = &now.engine.dispatcher;
    let outcomes = before.survey(SurveyKind::Words { patterns: patterns.clone(), known: Vec::new() }).await?;
    let mut is_sampled = outcomes.iter().any(|outcome| outcome.sampled);
    let merging = move || Ok(vocabulary(&outcomes)).map(|old| (old.frequent(KNOWN_WORDS_MAX), old));
    let (known, old) = dispatcher.work(merging).await?;
    if known.is_empty() {
        return Ok((Vec::new(), Some(if is_sampled { SAMPLED } else { EMPTY })));
    }
    let parts = now.parts.iter().zip(&listed).filter(|(_, lines)| lines.is_none()).map(|(&part, _)| part).collect();
    let (unlisted, kind) =
        (Side { parts, ..*now }, SurveyKind::Words { patterns: patterns.clone(), known: known.clone() });
    let outcomes = unlisted.survey(kind).await?;
    is_sampled |= is_range_sampled || outcomes.iter().any(|outcome| outcome.sampled);
    let splitting = dispatcher.work_cancellable(move |time_slice| {
        let (mut words, mut examples, mut outcomes) = (vocabulary(&outcomes), Vec::new(), outcomes.into_iter());
        for lines in listed {
            time_slice.check()?;
            let Some(lines) = lines else {
                examples.extend(outcomes.next().into_iter().flat_map(|outcome| outcome.examples).map(received));
                continue;
            };
            let mut counter = WordCounter::new(&patterns, &known).map_err(QueryError::internal)?;
            counter.add(&lines);
            let (counts, more, is_partial) = counter.finish();
            counts.into_iter().for_each(|count| words.add(count));
            examples.extend(more);
            is_sampled |= is_partial;
        }
        let examples = Vec::from_iter(examples.iter().map(|example| example.line(0)));
        let Split { patterns: mut split, is_cut } =
            new_words::split(&patterns, [&words, &old], &examples, || time_slice.check())?;
        split.retain(|(text, _)| !patterns.contains(text));
        Ok((split, is_sampled.then_some(SAMPLED).or(is_cut.then_some(CUT))))
    });
    splitting.await
}

fn vocabulary(outcomes: &[pb::SurveyOutcome]) -> Vocabulary {
    let mut vocabulary = Vocabulary::default();
    for &pb::WordCount { word, place, lines } in outcomes.iter().flat_map(|outcome| &outcome.words) {
        vocabulary.add(WordCount { word, place, lines });
    }
    vocabulary
}

impl<'a> Side<'a> {
    async fn new(
        engine: &'a Engine,
        request: &'a RequestContext,
        range: &'a RangeRequest,
        expr: &LogExpr,
        ranges: &[TimeRange],
    ) -> Result<Self, QueryError> {
        let queries = Vec::from_iter(ranges.iter().map(|&times| (expr, times)));
        let sample = matching_size(engine, request, &queries).await?.sample();
        let parts_of =
            |(from, to): &TimeRange| survey::parts(&RangeRequest { start_ns: from.0, end_ns: to.0, ..range.clone() });
        let parts = ranges.iter().flat_map(parts_of).map(|(part, _)| (part, ALL_BYTES)).collect();
        Ok(Self { engine, request, query: &range.query, parts, sample })
    }

    async fn survey(&self, kind: SurveyKind) -> Result<Vec<pb::SurveyOutcome>, QueryError> {
        run_surveys(&self.engine.dispatcher, self.request, self.query, &self.parts, self.sample, kind).await
    }

    /// Returns the lines of each pattern. A sample proves no absence, so those that it lacks are counted in all lines.
    async fn count(&self, mut patterns: Vec<String>) -> Result<HashMap<String, u64>, QueryError> {
        let (dispatcher, mut counts) = (&self.engine.dispatcher, HashMap::new());
        for sample in self.sample.map(Some).into_iter().chain([None]) {
            let lines =
                survey::count_patterns(dispatcher, self.request, self.query, &self.parts, sample, &patterns).await?;
            counts.extend(patterns.iter().cloned().zip(lines));
            patterns.retain(|pattern| counts[pattern] == 0);
        }
        Ok(counts)
    }
}
