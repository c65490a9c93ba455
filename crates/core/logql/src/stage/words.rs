//! Searches for the ends of short words, eight bytes at a time.
//!
//! Keys and values in log lines are only a few bytes long, so calling a vectorised search costs more than the search
//! itself. The bit tricks here give false positives only above a true hit, so the lowest hit is always correct.

const ONES: u64 = 0x0101_0101_0101_0101;
const HIGHS: u64 = 0x8080_8080_8080_8080;

/// Loads eight bytes at `at`, padded with `filler` past the end.
#[inline(always)]
fn word(bytes: &[u8], at: usize, filler: u8) -> u64 {
    if let Some(chunk) = bytes.get(at..).and_then(<[u8]>::first_chunk) {
        return u64::from_le_bytes(*chunk);
    }
    let (filler, rest) = (ONES * u64::from(filler), bytes.len().saturating_sub(at) as u32);
    match bytes.last_chunk() {
        _ if rest == 0 => filler,
        // The remaining bytes are the upper bytes of the last eight.
        Some(last) => (u64::from_le_bytes(*last) >> (64 - 8 * rest)) | (filler << (8 * rest)),
        None => bytes[at..].iter().rfold(filler, |word, byte| (word << 8) | u64::from(*byte)),
    }
}

/// Sets the high bit of each byte equal to `byte`. Exact up to the lowest hit.
#[inline(always)]
fn equal(word: u64, byte: u8) -> u64 {
    below(word ^ (ONES * u64::from(byte)), 1)
}

/// Sets the high bit of each byte below `bound`, which must be at most 128. Exact up to the lowest hit.
#[inline(always)]
fn below(word: u64, bound: u8) -> u64 {
    word.wrapping_sub(ONES * u64::from(bound)) & !word & HIGHS
}

/// Returns the position of the first `"` or `\` at or after `at`.
#[inline]
pub(super) fn quote_or_backslash(bytes: &[u8], at: usize) -> Option<usize> {
    /// Length beyond which a vectorised search pays off.
    const SHORT: usize = 40;
    let short = at + SHORT;
    let mut at = at;
    while at < short {
        let word = word(bytes, at, 0);
        let hits = equal(word, b'"') | equal(word, b'\\');
        if hits != 0 {
            return Some(at + hits.trailing_zeros() as usize / 8);
        }
        at += 8;
        if at >= bytes.len() {
            return None;
        }
    }
    memchr::memchr2(b'"', b'\\', &bytes[at..]).map(|found| at + found)
}

/// Returns the position of the first space, control byte, `=` or `"` at or after `at`, or the end of `bytes`.
#[inline]
pub(super) fn end_of_logfmt_word(bytes: &[u8], at: usize) -> usize {
    let mut at = at;
    loop {
        let word = word(bytes, at, b' ');
        let hits = below(word, b' ' + 1) | equal(word, b'=') | equal(word, b'"');
        if hits != 0 {
            return (at + hits.trailing_zeros() as usize / 8).min(bytes.len());
        }
        at += 8;
    }
}

/// Returns the position of the first whitespace, comma or closing bracket at or after `at`, or the end of `bytes`.
#[inline]
pub(super) fn end_of_json_word(bytes: &[u8], at: usize) -> usize {
    let mut at = at;
    loop {
        let word = word(bytes, at, b' ');
        // The only byte below a comma in a number is `+`, so false hits are rare. The match below skips them.
        let hits = below(word, b',' + 1) | equal(word, b'}') | equal(word, b']');
        if hits == 0 {
            at += 8;
            continue;
        }
        at += hits.trailing_zeros() as usize / 8;
        match bytes.get(at) {
            Some(b',' | b'}' | b']' | b' ' | b'\t' | b'\n' | b'\r') => return at,
            Some(_) => at += 1,
            None => return bytes.len(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn same_as_byte_by_byte() {
        let bytes: Vec<u8> = (0..600u32).map(|i| (i.wrapping_mul(2_654_435_761) >> 13) as u8).collect();
        let few: Vec<u8> =
            bytes.iter().map(|b| if *b < 8 { b"\"\\= \t\x00=\""[*b as usize] } else { *b | 0x41 }).collect();
        for bytes in [&bytes, &few] {
            for start in 0..bytes.len() {
                for end in (start..bytes.len()).step_by(7) {
                    let text = &bytes[..end];
                    let quote = |b: &u8| *b == b'"' || *b == b'\\';
                    let expect = text[start..].iter().position(quote).map(|i| start + i);
                    assert_eq!(quote_or_backslash(text, start), expect, "{start}..{end}");
                    let ends = |b: &u8| *b <= b' ' || *b == b'=' || *b == b'"';
                    let expect = text[start..].iter().position(ends).map_or(end, |i| start + i);
                    assert_eq!(end_of_logfmt_word(text, start), expect, "{start}..{end}");
                    let ends = |b: &u8| b",}] \t\n\r".contains(b);
                    let expect = text[start..].iter().position(ends).map_or(end, |i| start + i);
                    assert_eq!(end_of_json_word(text, start), expect, "{start}..{end}");
                }
            }
        }
    }
}
