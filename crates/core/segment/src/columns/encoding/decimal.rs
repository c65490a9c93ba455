//! Prints numbers as decimals.

use crate::encoding::buffer::OutputBuffer;

/// The first number with more than eight digits.
const EIGHT_DIGITS: u64 = 100_000_000;
const ZEROS: u64 = u64::from_le_bytes([b'0'; 8]);

/// Prints `number` with its last `fraction` digits (at most 18) after a decimal point.
#[inline(always)]
pub(super) fn decimal(number: u64, fraction: u8, out: &mut OutputBuffer) -> Option<()> {
    if number < EIGHT_DIGITS && fraction < 8 {
        return out.put_with(|room| Some(short_decimal(number, fraction.into(), room.first_chunk_mut()?)));
    }
    if number < EIGHT_DIGITS * EIGHT_DIGITS && fraction == 0 {
        return out.put_with(|room| {
            let len = short_decimal(number / EIGHT_DIGITS, 0, room.first_chunk_mut()?);
            room[len..len + 8].copy_from_slice(&(eight_digits(number % EIGHT_DIGITS) | ZEROS).to_le_bytes());
            Some(len + 8)
        });
    }
    let len = decimal_len(number, fraction);
    // Write the digits in place: copying them right after single-byte writes stalls the processor.
    out.put_with(|room| {
        let text = room.get_mut(..len)?;
        let (whole, after) = text.split_at_mut(len - usize::from(fraction) - usize::from(fraction > 0));
        let mut rest = number;
        if let [point, digits @ ..] = after {
            *point = b'.';
            rest = last_digits(rest, digits);
        }
        last_digits(rest, whole);
        Some(len)
    })
}

/// Fast path of [`decimal`] for up to eight digits, with no branch on their count. Returns the length.
#[inline(always)]
fn short_decimal(number: u64, fraction: usize, room: &mut [u8; 16]) -> usize {
    debug_assert!(number < EIGHT_DIGITS && fraction < 8);
    let digits = eight_digits(number);
    let zeros = (digits.trailing_zeros() as usize / 8).min(7 - fraction);
    let text = digits | ZEROS;
    room[..8].copy_from_slice(&(text >> (zeros * 8)).to_le_bytes());
    if fraction == 0 {
        return 8 - zeros;
    }
    let after = text >> ((8 - fraction) * 8) << 8 | u64::from(b'.');
    room[8 - fraction - zeros..][..8].copy_from_slice(&after.to_le_bytes());
    9 - zeros
}

/// Returns the eight digits of `number`, one per byte, with the first in the lowest byte.
#[inline(always)]
fn eight_digits(number: u64) -> u64 {
    // Divide both halves of the word at once, then quarters, then eighths.
    let fours = (number / 10_000) | (number % 10_000) << 32;
    let hundreds = (fours * 10_486) >> 20 & 0x0000_007f_0000_007f;
    let pairs = hundreds | (fours - hundreds * 100) << 16;
    let tens = (pairs * 103) >> 10 & 0x000f_000f_000f_000f;
    tens | (pairs - tens * 10) << 8
}

/// Parses a number of at most 19 digits.
#[inline(always)]
pub(super) fn parse_digits(text: &[u8]) -> Option<u64> {
    debug_assert!(text.len() <= 19, "more digits could overflow");
    let (eights, rest) = text.as_chunks();
    let number = eights.iter().try_fold(0, |number, eight| Some(number * EIGHT_DIGITS + parse_eight(*eight)?))?;
    rest.iter().try_fold(number, |number, byte| {
        let digit = byte.wrapping_sub(b'0');
        (digit < 10).then(|| number * 10 + u64::from(digit))
    })
}

/// Parses eight digits at once.
#[inline(always)]
fn parse_eight(text: [u8; 8]) -> Option<u64> {
    let digits = u64::from_le_bytes(text) ^ ZEROS;
    // Adding 118 sets the highest bit of a byte above 9.
    if (digits | digits.wrapping_add(0x7676_7676_7676_7676)) & 0x8080_8080_8080_8080 != 0 {
        return None;
    }
    let pairs = (digits * 10 + (digits >> 8)) & 0x00ff_00ff_00ff_00ff;
    let fours = (pairs * 100 + (pairs >> 16)) & 0x0000_ffff_0000_ffff;
    Some((fours & 0xffff) * 10_000 + (fours >> 32))
}

/// Returns the length of the output of [`decimal`].
#[inline(always)]
pub(super) fn decimal_len(number: u64, fraction: u8) -> usize {
    (number.checked_ilog10().unwrap_or(0) as usize).max(fraction.into()) + 1 + usize::from(fraction > 0)
}

/// Fills `out` with the last digits of `number` and returns the remaining leading digits.
#[inline(always)]
pub(super) fn last_digits(mut number: u64, out: &mut [u8]) -> u64 {
    const PAIRS: [[u8; 2]; 100] = {
        let mut pairs = [[0; 2]; 100];
        let mut value = 0;
        while value < 100 {
            pairs[value] = [b'0' + (value / 10) as u8, b'0' + (value % 10) as u8];
            value += 1;
        }
        pairs
    };
    let (first, pairs) = out.as_rchunks_mut();
    for pair in pairs.iter_mut().rev() {
        *pair = PAIRS[(number % 100) as usize];
        number /= 100;
    }
    if let [first] = first {
        *first = b'0' + (number % 10) as u8;
        number /= 10;
    }
    number
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn digits_are_parsed_and_no_other_byte(text in "[0-9]{1,19}", at: prop::sample::Index) {
            prop_assert_eq!(parse_digits(text.as_bytes()), text.parse().ok());
            let (at, mut text) = (at.index(text.len()), text.into_bytes());
            for byte in (0..=u8::MAX).filter(|byte| !byte.is_ascii_digit()) {
                text[at] = byte;
                prop_assert_eq!(parse_digits(&text), None);
            }
        }

        #[test]
        fn decimals_are_written_as_the_standard_library_writes_them(seed: u64, fraction in 0..=18u8) {
            let powers = (0..19).flat_map(|power| [10u64.pow(power) - 1, 10u64.pow(power)]);
            for number in (0..64).map(|bits| seed >> bits).chain(powers) {
                let mut expect = format!("{number:0width$}", width = usize::from(fraction) + 1);
                if fraction > 0 {
                    expect.insert(expect.len() - usize::from(fraction), '.');
                }
                let mut out = OutputBuffer::new(expect.len());
                decimal(number, fraction, &mut out).unwrap();
                prop_assert_eq!(out.bytes(), expect.as_bytes());
            }
        }
    }
}
