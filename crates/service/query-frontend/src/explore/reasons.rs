//! The reasons why a query finds nothing, or groups by a label that no line has.
//!
//! They come from small queries under the caller's own scope and limits, so they tell nothing of hidden streams or
//! deleted lines. `conditions` takes a query apart, `near_miss` rewrites its search, `other_times` looks outside its
//! range, `refused` asks the record of refusals, and `wording` has the messages.

mod conditions;
mod near_miss;
mod other_times;
mod refused;
mod wording;

use skald_logql::{
    Expr, LogExpr, MatchOp, Matcher, MetricExpr, grouped_labels,
    syntax::ast::{RangeAggregation, Stage},
};
use skald_logql_engine::LogEntries;
use skald_model::{DETECTED_LEVEL, Direction};
use skald_wire::task::requested_range;

use super::{Detected, MetadataHint, detect_fields, streams::list_labels};
use crate::{
    dispatch::split::DAY_NS,
    engine::Engine,
    error::QueryError,
    inner_query::resolve_inner_queries,
    log_query::run_log_query,
    merge::Stats,
    request::{FieldsRequest, RangeRequest, RequestContext, StreamsRequest, check},
};
use conditions::{Condition, Field};
use wording::Reason;
pub(crate) use wording::Suggestion;

/// Number of the newest lines from which names and values are suggested, and of those that a survey of the range adds.
const SAMPLE_LINES: u64 = 100;
const SURVEYED_MAX: u64 = 1000;
/// Limits on the parts of a query that are examined. Each takes a query or two.
const SELECTORS_MAX: usize = 4;
const CONDITIONS_MAX: usize = 8;

/// The examination of one time range.
#[derive(Clone, Copy)]
pub(crate) struct Inquiry<'a> {
    engine: &'a Engine,
    request: &'a RequestContext,
    now_ns: i64,
    start_ns: i64,
    end_ns: i64,
}

impl<'a> Inquiry<'a> {
    pub(crate) fn new(engine: &'a Engine, request: &'a RequestContext, now_ns: i64, range: (i64, i64)) -> Self {
        Self { engine, request, now_ns, start_ns: range.0, end_ns: range.1 }
    }

    /// Returns the reasons for `expr`. There are none if it has lines, and these have all labels that it groups by.
    pub(crate) async fn reasons(self, mut expr: Expr) -> Result<Vec<Reason>, QueryError> {
        let limits = &self.request.limits;
        let Some((start_ns, end_ns)) = check::time_range(self.start_ns, self.end_ns, self.now_ns, limits)? else {
            return Ok(vec![Reason::beyond_lookback(limits.max_query_lookback)]);
        };
        let inquiry = Self { start_ns, end_ns, ..self };
        let mut inner = Stats::default();
        resolve_inner_queries(self.engine, self.request, &mut String::new(), &mut expr, (start_ns, end_ns))
            .await?
            .add_to(&mut inner);
        let reasons = match &expr {
            Expr::Log(log) => match inquiry.with_suggestion(log).await? {
                Some(reason) => inquiry.with_refusals(log, reason).await,
                None => Vec::new(),
            },
            Expr::Metric(metric) => inquiry.of_metric(metric).await?,
        };
        // The others would name the filters that have taken the place of an inner query without values.
        let is_inner = !reasons.is_empty() && !inner.warnings.is_empty();
        Ok(if is_inner { inner.warnings.iter().map(|warning| Reason::of_inner(warning)).collect() } else { reasons })
    }

    async fn of_metric(self, metric: &MetricExpr) -> Result<Vec<Reason>, QueryError> {
        let mut ranges = Vec::new();
        metric.for_each_range(&mut |range| ranges.push(range));
        for range in ranges.iter().take(SELECTORS_MAX) {
            let (inquiry, log) = (self.windows_of(range), &range.range.selector);
            if let Some(reason) = inquiry.of_log(log).await? {
                return Ok(inquiry.with_refusals(log, reason).await);
            }
            if let Some(unwrap) = &range.range.unwrap
                && let Some(reason) = inquiry.of_absent(&Field::label(log.clone(), &unwrap.label)).await?
            {
                return Ok(vec![reason]);
            }
        }
        let mut reasons = Vec::new();
        for name in grouped_labels(metric).into_iter().take(CONDITIONS_MAX).filter(|_| ranges.len() <= SELECTORS_MAX) {
            // One selector with the label is enough.
            let mut absent = None;
            for range in &ranges {
                absent = self.windows_of(range).of_absent(&Field::label(range.range.selector.clone(), name)).await?;
                if absent.is_none() {
                    break;
                }
            }
            reasons.extend(absent);
        }
        Ok(reasons)
    }

