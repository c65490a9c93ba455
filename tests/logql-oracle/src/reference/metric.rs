//! Metric queries. Each step is evaluated independently from the samples in its windows.

use std::collections::HashMap;

use skald_logql::{
    MetricExpr,
    syntax::ast::{Grouping, RangeAggregation, RangeOp, VectorOp},
};

use super::{
    Map, Row, Value, binary,
    record::SOME_DETAILS,
    vector,
    window::{self, Sample},
};

/// Parameters of a metric query. A `step` of 0 is an instant query at `start`.
#[derive(Clone, Copy, Debug)]
pub struct MetricRequest {
    /// The first step, in nanoseconds.
    pub start: i64,
    /// The time that no step exceeds.
    pub end: i64,
    /// The time between steps.
    pub step: i64,
    /// Whether parser errors are ignored.
    pub lenient: bool,
}

/// One value of a result.
#[derive(Clone, Debug, PartialEq)]
pub struct Point {
    /// The labels of its series.
    pub labels: Map,
    /// Its step, in nanoseconds.
    pub time: i64,
    /// The value.
    pub value: f64,
}

/// Returns the points of the result in any order, or all errors with which the query may fail.
pub fn metric(expr: &MetricExpr, request: &MetricRequest, rows: &[Row]) -> Result<Vec<Point>, Vec<String>> {
    let MetricRequest { start, end, step, lenient } = *request;
    let mut times = vec![start];
    while step > 0 && times[times.len() - 1] + step <= end {
        times.push(times[times.len() - 1] + step);
    }
    let mut samples = Samples::new();
    let mut errors = Vec::new();
    expr.for_each_range(&mut |range| {
        let found = window::samples(range, summed_by(expr, range), rows, &times, lenient);
        errors.extend(found.iter().filter_map(|sample| sample.error.map(|error| format!("pipeline error: '{error}'"))));
        samples.insert(std::ptr::from_ref(range), found);
    });
    let mut out = Vec::new();
    for time in times {
        match evaluate(expr, time, &samples, &mut errors) {
            Value::Number(value) => out.push(Point { labels: Map::new(), time, value }),
            Value::Vector(vector) => {
                out.extend(vector.into_iter().map(|(labels, value)| Point { labels, time, value }));
            }
        }
    }
    for details in out.iter_mut().filter_map(|point| point.labels.get_mut("__error_details__")) {
        SOME_DETAILS.clone_into(details);
    }
    if errors.is_empty() { Ok(out) } else { Err(errors) }
}

/// The samples of every range aggregation.
type Samples = HashMap<*const RangeAggregation, Vec<Sample>>;

/// Returns the grouping of the sum within `expr` that adds up the samples of `range`, if there is one. A line then counts
/// only for the elements of those labels.
fn summed_by(expr: &MetricExpr, range: &RangeAggregation) -> Option<Grouping> {
    use RangeOp::{BytesOverTime, BytesRate, CountOverTime, Rate, SumOverTime};
    match expr {
        MetricExpr::Vector(vector) => match &vector.inner {
            MetricExpr::Range(inner) if std::ptr::eq(inner.as_ref(), range) => {
                let adds_up = matches!(range.op, CountOverTime | Rate | BytesOverTime | BytesRate | SumOverTime);
                let by = vector.grouping.clone().unwrap_or(Grouping { without: false, labels: Vec::new() });
                (vector.op == VectorOp::Sum && adds_up).then_some(by)
            }
            inner => summed_by(inner, range),
        },
        MetricExpr::LabelReplace(replace) => summed_by(&replace.inner, range),
        MetricExpr::Binary(binary) => summed_by(&binary.left, range).or_else(|| summed_by(&binary.right, range)),
        MetricExpr::Range(_) | MetricExpr::Literal(_) | MetricExpr::VectorLiteral(_) => None,
    }
}

/// Returns whether this is a sum that can group by the unwrapped label. Other aggregations do not see that label.
fn keeps_unwrapped(op: VectorOp, range: &RangeAggregation) -> bool {
    let adds_up = matches!(range.op, RangeOp::SumOverTime | RangeOp::Rate);
    op == VectorOp::Sum && adds_up && range.range.unwrap.is_some() && range.grouping.is_none()
}

fn evaluate(expr: &MetricExpr, time: i64, samples: &Samples, errors: &mut Vec<String>) -> Value {
    match expr {
        MetricExpr::Literal(value) => Value::Number(*value),
        MetricExpr::VectorLiteral(value) => Value::Vector(vec![(Map::new(), *value)]),
        MetricExpr::Range(range) => {
            let samples = &samples[&std::ptr::from_ref(range.as_ref())];
            let vector = window::at(range, samples, time);
            Value::Vector(if range.op == RangeOp::AbsentOverTime { window::absent(range, &vector) } else { vector })
        }
        MetricExpr::Vector(aggregation) => {
            let inner = match (&aggregation.inner, &aggregation.grouping) {
                (MetricExpr::Range(range), Some(by)) if keeps_unwrapped(aggregation.op, range) && !by.without => {
                    let grouped = RangeAggregation { grouping: Some(by.clone()), ..RangeAggregation::clone(range) };
                    Value::Vector(window::at(&grouped, &samples[&std::ptr::from_ref(range.as_ref())], time))
                }
                (inner, _) => evaluate(inner, time, samples, errors),
            };
            let Value::Vector(inner) = inner else {
                errors.push(format!("{} of a number instead of series", aggregation.op.name()));
                return Value::Vector(Vec::new());
            };
            Value::Vector(match aggregation.op {
                VectorOp::Sort | VectorOp::SortDesc => inner,
                _ => vector::aggregate(aggregation, inner),
            })
        }
        MetricExpr::LabelReplace(replace) => {
            let Value::Vector(inner) = evaluate(&replace.inner, time, samples, errors) else {
                errors.push("label_replace of a number instead of series".to_owned());
                return Value::Vector(Vec::new());
            };
            Value::Vector(vector::label_replace(replace, inner))
        }
        MetricExpr::Binary(operation) => {
            let left = evaluate(&operation.left, time, samples, errors);
            let right = evaluate(&operation.right, time, samples, errors);
            binary::apply(operation, left, right, errors)
        }
    }
}
