//! Tells a range aggregation how much of its series the vector aggregation above it uses.
//!
//! After a parser, nearly every line is a series of its own. Building those only to aggregate them is most of the cost.

use crate::{
    label_names,
    syntax::ast::{Grouping, MetricExpr, RangeAggregation, RangeOp, VectorAggregation, VectorOp},
};

/// The work that a range aggregation takes over from the vector aggregation above it, or may omit.
#[derive(Clone, Debug, PartialEq)]
pub enum Pushdown {
    None,
    /// A sum of sums: samples are collected under the outer grouping, which gives the outer result.
    Sum(Grouping),
    /// The same for a maximum of maximums, or a minimum of minimums.
    Extreme(Grouping),
    /// Series must be told apart by all their labels, but only these are read.
    Labels(Vec<String>),
}

impl Pushdown {
    pub fn of(vector: &VectorAggregation) -> Self {
        let MetricExpr::Range(range) = &vector.inner else { return Self::None };
        if !has_all_labels(range) || !reduces(vector.op) {
            return Self::None;
        }
        let mut grouping = vector.grouping.clone().unwrap_or(Grouping { without: false, labels: Vec::new() });
        if vector.op == VectorOp::Sum && adds_up(range) {
            return Self::Sum(grouping);
        }
        if names_errors(&grouping) {
            return Self::None;
        }
        // The series of a range aggregation lack the unwrapped label.
        if let Some(unwrap) = &range.range.unwrap {
            grouping.labels.retain(|label| *label != unwrap.label);
        }
        match (vector.op, range.op) {
            (VectorOp::Max, RangeOp::MaxOverTime) | (VectorOp::Min, RangeOp::MinOverTime) => Self::Extreme(grouping),
            _ if grouping.without => Self::None,
            _ => Self::Labels(grouping.labels),
        }
    }

    /// Returns the pushdown for `expr` below an aggregation that reads only the labels in `kept`.
    pub fn keeping(kept: &[String], expr: &MetricExpr) -> Self {
        match expr {
            MetricExpr::Range(range) if has_all_labels(range) => Self::Labels(kept.to_vec()),
            _ => Self::None,
        }
    }

    /// Returns the grouping under which the range aggregation gives the result of the vector aggregation.
    pub fn grouping(&self) -> Option<&Grouping> {
        match self {
            Self::Sum(grouping) | Self::Extreme(grouping) => Some(grouping),
            Self::None | Self::Labels(_) => None,
        }
    }

    /// Returns the labels that series must keep, if the others only tell them apart.
    pub fn kept(&self) -> Option<&[String]> {
        let Self::Labels(labels) = self else { return None };
        Some(labels)
    }
}

/// Rewrites `count(count by (user) (…))` to `count(sum by (user) (…))`. A count ignores the values of its series, and a
/// sum can be pushed down and sharded.
pub fn with_sums_under_counts(expr: &MetricExpr) -> MetricExpr {
    let mut expr = expr.clone();
    rewrite(&mut expr, false);
    expr
}

fn rewrite(expr: &mut MetricExpr, is_counted: bool) {
    match expr {
        MetricExpr::Vector(vector) => {
            let counts_lines =
                matches!(&vector.inner, MetricExpr::Range(range) if adds_up(range) && range.range.unwrap.is_none());
            if is_counted && counts_lines && reduces(vector.op) && !vector.grouping.as_ref().is_some_and(names_errors) {
                vector.op = VectorOp::Sum;
            }
            let is_count = vector.op == VectorOp::Count;
            rewrite(&mut vector.inner, is_count);
        }
        MetricExpr::Binary(binary) => {
            rewrite(&mut binary.left, false);
            rewrite(&mut binary.right, false);
        }
        MetricExpr::LabelReplace(replace) => rewrite(&mut replace.inner, false),
        _ => {}
    }
}

/// Returns whether the series of `range` have the labels of its rows.
fn has_all_labels(range: &RangeAggregation) -> bool {
    range.grouping.is_none() && range.op != RangeOp::AbsentOverTime
}

/// Returns whether `op` makes one series of each group.
fn reduces(op: VectorOp) -> bool {
    !matches!(op, VectorOp::Topk | VectorOp::Bottomk | VectorOp::ApproxTopk | VectorOp::Sort | VectorOp::SortDesc)
}

fn adds_up(range: &RangeAggregation) -> bool {
    matches!(
        range.op,
        RangeOp::CountOverTime | RangeOp::Rate | RangeOp::BytesOverTime | RangeOp::BytesRate | RangeOp::SumOverTime
    )
}

/// Grouping samples by their errors would keep those errors from failing the query.
fn names_errors(grouping: &Grouping) -> bool {
    grouping.labels.iter().any(|label| label_names::is_reserved(label))
}
