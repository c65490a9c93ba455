//! The reference definition of the keys of a text. `scan` computes the same keys for whole pages.
//!
//! Take the text `user=kim42 id=7f3a9c21d4`:
//!
//! - A *word gram* is four bytes without a digit, such as `user`, `ser=` and `=kim`. Each gives a key.
//! - A *window* is eight bytes of an identifier: `7f3a9c21`, `f3a9c21d` and `3a9c21d4`. The first window has the
//!   *identifier grams* `7f3a9c`, `f3a9c2` and `3a9c21`, and only one of the three gives a key. The window's own bytes choose
//!   that gram, so a search for a part of the identifier makes the same choice.
//! - `kim42` is shorter than a window. Its *short grams* `kim4` and `im42` give keys instead.

use std::ops::RangeInclusive;

/// Bits of a word key. A page has a few thousand keys, and few of them should collide.
pub(super) const WORD_KEY_BITS: u32 = 18;
/// Bits of an identifier key. A page has up to 100 000 keys, so with 22 bits one absent key in 40 would collide.
pub(super) const ID_KEY_BITS: u32 = 24;
/// Bytes of a word gram.
pub(super) const WORD_BYTES: usize = 4;
/// Bytes of an identifier gram, and of an anchored number including the byte before it.
pub(super) const ID_BYTES: usize = 6;
/// Bytes of a window. One of its three identifier grams becomes a key.
pub(super) const WINDOW_BYTES: usize = 8;
/// Number of digits after a dot that count as a fraction.
pub(super) const FRACTION_DIGITS: usize = 4;
/// Digits of an anchored number.
pub(super) const NUMBER_DIGITS: usize = 5;
/// The gram chosen for a window, indexed by the position of its smallest byte pair.
///
/// Neighbouring windows usually choose the same gram, and otherwise usually skip one. The closer the distance between
/// chosen grams is to two, the more selective an identifier of a given length is for its number of keys. Found by
/// trying all such tables on random digits.
pub(super) const GRAM_OF_PAIR: [u16; WINDOW_BYTES - 1] = [0, 1, 2, 0, 1, 0, 1];
/// Multiplier that puts byte pairs in a pseudo-random order.
pub(super) const PAIR_FACTOR: u16 = 0x9e35;
/// An anchored number yields two keys. It is a single gram, and one bit would not be selective enough.
pub(super) const NUMBER_KINDS: [u64; 2] = [1, 2];

/// Values such as `123456` and `kim42` are shorter than a window, so they get keys of their own. These are the lengths
/// of their grams.
pub(super) const SHORT_DIGITS: usize = 6;
pub(super) const SHORT_NAME_BYTES: usize = 4;
/// Digits of each number in an IPv4 address, and bytes of its longest gram.
const OCTET_DIGITS: usize = 3;
pub(super) const ADDRESS_BYTES_MAX: usize = 1 + 3 * (1 + OCTET_DIGITS);

/// A kind of gram that makes short values searchable. A search has only one or two of these, so each gives several keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Short {
    /// Six digits.
    Number,
    /// Four letters and digits, among which are a digit and a letter from `g` to `z`.
    Name,
    /// The part of an IPv4 address that every longer one shares: `3.0.113.4` of `203.0.113.45`.
    Address,
    /// The same with the second digit of the last number, or with its third. They tell apart the hosts of a network.
    Host,
}

impl Short {
    pub(super) const ALL: [Self; 4] = [Self::Number, Self::Name, Self::Address, Self::Host];

    /// Returns the greatest number of keys for one gram.
    pub(super) const fn keys_max(self) -> u8 {
        match self {
            Self::Number => 5,
            Self::Name => 3,
            Self::Address => 6,
            Self::Host => 4,
        }
    }

    /// Returns the hashes of the grams in the lowercase `text`. All keys of a gram follow from its hash.
    pub(super) fn grams(self, text: &[u8]) -> Vec<u32> {
        match self {
            Self::Number => {
                let numbers = text.windows(SHORT_DIGITS).filter(|window| window.iter().all(u8::is_ascii_digit));
                numbers.map(|window| short_number(six(window))).collect()
            }
            Self::Name => {
                let is_name = |window: &&[u8]| {
                    window.iter().all(u8::is_ascii_alphanumeric) && has(window, b'0'..=b'9') && has(window, b'g'..=b'z')
                };
                text.windows(SHORT_NAME_BYTES).filter(is_name).map(|window| short_name(six(window))).collect()
            }
            Self::Address => (0..text.len()).flat_map(|at| address_grams(&text[at..]).take(1)).collect(),
            Self::Host => (0..text.len()).flat_map(|at| address_grams(&text[at..]).skip(1)).collect(),
        }
    }

    /// Returns the first `count` identifier keys of a `gram`.
    #[inline(always)]
    pub(super) fn keys(gram: u32, count: u8) -> impl Iterator<Item = u32> {
        (0..count).map(move |number| id_key(gram.into(), 8 + u64::from(number)))
    }
}

/// Returns the hash of the [`Short::Number`] that begins eight little-endian `bytes`.
#[inline(always)]
pub(super) fn short_number(bytes: u64) -> u32 {
    id_key(bytes, 3)
}