    /// Explains a log query, with the first form of its search that finds lines.
    async fn with_suggestion(self, log: &LogExpr) -> Result<Option<Reason>, QueryError> {
        let Some(reason) = self.of_log(log).await? else { return Ok(None) };
        let log = log.clone();
        for rewrite in self.engine.dispatcher.work(move || Ok(near_miss::rewrites(&log))).await? {
            if !reason.is_about_streams() && !self.is_empty(&rewrite.log).await? {
                return Ok(Some(reason.suggesting(rewrite)));
            }
        }
        Ok(Some(reason))
    }

    async fn of_log(self, log: &LogExpr) -> Result<Option<Reason>, QueryError> {
        // Matchers on metadata are explained as the filters that they stand for.
        let log = &self.request.scope.with_label_matchers(log.clone());
        let selector = LogExpr { matchers: log.matchers.clone(), stages: Vec::new() };
        if self.is_empty(&selector).await? {
            let range = requested_range(self.start_ns, self.end_ns);
            if let Some(hint) = MetadataHint::find(&self.engine.dispatcher, self.request, log, range).await {
                return Ok(Some(Reason::is_metadata(&hint)));
            }
            return Ok(Some(self.of_selector(&selector).await?.without_streams()));
        }
        let conditions = conditions::of(log, CONDITIONS_MAX);
        for condition in &conditions {
            if self.is_empty(&condition.alone).await? {
                return self.of_condition(condition).await.map(Some);
            }
        }
        let is_empty = conditions.len() > 1 && self.is_empty(&log.filtering()).await?;
        Ok(is_empty.then(Reason::not_together))
    }

    /// Explains a selector without lines.
    async fn of_selector(self, selector: &LogExpr) -> Result<Reason, QueryError> {
        for direction in [Direction::Backward, Direction::Forward] {
            if let Some(time) = self.line_outside(selector, direction).await? {
                return Ok(Reason::at_other_times(selector, direction, time));
            }
        }
        let names = self.labels(&[], "").await?;
        if names.is_empty() {
            return Ok(Reason::no_lines());
        }
        for matcher in selector.matchers.iter().filter(|matcher| !matcher.matches_empty()).take(CONDITIONS_MAX) {
            if !names.iter().any(|name| name == matcher.name()) {
                return Ok(Reason::no_label(matcher.name(), names));
            }
            let is_positive = matches!(matcher.op(), MatchOp::Eq | MatchOp::Re);
            if is_positive && self.labels(std::slice::from_ref(matcher), "").await?.is_empty() {
                return Ok(Reason::no_label_value(matcher, self.labels(&[], matcher.name()).await?));
            }
        }
        Ok(Reason::no_stream(selector))
    }

    /// Explains a condition that no line passes.
    async fn of_condition(self, condition: &Condition) -> Result<Reason, QueryError> {
        let Some(field) = &condition.field else { return Ok(Reason::no_match(&condition.text)) };
        let sample = self.lines(&field.present, SAMPLE_LINES).await?;
        if sample.iter().all(LogEntries::is_empty) {
            return self.of_missing(field).await;
        }
        let (text, name) = (condition.text.clone(), field.name.clone());
        let mut values = Vec::new();
        for name in [&*name].into_iter().chain((name == "level").then_some(DETECTED_LEVEL)) {
            let surveyed = self.survey(&field.lines, &sample, Some(name)).await;
            values.extend(surveyed.fields.into_values().flat_map(|found| found.values));
        }
        self.engine.dispatcher.work(move || Ok(Reason::no_value(&text, &name, &sample, values))).await
    }

    /// Returns a reason if no line has `field`.
    async fn of_absent(self, field: &Field) -> Result<Option<Reason>, QueryError> {
        if self.is_empty(&field.present).await? { self.of_missing(field).await.map(Some) } else { Ok(None) }
    }

