//! Arithmetic and comparison of two numbers, and of a number with all series of a vector.

use super::{ABSENT, StepSeries, is_absent};
use crate::syntax::ast::Binary;

/// What an operator makes of two values that are there: comparisons without `bool` keep `kept` or nothing.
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

/// `vector op number`, keeping labels.
pub(crate) fn vector_with_scalar(binary: &Binary, mut series: Vec<StepSeries>, right: f64) -> Vec<StepSeries> {
    series.iter_mut().for_each(|series| series.map(|value| combine(binary, value, right, value)));
    series.retain(|series| !series.is_empty());
    series
}

/// `number op vector`; a comparison keeps the vector's value.
pub(crate) fn scalar_with_vector(binary: &Binary, left: f64, mut series: Vec<StepSeries>) -> Vec<StepSeries> {
    series.iter_mut().for_each(|series| series.map(|value| combine(binary, left, value, value)));
    series.retain(|series| !series.is_empty());
    series
}

/// Both values where both are there.
pub(super) fn combine_present(binary: &Binary, left: f64, right: f64) -> f64 {
    if is_absent(left) || is_absent(right) { ABSENT } else { combine(binary, left, right, left) }
}