/// Returns the hash of the [`Short::Name`] that begins eight little-endian `bytes`.
#[inline(always)]
pub(super) fn short_name(bytes: u64) -> u32 {
    id_key(bytes & u64::from(u32::MAX), 4)
}

/// Returns the hash of the [`Short::Address`] that begins `text`, if there is one, and then the hashes of its [`Short::Host`].
#[inline(always)]
pub(super) fn address_grams(text: &[u8]) -> impl Iterator<Item = u32> {
    let digits_at = |at: usize, most: usize| text[at..].iter().take(most).take_while(|it| it.is_ascii_digit()).count();
    let last_start = [1, OCTET_DIGITS, OCTET_DIGITS].into_iter().try_fold(0, |start, most| {
        let end = start + digits_at(start, most);
        (end > start && text.get(end) == Some(&b'.')).then_some(end + 1)
    });
    let (head, last) =
        last_start.map_or((&[][..], &[][..]), |at| (&text[..at], &text[at..][..digits_at(at, OCTET_DIGITS)]));
    // The low four bits tell the digits and the dot apart.
    let append = |packed: u64, byte: &u8| packed << 4 | u64::from(byte & 15);
    last.iter().scan(head.iter().fold(1, append), move |packed, digit| {
        *packed = append(*packed, digit);
        Some((mix(*packed) >> (64 - ID_KEY_BITS)) as u32)
    })
}

/// Mixes `x` so that the upper bits depend on all bits.
#[inline(always)]
pub(super) fn mix(x: u64) -> u64 {
    let x = x.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (x ^ x >> 32).wrapping_mul(0xd6e8_feb8_6659_fd93)
}

/// Returns the key of the four little-endian bytes in `gram`.
#[inline(always)]
pub(super) fn word_key(gram: u32) -> u32 {
    (mix(gram.into()) >> (64 - WORD_KEY_BITS)) as u32
}

/// Returns the key of the first six of eight little-endian bytes. `kind` is 0 for the gram of a window.
#[inline(always)]
pub(super) fn id_key(bytes: u64, kind: u64) -> u32 {
    (mix(bytes << 16 | kind) >> (64 - ID_KEY_BITS)) as u32
}

/// Returns the sort key of a byte pair. The lowest two bits are left free for an entry of [`GRAM_OF_PAIR`].
#[inline(always)]
pub(super) fn pair_order(first: u8, second: u8) -> u16 {
    (u16::from(first) | u16::from(second) << 8).wrapping_mul(PAIR_FACTOR) & !3
}

/// Returns whether a lowercase `byte` may be part of an identifier.
fn is_id(byte: u8) -> bool {
    byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-' || byte == b'.'
}

/// Returns the word keys of the lowercase `text`. Grams whose only letters are `a` to `f` yield no key: such grams
/// occur within and at the ends of identifiers, so every page has them.
pub(super) fn words(text: &[u8]) -> impl Iterator<Item = u32> {
    text.windows(WORD_BYTES)
        .filter(|window| is_word_gram(window))
        .map(|window| word_key(u32::from_le_bytes([window[0], window[1], window[2], window[3]])))
}

fn is_word_gram(window: &[u8]) -> bool {
    !has(window, b'0'..=b'9') && (has(window, b'g'..=b'z') || !has(window, b'a'..=b'f'))
}

fn has(window: &[u8], bytes: RangeInclusive<u8>) -> bool {
    window.iter().any(|byte| bytes.contains(byte))
}

/// Returns the identifier keys of the lowercase `text`. Decimal fractions yield no key: every line has one in its
/// timestamp, and they are not searched for.
pub(super) fn ids(text: &[u8]) -> impl Iterator<Item = u32> {
    text.windows(WINDOW_BYTES)
        .filter(|window| is_id_window(window))
        .map(|window| id_key(six(&window[chosen_gram(window)..]), 0))
}

fn is_id_window(window: &[u8]) -> bool {
    window.iter().all(|&byte| is_id(byte))
        && window.iter().any(u8::is_ascii_digit)
        && !window.windows(1 + FRACTION_DIGITS).any(is_fraction)
}

fn is_fraction(text: &[u8]) -> bool {
    text[0] == b'.' && text[1..].iter().all(u8::is_ascii_digit)
}

/// Returns the offset of the gram that stands for `window`.
fn chosen_gram(window: &[u8]) -> usize {
    let orders = window.windows(2).zip(GRAM_OF_PAIR).map(|(pair, gram)| pair_order(pair[0], pair[1]) | gram);
    usize::from(orders.min().unwrap_or(0) & 3)
}

/// Returns the keys of anchored numbers in the lowercase `text`. An anchored number is five digits after a byte that is
/// not a letter, digit or dot.
pub(super) fn numbers(text: &[u8]) -> impl Iterator<Item = u32> {
    text.windows(1 + NUMBER_DIGITS)
        .filter(|window| is_anchored_number(window))
        .flat_map(|window| NUMBER_KINDS.map(|kind| id_key(six(window), kind)))
}

fn is_anchored_number(window: &[u8]) -> bool {
    !window[0].is_ascii_alphanumeric() && window[0] != b'.' && window[1..].iter().all(u8::is_ascii_digit)
}

fn six(bytes: &[u8]) -> u64 {
    bytes.iter().take(ID_BYTES).rev().fold(0, |all, &byte| all << 8 | u64::from(byte))
}
