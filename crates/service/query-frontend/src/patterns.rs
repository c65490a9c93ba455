//! Patterns of a selection's lines, as Grafana's Logs Drilldown shows them.
//!
//! They are made when somebody asks, so they exist for all of the time that is stored, and for queries with filters.
//! [`surveyed`] has queriers find and count them. Where a query with stages has too many pages for that, or a querier is
//! of an earlier version, [`sample`] takes some lines of each slice of the time and [`count`] scales their counts up.

mod count;
mod sample;
mod surveyed;

use std::time::Instant;

use skald_logql::LogExpr;

use crate::{context::RequestContext, engine::Engine, error::QueryError, request::RangeRequest, tree};

/// The shortest step: times are whole seconds.
const SECOND_NS: i64 = 1_000_000_000;

/// A pattern, and how many lines it finds when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PatternSeries {
    pub(crate) pattern: String,
    /// The level of most of its lines; empty: they have none.
    pub(crate) level: String,
    /// Seconds since the epoch at which a step begins, and lines in it.
    pub(crate) samples: Vec<(i64, u64)>,
}

/// The patterns of a selection's lines.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Patterns {
    /// Patterns, those of most lines first.
    pub(crate) series: Vec<PatternSeries>,
    pub(crate) warnings: Vec<String>,
}

impl Patterns {
    fn new(mut series: Vec<PatternSeries>, warning: Option<String>) -> Self {
        series
            .sort_by_cached_key(|series| std::cmp::Reverse(series.samples.iter().map(|(_, lines)| lines).sum::<u64>()));
        Self { series, warnings: warning.into_iter().collect() }
    }
}

impl Engine {
    /// The patterns of the lines that a log query finds.
    pub(crate) async fn patterns(
        &self,
        request: &RequestContext,
        range: &RangeRequest,
        expr: &LogExpr,
    ) -> Result<Patterns, QueryError> {
        self.check_size(request, vec![tree::log_selection(expr, range.start_ns, range.end_ns)]).await?;
        let before = request.memory.used();
        if let Some(patterns) = self.surveyed(request, range, expr).await? {
            return Ok(patterns);
        }
        request.release_since(before, 0)?;
        let started = Instant::now();
        let (sample, mut stats) = self.sample(request, range, expr).await?;
        self.close(&mut stats, started);
        self.work_cancellable(move |turn| Ok(count::count(&sample, turn)?)).await
    }
}
