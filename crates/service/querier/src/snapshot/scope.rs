//! The streams and times that a snapshot covers.

use std::sync::Arc;

use skald_logql::{LogExpr, Matcher, Optimizations};
use skald_model::{StreamRange, TimeRange, TimeSet};
use skald_wire::pb;

use super::{attempt::Attempt, page_filter::PageFilter};

/// A summary covers two hours or more. For a range shorter than this, indexes are less to read.
const SUMMARISED_RANGE_NS_MIN: u64 = 30 * 60 * 1_000_000_000;

/// The streams and times that a snapshot covers.
pub(crate) struct Scope {
    /// The matchers select streams. The stages only let the snapshot skip rows, so the consumer must still run them.
    pub(super) expr: Arc<LogExpr>,
    /// If they are off, only streams and `range` let the snapshot skip rows.
    pub(super) optimizations: Optimizations,
    pub(super) page_filter: PageFilter,
    pub(super) range: TimeRange,
    /// The streams to read, for queries that can be sharded.
    pub(super) shard: Option<StreamRange>,
    /// The stream labels that the consumer uses, or `None` if any may matter.
    pub(super) labels: Option<Vec<Arc<str>>>,
    /// The times whose rows the consumer uses, or `None` for all. Pages at other times are skipped.
    pub(super) times: Option<TimeSet>,
    /// True if the rows of a stream with equal timestamps must come in the order of their pushes, which takes a merge.
    pub(super) orders_ties: bool,
    /// Whether the view lists large windows, and may be abridged.
    pub(super) takes_windows: bool,
    /// Times of `range` that an earlier snapshot has answered from summaries.
    pub(super) summarised: TimeSet,
}

impl Scope {
    /// Covers the rows of `expr` in `range`. Returns `None` if the whole range has expired. CPU-bound.
    pub(crate) fn of_rows(attempt: &Attempt, expr: Arc<LogExpr>, range: TimeRange) -> Option<Self> {
        let (from, to) = attempt.retained_range(range);
        (from < to).then(|| Self::new(expr, (from, to), attempt.optimizations()))
    }

    /// Covers the streams that match all `matchers` in `range`.
    pub(crate) fn of_streams(attempt: &Attempt, matchers: Vec<Matcher>, range: TimeRange) -> Self {
        let expr = Arc::new(LogExpr { matchers, stages: Vec::new() });
        Self::new(expr, attempt.retained_range(range), attempt.optimizations())
    }

    /// Covers all that the tenant has stored in `range`, expired or not.
    pub(super) fn of_tenant(range: TimeRange) -> Self {
        Self::new(Arc::new(LogExpr { matchers: Vec::new(), stages: Vec::new() }), range, Optimizations::On)
    }

    pub(super) fn new(expr: Arc<LogExpr>, range: TimeRange, optimizations: Optimizations) -> Self {
        Self {
            page_filter: match optimizations {
                Optimizations::On => PageFilter::of(&expr),
                Optimizations::Off => PageFilter::without_pruning(&expr.matchers),
            },
            expr,
            optimizations,
            range,
            shard: None,
            labels: None,
            times: None,
            orders_ties: false,
            takes_windows: false,
            summarised: TimeSet::new(),
        }
    }

    /// Asks for the large windows of a long range. The read must cope with an abridged view.
    pub(crate) fn with_windows(self) -> Self {
        let (from, to) = self.range;
        Self { takes_windows: self.optimizations.are_on() && to.0.abs_diff(from.0) >= SUMMARISED_RANGE_NS_MIN, ..self }
    }

    /// Allows an abridged view of several days. For tasks that the frontend then splits by day.
    pub(crate) fn abridged_if_long(self) -> Self {
        const WHOLE_VIEW_NS_MAX: u64 = 3 * 86_400 * 1_000_000_000;
        let (from, to) = self.range;
        Self { takes_windows: to.0.abs_diff(from.0) > WHOLE_VIEW_NS_MAX, ..self }
    }

    /// Returns the same scope with only the times `unread`, for a whole view. CPU-bound.
    pub(super) fn rest(&self, unread: &TimeSet) -> Self {
        let summarised = TimeSet::from(self.range).without(unread);
        Self {
            shard: self.shard.clone(),
            labels: self.labels.clone(),
            times: self.times.clone(),
            orders_ties: self.orders_ties,
            summarised,
            ..Self::new(self.expr.clone(), self.range, self.optimizations)
        }
    }

    /// Declares the only stream labels that the consumer uses.
    pub(crate) fn using_labels(self, labels: Option<Vec<Arc<str>>>) -> Self {
        Self { labels, ..self }
    }

    /// Declares the only times whose rows the consumer uses. It must ignore other rows, which may come twice.
    pub(crate) fn using_times(self, times: Option<TimeSet>) -> Self {
        Self { times: times.filter(|_| self.optimizations.are_on()), ..self }
    }

    /// Declares whether the consumer depends on the order of a stream's rows with equal timestamps.
    pub(crate) fn ordering_ties(self, orders_ties: bool) -> Self {
        Self { orders_ties, ..self }
    }

    /// Restricts the scope to the streams in `shard`.
    pub(crate) fn in_shard(self, shard: StreamRange) -> Self {
        Self { shard: Some(shard), ..self }
    }

    /// Returns the time range, without the times at which all rows have expired.
    pub(crate) fn range(&self) -> TimeRange {
        self.range
    }

    pub(super) fn streams(&self) -> StreamRange {
        self.shard.clone().unwrap_or_else(StreamRange::all)
    }

    /// Returns the query if storage and ingesters may apply its stages.
    pub(super) fn pushed_down(&self) -> Option<&LogExpr> {
        self.optimizations.are_on().then_some(&self.expr)
    }

    /// Returns whether a read may assume that every row of the selected streams matches the query.
    pub(super) fn takes_every_row(&self) -> bool {
        self.pushed_down().is_some_and(|expr| expr.stages.is_empty())
    }

    /// Describes the scope for a request to ingesters.
    pub(super) fn to_selection(&self, attempt: &Attempt) -> pb::Selection {
        let matchers: Vec<String> = self.expr.matchers.iter().map(Matcher::to_string).collect();
        let (from, to) = self.range;
        pb::Selection {
            tenant: attempt.tenant.as_str().to_owned(),
            matchers: format!("{{{}}}", matchers.join(",")),
            from_ns: from.0,
            to_ns: to.0,
            ..pb::Selection::default()
        }
    }
}
