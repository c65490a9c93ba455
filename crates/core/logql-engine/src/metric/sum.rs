//! Compensated summation (Neumaier).
//!
//! For `n` values, the result differs from the exact sum `S` by at most `ε·|S| + 2·n²·ε²·Σ|x|`, with `ε = 2⁻⁵³`. The
//! bound holds for any order of the values and any split into partial sums.

/// A sum and its accumulated rounding error.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Sum {
    sum: f64,
    lost: f64,
}

impl Sum {
    /// Rebuilds a sum from the output of [`Sum::parts`].
    pub(crate) fn of((sum, lost): (f64, f64)) -> Self {
        Self { sum, lost }
    }

    pub(crate) fn parts(self) -> (f64, f64) {
        (self.sum, self.lost)
    }

    #[inline]
    pub(crate) fn add(&mut self, value: f64) {
        let sum = self.sum + value;
        let (large, small) = if self.sum.abs() >= value.abs() { (self.sum, value) } else { (value, self.sum) };
        self.lost += (large - sum) + small;
        self.sum = sum;
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        self.add(other.sum);
        self.lost += other.lost;
    }

    pub(crate) fn value(self) -> f64 {
        // After an infinity, the compensation is not finite and must be ignored.
        if self.lost.is_finite() { self.sum + self.lost } else { self.sum }
    }
}

#[cfg(test)]
mod tests {
    use super::Sum;

    #[test]
    fn sum_is_independent_of_order_and_split() {
        let (inf, nan) = (f64::INFINITY, f64::NAN);
        let cases: &[(&[f64], f64)] = &[
            (&[], 0.0),
            (&[1e100, 3.0, -1e100], 3.0),
            (&[0.1, 0.2, 0.3, -0.6], 2.7755575615628914e-17),
            (&[1e16, 1.0, 1.0, 1.0, 1.0], 1e16 + 4.0),
            (&[1.0, inf, 2.0], inf),
            (&[inf, -inf], nan),
            (&[nan, 1.0], nan),
            (&[1e308, 1e308], inf),
        ];
        for (values, expect) in cases {
            for rotation in 0..values.len().max(1) {
                for cut in 0..=values.len() {
                    let mut values = values.to_vec();
                    values.rotate_left(rotation);
                    let mut parts = [Sum::default(); 2];
                    values.iter().enumerate().for_each(|(i, value)| parts[usize::from(i >= cut)].add(*value));
                    let mut sum = parts[0];
                    sum.merge(&parts[1]);
                    let equal = sum.value() == *expect || (sum.value().is_nan() && expect.is_nan());
                    assert!(equal, "{values:?} cut at {cut}: {} instead of {expect}", sum.value());
                }
            }
        }
    }
}
