//! Decimal arithmetic on the shortest decimal form of floats, so that 0.1 + 0.2 is 0.3.
//!
//! Exact while mantissas fit in 128 bits. Beyond that it falls back to binary arithmetic, which differs only in the
//! last digits.

#[derive(Clone, Copy, Debug)]
pub(super) enum Op {
    Add,
    Sub,
    Mul,
    Div,
}

/// Decimal places of a quotient.
const QUOTIENT_PLACES: i32 = 16;

/// `mantissa × 10^exponent`
#[derive(Clone, Copy, Debug)]
struct Decimal {
    mantissa: i128,
    exponent: i32,
}

/// Applies `op` from left to right.
///
/// # Errors
/// Division by zero, or an operand that is NaN or infinite.
pub(super) fn fold(numbers: &[f64], op: Op) -> Result<f64, String> {
    let Some((&first, rest)) = numbers.split_first() else { return Ok(0.0) };
    let mut binary = first;
    let mut exact = Some(Decimal::of(first)?);
    for &number in rest {
        let next = Decimal::of(number)?;
        if matches!(op, Op::Div) && next.mantissa == 0 {
            return Err("decimal division by 0".to_owned());
        }
        exact = exact.and_then(|exact| exact.apply(op, next));
        binary = match op {
            Op::Add => binary + number,
            Op::Sub => binary - number,
            Op::Mul => binary * number,
            Op::Div => binary / number,
        };
    }
    Ok(exact.map_or(binary, Decimal::to_f64))
}

impl Decimal {
    fn of(number: f64) -> Result<Self, String> {
        if !number.is_finite() {
            let shown = skald_go_compat::literal::format_number(number);
            return Err(format!("Cannot create a Decimal from {shown}"));
        }
        let text = format!("{number:e}");
        let (digits, exponent) = text.split_once('e').expect("`{:e}` always writes an exponent");
        let places = digits.split_once('.').map_or(0, |(_, fraction)| fraction.len() as i32);
        let mantissa = digits.replace('.', "").parse().expect("seventeen digits at most");
        let exponent: i32 = exponent.parse().expect("a small number");
        Ok(Self { mantissa, exponent: exponent - places })
    }

    fn to_f64(self) -> f64 {
        format!("{}e{}", self.mantissa, self.exponent).parse().expect("digits and an exponent")
    }

    /// Rescales to a smaller exponent without changing the value.
    fn scaled(self, exponent: i32) -> Option<Self> {
        let factor = 10i128.checked_pow(u32::try_from(self.exponent - exponent).ok()?)?;
        Some(Self { mantissa: self.mantissa.checked_mul(factor)?, exponent })
    }

    fn apply(self, op: Op, other: Self) -> Option<Self> {
        match op {
            Op::Mul => Some(Self {
                mantissa: self.mantissa.checked_mul(other.mantissa)?,
                exponent: self.exponent + other.exponent,
            }),
            Op::Add | Op::Sub => {
                let exponent = self.exponent.min(other.exponent);
                let (a, b) = (self.scaled(exponent)?.mantissa, other.scaled(exponent)?.mantissa);
                let mantissa = if matches!(op, Op::Add) { a.checked_add(b)? } else { a.checked_sub(b)? };
                Some(Self { mantissa, exponent })
            }
            Op::Div => {
                // Compute one extra place, then round half away from zero.
                let exponent = -QUOTIENT_PLACES - 1;
                let shift = self.exponent - other.exponent - exponent;
                let ten = |power: i32| 10i128.checked_pow(u32::try_from(power).ok()?);
                let (top, bottom) = if shift >= 0 {
                    (self.mantissa.checked_mul(ten(shift)?)?, other.mantissa)
                } else {
                    (self.mantissa, other.mantissa.checked_mul(ten(-shift)?)?)
                };
                let quotient = top.checked_div(bottom)?;
                let mantissa = (quotient + if quotient < 0 { -5 } else { 5 }) / 10;
                Some(Self { mantissa, exponent: -QUOTIENT_PLACES })
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decimals() {
        let cases: &[(&[f64], Op, f64)] = &[
            (&[0.1, 0.2], Op::Add, 0.3),
            (&[1.1, 2.2, 3.3], Op::Add, 6.6),
            (&[0.3, 0.1], Op::Sub, 0.2),
            (&[1.1, 1.1], Op::Mul, 1.21),
            (&[1.0, 3.0], Op::Div, 0.3333333333333333),
            (&[2.0, 3.0], Op::Div, 0.6666666666666667),
            (&[-2.0, 3.0], Op::Div, -0.6666666666666667),
            (&[10.0, 4.0, 5.0], Op::Div, 0.5),
            (&[1e300, 1e300], Op::Mul, f64::INFINITY),
            (&[1e20, 1e-20], Op::Add, 1e20),
            (&[], Op::Add, 0.0),
        ];
        for (numbers, op, expect) in cases {
            assert_eq!(fold(numbers, *op), Ok(*expect), "{numbers:?} {op:?}");
        }
        assert_eq!(fold(&[1.0, 0.0], Op::Div), Err("decimal division by 0".to_owned()));
        assert_eq!(fold(&[f64::NAN], Op::Add), Err("Cannot create a Decimal from NaN".to_owned()));
    }
}
