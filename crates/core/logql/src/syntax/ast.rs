//! What a query means, as a tree. [`super::display`] writes it back as text that parses to the same tree.

mod label_filter;
mod log;
mod metric;
mod operations;

pub use label_filter::{CompareOp, Comparison, LabelFilter};
pub use log::{
    Extraction, LabelFormat, LabelFormatSource, LineFilter, LineFilterOp, LineFilterText, LogExpr, NameOrMatcher, Stage,
};
pub use metric::{
    Binary, Conversion, Group, Grouping, LabelReplace, LogRange, MetricExpr, RangeAggregation, Unwrap,
    VectorAggregation, VectorMatching,
};
pub use operations::{BinaryOp, RangeOp, VectorOp};

/// A whole query.
#[derive(Clone, Debug, PartialEq)]
pub enum Expr {
    /// Answers with log lines.
    Log(LogExpr),
    /// Answers with numbers over time.
    Metric(MetricExpr),
}

impl Expr {
    /// The selectors of the query in the order in which they are written: one for a log query, one
    /// per range aggregation of a metric query.
    pub fn selectors(&self) -> Vec<&LogExpr> {
        match self {
            Self::Log(log) => vec![log],
            Self::Metric(metric) => {
                let mut out = Vec::new();
                metric.for_each_range(&mut |range| out.push(&range.range.selector));
                out
            }
        }
    }

    /// The longest `[range]` of the query in nanoseconds, 0 without one.
    pub fn longest_range_ns(&self) -> i64 {
        let mut longest = 0;
        if let Self::Metric(metric) = self {
            metric.for_each_range(&mut |range| longest = longest.max(range.range.range_ns));
        }
        longest
    }
}
