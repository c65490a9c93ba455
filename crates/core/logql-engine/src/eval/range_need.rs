//! The input that a range selector needs from storage.

use std::sync::Arc;

use skald_logql::syntax::ast::LogExpr;
use skald_model::{TimeSet, Timestamp, time_range_ns};

use crate::{
    fields::FieldPlan,
    metric::{Counted, Grid},
};

/// The input required by one range selector of a query.
#[derive(Clone, Debug)]
pub struct RangeNeed {
    /// Index of the selector, for [`MetricEvaluator::push`](super::MetricEvaluator::push).
    pub index: usize,
    /// Canonical text of the log query as it was written.
    pub text: String,
    /// The simplified log query. The caller must apply its matchers, and may also filter rows by its stages.
    pub selector: LogExpr,
    /// Start of the time range, inclusive.
    pub from: Timestamp,
    /// End of the time range, exclusive.
    pub to: Timestamp,
    /// Whether lines are needed. If not, they may be empty.
    pub needs_lines: bool,
    /// Whether only the lengths of lines matter, so that their bytes may be arbitrary.
    pub only_lengths: bool,
    /// Whether structured metadata is needed.
    pub needs_metadata: bool,
    /// The only keys of metadata that matter, if these are fewer than `labels`.
    pub metadata_keys: Option<Vec<Arc<str>>>,
    /// The labels and metadata keys whose values matter, or `None` if any may.
    pub labels: Option<Vec<Arc<str>>>,
    /// Whether rows that agree in `labels` may be pre-counted. See
    /// [`MetricEvaluator::push_counts`](super::MetricEvaluator::push_counts).
    pub takes_counts: bool,
    /// True if the result stays the same when rows move within their minutes. A minute includes its end.
    pub takes_minutes: bool,
    /// The fields to read, if whole lines are not needed. Rows that agree in them may be grouped. See
    /// [`MetricEvaluator::push_groups`](super::MetricEvaluator::push_groups).
    pub fields: Option<Arc<FieldPlan>>,
    pub(super) grid: Grid,
}

impl RangeNeed {
    /// Returns the keys of metadata that matter, or `None` if any may.
    pub fn used_metadata(&self) -> Option<&[Arc<str>]> {
        if self.needs_metadata { self.metadata_keys.as_deref().or(self.labels.as_deref()) } else { Some(&[]) }
    }

    /// Returns the times of all windows, if the step is longer than the range and so leaves gaps between them.
    pub fn windows_with_gaps(&self) -> Option<TimeSet> {
        let windows = (0..self.grid.steps().count).map(|step| self.grid.window(step));
        self.grid.has_gaps().then(|| TimeSet::union(windows.map(|(from, to)| time_range_ns(from, to))))
    }

    /// Returns how rows with `after < timestamp <= until` fall into windows.
    pub fn counted(&self, after: Timestamp, until: Timestamp) -> Counted {
        self.grid.counted(after.0, until.0)
    }
}

/// Totals of the rows that one pre-counted row represents.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RowCounts {
    /// Number of rows.
    pub rows: u64,
    /// Total size of their lines in bytes.
    pub line_bytes: u64,
}
