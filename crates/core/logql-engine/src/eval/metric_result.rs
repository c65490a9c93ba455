//! The result of a metric query.

use bytes::Bytes;
use skald_logql::{
    QueryError,
    syntax::ast::{MetricExpr, VectorOp},
};
use skald_model::{Labels, Timestamp};

use super::{metric_params::MetricParams, operators::Value};
use crate::metric::{
    LabelEncoder, SeriesSet, StepSeries, Steps, TrimmedValues, encoded_pairs, is_absent, with_identity,
};

/// One value of an instant query.
#[derive(Clone, Debug, PartialEq)]
pub struct Sample {
    /// Labels of the series.
    pub labels: Labels,
    /// Milliseconds since the epoch.
    pub timestamp_ms: i64,
    /// The value.
    pub value: f64,
}

/// The values of one series of a range query.
#[derive(Clone, Debug, PartialEq)]
pub struct Series {
    /// Labels of the series.
    pub labels: Labels,
    /// Pairs of milliseconds since the epoch and value, in time order. Steps without a value are omitted.
    pub points: Vec<(i64, f64)>,
}

/// One series of a leaf, as it goes from a shard to the merge.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct EncodedSeries {
    /// Labels of the series, in the form of [`Labels::encode`].
    pub labels: Bytes,
    /// Milliseconds since the epoch of the steps that have a value, ascending.
    pub timestamps_ms: Vec<i64>,
    /// The value at each of them.
    pub values: Vec<f64>,
}

/// The result of a metric query.
#[derive(Clone, Debug, PartialEq)]
pub enum MetricResult {
    /// Result of an instant query whose expression is a scalar.
    Scalar {
        /// Milliseconds since the epoch.
        timestamp_ms: i64,
        /// The number.
        value: f64,
    },
    /// Result of an instant query, sorted by labels, or by value if the query uses `sort` or `sort_desc`.
    Vector(Vec<Sample>),
    /// Result of a range query, sorted by labels. No series is empty.
    Matrix(Vec<Series>),
}

impl MetricResult {
    /// Converts the result to series. An instant query gives series of one point.
    pub fn into_series(self) -> Vec<Series> {
        let one = |labels, timestamp_ms, value| Series { labels, points: vec![(timestamp_ms, value)] };
        match self {
            Self::Scalar { timestamp_ms, value } => vec![one(Labels::empty(), timestamp_ms, value)],
            Self::Vector(samples) => samples.into_iter().map(|s| one(s.labels, s.timestamp_ms, s.value)).collect(),
            Self::Matrix(series) => series,
        }
    }
}

/// Builds a query's result from the value of its expression.
///
/// # Errors
/// The result has too many series.
pub(crate) fn build_result(
    expr: &MetricExpr,
    value: Value,
    steps: Steps,
    params: &MetricParams,
) -> Result<MetricResult, QueryError> {
    let mut series = match value {
        Value::Scalar(value) if params.step_ns == 0 => {
            return Ok(MetricResult::Scalar { timestamp_ms: millis(steps.start), value });
        }
        Value::Scalar(value) => vec![StepSeries { labels: Labels::empty(), values: vec![value; steps.count] }],
        Value::Vector(series) => series.into_at_most(params.max_series, steps.count)?,
    };
    if series.len() > params.max_series {
        return Err(QueryError::SeriesLimit { limit: params.max_series });
    }
    series.sort_by_cached_key(|series| series.labels.to_string());
    if params.step_ns == 0 { Ok(vector_result(expr, series, steps)) } else { Ok(matrix_result(series, steps)) }
}

/// Returns the series that have values, in any order and without building their labels. If they
/// `are_hashed`, the hash of each becomes a label.
///
/// # Errors
/// The budget is exceeded.
pub(super) fn encode_series(
    mut input: SeriesSet,
    are_hashed: bool,
    steps: Steps,
) -> Result<Vec<EncodedSeries>, QueryError> {
    let (mut all, mut labels, mut ends) = (Vec::new(), Vec::new(), Vec::new());
    let (mut trimmed, mut encoder) = (TrimmedValues::default(), LabelEncoder::default());
    for series in 0..input.len() {
        if !input.take(series, &mut trimmed) {
            continue;
        }
        let (timestamps_ms, values): (Vec<_>, Vec<_>) =
            trimmed.present().map(|(step, value)| (millis(steps.at(step)), value)).unzip();
        let mut encoded = input.labels.get(input.set_of(series));
        if are_hashed && let Some(members) = input.members.as_ref() {
            encoded = with_identity(members.identities[series as usize], encoded_pairs(encoded), &mut encoder);
        }
        labels.extend_from_slice(encoded);
        ends.push(labels.len());
        let bytes = size_of::<EncodedSeries>() + encoded.len() + values.len() * size_of::<(i64, f64)>();
        input.account.add_small(bytes)?;
        all.push(EncodedSeries { labels: Bytes::new(), timestamps_ms, values });
    }
    // All labels share one buffer.
    let (labels, mut start) = (Bytes::from(labels), 0);
    for (series, end) in all.iter_mut().zip(ends) {
        series.labels = labels.slice(std::mem::replace(&mut start, end)..end);
    }
    Ok(all)
}

/// Converts nanoseconds to the milliseconds used in results.
pub(crate) fn millis(nanos: i64) -> i64 {
    Timestamp(nanos).as_millis()
}

fn vector_result(expr: &MetricExpr, series: Vec<StepSeries>, steps: Steps) -> MetricResult {
    let timestamp_ms = millis(steps.start);
    let sample = |series: StepSeries| Sample { timestamp_ms, value: series.values[0], labels: series.labels };
    let mut samples: Vec<Sample> = series.into_iter().map(sample).collect();
    match expr.sorting() {
        Some(VectorOp::Sort) => samples.sort_by(|a, b| a.value.total_cmp(&b.value)),
        Some(_) => samples.sort_by(|a, b| a.value.is_nan().cmp(&b.value.is_nan()).then(b.value.total_cmp(&a.value))),
        None => {}
    }
    MetricResult::Vector(samples)
}

fn matrix_result(series: Vec<StepSeries>, steps: Steps) -> MetricResult {
    let mut matrix = Vec::with_capacity(series.len());
    for StepSeries { labels, values } in series {
        let present = values.into_iter().enumerate().filter(|(_, value)| !is_absent(*value));
        let points = present.map(|(i, value)| (millis(steps.at(i)), value)).collect();
        matrix.push(Series { labels, points });
    }
    MetricResult::Matrix(matrix)
}
