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

/// The values of consecutive steps, outside of which a series has none. Where series are many, most are short.
#[derive(Debug, Default)]
pub(crate) struct TrimmedValues {
    /// The step of the first value.
    pub(crate) first: usize,
    /// One value per step, or [`ABSENT`].
    pub(crate) values: Vec<f64>,
}

impl TrimmedValues {
    /// Returns the steps that have a value, with that value.
    pub(crate) fn present(&self) -> impl Iterator<Item = (usize, f64)> {
        (self.first..).zip(self.values.iter().copied()).filter(|(_, value)| !is_absent(*value))
    }

    /// Returns the values of all `steps`.
    pub(crate) fn padded(self, steps: usize) -> Vec<f64> {
        if self.values.len() == steps {
            return self.values;
        }
        let mut all = vec![ABSENT; steps];
        all[self.first..][..self.values.len()].copy_from_slice(&self.values);
        all
    }
}
