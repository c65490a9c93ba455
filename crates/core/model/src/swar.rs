//! Searches that test eight bytes at a time in a `u64` ("SIMD within a register").
//!
//! Most keys and values in log lines are so short that a call of `memchr` costs more than the search itself.
//!
//! A test takes a little-endian word and flags bytes by setting their high bit. A borrow can also flag bytes after a
//! true match, so only the first flag is reliable. Tests are combined with `|`.

/// Bytes per word.
const WORD: usize = 8;

/// Number of words after which a call of `memchr` pays off.
const SHORT_WORDS: usize = 5;

/// Returns a word with `byte` in every position.
#[inline(always)]
pub const fn splat(byte: u8) -> u64 {
    u64::from_le_bytes([byte; WORD])
}

/// Flags the bytes below `bound`, which must be at most 128.
#[inline(always)]
pub const fn below(word: u64, bound: u8) -> u64 {
    word.wrapping_sub(splat(bound)) & !word & splat(0x80)
}

/// Flags the bytes that equal `byte`.
#[inline(always)]
pub const fn equal(word: u64, byte: u8) -> u64 {
    below(word ^ splat(byte), 1)
}

/// Returns the offset of the first byte from `start` that `test` flags, or else the length of `bytes`.
#[inline(always)]
pub fn find(bytes: &[u8], start: usize, test: impl Fn(u64) -> u64) -> usize {
    let mut at = start;
    while let Some(word) = word_at(bytes, at) {
        let flags = test(word);
        if flags != 0 {
            return at + first_flagged(flags);
        }
        at += WORD;
    }
    find_in_suffix(bytes, at, test)
}

/// Like [`find`], for a byte that may be far away. After a few words, `search` looks for it in the remaining bytes.
#[inline(always)]
pub(crate) fn find_far(
    bytes: &[u8],
    start: usize,
    test: impl Fn(u64) -> u64,
    search: impl Fn(&[u8]) -> Option<usize>,
) -> usize {
    let mut at = start;
    for _ in 0..SHORT_WORDS {
        let Some(word) = word_at(bytes, at) else { return find_in_suffix(bytes, at, test) };
        let flags = test(word);
        if flags != 0 {
            return at + first_flagged(flags);
        }
        at += WORD;
    }
    search(&bytes[at..]).map_or(bytes.len(), |found| at + found)
}

#[inline(always)]
fn word_at(bytes: &[u8], at: usize) -> Option<u64> {
    Some(u64::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}

/// Returns the position of the first flagged byte, or 8 if there is none.
#[inline(always)]
fn first_flagged(flags: u64) -> usize {
    flags.trailing_zeros() as usize / 8
}

/// Like [`find`], where less than a word remains.
#[inline(always)]
fn find_in_suffix(bytes: &[u8], at: usize, test: impl Fn(u64) -> u64) -> usize {
    if at >= bytes.len() {
        return bytes.len();
    }
    let word = match bytes.last_chunk() {
        // The suffix is the upper part of the last eight bytes.
        Some(last) => u64::from_le_bytes(*last) >> (8 * (at + WORD - bytes.len())),
        None => bytes[at..].iter().rfold(0, |word, &byte| word << 8 | u64::from(byte)),
    };
    // The test may flag the zeros that pad the word.
    bytes.len().min(at + first_flagged(test(word)))
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn searches_agree_with_a_loop_over_bytes(
            bytes in prop::collection::vec(any::<u8>(), 0..100),
            wanted: u8,
            bound in prop_oneof![0..4u8, 0..=128u8],
        ) {
            let test = |word| equal(word, wanted) | below(word, bound);
            let search = |rest: &[u8]| rest.iter().position(|&byte| byte == wanted || byte < bound);
            for start in 0..bytes.len() + 3 {
                let expect = bytes.get(start..).and_then(search).map_or(bytes.len(), |found| start + found);
                prop_assert_eq!(find(&bytes, start, test), expect);
                prop_assert_eq!(find_far(&bytes, start, test, search), expect);
            }
        }
    }
}
