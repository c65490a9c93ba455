//! Rules out that a literal is within the values of a typed column, without printing them.
//!
//! A rare number or identifier is in next to no page that passes the text filters, so this ends the search of most.
//!
//! For example, `4711` is within no value of a column whose numbers are all below 1000.

use std::net::Ipv4Addr;

use memchr::memmem::{self, Finder};

use super::{Selection, cells::Cells};
use crate::{columns::encoding::LoadedColumn, encoding::extract::ids};

/// Shorter runs of digits occur in most columns. It must exceed the digits of a year, because dates are not searched.
const DIGITS_MIN: usize = 5;

/// With more than this fraction of candidates, printing all addresses is faster.
const CANDIDATES_PART: usize = 8;

/// Returns false if `literal` is within none of the selected `values`. `cells` locates them, if that is needed.
pub(super) fn may_be_within<'c>(
    literal: &[u8],
    values: &LoadedColumn,
    selection: &Selection,
    cells: impl FnOnce() -> &'c Cells,
) -> bool {
    match (values, Digits::of(literal)) {
        (LoadedColumn::Addresses(addresses), _) => may_be_within_addresses(literal, addresses),
        (LoadedColumn::Identifiers { digits, .. }, _) => may_be_within_identifiers(literal, digits),
        (LoadedColumn::Numbers { numbers, .. } | LoadedColumn::Padded { numbers, .. }, Some(digits)) => {
            numbers.iter().any(|&number| digits.are_within(number))
        }
        (LoadedColumn::Instants { format, .. }, Some(digits)) => {
            let mut is_found = false;
            let visited = cells().each(selection, |index, position| {
                let instant = values.number(position, selection.timestamps()[index])? as i64;
                is_found |= format.long_number(instant).is_none_or(|number| digits.are_within(number));
                Some(())
            });
            // Printing reports a missing value.
            is_found || visited.is_err()
        }
        _ => true,
    }
}

/// A literal of decimal digits.
#[derive(Clone, Copy)]
struct Digits {
    value: u64,
    /// Ten to the power of their count.
    modulus: u64,
}

impl Digits {
    fn of(literal: &[u8]) -> Option<Self> {
        if literal.len() < DIGITS_MIN || !literal.iter().all(u8::is_ascii_digit) {
            return None;
        }
        let modulus = 10u64.checked_pow(literal.len() as u32)?;
        Some(Self { value: str::from_utf8(literal).ok()?.parse().ok()?, modulus })
    }

    /// Returns whether `number` has these digits in a row, if it is written with any number of leading zeros.
    #[inline]
    fn are_within(self, mut number: u64) -> bool {
        while number >= self.modulus {
            if number % self.modulus == self.value {
                return true;
            }
            number /= 10;
        }
        while number > self.value {
            number /= 10;
        }
        number == self.value
    }
}

/// An address is printed only if it has the number between the last two dots of `literal`.
fn may_be_within_addresses(literal: &[u8], addresses: &[u64]) -> bool {
    let mut parts = literal.rsplit(|&byte| byte == b'.').skip(1);
    let Some((inner, _)) = parts.next().zip(parts.next()) else { return true };
    let Some(octet) = str::from_utf8(inner).ok().and_then(|inner| inner.parse::<u8>().ok()) else { return false };
    let has_octet = |address: &u64| (address >> 8) as u8 == octet || (address >> 16) as u8 == octet;
    let candidates: Vec<u64> = addresses.iter().copied().filter(has_octet).collect();
    let is_within =
        |&address: &u64| memmem::find(Ipv4Addr::from(address as u32).to_string().as_bytes(), literal).is_some();
    candidates.len() * CANDIDATES_PART > addresses.len() || candidates.iter().any(is_within)
}

