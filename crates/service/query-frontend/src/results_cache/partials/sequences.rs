//! Cuts a long range into partial aggregates, which can be added or compared. Pure.
//!
//! Partials begin at multiples of their length, so they are the same when the query is repeated a little later.
//! Consecutive ones are the steps of a range query. Only the two ends of the range differ each time.

use std::collections::BTreeMap;

use skald_logql::{
    MetricExpr,
    syntax::ast::{RangeAggregation, RangeOp},
};
use skald_logql_engine::{
    EncodedSeries,
    distribute::{Leaf, Merge},
};
use skald_wire::{labels_to_bytes, task::MetricTask};

use crate::{
    dispatch::split::{self, DAY_NS},
    merge::Series,
};

const MINUTE_NS: i64 = 60 * 1_000_000_000;

/// A shorter range gains less than the tasks for its validators and ends cost.
pub(super) const RANGE_NS_MIN: i64 = 10 * MINUTE_NS;

/// A range has at least this many of its longest partials.
const PARTIALS_MIN: i64 = 3;

/// The longest partials grow as long as a range has this many.
const PARTIALS_WANTED: i64 = 12;

/// Beyond the usual multiples of a split, each length of partials is this many times the previous one.
const GROWTH: i64 = 16;

/// A range up to this length has only minutes, so that none of its lines is read for two lengths of partials.
const MINUTES_ALONE_NS_MAX: i64 = DAY_NS / 2;

/// The shortest partials of a range.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Granularity {
    Minutes,
    /// Multiples of `split_queries_by_interval`.
    Splits,
}

impl Granularity {
    pub(super) const ALL: [Self; 2] = [Self::Minutes, Self::Splits];

    /// The memory that each task may take, and all results together. Every refresh decodes that much.
    pub(super) fn memory_max(self) -> u64 {
        match self {
            Self::Minutes => 8 << 20,
            Self::Splits => 64 << 20,
        }
    }

    /// Returns the lengths of the partials of a range, descending. Each is a multiple of the next.
    fn lengths(self, range_ns: i64, split_ns: i64) -> Vec<i64> {
        let longest_ns = split::long_interval(split_ns, (range_ns / PARTIALS_WANTED).min(DAY_NS));
        let mut lengths = match self {
            _ if range_ns < RANGE_NS_MIN => Vec::new(),
            Self::Minutes if split_ns % MINUTE_NS == 0 && range_ns <= MINUTES_ALONE_NS_MAX => vec![MINUTE_NS],
            Self::Minutes if split_ns % MINUTE_NS == 0 => vec![longest_ns, split_ns, MINUTE_NS],
            Self::Minutes | Self::Splits => vec![longest_ns],
        };
        // Each long partial is an entry of the cache, so their number must not grow with the range.
        while let Some(&length_ns) = lengths.first()
            && length_ns >= longest_ns
            && length_ns <= range_ns / PARTIALS_WANTED / GROWTH
        {
            lengths.insert(0, length_ns * GROWTH);
        }
        lengths.dedup();
        lengths.retain(|length_ns| range_ns / length_ns >= PARTIALS_MIN);
        lengths
    }
}

/// The tasks that together compute one leaf at one time.
#[derive(Debug, PartialEq)]
pub(super) struct Plan {
    pub(super) sequences: Vec<Sequence>,
    /// The rest of the range.
    pub(super) ends: Vec<MetricTask>,
    merge: Merge,
    /// The length of the range, if the leaf is a rate. Its partials are totals.
    rate_seconds: Option<f64>,
}

/// Consecutive partials of one length.
#[derive(Debug, PartialEq)]
pub(super) struct Sequence {
    /// It has a step for each.
    pub(super) task: MetricTask,
    /// The time that one entry of the cache spans.
    pub(super) interval_ns: i64,
}

impl Plan {
    /// Returns false if the aggregation of `leaf` needs all samples at once.
    pub(super) fn suits(leaf: &Leaf) -> bool {
        matches!(leaf.merge, Merge::Sum | Merge::Min | Merge::Max)
    }

