//! Numbers written as decimals.

use crate::joined::Joined;

/// Writes `number` in decimals, the last `fraction` (at most 18) digits behind a point.
#[inline(always)]
pub(super) fn decimal(number: u64, fraction: u8, out: &mut Joined) -> Option<()> {
    let len = decimal_len(number, fraction);
    // Digits are written in place: copying them right after writing them one by one stalls the processor.
    out.put_with(|room| {
        let text = room.get_mut(..len)?;
        let (whole, behind) = text.split_at_mut(len - usize::from(fraction) - usize::from(fraction > 0));
        let mut rest = number;
        if let [point, digits @ ..] = behind {
            *point = b'.';
            rest = last_digits(rest, digits);
        }
        last_digits(rest, whole);
        Some(len)
    })
}

/// The length of what [`decimal`] writes.
#[inline(always)]
pub(super) fn decimal_len(number: u64, fraction: u8) -> usize {
    (number.checked_ilog10().unwrap_or(0) as usize).max(fraction.into()) + 1 + usize::from(fraction > 0)
}

/// Fills `out` with the last digits of `number`, and returns the others.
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