/// Searches identifiers that are `packed` with two digits in a byte, and without the hyphens of UUIDs.
fn may_be_within_identifiers(literal: &[u8], packed: &[u8]) -> bool {
    let digits = literal.iter().filter(|&&byte| byte != b'-').map(|&byte| ids::digit_value(byte));
    let Some(digits) = digits.collect::<Option<Vec<u8>>>() else { return false };
    if digits.len() < DIGITS_MIN {
        return true;
    }
    let digit_at = |at: usize| packed.get(at / 2).map(|byte| if at.is_multiple_of(2) { byte >> 4 } else { byte & 15 });
    let begins_at = |start: usize| (start..).zip(&digits).all(|(at, &digit)| digit_at(at) == Some(digit));
    // The literal begins with a whole byte, or one digit before that.
    [0, 1].into_iter().any(|skipped| {
        let whole: Vec<u8> = digits[skipped..].as_chunks().0.iter().map(|&[high, low]| high << 4 | low).collect();
        let finder = Finder::new(&whole);
        // Occurrences may overlap.
        let next = |from: usize| Some(from + finder.find(&packed[from..])?);
        let mut found = std::iter::successors(next(0), |at| next(at + 1));
        found.any(|at| (2 * at).checked_sub(skipped).is_some_and(begins_at))
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::{columns::encoding::TimeFormat, encoding::buffer::OutputBuffer};

    const TIMESTAMP: i64 = 1_798_686_046_012_345_600;

    fn instant(text: &str) -> LoadedColumn {
        let (format, _) = TimeFormat::of(text.as_bytes(), TIMESTAMP).unwrap();
        let stored = format.to_stored(format.read(text.as_bytes()).unwrap(), TIMESTAMP);
        LoadedColumn::Instants { format, differences: vec![stored] }
    }

    fn identifier(kind: u8, text: &str) -> LoadedColumn {
        let mut digits = Vec::new();
        ids::pack_one(text.as_bytes(), kind, &mut digits);
        LoadedColumn::Identifiers { kind, digits: digits.into() }
    }

    fn address(text: &str) -> LoadedColumn {
        let mut addresses = vec![0; CANDIDATES_PART];
        addresses[0] = text.parse::<Ipv4Addr>().unwrap().to_bits().into();
        LoadedColumn::Addresses(addresses)
    }

    fn may_have(values: &LoadedColumn, literal: &[u8]) -> bool {
        let selection = Selection::of(vec![TIMESTAMP], std::slice::from_ref(&(0..1)));
        may_be_within(literal, values, &selection, || &Cells::All)
    }

    #[test]
    fn every_part_of_a_value_is_found_and_other_literals_are_ruled_out() {
        // A column, and literals that its first value lacks.
        let cases: [(LoadedColumn, &[&str]); 13] = [
            (address("10.21.3.145"), &["10.21.3.146", "10.22.3.145", "21.03.1", "1..1", "2.256.1"]),
            (address("192.168.168.1"), &["192.168.1.1"]),
            (identifier(8, "884dff0d99238108"), &["984dff", "884dfe", "381080", "0884df", "884DFF"]),
            (identifier(ids::UUID, "9b1e94b0-d35a-4f68-b2e0-7a9c51d8f346"), &["4b0-d35b"]),
            (LoadedColumn::Numbers { fraction: 0, numbers: vec![u64::MAX] }, &["18447", "516150"]),
            (LoadedColumn::Numbers { fraction: 9, numbers: vec![1200] }, &["00013", "12000"]),
            (LoadedColumn::Padded { width: 12, numbers: vec![907_001] }, &["09071"]),
            (instant("2026-12-31T03:00:46.001234"), &["01235", "46001"]),
            (instant("1969-12-31 03:00:46,987654321"), &["12345"]),
            (instant("31/Dec/2026:03:00:46"), &["20260"]),
            (instant("03:00:46.012345"), &["123456"]),
            (instant("1798686046012"), &["460123"]),
            (instant("2026-12-31703:00:46"), &[]),
        ];
        for (values, absent) in cases {
            let mut text = OutputBuffer::new(64);
            values.write(0, TIMESTAMP, &[], &mut text).unwrap();
            for part in (1..=text.len()).flat_map(|len| text.bytes().windows(len)) {
                assert!(may_have(&values, part), "{} in {values:?}", part.escape_ascii());
            }
            for literal in absent {
                assert!(!may_have(&values, literal.as_bytes()), "{literal} in {values:?}");
            }
        }
    }

    proptest! {
        #[test]
        fn digits_are_found_as_in_text(number in "[07]{1,19}", literal in "[07]{5,7}") {
            let values = LoadedColumn::Numbers { fraction: 0, numbers: vec![number.parse().unwrap()] };
            prop_assert_eq!(may_have(&values, literal.as_bytes()), format!("{number:0>30}").contains(&literal));
        }

        #[test]
        fn packed_digits_are_found_as_in_text(id in "[0f]{32}", literal in "[0f]{5,8}") {
            prop_assert_eq!(may_have(&identifier(16, &id), literal.as_bytes()), id.contains(&literal));
        }
    }
}
