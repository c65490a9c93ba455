//! Binary operators on single values, and between a scalar and a vector.

use skald_logql::syntax::ast::{Binary, BinaryOp};

use super::{ABSENT, SeriesSet, SeriesValues, TrimmedValues, is_absent};

/// The side of an operator on which its scalar stands.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Side {
    Left,
    Right,
}

/// Applies the operator to two present values. A comparison without `bool` returns `kept` or [`ABSENT`].
fn combine(op: BinaryOp, return_bool: bool, (left, right): (f64, f64), kept: f64) -> f64 {
    match op.comparison() {
        Some(comparison) if !return_bool => {
            if comparison.holds(&left, &right) {
                kept
            } else {
                ABSENT
            }
        }
        _ => op.apply(left, right),
    }
}

/// Evaluates `vector op scalar` or `scalar op vector`, keeping the labels. A comparison keeps the vector's value.
pub(crate) fn vector_with_scalar(binary: &Binary, vector: SeriesSet, scalar: f64, side: Side) -> SeriesSet {
    let values = WithScalar { vector: vector.values, op: binary.op, return_bool: binary.return_bool, scalar, side };
    SeriesSet { values: Box::new(values), ..vector }
}

#[derive(Debug)]
struct WithScalar {
    vector: Box<dyn SeriesValues>,
    op: BinaryOp,
    return_bool: bool,
    scalar: f64,
    side: Side,
}

impl SeriesValues for WithScalar {
    fn take(&mut self, series: u32, out: &mut TrimmedValues) {
        self.vector.take(series, out);
        skald_job::spend(1 + out.values.len());
        for value in out.values.iter_mut().filter(|value| !is_absent(**value)) {
            let operands = match self.side {
                Side::Left => (self.scalar, *value),
                Side::Right => (*value, self.scalar),
            };
            *value = combine(self.op, self.return_bool, operands, *value);
        }
    }
}

/// Applies the operator if both values are present, and returns [`ABSENT`] otherwise.
pub(super) fn combine_present(binary: &Binary, left: f64, right: f64) -> f64 {
    if is_absent(left) || is_absent(right) {
        ABSENT
    } else {
        combine(binary.op, binary.return_bool, (left, right), left)
    }
}