    /// Explains a field that no line has.
    async fn of_missing(self, field: &Field) -> Result<Reason, QueryError> {
        for (stage, parsed) in field.with_parsers() {
            if !self.is_empty(&parsed).await? {
                return Ok(Reason::no_parser(&field.name, &stage));
            }
        }
        let sample = self.lines(&field.lines, SAMPLE_LINES).await?;
        let names = self.survey(&field.lines, &sample, None).await.fields.into_keys().collect();
        let name = field.name.clone();
        self.engine.dispatcher.work(move || Ok(Reason::no_field(&name, &sample, names))).await
    }

    /// Returns the fields of `log`, or the values of one, unless `sample` has all lines. The newest lines may all come from
    /// one busy service.
    async fn survey(self, log: &LogExpr, sample: &[LogEntries], name: Option<&str>) -> Detected {
        if sample.iter().map(|entries| entries.len() as u64).sum::<u64>() < SAMPLE_LINES {
            return Detected::default();
        }
        let (log, lines) = self.newest(log, 1);
        let fields = FieldsRequest { lines, limit: SURVEYED_MAX, all: true };
        // A limit may refuse the survey, and the reason is true without it.
        detect_fields(self.engine, self.request, fields, &log, name.map(str::to_owned)).await.unwrap_or_default()
    }

    /// Returns the inquiry of the times that the windows of `range` cover.
    fn windows_of(self, range: &RangeAggregation) -> Self {
        let shifted = |time_ns: i64| time_ns.saturating_sub(range.range.offset_ns).saturating_add(1);
        self.between(shifted(self.start_ns).saturating_sub(range.range.range_ns), shifted(self.end_ns))
    }

    /// Returns the inquiry of another range, shortened to what the caller may query.
    fn between(self, start_ns: i64, end_ns: i64) -> Self {
        let limits = &self.request.limits;
        let earliest =
            |end_ns: i64, length_ns: i64| if length_ns > 0 { end_ns.saturating_sub(length_ns) } else { i64::MIN };
        let start_ns = start_ns.max(earliest(end_ns, limits.max_query_length.as_nanos()));
        let start_ns = start_ns.max(earliest(self.now_ns, limits.max_query_lookback.as_nanos()));
        Self { start_ns, end_ns, ..self }
    }

    async fn is_empty(self, log: &LogExpr) -> Result<bool, QueryError> {
        Ok(self.lines(log, 1).await?.iter().all(LogEntries::is_empty))
    }

    /// Returns the newest lines of `log`.
    async fn lines(self, log: &LogExpr, limit: u64) -> Result<Vec<LogEntries>, QueryError> {
        if self.start_ns > self.end_ns {
            return Ok(Vec::new());
        }
        let (log, range) = self.newest(log, limit);
        if check::is_blocked(&Expr::Log(log.clone()), &range.query, &self.request.caller.tags, &self.request.limits) {
            return Err(QueryError::bad_request("query blocked by policy (blocked_queries)"));
        }
        Ok(run_log_query(&self.engine.dispatcher, self.request, &range, &log).await?.0)
    }

    /// Returns `log` without its ranking or context, and the request for its newest lines.
    fn newest(self, log: &LogExpr, limit: u64) -> (LogExpr, RangeRequest) {
        let Self { start_ns, end_ns, .. } = self;
        let mut log = log.clone();
        log.stages.retain(|stage| !matches!(stage, Stage::Result(_)));
        let (query, direction) = (log.to_string(), Direction::Backward);
        (
            log,
            RangeRequest {
                query,
                start_ns,
                end_ns,
                step_ns: DAY_NS,
                interval_ns: 0,
                limit,
                direction,
                columns: Vec::new(),
            },
        )
    }

    /// Returns the values of the label `name` in the matching streams, or their label names if it is empty.
    async fn labels(self, matchers: &[Matcher], name: &str) -> Result<Vec<String>, QueryError> {
        let Self { start_ns, end_ns, .. } = self;
        if start_ns >= end_ns {
            return Ok(Vec::new());
        }
        let selectors = vec![LogExpr { matchers: matchers.to_vec(), stages: Vec::new() }.to_string()];
        list_labels(&self.engine.dispatcher, self.request, &StreamsRequest { selectors, start_ns, end_ns }, name).await
    }
}