    /// Plans a `leaf` that [suits](Self::suits). Returns `None` if its range exceeds the times that there are.
    pub(super) fn of(leaf: &Leaf, time_ns: i64, split_ns: i64, granularity: Granularity) -> Option<Self> {
        let mut expr = leaf.expr.clone();
        let aggregation = aggregation_of(&mut expr)?;
        let range_ns = aggregation.range.range_ns;
        let until_ns = time_ns.checked_sub(std::mem::take(&mut aggregation.range.offset_ns))?;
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
        let mut sequences = Vec::new();
        let mut rest = vec![(until_ns.checked_sub(range_ns)?, until_ns)];
        for length_ns in granularity.lengths(range_ns, split_ns) {
            for (after_ns, until_ns) in std::mem::take(&mut rest) {
                let first_ns = after_ns.checked_add(after_ns.checked_neg()?.rem_euclid(length_ns))?;
                let last_ns = until_ns.checked_sub(until_ns.rem_euclid(length_ns))?;
                if first_ns < last_ns {
                    let task = task(length_ns, first_ns + length_ns, last_ns, length_ns)?;
                    sequences.push(Sequence { task, interval_ns: length_ns.max(split_ns) });
                    rest.extend([(after_ns, first_ns), (last_ns, until_ns)]);
                } else {
                    rest.push((after_ns, until_ns));
                }
            }
        }
        rest.retain(|(after_ns, until_ns)| after_ns < until_ns);
        let ends =
            rest.into_iter().map(|(after, until)| task(until - after, until, until, 0)).collect::<Option<_>>()?;
        Some(Self { sequences, ends, merge: leaf.merge, rate_seconds })
    }

    /// Joins all samples of each of the tasks' `series` into one at `time_ms`.
    pub(super) fn gather(&self, series: Vec<Series>, time_ms: i64) -> Vec<EncodedSeries> {
        let join = |a: f64, b: f64| match self.merge {
            Merge::Min => a.min(b),
            Merge::Max => a.max(b),
            _ => a + b,
        };
        let mut joined = BTreeMap::new();
        for Series { labels, samples } in series {
            let Some(value) = samples.iter().map(|&(_, value)| value).reduce(join) else { continue };
            joined.entry(labels_to_bytes(&labels)).and_modify(|known| *known = join(*known, value)).or_insert(value);
        }
        let sample = |(labels, value): (_, f64)| {
            // One division rounds as the undivided query does.
            let value = self.rate_seconds.map_or(value, |seconds| value / seconds);
            EncodedSeries { labels, timestamps_ms: vec![time_ms], values: vec![value] }
        };
        joined.into_iter().map(sample).collect()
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
    use crate::{request::inspect, tests::rewrites::log_queries};

    fn metric(query: &str) -> MetricExpr {
        let Expr::Metric(expr) = parse_task(query).unwrap() else { panic!("{query}") };
        expr
    }

    fn tasks(query: &str, time_ns: i64, split_ns: i64, granularity: Granularity) -> Vec<MetricTask> {
        let leaf = Leaf { expr: metric(query), merge: Merge::Sum, kept: None };
        let plan = Plan::of(&leaf, time_ns, split_ns, granularity).unwrap();
        plan.sequences.into_iter().map(|sequence| sequence.task).chain(plan.ends).collect()
    }

    #[test]
    fn partials_have_the_pipeline_of_their_leaf() {
        for log in log_queries() {
            let whole = format!("sum(rate({log} [1d]))");
            for task in tasks(&whole, DAY_NS + 7, DAY_NS / 24, Granularity::Splits) {
                assert_eq!(parse_task(&task.query).unwrap().selectors(), parse_task(&whole).unwrap().selectors());
            }
        }
    }

    #[test]
    fn few_tasks_cover_the_range_exactly_once() {
        for minutes in [1, 10, 61, 360, 721, 1440, 43_200] {
            for split_ns in [MINUTE_NS, 3 * MINUTE_NS / 2, 60 * MINUTE_NS, DAY_NS] {
                for time_ns in [0, 1, 50 * DAY_NS - 1, 50 * DAY_NS + 197 * MINUTE_NS + 5] {
                    for granularity in Granularity::ALL {
                        let tasks = tasks(&format!("rate({{a=\"b\"}} [{minutes}m])"), time_ns, split_ns, granularity);
                        let times = |task: &MetricTask| {
                            (task.start.0 - inspect::longest_range(&metric(&task.query)), task.end.0)
                        };
                        let mut times: Vec<_> = tasks.iter().map(times).collect();
                        times.sort_unstable();
                        assert!(times.len() <= 7 && times.windows(2).all(|pair| pair[0].1 == pair[1].0), "{tasks:?}");
                        assert_eq!((times[0].0, times[times.len() - 1].1), (time_ns - minutes * MINUTE_NS, time_ns));
                    }
                }
            }
        }
    }
}
