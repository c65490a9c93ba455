//! Small parsers. Each returns its result with the remaining bytes.

use std::ops::RangeInclusive;

/// Parses a number with as many digits as `lengths` allows.
pub fn number<T: TryFrom<u64>>(input: &[u8], lengths: RangeInclusive<usize>) -> Option<(T, &[u8])> {
    let len = input.iter().take(*lengths.end()).take_while(|byte| byte.is_ascii_digit()).count();
    let (digits, rest) = input.split_at(len);
    let value = digits.iter().fold(0, |value, digit| value * 10 + u64::from(digit - b'0'));
    lengths.contains(&len).then_some((T::try_from(value).ok()?, rest))
}

/// Applies `parse` if it matches, and otherwise consumes nothing.
pub fn optional<'a, T>(input: &'a [u8], parse: impl Fn(&'a [u8]) -> Option<(T, &'a [u8])>) -> (Option<T>, &'a [u8]) {
    parse(input).map_or((None, input), |(value, rest)| (Some(value), rest))
}

/// Limit on the length of a word, which keeps the parsers from reading a whole line.
const WORD_BYTES_MAX: usize = 64;

/// Takes the bytes that `accepts` allows. There must be at least one.
pub(crate) fn word(input: &[u8], accepts: impl Fn(u8) -> bool) -> Option<(&str, &[u8])> {
    let len = input.iter().take(WORD_BYTES_MAX).take_while(|&&byte| accepts(byte)).count();
    let (word, rest) = input.split_at(len);
    Some((str::from_utf8(word).ok().filter(|word| !word.is_empty())?, rest))
}

/// Takes spaces and tabs. There must be at least one.
pub(crate) fn blanks(input: &[u8]) -> Option<&[u8]> {
    word(input, |byte| matches!(byte, b' ' | b'\t')).map(|(_, rest)| rest)
}
