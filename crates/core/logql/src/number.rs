//! The numbers that rankings and searches compare. Label filters and samples use plain floats, as in Loki.

/// Floats of a smaller magnitude hold every integer.
const EXACT_MAX: f64 = (1u64 << f64::MANTISSA_DIGITS) as f64;

/// A number that is exact for all signed and unsigned integers of 64 bits. Rounding never reverses an order, so the
/// remainder only breaks ties.
#[derive(Clone, Copy, Debug, PartialEq, PartialOrd)]
pub struct Number {
    /// The nearest float.
    pub rounded: f64,
    /// The distance from `rounded` to the whole part of a large number.
    pub remainder: i16,
}

impl Number {
    /// Returns whether numbers that differ may be `rounded` to this float.
    pub fn is_ambiguous(rounded: f64) -> bool {
        rounded.abs() >= EXACT_MAX
    }

    /// Returns the number of a `text` that converts to `rounded`. With a unit or an exponent, it stays rounded.
    pub fn new(text: &str, rounded: f64) -> Self {
        Self { rounded, remainder: remainder(text, rounded).unwrap_or(0) }
    }
}

fn remainder(text: &str, rounded: f64) -> Option<i16> {
    if !(EXACT_MAX..=u64::MAX as f64).contains(&rounded.abs()) {
        return None;
    }
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    if !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let whole: i128 = whole.parse().ok()?;
    i16::try_from(whole - rounded as i128).ok()
}
