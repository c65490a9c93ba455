//! Splits a metric query into parts that run on shards of the streams, and merges their results.
//!
//! A shard is a set of streams. All duplicates of a row are in the same shard, which deduplicates before it aggregates.
//! The expression is split into *leaves*, which every shard evaluates over its streams, and the rest, which is
//! evaluated once over the merged leaves.
//!
//! A series of a range aggregation may have rows in several shards, because a label of one stream may come from the
//! lines or metadata of another. The merge therefore depends on the aggregation:
//!
//! - Counts, bytes, sums and rates are added. Minimums and maximums are compared. A series is absent if it is absent in
//!   every shard. A matching `sum`, `min` or `max` directly above becomes part of the leaf, so that less data is sent.
//! - The other aggregations need all samples of a series. Without a grouping, two shards rarely have the same series.
//!   If they do, [`Distribution::merge`] returns `None` and the leaf must run unsharded. With a grouping, it runs
//!   unsharded from the start.
//! - Below an aggregation such as `avg by`, a series is sent with the labels in `by` and a hash of all its labels.
//!
//! All other vector aggregations (`avg count stddev stdvar topk bottomk approx_topk sort`) and operators work on
//! complete series above the leaves. Results equal those of one evaluator over all rows, except that floating-point
//! sums may differ by one rounding per shard. That adds `ε·Σ|Sᵢ|` to the error bound of a single sum, where `Sᵢ` are
//! the sums of the shards and `ε = 2⁻⁵³`.

use skald_logql::{
    QueryError,
    analysis::{Pushdown, with_sums_under_counts},
    syntax::ast::{BinaryOp, MetricExpr, RangeAggregation, RangeOp, Stage, VectorOp},
};

use super::merge::{Merge, MergedLeaf};
use crate::{
    eval::{EncodedSeries, MetricParams, MetricResult, Operands, build_result, evaluate, steps_of},
    metric::SeriesSet,
};

/// A part of the query that is evaluated over rows.
#[derive(Clone, Debug, PartialEq)]
pub struct Leaf {
    /// The expression that every shard evaluates.
    pub expr: MetricExpr,
    /// The way the results are merged.
    pub merge: Merge,
    /// The labels that the aggregation above it reads, if the others only tell its series apart.
    pub kept: Option<Vec<String>>,
}

/// A metric query split into leaves and the expression above them.
#[derive(Clone, Debug, PartialEq)]
pub struct Distribution {
    expr: MetricExpr,
    leaves: Vec<Leaf>,
}

impl Distribution {
    /// Splits a query.
    pub fn of(expr: &MetricExpr) -> Self {
        let expr = with_sums_under_counts(expr);
        let mut leaves = Vec::new();
        collect_leaves(&expr, None, &mut leaves);
        Self { expr, leaves }
    }

    /// Returns the query as it is evaluated.
    pub(super) fn expr(&self) -> &MetricExpr {
        &self.expr
    }

    /// Lets the series of all leaves keep all their labels, for a caller that changes them before the merge.
    pub fn keep_all_labels(&mut self) {
        self.leaves.iter_mut().for_each(|leaf| leaf.kept = None);
    }

    /// Returns the leaves from left to right. A query of only constants has none.
    pub fn leaves(&self) -> &[Leaf] {
        &self.leaves
    }

    /// Returns whether shards over a long range are a safe replacement for splits by time: their results always merge,
    /// and are unlikely to have many more series than the query returns.
    pub fn suits_long_ranges(&self) -> bool {
        self.leaves.iter().all(|leaf| !matches!(leaf.merge, Merge::Disjoint | Merge::Unsharded))
            && (returns_all_series(&self.expr) || self.leaves.iter().all(|leaf| aggregates_a_search(&leaf.expr)))
    }

