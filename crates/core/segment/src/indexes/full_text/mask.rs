//! Reduces a line to its masked line.
//!
//! A *word* is a whole run of at least three ASCII letters, one of which is from `g` to `z`. Other runs occur within
//! hexadecimal numbers, and would make every line distinct. So would the words of random tokens, which are set aside.

use std::ops::Range;

use skald_model::masks::{BLOCK, Block, mask};

/// Letters of the shortest word.
pub(super) const WORD_LETTERS_MIN: usize = 3;
/// Ends each entry of a masked line.
pub(super) const END: u8 = b'\n';
/// Stands in an entry for a digit or `_` next to its word, which leaves no word boundary there.
pub(super) const JOINT: u8 = b'_';

/// Shorter tokens have too few forms to be random.
const RANDOM_BYTES_MIN: usize = 8;
/// A random token has a change of the kind of character for each five bytes, and at least three.
const BYTES_PER_CHANGE: usize = 5;
const CHANGES_MIN: usize = 3;
/// Words up to this length are copied in one step.
const COPIED_BYTES: usize = 16;

/// Returns whether `byte` is a letter that hexadecimal numbers lack.
#[inline(always)]
pub(super) fn is_beyond_hex(byte: u8) -> bool {
    (byte | 0x20).wrapping_sub(b'g') <= b'z' - b'g'
}

/// Returns whether every occurrence of `text` is within a word.
pub(super) fn is_within_word(text: &[u8]) -> bool {
    text.len() >= WORD_LETTERS_MIN
        && text.iter().all(u8::is_ascii_alphabetic)
        && text.iter().any(|&byte| is_beyond_hex(byte))
}

/// Returns the entries of a masked line, without their ends.
pub(super) fn entries(masked: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut start = 0;
    memchr::memchr_iter(END, masked).map(move |end| &masked[std::mem::replace(&mut start, end + 1)..end])
}

/// Masks lines, reusing its buffer.
#[derive(Debug, Default)]
pub(super) struct Masker {
    room: Vec<u8>,
}

impl Masker {
    /// Returns the masked line of the `line` within `text`. Calls `random` with each word of a random token.
    ///
    /// The bytes after the line only spare it a copy of its last block.
    pub(super) fn mask(&mut self, text: &[u8], line: Range<usize>, mut random: impl FnMut(&[u8])) -> &[u8] {
        let (text, len) = (&text[line.start..], line.len());
        let line = &text[..len];
        // A word of three letters and the digit after it become six bytes.
        let room_bytes = 2 * len + 2 * COPIED_BYTES;
        if self.room.len() < room_bytes {
            self.room.resize(room_bytes, 0);
        }
        let room = &mut self.room[..];
        let mut filled = 0;
        // The end of the last token with a digit, and whether it is random.
        let mut token = (0, false);
        each_word(text, len, |Range { start, end }| {
            let before = line.get(start.wrapping_sub(1)).copied().unwrap_or(0);
            let after = line.get(end).copied().unwrap_or(0);
            if before.is_ascii_digit() | after.is_ascii_digit() {
                if start >= token.0 {
                    let around = token_around(line, start..end);
                    token = (around.end, is_random(&line[around]));
                }
                if token.1 {
                    return random(&line[start..end]);
                }
            }
            // Without branches, because neighbours and lengths are unpredictable.
            room[filled] = JOINT;
            filled += usize::from(before.is_ascii_digit() | (before == b'_'));
            match text[start..].first_chunk::<COPIED_BYTES>() {
                Some(bytes) if end - start <= COPIED_BYTES => {
                    room[filled..filled + COPIED_BYTES].copy_from_slice(bytes)
                }
                _ => room[filled..filled + end - start].copy_from_slice(&line[start..end]),
            }
            filled += end - start;
            room[filled] = JOINT;
            filled += usize::from(after.is_ascii_digit() | (after == b'_'));
            room[filled] = END;
            filled += 1;
        });
        &self.room[..filled]
    }
}

