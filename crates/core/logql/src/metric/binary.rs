//! Binary operators on single values, and between a scalar and a vector.

use super::{ABSENT, StepSeries, is_absent};
use crate::syntax::ast::Binary;

/// Applies the operator to two present values. A comparison without `bool` returns `kept` or [`ABSENT`].
pub(super) fn combine(binary: &Binary, left: f64, right: f64, kept: f64) -> f64 {
    match binary.op.comparison() {
        Some(comparison) if !binary.return_bool => {
            if comparison.holds(&left, &right) {
                kept
            } else {
                ABSENT
            }
        }
        _ => binary.op.apply(left, right),
    }
}

/// Evaluates `vector op scalar`, keeping the labels.
pub(crate) fn vector_with_scalar(binary: &Binary, mut series: Vec<StepSeries>, right: f64) -> Vec<StepSeries> {
    series.iter_mut().for_each(|series| series.map(|value| combine(binary, value, right, value)));
    series.retain(|series| !series.is_empty());
    series
}

/// Evaluates `scalar op vector`. A comparison keeps the vector's value.
pub(crate) fn scalar_with_vector(binary: &Binary, left: f64, mut series: Vec<StepSeries>) -> Vec<StepSeries> {
    series.iter_mut().for_each(|series| series.map(|value| combine(binary, left, value, value)));
    series.retain(|series| !series.is_empty());
    series
}

/// Applies the operator if both values are present, and returns [`ABSENT`] otherwise.
pub(super) fn combine_present(binary: &Binary, left: f64, right: f64) -> f64 {
    if is_absent(left) || is_absent(right) { ABSENT } else { combine(binary, left, right, left) }
}
