//! Cuts the long range of an instant query into pieces of time whose results can be added or compared. Pure.
//!
//! The whole intervals in the range are the steps of a range query. They are the same when the query is repeated a little
//! later, so the results cache can keep them. Only the ends of the range differ.

use std::collections::BTreeMap;

use skald_logql::{
    EncodedSeries, MetricExpr,
    plan::{Leaf, Merge},
    syntax::ast::{RangeAggregation, RangeOp},
};
use skald_wire::{pb, task::MetricTask};

use crate::split::{self, DAY_NS};

/// A range with fewer whole intervals gains too little for the further tasks.
const INTERVALS_MIN: i64 = 3;

/// Intervals grow, up to a day, until a range has about this many. A querier keeps every series for each of them.
const INTERVALS_WANTED: i64 = 12;

/// The tasks that together compute one leaf at one instant.
#[derive(Debug, PartialEq)]
pub(super) struct Pieces {
    /// The whole intervals, each as a step.
    pub(super) intervals: Option<MetricTask>,
    /// The rest of the range.
    pub(super) ends: Vec<MetricTask>,
    /// The length of the range, if the leaf is a rate. Its pieces are totals.
    rate_seconds: Option<f64>,
}

impl Pieces {
    /// Returns the pieces of `leaf` at `time_ns`, or `None` if its aggregation needs all samples at once.
    pub(super) fn of(leaf: &Leaf, time_ns: i64, split_ns: i64) -> Option<Self> {
        if !matches!(leaf.merge, Merge::Sum | Merge::Min | Merge::Max) {
            return None;
        }
        let mut expr = leaf.expr.clone();
        let aggregation = aggregation_of(&mut expr)?;
        let range_ns = aggregation.range.range_ns;
        let until_ns = time_ns.checked_sub(std::mem::take(&mut aggregation.range.offset_ns))?;
        let after_ns = until_ns.checked_sub(range_ns)?;
        let total = match aggregation.op {
            RangeOp::Rate if aggregation.range.unwrap.is_some() => Some(RangeOp::SumOverTime),
            RangeOp::Rate => Some(RangeOp::CountOverTime),
            RangeOp::BytesRate => Some(RangeOp::BytesOverTime),
            _ => None,
        };
        aggregation.op = total.unwrap_or(aggregation.op);
        let rate_seconds = total.map(|_| range_ns as f64 / 1e9);

        let mut task = |length_ns: i64, start_ns: i64, end_ns: i64, step_ns: i64| {
            aggregation_of(&mut expr)?.range.range_ns = length_ns;
            Some(MetricTask::new(expr.to_string(), start_ns, end_ns, step_ns))
        };
        let interval_ns = split::long_interval(split_ns, (range_ns / INTERVALS_WANTED).min(DAY_NS));
        let first_ns = after_ns.checked_add(after_ns.checked_neg()?.rem_euclid(interval_ns))?;
        let last_ns = until_ns.checked_sub(until_ns.rem_euclid(interval_ns))?;
        if last_ns.checked_sub(first_ns)? / interval_ns < INTERVALS_MIN {
            return Some(Self { intervals: None, ends: vec![task(range_ns, until_ns, until_ns, 0)?], rate_seconds });
        }
        let intervals = task(interval_ns, first_ns + interval_ns, last_ns, interval_ns)?;
        let ends = [(after_ns, first_ns), (last_ns, until_ns)].into_iter().filter(|(after, until)| after < until);
        let ends = ends.map(|(after, until)| task(until - after, until, until, 0)).collect::<Option<_>>()?;
        Some(Self { intervals: Some(intervals), ends, rate_seconds })
    }

    /// Moves all samples of the pieces' `outcomes` to the query's instant, where the leaf's merge joins them.
    pub(super) fn gather(&self, outcomes: Vec<pb::MetricOutcome>, time_ms: i64) -> Vec<EncodedSeries> {
        let mut samples: BTreeMap<_, Vec<f64>> = BTreeMap::new();
        for series in outcomes.into_iter().flat_map(|outcome| outcome.series) {
            samples.entry(series.labels).or_default().extend(series.values);
        }
        let mut gathered = Vec::new();
        for (labels, mut values) in samples {
            if let Some(seconds) = self.rate_seconds {
                // One division rounds as the undivided query does.
                values = vec![values.iter().sum::<f64>() / seconds];
            }
            let sample =
                |value| EncodedSeries { labels: labels.clone(), timestamps_ms: vec![time_ms], values: vec![value] };
            gathered.extend(values.into_iter().map(sample));
        }
        gathered
    }
}

fn aggregation_of(leaf: &mut MetricExpr) -> Option<&mut RangeAggregation> {
    match leaf {
        MetricExpr::Range(aggregation) => Some(aggregation),
        MetricExpr::Vector(vector) => aggregation_of(&mut vector.inner),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use skald_logql::{Expr, parse_task};

    use super::*;
    use crate::tests::rewrites::log_queries;

    #[test]
    fn pieces_have_the_pipeline_of_their_leaf() {
        for log in log_queries() {
            let whole = parse_task(&format!("sum(rate({log} [1d]))")).unwrap();
            let Expr::Metric(expr) = whole.clone() else { panic!("{log}") };
            let pieces = Pieces::of(&Leaf { expr, merge: Merge::Sum, kept: None }, DAY_NS + 7, DAY_NS / 24).unwrap();
            for task in pieces.ends.into_iter().chain([pieces.intervals.unwrap()]) {
                assert_eq!(parse_task(&task.query).unwrap().selectors(), whole.selectors());
            }
        }
    }
}
