//! The tasks that find the neighbours of matches, and the choice among their lines. Pure and CPU-bound.
//!
//! A line of context belongs to the first match that reaches it, in the query's direction. That match may be on another
//! page, so no line appears on two.

use std::collections::BTreeSet;

use skald_logql::{Budget, LogExpr, MatchOp, Matcher, Optimizations, syntax::ast::Stage};
use skald_logql_engine::{LogEntries, LogEntry, LogEvaluator, LogParams, eval::shown_stream};
use skald_model::{Direction, Labels, LinePosition, Pick, RowsBuilder, TimeRange, TimeSet, Timestamp};
use skald_wire::task::{LogTask, PickTask};

use crate::{
    dispatch::split::{self, DAY_NS},
    error::QueryError,
    log_query::splits::task_for,
    request::{RangeRequest, Scope, TENANT},
};

/// Key of the structured metadata that marks a line of context.
const MARK: &str = "__context__";

/// Reach of the first window, and the factor by which it widens.
const FIRST_WINDOW_NS: i64 = 1_000_000_000;
const WIDENING: i64 = 60;

/// Number of separate time ranges that are read for one window. Beyond it the nearest are joined.
const RANGES_MAX: usize = 64;

/// Total length of a label's values up to which they narrow a task's selector.
const VALUES_BYTES_MAX: usize = 1024;

/// The position of a line, after its tenant in a multi-tenant query.
type Key<'a> = (Option<&'a str>, LinePosition);

/// A match that lacks neighbours, and the times in which to look for them.
struct Lacking {
    position: LinePosition,
    stream: Labels,
    times: TimeRange,
}

pub(super) struct Search {
    range: RangeRequest,
    expr: LogExpr,
    /// The filters that tell which lines of the selected streams match: those of matchers on metadata, and the stages.
    stages: Vec<Stage>,
    /// The filters for the pod that the query names.
    pod: Vec<Stage>,
    /// Those, and the filters of the user's selectors. Every line of context must pass them.
    within: Vec<Stage>,
    /// Number of lines before and after a match.
    lines: [u32; 2],
    matches: Vec<LogEntries>,
    /// The results of the tasks so far.
    pub(super) found: Vec<LogEntries>,
    /// Distance from the matches that has been searched.
    window_ns: Option<i64>,
}

impl Search {
    pub(super) fn new(
        range: RangeRequest,
        expr: LogExpr,
        scope: &Scope,
        lines: [u32; 2],
        matches: Vec<LogEntries>,
    ) -> Self {
        let stages = [scope.metadata_filters(|_| expr.matchers.clone()), expr.stages.clone()].concat();
        let pod = expr.pod_filters();
        let mut within =
            scope.metadata_filters(|source| source.bound.on_metadata(source.settings()).cloned().collect());
        within.extend_from_slice(&pod);
        Self { range, expr, stages, pod, within, lines, matches, found: Vec::new(), window_ns: None }
    }

    /// Returns the tasks for the next window, or none if all neighbours are known.
    pub(super) fn widen(&mut self) -> Vec<PickTask> {
        let wider_ns = self.window_ns.map_or(FIRST_WINDOW_NS, |ns| ns.saturating_mul(WIDENING));
        if self.window_ns == Some(wider_ns) {
            return Vec::new();
        }
        let lacking = self.lacking(wider_ns);
        self.window_ns = Some(wider_ns);
        let times = TimeSet::union(lacking.iter().map(|lacking| lacking.times)).coarser(0, RANGES_MAX);
        let ranges = times.ranges().iter();
        let splits = ranges.flat_map(|&times| split::log_splits(times, DAY_NS, Direction::Forward));
        splits.filter_map(|split| self.task(split, &lacking)).collect()
    }