/// Calls `visit` with the place of each word in the first `len` bytes of `text`.
#[inline(always)]
fn each_word(text: &[u8], len: usize, mut visit: impl FnMut(Range<usize>)) {
    let (mut previous, mut carry) = (0u64, false);
    let mut padded: Block;
    // The end of a word is the byte after it, which may be in a further block.
    for first in (0..len / BLOCK + 1).map(|number| number * BLOCK) {
        let block = match text[first..].first_chunk() {
            Some(block) => block,
            None => {
                padded = [0; BLOCK];
                padded[..len - first].copy_from_slice(&text[first..len]);
                &padded
            }
        };
        let in_line = if len - first >= BLOCK { u64::MAX } else { (1 << (len - first)) - 1 };
        let letters = mask(block, |byte| (byte | 0x20).wrapping_sub(b'a') <= b'z' - b'a') & in_line;
        // Adding a letter to its run carries a bit to the end of the run.
        let (sum, overflows) = letters.overflowing_add(mask(block, is_beyond_hex) & in_line);
        let (sum, carries_on) = sum.overflowing_add(carry.into());
        let window = u128::from(letters) << BLOCK | u128::from(previous);
        let after_three = ((window << 1 & window << 2 & window << WORD_LETTERS_MIN) >> BLOCK) as u64;
        let mut ends = sum & !letters & after_three;
        while ends != 0 {
            let bit = ends.trailing_zeros();
            let end = first + bit as usize;
            let mut word_len = ((window >> bit) as u64).leading_ones() as usize;
            if word_len == BLOCK {
                word_len = text[..end].iter().rev().take_while(|byte| byte.is_ascii_alphabetic()).count();
            }
            visit(end - word_len..end);
            ends &= ends - 1;
        }
        (previous, carry) = (letters, overflows | carries_on);
    }
}

/// Returns the *token* of `word`: the whole run of ASCII letters and digits.
fn token_around(line: &[u8], word: Range<usize>) -> Range<usize> {
    let is_in_token = |byte: &&u8| byte.is_ascii_alphanumeric();
    let before = line[..word.start].iter().rev().take_while(is_in_token).count();
    word.start - before..word.end + line[word.end..].iter().take_while(is_in_token).count()
}

/// Returns whether a token with a digit looks like `x7Q2mB9k4`. A wrong guess costs bytes or time, and changes no answer.
fn is_random(token: &[u8]) -> bool {
    let is_change = |&[a, b]: &[u8; 2]| {
        usize::from((a.is_ascii_digit() != b.is_ascii_digit()) | (a.is_ascii_lowercase() & b.is_ascii_uppercase()))
    };
    token.len() >= RANDOM_BYTES_MIN
        && token.array_windows().map(is_change).sum::<usize>()
            >= CHANGES_MIN.max(token.len().div_ceil(BYTES_PER_CHANGE))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_masked_line_has_the_words_outside_random_tokens() {
        let long = "x".repeat(200);
        let cases = [
            ("sent 512 bytes to db-1", "sent bytes ", ""),
            ("9f3decade07b decade id=4 TimeoutError", "TimeoutError ", ""),
            ("5timeout max_age sha256sum größe", "_timeout max_ _age sha_ _sum ", ""),
            ("req x7Q2timeoutB9k4Zp1w3 end", "req end ", "timeoutB "),
            (&format!("{long}.{long}"), &format!("{long} {long} "), ""),
            ("", "", ""),
        ];
        for (line, masked, random) in cases {
            // The neighbouring lines and the borders of blocks must not matter.
            for (indent, next) in (0..2 * BLOCK).zip(["", "xyz1"].into_iter().cycle()) {
                let text = format!("up1{}{line}{}", " ".repeat(indent), next.repeat(40));
                let (mut masker, mut found) = (Masker::default(), Vec::new());
                let own = masker
                    .mask(text.as_bytes(), 3..3 + indent + line.len(), |word| found.extend([word, b" "].concat()));
                assert_eq!(String::from_utf8_lossy(own).replace('\n', " "), masked, "{line} after {indent}");
                assert_eq!(String::from_utf8_lossy(&found), random);
            }
        }
    }
}
