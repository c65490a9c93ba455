//! The range of the values in a page's metadata column, used to skip pages without reading them.

use skald_model::varint::{self, Reader};

use super::typed;
use crate::encoding::format;

/// The minimum and maximum of a column's values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ValueRange {
    /// All values are integers in canonical decimal form.
    Integers {
        /// The minimum.
        min: i64,
        /// The maximum.
        max: i64,
    },
    /// All values are decimal numbers, such as `0.25` and `1e-3`. Only in format 2.
    Decimals {
        /// The bits of the minimum as an `f64`.
        min: u64,
        /// The bits of the maximum.
        max: u64,
    },
    /// Texts, compared bytewise.
    Texts {
        /// Prefix of the minimum.
        min: Prefix,
        /// Prefix of the maximum.
        max: Prefix,
    },
}

/// The first bytes of a value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Prefix {
    len: u8,
    bytes: [u8; Prefix::LEN],
}

impl Prefix {
    /// Maximum length of a prefix.
    const LEN: usize = 8;

    fn of(value: &[u8]) -> Self {
        let len = value.len().min(Self::LEN);
        let mut bytes = [0; Self::LEN];
        bytes[..len].copy_from_slice(&value[..len]);
        Self { len: len as u8, bytes }
    }

    /// The bytes, at most eight.
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes[..usize::from(self.len)]
    }
}

impl ValueRange {
    /// Returns false if `value` cannot be among the values.
    pub fn may_hold(&self, value: &[u8]) -> bool {
        match self {
            Self::Integers { min, max } => typed::integer(value).is_some_and(|value| (*min..=*max).contains(&value)),
            Self::Decimals { min, max } => {
                decimal(value).is_some_and(|value| (f64::from_bits(*min)..=f64::from_bits(*max)).contains(&value))
            }
            Self::Texts { min, max } => {
                let start = &value[..value.len().min(max.as_bytes().len())];
                value >= min.as_bytes() && start <= max.as_bytes()
            }
        }
    }

    /// Returns the least and the greatest value as numbers, if all values are numbers.
    pub fn numbers(&self) -> Option<(f64, f64)> {
        match *self {
            Self::Integers { min, max } => Some((min as f64, max as f64)),
            Self::Decimals { min, max } => Some((f64::from_bits(min), f64::from_bits(max))),
            Self::Texts { .. } => None,
        }
    }

    /// Returns the range of the non-empty values, or `None` if there are none.
    pub(crate) fn of<'a>(values: impl Iterator<Item = &'a [u8]> + Clone) -> Option<Self> {
        match Self::of_integers_or_texts(values.clone())? {
            texts @ Self::Texts { .. } => Some(Self::of_decimals(values).unwrap_or(texts)),
            range => Some(range),
        }
    }

    fn of_decimals<'a>(values: impl Iterator<Item = &'a [u8]>) -> Option<Self> {
        let (mut min, mut max) = (f64::INFINITY, f64::NEG_INFINITY);
        for value in values.filter(|value| !value.is_empty()) {
            let number = decimal(value)?;
            (min, max) = (min.min(number), max.max(number));
        }
        Some(Self::Decimals { min: min.to_bits(), max: max.to_bits() })
    }

    fn of_integers_or_texts<'a>(values: impl Iterator<Item = &'a [u8]>) -> Option<Self> {
        let mut last: &[u8] = &[];
        let mut bounds: Option<(&[u8], &[u8])> = None;
        let mut integers: Option<(i64, i64)> = Some((i64::MAX, i64::MIN));
        for value in values.filter(|value| !value.is_empty()) {
            // Most values repeat their predecessor.
            if value == last {
                continue;
            }
            last = value;
            integers = integers.and_then(|(min, max)| typed::integer(value).map(|n| (min.min(n), max.max(n))));
            bounds = Some(bounds.map_or((value, value), |(min, max)| (min.min(value), max.max(value))));
        }
        let (least, greatest) = bounds?;
        Some(match integers {
            Some((min, max)) => Self::Integers { min, max },
            None => Self::Texts { min: Prefix::of(least), max: Prefix::of(greatest) },
        })
    }
}

/// Parses a finite number. Queries read the same number from every text that this accepts.
fn decimal(value: &[u8]) -> Option<f64> {
    std::str::from_utf8(value).ok()?.parse().ok().filter(|number: &f64| number.is_finite())
}

const NONE: u8 = 0;
const INTEGERS: u8 = 1;
const TEXTS: u8 = 2;
const DECIMALS: u8 = 3;

pub(crate) fn put(out: &mut Vec<u8>, range: Option<ValueRange>) {
    match range {
        None => out.push(NONE),
        Some(ValueRange::Integers { min, max }) => {
            out.push(INTEGERS);
            varint::put_i64(out, min);
            varint::put_u64(out, max.wrapping_sub(min) as u64);
        }
        Some(ValueRange::Decimals { min, max }) => {
            out.push(DECIMALS);
            format::put_fixed_u64(out, min);
            format::put_fixed_u64(out, max);
        }
        Some(ValueRange::Texts { min, max }) => {
            out.push(TEXTS);
            varint::put_bytes(out, min.as_bytes());
            varint::put_bytes(out, max.as_bytes());
        }
    }
}

pub(crate) fn take(reader: &mut Reader<'_>) -> Option<Option<ValueRange>> {
    Some(match reader.u8()? {
        NONE => None,
        INTEGERS => {
            let min = reader.i64()?;
            Some(ValueRange::Integers { min, max: min.checked_add_unsigned(reader.u64()?)? })
        }
        DECIMALS => {
            Some(ValueRange::Decimals { min: format::take_fixed_u64(reader)?, max: format::take_fixed_u64(reader)? })
        }
        TEXTS => Some(ValueRange::Texts { min: take_prefix(reader)?, max: take_prefix(reader)? }),
        _ => return None,
    })
}

fn take_prefix(reader: &mut Reader<'_>) -> Option<Prefix> {
    reader.bytes().filter(|bytes| bytes.len() <= Prefix::LEN).map(Prefix::of)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_outside_are_excluded_and_none_inside() {
        let texts: [&[&str]; 6] = [
            &["0.25", "", "-1e-3", "7", "010"],
            &["5", "-3", "40"],
            &["info", "warn", "error"],
            &["0123456789abcdef-1", "0123456789abcdef-9"],
            &["", "x"],
            &["\u{ff}\u{ff}\u{ff}\u{ff}\u{ff}", "b"],
        ];
        let outside: [&[&str]; 6] = [
            &["-0.5", "10.1", "inf", "1x"],
            &["-4", "41", "05", "x", ""],
            &["debug", "xylo", ""],
            &["0123456", "01234568", "1"],
            &["y", "w"],
            &["a", ""],
        ];
        for (inside, outside) in texts.iter().zip(outside) {
            let range = ValueRange::of(inside.iter().map(|text| text.as_bytes())).unwrap();
            let mut out = Vec::new();
            put(&mut out, Some(range));
            assert_eq!(take(&mut Reader::new(&out)), Some(Some(range)));
            assert!(inside.iter().filter(|v| !v.is_empty()).all(|value| range.may_hold(value.as_bytes())), "{range:?}");
            for value in outside {
                assert!(!range.may_hold(value.as_bytes()), "{value:?} in {range:?}");
            }
        }
    }
}
