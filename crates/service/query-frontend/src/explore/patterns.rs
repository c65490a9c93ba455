//! Patterns of a selection's lines, for Grafana's Logs Drilldown.
//!
//! Patterns are computed on request, so they exist for all stored data and for queries with filters. Normally queriers
//! find and count them ([`surveyed`]). The fallback applies if a query with stages has too many pages: [`sample`] reads
//! some lines of each time slice, and [`count`] scales up their counts. Requests with a baseline go to [`compared`].

mod compared;
mod costly;
mod count;
mod sample;
mod surveyed;

use skald_logql::LogExpr;

pub(crate) use compared::compare_patterns;
pub(crate) use costly::costly_patterns;

use crate::{
    dispatch::check_size,
    engine::Engine,
    error::QueryError,
    request::{RangeRequest, RequestContext, inspect},
};
use sample::take_sample;
use surveyed::find_by_surveys;
pub(super) use surveyed::leading_patterns;

/// Minimum step, since times in the response are whole seconds.
const SECOND_NS: i64 = 1_000_000_000;

/// A pattern with its line counts over time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PatternSeries {
    pub(crate) pattern: String,
    /// Level of most of its lines; empty if they have none.
    pub(crate) level: String,
    /// (Start of a step in seconds since the epoch, number of lines).
    pub(crate) samples: Vec<(i64, u64)>,
}

/// The patterns of a selection's lines.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Patterns {
    /// Patterns, the most frequent first.
    pub(crate) series: Vec<PatternSeries>,
    pub(crate) warnings: Vec<String>,
    pub(crate) comparison: Option<Comparison>,
}

/// The comparison of patterns with a baseline.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Comparison {
    /// For each series, its lines in the baseline, and the new patterns whose lines it counts too.
    pub(crate) patterns: Vec<(u64, Vec<String>)>,
    /// The reason why marks may be missing or mean little.
    pub(crate) uncertain: Option<&'static str>,
}

impl Patterns {
    fn new(mut series: Vec<PatternSeries>, warning: Option<String>) -> Self {
        series
            .sort_by_cached_key(|series| std::cmp::Reverse(series.samples.iter().map(|(_, lines)| lines).sum::<u64>()));
        Self { series, warnings: warning.into_iter().collect(), comparison: None }
    }
}

/// Finds the patterns in the lines of a log query.
pub(crate) async fn find_patterns(
    engine: &Engine,
    request: &RequestContext,
    range: &RangeRequest,
    expr: &LogExpr,
) -> Result<Patterns, QueryError> {
    check_size(&engine.dispatcher, request, vec![inspect::log_selection(expr, range.start_ns, range.end_ns)]).await?;
    let before = request.memory.used();
    if let Some(patterns) = find_by_surveys(engine, request, range, expr).await? {
        return Ok(patterns);
    }
    request.release_since(before, 0)?;
    let sample = take_sample(engine, request, range, expr).await?;
    engine.dispatcher.work_cancellable(move |time_slice| Ok(count::count(&sample, time_slice)?)).await
}
