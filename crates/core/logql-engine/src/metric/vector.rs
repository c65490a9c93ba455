//! Vector aggregations that reduce each group to one series: `sum avg min max count stddev stdvar`.
//! `topk` and `bottomk` are in [`super::topk`].

use skald_logql::{
    QueryError,
    budget::Account,
    syntax::ast::{Grouping, VectorAggregation, VectorOp},
};

use super::{
    ABSENT, LabelSets, SeriesSet, SeriesValues, TrimmedValues,
    groups::Groups,
    sum::Sum,
    topk::{Choice, select},
};

/// Aggregates series of `steps` steps, consuming them one by one. Memory that grows with their number is charged to
/// their budget.
///
/// # Errors
/// The budget is exceeded.
pub(crate) fn aggregate(
    aggregation: &VectorAggregation,
    input: SeriesSet,
    steps: usize,
) -> Result<SeriesSet, QueryError> {
    let grouping = aggregation.grouping.as_ref();
    match (aggregation.op, aggregation.k) {
        // Sorting happens when the final result is built.
        (VectorOp::Sort | VectorOp::SortDesc, _) => Ok(input),
        (VectorOp::Topk | VectorOp::ApproxTopk, Some(k)) => {
            select(input, grouping, Choice { k, top: true }, steps).map(SeriesSet::of)
        }
        (VectorOp::Bottomk, Some(k)) => select(input, grouping, Choice { k, top: false }, steps).map(SeriesSet::of),
        (op, _) => reduce(op, input, grouping, steps),
    }
}

/// The accumulator of one group at one step.
#[derive(Clone, Copy, Debug, Default)]
struct State {
    count: u32,
    /// The sum, minimum, maximum or mean, depending on the operation.
    value: f64,
    /// The rounding error of the sum, or the sum of squared deviations from the mean.
    rest: f64,
    /// The first value, from which the mean is counted. Deviations far below the values would otherwise lose their digits.
    origin: f64,
}

/// The accumulators of all groups, step by step.
#[derive(Debug)]
struct Reduced {
    op: VectorOp,
    steps: usize,
    states: Vec<State>,
}

impl SeriesValues for Reduced {
    fn take(&mut self, group: u32, out: &mut TrimmedValues) {
        let states = &self.states[group as usize * self.steps..][..self.steps];
        out.first = 0;
        out.values.clear();
        out.values.extend(states.iter().map(|state| state.value(self.op)));
    }
}

fn reduce(
    op: VectorOp,
    mut input: SeriesSet,
    grouping: Option<&Grouping>,
    steps: usize,
) -> Result<SeriesSet, QueryError> {
    let mut account = Account::new(input.account.budget().clone());
    let mut groups = Groups::new(grouping, &input);
    let mut states: Vec<State> = Vec::new();
    let mut values = TrimmedValues::default();
    // The rounding of deviations depends on the order of the series. Sums are compensated, and are not worth a sort.
    let order = matches!(op, VectorOp::Stddev | VectorOp::Stdvar).then(|| input.sorted());
    for at in 0..input.len() {
        let series = order.as_ref().map_or(at, |order| order[at as usize]);
        if !input.take(series, &mut values) {
            continue;
        }
        let group = groups.of(&input, series);
        if group * steps == states.len() {
            account.add_small(steps * size_of::<State>() + LabelSets::bytes_of(groups.labels.get(group as u32)))?;
            states.resize(states.len() + steps, State::default());
        }
        for (step, value) in values.present() {
            states[group * steps + step].add(op, value);
        }
    }
    Ok(SeriesSet { labels: groups.labels, members: None, values: Box::new(Reduced { op, steps, states }), account })
}