    /// Returns the matches with their context, in the query's direction.
    pub(super) fn finish(mut self, memory: &Budget, optimizations: Optimizations) -> Result<LogEntries, QueryError> {
        let context = self.context(memory, optimizations)?;
        self.matches.push(context);
        let mut all = LogEntries::interleave(self.matches, self.range.direction);
        match self.range.direction {
            Direction::Forward => all.sort_by_key(|entry| (entry.timestamp(), entry.arrival())),
            Direction::Backward => all.sort_by_key(|entry| (!entry.timestamp().0, !entry.arrival())),
        }
        Ok(all)
    }

    /// Returns the numbers of lines to read before and after a match. They include any match of an earlier page whose
    /// context overlaps.
    fn needed(&self) -> [u32; 2] {
        let [before, after] = self.lines;
        match self.range.direction {
            Direction::Forward => [before + after, after],
            Direction::Backward => [before, before + after],
        }
    }

    fn lacking(&self, wider_ns: i64) -> Vec<Lacking> {
        let found = self.sorted(&self.found);
        let [before, after] = self.needed();
        let (from, to) = self.range.times();
        let mut lacking = Vec::new();
        for (key, entry) in self.sorted(&self.matches) {
            let at = found.partition_point(|(other, _)| *other < key);
            let time = entry.timestamp();
            let sides = [(at.checked_sub(before as usize), from.0), (Some(at + after as usize), to.0 - 1)];
            // The distance to search on each side, unless the outermost line or the end of the range has been reached.
            let [earlier, later] = sides.map(|(index, end_ns)| {
                let outermost = index.and_then(|index| found.get(index)).filter(|(other, _)| same_stream(other, &key));
                let bound_ns = outermost.map_or(end_ns, |(_, entry)| entry.timestamp().0);
                let distance_ns = bound_ns.saturating_sub(time.0).saturating_abs();
                self.window_ns.is_none_or(|window_ns| distance_ns > window_ns).then_some(distance_ns.min(wider_ns))
            });
            if earlier.or(later).is_some() {
                let from = time.saturating_sub(earlier.unwrap_or(0));
                let to = time.saturating_add(later.unwrap_or(0)).saturating_add(1);
                lacking.push(Lacking { position: key.1, stream: self.stream(entry), times: (from, to) });
            }
        }
        lacking.sort_by_key(|lacking| lacking.position);
        lacking
    }

    fn task(&self, split: TimeRange, lacking: &[Lacking]) -> Option<PickTask> {
        let lacking: Vec<&Lacking> =
            lacking.iter().filter(|Lacking { times: (from, to), .. }| *from < split.1 && split.0 < *to).collect();
        let mut expr = self.expr.clone();
        expr.matchers.extend(lacking.first()?.stream.iter().filter_map(|(name, _)| any_value_of(name, &lacking)));
        let [before, after] = self.needed();
        let pick = Pick::Near { positions: lacking.iter().map(|lacking| lacking.position).collect(), before, after };
        let context_filters = self.pod.iter().map(|filter| format!(" {filter}")).collect();
        Some(PickTask {
            log: LogTask { query: expr.to_string(), ..task_for(&self.range, split) },
            pick,
            context_filters,
        })
    }

    fn context(&self, memory: &Budget, optimizations: Optimizations) -> Result<LogEntries, QueryError> {
        let mut found = self.sorted(&self.found);
        let matching = [evaluate(&self.stages, found.iter().map(|(_, entry)| (*entry, "")), memory, optimizations)?];
        // Without the tenant, whose label the stages may have dropped.
        let matching: BTreeSet<LinePosition> =
            self.sorted(&matching).iter().map(|((_, position), _)| *position).collect();
        let own: BTreeSet<Key<'_>> = self.sorted(&self.matches).iter().map(|(key, _)| *key).collect();
        let mut sides = [(self.lines[0] as usize, "before"), (self.lines[1] as usize, "after")];
        if self.range.direction == Direction::Backward {
            found.reverse();
            sides.reverse();
        }
        let [(leading, leading_mark), (trailing, trailing_mark)] = sides;
        let mut context = Vec::new();
        for stream in found.chunk_by(|(a, _), (b, _)| same_stream(a, b)) {
            let mut matches: Vec<usize> = (0..stream.len()).collect();
            matches.retain(|&at| own.contains(&stream[at].0) || matching.contains(&stream[at].0.1));
            for (at, (_, entry)) in stream.iter().enumerate() {
                let Err(next) = matches.binary_search(&at) else { continue };
                let previous = matches[..next].last().filter(|&&previous| at - previous <= trailing);
                let next = matches.get(next).filter(|&&next| next - at <= leading);
                if previous.or(next).is_some_and(|&owner| own.contains(&stream[owner].0)) {
                    context.push((*entry, if previous.is_some() { trailing_mark } else { leading_mark }));
                }
            }
        }
        // A querier has applied these filters, unless it or its scheduler does not know them. Then they prevent a leak.
        evaluate(&self.within, context.into_iter(), memory, optimizations)
    }

