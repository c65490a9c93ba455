//! Which keys a stretch of bytes gives: the definition. `scan` computes the same for whole pages.

use std::ops::RangeInclusive;

/// Bits of a word key: a page has some thousand, of which few should collide.
pub(super) const WORD_KEY_BITS: u32 = 18;
/// Bits of an identifier key: a page has up to a hundred thousand, and with 22 bits one of 40 strangers would
/// have the key of another.
pub(super) const ID_KEY_BITS: u32 = 24;
/// Bytes of a word gram.
pub(super) const WORD_BYTES: usize = 4;
/// Bytes of an identifier gram, and of an anchored number with the byte before it.
pub(super) const ID_BYTES: usize = 6;
/// Bytes of a window, of whose three identifier grams one is taken.
pub(super) const WINDOW_BYTES: usize = 8;
/// Digits behind a dot that make a fraction.
pub(super) const FRACTION_DIGITS: usize = 4;
/// Digits of an anchored number.
pub(super) const NUMBER_DIGITS: usize = 5;
/// The gram that a window gives, by the place of its smallest pair of bytes. Neighbouring windows mostly
/// agree, and mostly skip one gram: the nearer the distances are to two, the more an identifier of a given
/// length proves for its keys. Found by trying all such tables on random digits.
pub(super) const GRAM_OF_PAIR: [u16; WINDOW_BYTES - 1] = [0, 1, 2, 0, 1, 0, 1];
/// The factor that puts pairs of bytes into an order that looks random.
pub(super) const PAIR_FACTOR: u16 = 0x9e35;
/// An anchored number gives two keys: it is a single gram, and one bit of proof would be too little.
pub(super) const NUMBER_KINDS: [u64; 2] = [1, 2];

/// Mixes the bits of `x` so that the upper ones depend on all.
#[inline(always)]
pub(super) fn mix(x: u64) -> u64 {
    let x = x.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (x ^ x >> 32).wrapping_mul(0xd6e8_feb8_6659_fd93)
}

/// The key of four bytes, which stand in `gram` in little-endian order.
#[inline(always)]
pub(super) fn word_key(gram: u32) -> u32 {
    (mix(gram.into()) >> (64 - WORD_KEY_BITS)) as u32
}

/// The key of the first six of eight bytes in little-endian order; `kind` is 0 for a gram of a window.
#[inline(always)]
pub(super) fn id_key(bytes: u64, kind: u64) -> u32 {
    (mix(bytes << 16 | kind) >> (64 - ID_KEY_BITS)) as u32
}

/// What pairs of bytes are compared by; the lowest two bits are free for what [`GRAM_OF_PAIR`] says.
#[inline(always)]
pub(super) fn pair_order(first: u8, second: u8) -> u16 {
    (u16::from(first) | u16::from(second) << 8).wrapping_mul(PAIR_FACTOR) & !3
}

/// A byte of an identifier, in lower case.
fn is_id(byte: u8) -> bool {
    byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-' || byte == b'.'
}

/// The word keys of `text`, which is in lower case. Where letters up to `f` stand alone or beside punctuation they
/// give none: identifiers have all of them between their digits and at their ends, on every page.
pub(super) fn words(text: &[u8]) -> impl Iterator<Item = u32> {
    let has = |window: &[u8], bytes: RangeInclusive<u8>| window.iter().any(|b| bytes.contains(b));
    let yields_key =
        move |window: &&[u8]| !has(window, b'0'..=b'9') && (has(window, b'g'..=b'z') || !has(window, b'a'..=b'f'));
    text.windows(WORD_BYTES)
        .filter(yields_key)
        .map(|window| word_key(u32::from_le_bytes([window[0], window[1], window[2], window[3]])))
}

/// The keys of identifiers in `text`, which is in lower case. Fractions of numbers are no identifiers:
/// every line has one in its time, and nobody looks for them.
pub(super) fn ids(text: &[u8]) -> impl Iterator<Item = u32> {
    let fraction = |window: &[u8]| window[0] == b'.' && window[1..].iter().all(u8::is_ascii_digit);
    let yields_key = move |window: &&[u8]| {
        window.iter().all(|&b| is_id(b))
            && window.iter().any(u8::is_ascii_digit)
            && !window.windows(1 + FRACTION_DIGITS).any(fraction)
    };
    let gram = |window: &[u8]| {
        let orders = window.windows(2).zip(GRAM_OF_PAIR).map(|(pair, gram)| pair_order(pair[0], pair[1]) | gram);
        usize::from(orders.min().unwrap_or(0) & 3)
    };
    text.windows(WINDOW_BYTES).filter(yields_key).map(move |window| id_key(six(&window[gram(window)..]), 0))
}

/// The keys of anchored numbers in `text`, which is in lower case: five digits behind a byte that is
/// neither a letter nor a digit nor a dot.
pub(super) fn numbers(text: &[u8]) -> impl Iterator<Item = u32> {
    let anchor = |byte: u8| !byte.is_ascii_alphanumeric() && byte != b'.';
    let yields_key = move |window: &&[u8]| anchor(window[0]) && window[1..].iter().all(u8::is_ascii_digit);
    text.windows(1 + NUMBER_DIGITS)
        .filter(yields_key)
        .flat_map(|window| NUMBER_KINDS.map(|kind| id_key(six(window), kind)))
}

fn six(bytes: &[u8]) -> u64 {
    bytes.iter().take(ID_BYTES).rev().fold(0, |all, &byte| all << 8 | u64::from(byte))
}

/// The parts of a literal that every line containing it contains in the same bytes but for the case of
/// ASCII letters, in lower case. With `any_case` of Unicode these end at `k` and `s`, which U+212A and
/// U+017F also stand for, and at bytes outside ASCII, whose letters have other cases of other bytes.
pub(super) fn certain_parts(literal: &[u8], any_case: bool) -> Vec<Vec<u8>> {
    let lower = literal.to_ascii_lowercase();
    if !any_case {
        return vec![lower];
    }
    let uncertain = |b: &u8| *b == b'k' || *b == b's' || *b >= 0x80;
    lower.split(uncertain).filter(|part| part.len() >= WORD_BYTES).map(<[u8]>::to_vec).collect()
}