impl State {
    fn add(&mut self, op: VectorOp, value: f64) {
        self.count += 1;
        match op {
            VectorOp::Sum | VectorOp::Avg => {
                let mut sum = self.sum();
                sum.add(value);
                (self.value, self.rest) = sum.parts();
            }
            // Any number replaces a NaN.
            VectorOp::Min if self.count == 1 || value < self.value || self.value.is_nan() => self.value = value,
            VectorOp::Max if self.count == 1 || value > self.value || self.value.is_nan() => self.value = value,
            VectorOp::Stddev | VectorOp::Stdvar => {
                self.origin = if self.count == 1 { value } else { self.origin };
                let value = value - self.origin;
                let delta = value - self.value;
                self.value += delta / f64::from(self.count);
                self.rest += delta * (value - self.value);
            }
            _ => {}
        }
    }

    fn sum(&self) -> Sum {
        Sum::of((self.value, self.rest))
    }

    fn value(&self, op: VectorOp) -> f64 {
        let variance = || self.rest / f64::from(self.count);
        match op {
            _ if self.count == 0 => ABSENT,
            VectorOp::Count => f64::from(self.count),
            VectorOp::Sum => self.sum().value(),
            VectorOp::Avg => self.sum().value() / f64::from(self.count),
            VectorOp::Stdvar => variance(),
            VectorOp::Stddev => variance().sqrt(),
            _ => self.value,
        }
    }
}

#[cfg(test)]
mod tests {
    use skald_model::Labels;

    use super::*;
    use crate::metric::{StepSeries, is_absent};
    use skald_logql::syntax::ast::{Expr, MetricExpr};

    fn input() -> Vec<StepSeries> {
        let series = |pairs: &[(&str, &str)], values: &[f64]| StepSeries {
            labels: Labels::from_pairs(pairs.iter().copied()),
            values: values.to_vec(),
        };
        vec![
            series(&[("a", "1"), ("b", "x")], &[1.0, ABSENT]),
            series(&[("a", "1"), ("b", "y")], &[3.0, 5.0]),
            series(&[("a", "2"), ("b", "x")], &[8.0, f64::NAN]),
            series(&[("b", "z")], &[2.0, 7.0]),
        ]
    }

    #[test]
    fn aggregations() {
        let cases = [
            ("sum(X)", "{} 14 NaN"),
            ("sum by (a) (X)", "{a=\"1\"} 4 5, {a=\"2\"} 8 NaN, {} 2 7"),
            ("avg by (a) (X)", "{a=\"1\"} 2 5, {a=\"2\"} 8 NaN, {} 2 7"),
            ("min(X)", "{} 1 5"),
            ("max(X)", "{} 8 7"),
            ("count without (b) (X)", "{a=\"1\"} 2 1, {a=\"2\"} 1 1, {} 1 1"),
            ("stddev by (a) (X)", "{a=\"1\"} 1 0, {a=\"2\"} 0 NaN, {} 0 0"),
            ("stdvar by (a) (X)", "{a=\"1\"} 1 0, {a=\"2\"} 0 NaN, {} 0 0"),
            ("topk(1, X)", "{a=\"2\", b=\"x\"} 8 -, {b=\"z\"} - 7"),
            ("bottomk(2, X)", "{a=\"1\", b=\"x\"} 1 -, {a=\"1\", b=\"y\"} - 5, {b=\"z\"} 2 7"),
            ("topk(1, X) by (a)", "{a=\"1\", b=\"y\"} 3 5, {a=\"2\", b=\"x\"} 8 NaN, {b=\"z\"} 2 7"),
        ];
        for (query, expect) in cases {
            let query = query.replace('X', "count_over_time({a=\"b\"}[1m])");
            let Expr::Metric(MetricExpr::Vector(aggregation)) = skald_logql::parse(&query).unwrap() else {
                panic!("{query}")
            };
            let show = |series: &StepSeries| {
                let values = series
                    .values
                    .iter()
                    .map(|v| if is_absent(*v) { "-".to_owned() } else { skald_logql::format_value(*v) });
                format!("{} {}", series.labels, values.collect::<Vec<_>>().join(" "))
            };
            let mut series = aggregate(&aggregation, SeriesSet::of(input()), 2).unwrap().into_series(2).unwrap();
            series.sort_by_key(|series| series.labels.to_string());
            let got: Vec<String> = series.iter().map(show).collect();
            assert_eq!(got.join(", "), expect, "{query}");
        }
    }
}