    /// Merges the results for leaf number `leaf`, either from all shards or from one task that read all streams. They
    /// must have been evaluated with the steps of `params` and without a series limit.
    ///
    /// Returns `None` if a series has samples in two shards and cannot be merged. The leaf must then run unsharded.
    ///
    /// # Errors
    /// `params` define no valid steps, or there is no such leaf.
    pub fn merge(
        &self,
        leaf: usize,
        params: &MetricParams,
        parts: Vec<Vec<EncodedSeries>>,
    ) -> Result<Option<MergedLeaf>, QueryError> {
        let steps = steps_of(params)?;
        let missing = || QueryError::Internal(format!("the query has no part {leaf}"));
        let Leaf { merge, .. } = self.leaves.get(leaf).ok_or_else(missing)?;
        Ok(MergedLeaf::of(*merge, parts, steps))
    }

    /// Computes the query's result from the results of its leaves.
    ///
    /// # Errors
    /// Vector matching fails, or the result has too many series.
    pub fn combine(&self, params: &MetricParams, leaves: Vec<MergedLeaf>) -> Result<MetricResult, QueryError> {
        let steps = steps_of(params)?;
        let value = evaluate(&self.expr, &mut Leaves(leaves.into_iter()), steps)?;
        build_result(&self.expr, value, steps, params)
    }
}

/// The merged leaves from left to right.
struct Leaves(std::vec::IntoIter<MergedLeaf>);

impl Operands for Leaves {
    fn take(&mut self, expr: &MetricExpr) -> Result<Option<SeriesSet>, QueryError> {
        if merge_of(expr).is_none() {
            return Ok(None);
        }
        let missing = || QueryError::Internal("a part of the query was not evaluated".to_owned());
        self.0.next().map(|MergedLeaf(series)| Some(series)).ok_or_else(missing)
    }
}

fn collect_leaves(expr: &MetricExpr, kept: Option<&[String]>, leaves: &mut Vec<Leaf>) {
    if let Some(merge) = merge_of(expr) {
        leaves.push(Leaf { expr: expr.clone(), merge, kept: kept.map(<[String]>::to_vec) });
        return;
    }
    match expr {
        MetricExpr::Vector(vector) => collect_leaves(&vector.inner, Pushdown::of(vector).kept(), leaves),
        MetricExpr::Binary(binary) => {
            collect_leaves(&binary.left, None, leaves);
            collect_leaves(&binary.right, None, leaves);
        }
        MetricExpr::LabelReplace(replace) => collect_leaves(&replace.inner, None, leaves),
        MetricExpr::Range(_) | MetricExpr::Literal(_) | MetricExpr::VectorLiteral(_) => {}
    }
}

/// Returns whether only arithmetic and `or` are applied to the leaves.
fn returns_all_series(expr: &MetricExpr) -> bool {
    match expr {
        MetricExpr::Vector(_) => merge_of(expr).is_some(),
        MetricExpr::Binary(binary) => {
            let is_filter = binary.op.comparison().is_some() || binary.op.is_set() && binary.op != BinaryOp::Or;
            !is_filter && returns_all_series(&binary.left) && returns_all_series(&binary.right)
        }
        MetricExpr::LabelReplace(replace) => returns_all_series(&replace.inner),
        MetricExpr::Range(_) | MetricExpr::Literal(_) | MetricExpr::VectorLiteral(_) => true,
    }
}

/// Returns whether a leaf is like `sum by (app) (rate({…} |= "error" [1m]))`, which takes no label from lines.
fn aggregates_a_search(leaf: &MetricExpr) -> bool {
    let MetricExpr::Vector(vector) = leaf else { return false };
    let MetricExpr::Range(range) = &vector.inner else { return false };
    range.range.selector.stages.iter().all(|stage| matches!(stage, Stage::LineFilter(_)))
}

/// Returns the merge for `expr`, or `None` if it is not a leaf.
fn merge_of(expr: &MetricExpr) -> Option<Merge> {
    match expr {
        MetricExpr::Range(range) => Some(merge_of_range(range)),
        MetricExpr::Vector(vector) => {
            let MetricExpr::Range(range) = &vector.inner else { return None };
            // Only if aggregating parts of a series separately gives the same result.
            let merge = merge_of_range(range);
            let fits = matches!(
                (vector.op, merge),
                (VectorOp::Sum, Merge::Sum) | (VectorOp::Min, Merge::Min) | (VectorOp::Max, Merge::Max)
            );
            fits.then_some(merge)
        }
        _ => None,
    }
}

