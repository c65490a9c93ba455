//! The input that a range selector needs from storage.

use std::sync::Arc;

use skald_model::Timestamp;

use crate::{
    fields::FieldPlan,
    metric::{Counted, Grid},
    syntax::ast::LogExpr,
};

/// What one range selector of the query reads.
#[derive(Clone, Debug)]
pub struct RangeNeed {
    /// Its number, for [`MetricEvaluator::push`].
    pub index: usize,
    /// Which lines; rows may be narrowed by its stages or only by its matchers before they are pushed.
    pub selector: LogExpr,
    /// The first instant needed.
    pub from: Timestamp,
    /// The first instant not needed any more.
    pub to: Timestamp,
    /// False where lines may be blank.
    pub needs_lines: bool,
    /// True where of lines only the lengths matter: any bytes may stand in place of theirs.
    pub only_lengths: bool,
    /// False where structured metadata may be left out.
    pub needs_metadata: bool,
    /// The labels and metadata keys whose values matter; `None`: all may.
    pub labels: Option<Vec<Arc<str>>>,
    /// True where rows that agree in these labels may come counted: [`MetricEvaluator::push_counts`].
    pub takes_counts: bool,
    /// The fields that are read, where whole lines are not needed. Rows that agree in them may come in groups:
    /// [`MetricEvaluator::push_groups`].
    pub fields: Option<Arc<FieldPlan>>,
    pub(super) grid: Grid,
}

impl RangeNeed {
    /// True when steps are longer than the range, so that some instants lie in no window.
    pub fn has_gaps(&self) -> bool {
        self.grid.has_gaps()
    }

    /// True when an instant between `from` and `to` lies in a window.
    pub fn is_in_window(&self, timestamp: i64) -> bool {
        self.grid.locate(timestamp).is_some()
    }

    /// For which steps rows with `after < timestamp <= until` count.
    pub fn counted(&self, after: Timestamp, until: Timestamp) -> Counted {
        self.grid.counted(after.0, until.0)
    }
}

/// How many rows one row stands for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RowCounts {
    /// Rows.
    pub rows: u64,
    /// Bytes of their lines.
    pub line_bytes: u64,
}
