//! The syntax tree of a query. Its `Display` output parses to the same tree.

mod log;
mod metric;
mod operations;

pub use log::{
    CompareOp, Comparison, Extraction, FieldTest, InnerQuery, LabelFilter, LabelFormat, LabelFormatSource, LineFilter,
    LineFilterOp, LineFilterText, LogExpr, NameOrMatcher, ResultStage, Search, SearchTerm, SearchText, Stage, Unit,
};
pub use metric::{
    Binary, Conversion, Group, Grouping, LabelReplace, LogRange, MetricExpr, RangeAggregation, Unwrap,
    VectorAggregation, VectorMatching,
};
pub use operations::{BinaryOp, RangeOp, VectorOp};

/// A whole query.
#[derive(Clone, Debug, PartialEq)]
pub enum Expr {
    /// A query that returns log lines.
    Log(LogExpr),
    /// A query that returns numbers over time.
    Metric(MetricExpr),
}

impl Expr {
    /// Returns the selectors in source order: one for a log query, and one per range aggregation for a metric query.
    /// [`Expr::all_selectors`] also has those of inner queries.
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
}
