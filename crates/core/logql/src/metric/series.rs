//! Series with one value per step.

use skald_model::Labels;

/// Marks a step without a value. It is a NaN with a unique payload, so it differs from any computed NaN.
pub(crate) const ABSENT: f64 = f64::from_bits(0x7ff8_0000_5ca1_d000);

/// Returns whether `value` is exactly [`ABSENT`].
#[inline]
pub(crate) fn is_absent(value: f64) -> bool {
    value.to_bits() == ABSENT.to_bits()
}

/// One series over all steps of a query.
#[derive(Clone, Debug)]
pub(crate) struct StepSeries {
    pub(crate) labels: Labels,
    /// One value per step, or [`ABSENT`].
    pub(crate) values: Vec<f64>,
}

impl StepSeries {
    /// Returns whether no step has a value.
    pub(crate) fn is_empty(&self) -> bool {
        self.values.iter().all(|value| is_absent(*value))
    }

    /// Applies `f` to every present value.
    pub(crate) fn map(&mut self, mut f: impl FnMut(f64) -> f64) {
        for value in self.values.iter_mut().filter(|value| !is_absent(**value)) {
            *value = f(*value);
        }
    }
}