    /// Returns each line once, ordered by its key.
    fn sorted<'a>(&self, parts: &'a [LogEntries]) -> Vec<(Key<'a>, LogEntry<'a>)> {
        let mut lines = Vec::new();
        for entry in parts.iter().flat_map(|part| part.iter()) {
            let stream = self.stream(entry).hash64();
            let position = LinePosition { stream, timestamp: entry.timestamp().0, arrival: entry.arrival() };
            lines.push(((entry.stream().get(TENANT), position), entry));
        }
        lines.sort_by_key(|(key, _)| *key);
        lines.dedup_by_key(|(key, _)| *key);
        lines
    }

    /// Returns the stream of a line as a querier knows it.
    fn stream(&self, entry: LogEntry<'_>) -> Labels {
        shown_stream(&self.expr.stages, &Labels::from_pairs(entry.stream().iter().filter(|(name, _)| *name != TENANT)))
    }
}

fn same_stream(a: &Key<'_>, b: &Key<'_>) -> bool {
    a.0 == b.0 && a.1.stream == b.1.stream
}

/// Returns a matcher for the values that the label `name` has in the streams of `lacking`, if they are few.
fn any_value_of(name: &str, lacking: &[&Lacking]) -> Option<Matcher> {
    let values: BTreeSet<&str> = lacking.iter().map(|lacking| lacking.stream.get(name)).collect::<Option<_>>()?;
    let mut pattern = String::new();
    for value in values {
        pattern.push('|');
        for c in value.chars() {
            pattern.extend(r"\.+*?()|[]{}^$".contains(c).then_some('\\'));
            pattern.push(c);
        }
    }
    let matcher =
        Matcher::new(name, MatchOp::Re, pattern.get(1..).filter(|text| text.len() <= VALUES_BYTES_MAX)?).ok()?;
    // A label may be named like a keyword, which no selector can contain.
    skald_logql::parse_matchers_allow_empty(&format!("{{{matcher}}}")).ok()?.pop()
}

/// Runs `stages` over stored lines, each with a value for [`MARK`] that may be empty.
fn evaluate<'a>(
    stages: &[Stage],
    lines: impl Iterator<Item = (LogEntry<'a>, &'a str)>,
    memory: &Budget,
    optimizations: Optimizations,
) -> Result<LogEntries, QueryError> {
    let mut rows = RowsBuilder::new();
    for (entry, mark) in lines {
        let metadata = Labels::from_pairs(entry.structured_metadata().chain([(MARK, mark)]));
        let metadata = metadata.iter().map(|(name, value)| (name, value.as_bytes()));
        rows.push(entry.stream(), entry.timestamp(), entry.arrival(), entry.line(), metadata);
    }
    let rows = rows.finish();
    let direction = Direction::Forward;
    let params = LogParams { start: Timestamp::MIN, end: Timestamp::MAX, direction, limit: rows.len(), interval_ns: 0 };
    let expr = LogExpr { matchers: Vec::new(), stages: stages.to_vec() };
    let mut evaluator = LogEvaluator::with_optimizations(&expr, params, optimizations)?.with_budget(memory);
    evaluator.push(&rows)?;
    Ok(evaluator.finish())
}