fn merge_of_range(range: &RangeAggregation) -> Merge {
    match range.op {
        RangeOp::CountOverTime | RangeOp::Rate | RangeOp::BytesOverTime | RangeOp::BytesRate | RangeOp::SumOverTime => {
            Merge::Sum
        }
        RangeOp::MinOverTime => Merge::Min,
        RangeOp::MaxOverTime => Merge::Max,
        RangeOp::AbsentOverTime => Merge::Everywhere,
        RangeOp::RateCounter
        | RangeOp::ApproxCountDistinct
        | RangeOp::AvgOverTime
        | RangeOp::StdvarOverTime
        | RangeOp::StddevOverTime
        | RangeOp::QuantileOverTime
        | RangeOp::FirstOverTime
        | RangeOp::LastOverTime => {
            if range.grouping.is_none() {
                Merge::Disjoint
            } else {
                Merge::Unsharded
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use skald_logql::syntax::ast::Expr;

    #[test]
    fn leaves_of_queries() {
        // Query, then its leaves with their merges. R is a placeholder for a selector with a range.
        let table: &[(&str, &[(&str, Merge)])] = &[
            ("sum by (a) (rate(R))", &[("sum by (a) (rate(R))", Merge::Sum)]),
            ("topk(3, sum by (a) (rate(R)))", &[("sum by (a) (rate(R))", Merge::Sum)]),
            ("avg by (a) (rate(R))", &[("rate(R)", Merge::Sum)]),
            ("count(count_over_time(R))", &[("count_over_time(R)", Merge::Sum)]),
            ("max(count_over_time(R))", &[("count_over_time(R)", Merge::Sum)]),
            ("max(max_over_time(U) by (a))", &[("max(max_over_time(U) by (a))", Merge::Max)]),
            ("min(max_over_time(U))", &[("max_over_time(U)", Merge::Max)]),
            ("stddev(bytes_rate(R))", &[("bytes_rate(R)", Merge::Sum)]),
            ("absent_over_time(R)", &[("absent_over_time(R)", Merge::Everywhere)]),
            ("quantile_over_time(0.5, U)", &[("quantile_over_time(0.5, U)", Merge::Disjoint)]),
            ("sum(last_over_time(U))", &[("last_over_time(U)", Merge::Disjoint)]),
            ("sum(avg_over_time(U) by (a))", &[("avg_over_time(U) by (a)", Merge::Unsharded)]),
            (
                "sum(rate(R)) / on () group_left () label_replace(min(min_over_time(U)), \"a\", \"b\", \"c\", \"d\")",
                &[("sum(rate(R))", Merge::Sum), ("min(min_over_time(U))", Merge::Min)],
            ),
            ("vector(1) + 1", &[]),
        ];
        let parse = |text: &str| {
            let text = text.replace('R', "{a=\"b\"}[1m]").replace('U', "{a=\"b\"} | json | unwrap n [1m]");
            let Ok(Expr::Metric(expr)) = skald_logql::parse(&text) else { panic!("{text}") };
            expr
        };
        for (query, expect) in table {
            let expect: Vec<_> = expect.iter().map(|(text, merge)| (parse(text), *merge)).collect();
            let leaves = Distribution::of(&parse(query)).leaves.into_iter();
            assert_eq!(leaves.map(|leaf| (leaf.expr, leaf.merge)).collect::<Vec<_>>(), expect, "{query}");
        }
        let kept = [
            ("avg by (a) (rate(R))", Some(vec!["a".to_owned()])),
            ("count(last_over_time(U))", Some(Vec::new())),
            ("avg without (a) (rate(R))", None),
            ("avg by (a) (rate(R) > 1)", None),
            ("topk(1, rate(R))", None),
        ];
        for (query, expect) in kept {
            assert_eq!(Distribution::of(&parse(query)).leaves[0].kept, expect, "{query}");
        }
    }
}
