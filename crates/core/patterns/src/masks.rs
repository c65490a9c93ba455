//! *Masked* lines, in which every number, date and identifier is the same value. Comparisons read lines in this form.
//!
//! A line and its [skeleton](crate::Skeletons) have the same masked form, so nothing that is derived from it depends on how
//! lines are stored. And no pattern gets a number that happens to be constant in one range, which would make it new.

use std::{collections::HashMap, ops::Range};

use rapidhash::fast::RandomState;
use skald_model::masks::{self, BLOCK};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::{
    Example, Line, dates,
    examples::LEVEL_CHARS_MAX,
    tokens::{Kind, Token, first_token, is_in_word},
};

/// Stands for a value. It has so many digits that it is always a gap.
const MASK: &[u8] = b"0000";

/// So many hexadecimal letters in a row are an identifier. `feedback` has seven.
const IDENTIFIER_LETTERS_MIN: usize = 8;

/// The distinct masked lines among some lines, with their counts.
#[derive(Debug, Default)]
pub struct MaskedLines {
    lines: HashMap<u64, Example, RandomState>,
    bytes: usize,
    buffer: Vec<u8>,
}

impl MaskedLines {
    /// Adds a line of a sample in which each stands for `scale` lines.
    pub fn add(&mut self, line: Line<'_>, scale: f64) {
        mask(line.text, &mut self.buffer);
        let hash = xxh3_64_with_seed(&self.buffer, xxh3_64(line.group.as_bytes()));
        let masked = self.lines.entry(hash).or_insert_with(|| {
            self.bytes += self.buffer.len() + 2 * size_of::<Example>();
            let level = line.group.chars().take(LEVEL_CHARS_MAX).collect();
            Example { text: self.buffer.clone(), level, count: 0, weight: 0, priority: hash }
        });
        masked.count = masked.count.saturating_add(line.count);
        masked.weight += (f64::from(line.count) * scale).round() as u64;
    }

    /// The memory that the lines take.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Removes and returns the lines, the most frequent first. The order of their arrival has no effect.
    pub fn take(&mut self) -> Vec<Example> {
        let mut lines = Vec::from_iter(std::mem::take(self).lines.into_values());
        lines.sort_unstable_by_key(|line| (std::cmp::Reverse(line.count), line.priority));
        lines
    }
}

/// Returns all tokens of a line, however many. A colour code is one sign, so that the word after it has no digits.
pub(crate) fn all_tokens(mut rest: &[u8]) -> impl Iterator<Item = Token<'_>> {
    std::iter::from_fn(
        #[inline(always)]
        move || {
            let token = match colour_code(rest) {
                Some(text) => Token { text, kind: Kind::Sign, varies: false },
                None => first_token(rest)?,
            };
            rest = &rest[token.text.len()..];
            Some(token)
        },
    )
}

fn colour_code(text: &[u8]) -> Option<&[u8]> {
    let code = text.strip_prefix(b"\x1b[")?;
    let len = code.iter().take_while(|byte| matches!(byte, b'0'..=b'9' | b';')).count();
    (code.get(len) == Some(&b'm')).then(|| &text[..len + 3])
}

/// Returns true only if one of [`all_tokens`] starts `at` this byte of `line`, so that those before it need not be read.
pub(crate) fn starts_token(line: &[u8], at: usize) -> bool {
    let Some(&[last, next]) = line.get(at.wrapping_sub(1)..=at) else { return false };
    let may_go_on = is_in_word(last) || matches!(last, b':' | b';' | b'[' | 0x1b);
    !may_go_on && !next.is_ascii_whitespace()
}

fn mask(line: &[u8], out: &mut Vec<u8>) {
    out.clear();
    // The end of the last value. And the start in `out` of the values that have only separators between them, and whether
    // one of these is a time of day or an address.
    let (mut done, mut run) = (0, None);
    // The colons between the last values that only colons join. A time has two, and so has an IPv6 or MAC address.
    let mut colons = 0;
    each_value(
        line,
        #[inline(always)]
        |value| {
            let between = &line[done..value.start];
            done = value.end;
            out.extend_from_slice(between);
            let is_separator = |byte: &u8| matches!(byte, b'/' | b',' | b':' | b'+') || byte.is_ascii_whitespace();
            run = run.filter(|_| between.iter().all(is_separator));
            let follows_colon = run.is_some() && matches!(between, b":" | b"::");
            colons = if follows_colon { colons + between.len() } else { 0 };
            let (start, has_time) = run.get_or_insert((out.len(), false));
            *has_time = *has_time || colons >= 2;
            if *has_time {
                // A skeleton has one value for a date with its time.
                out.truncate(*start);
            } else if follows_colon {
                // A port, or the digits of a checksum, belong to the value before the colon.
                out.truncate(out.len() - MASK.len() - 1);
            }
            out.extend_from_slice(MASK);
        },
    );
    out.extend_from_slice(&line[done..]);
}

/// Calls `visit` with the position of each value, or of its parts between colons. A comparison spends much of its time
/// here, so words are found a block at a time, and only those that may be values are looked at.
fn each_value(line: &[u8], mut visit: impl FnMut(Range<usize>)) {
    // The end of the tokens that were read one by one, and the start of the word that reaches into the block.
    let (mut read, mut open_start, mut last_hex) = (0, 0, 0);
    let [mut of_values, mut of_candidates, mut of_unusual] = [WordEnds::default(); 3];
    masks::for_each_block(line, 0, |offset, block| {
        // Colour codes and other scripts have rules of their own.
        let unusual = masks::mask(block, |byte| (byte == 0x1b) | (byte >= 0x80));
        let words = masks::mask(block, is_in_word) | unusual;
        let unusual = of_unusual.next(words, unusual);

        // An identifier may begin in the previous block.
        let hex = masks::mask(block, |byte| (byte | 0x20).wrapping_sub(b'a') < 6);
        let both = u128::from(hex) << BLOCK | u128::from(std::mem::replace(&mut last_hex, hex));
        let identifiers = (masks::all_of(both, IDENTIFIER_LETTERS_MIN) >> (BLOCK + 1 - IDENTIFIER_LETTERS_MIN)) as u64;
        let values = of_values.next(words, masks::mask(block, |byte| byte.is_ascii_digit()) | identifiers);

        // A date begins with a capital, and a group of an address lies next to a colon.
        let capitals = masks::mask(block, |byte| byte.is_ascii_uppercase()) & !(words << 1);
        let (colons, colon) = (masks::mask(block, |byte| byte == b':'), |at| u64::from(line.get(at) == Some(&b':')));
        let by_colon = colons << 1 | colons >> 1 | colon(offset.wrapping_sub(1)) | colon(offset + BLOCK) << (BLOCK - 1);
        let mut ends = values | unusual | of_candidates.next(words, capitals | words & by_colon);

        // The start of the word before `bit`, or before the next block for 0.
        let start_before = |bit: u64| match (!words & bit.wrapping_sub(1)).checked_ilog2() {
            Some(separator) => offset + separator as usize + 1,
            None => open_start,
        };
        while ends != 0 {
            let bit = ends.isolate_lowest_one();
            let word = start_before(bit)..offset + ends.trailing_zeros() as usize;
            ends ^= bit;
            if word.end <= read {
                continue;
            }
            if unusual & bit != 0 {
                read = each_value_by_tokens(line, word.start, &mut visit);
            } else if values & bit != 0 || is_date_or_address(line, word.clone()) {
                visit(word);
            }
        }
        open_start = start_before(0);
    });
}

/// Does the same for the words and colour codes that follow each other from `at`, and returns their end.
#[cold]
fn each_value_by_tokens(line: &[u8], mut at: usize, visit: &mut impl FnMut(Range<usize>)) -> usize {
    for token in all_tokens(&line[at..]).take_while(|token| is_in_word(token.text[0]) || token.text[0] == 0x1b) {
        let mut start = at;
        at += token.text.len();
        if is_value(&token, line, at) {
            for part in token.text.split(|&byte| byte == b':') {
                visit(start..start + part.len());
                start += part.len() + 1;
            }
        }
    }
    at
}

/// Finds the ends of the words that have a marked byte, in one block after the other.
#[derive(Clone, Copy, Default)]
struct WordEnds {
    /// True if such a word reaches into the next block.
    carry: bool,
}

impl WordEnds {
    /// Returns the bits that follow those words. Adding a `marked` bit to `words` carries to the end of its word.
    fn next(&mut self, words: u64, marked: u64) -> u64 {
        let sum;
        (sum, self.carry) = words.carrying_add(marked, self.carry);
        sum & !words
    }
}

/// Returns whether the `token` that ends at `end` of `line` is a value.
fn is_value(token: &Token<'_>, line: &[u8], end: usize) -> bool {
    let Token { text, kind, varies } = *token;
    let is_identifier = || text.split(|byte| !byte.is_ascii_hexdigit()).any(|run| run.len() >= IDENTIFIER_LETTERS_MIN);
    match kind {
        Kind::Value => true,
        Kind::Word => {
            is_identifier()
                || is_date_or_address(line, end - text.len()..end)
                || varies && str::from_utf8(text).is_err()
        }
        Kind::Space | Kind::Sign => false,
    }
}

fn is_date_or_address(line: &[u8], word: Range<usize>) -> bool {
    dates::is_word(&line[word.clone()]) || is_in_address(line, word)
}

/// Returns whether colons join the `word` of `line` to two more hexadecimal groups, as in an IPv6 or MAC address.
fn is_in_address(line: &[u8], word: Range<usize>) -> bool {
    let (before, text, after) = (&line[..word.start], &line[word.clone()], &line[word.end..]);
    if !before.ends_with(b":") && !after.starts_with(b":") {
        return false;
    }
    // A name or a full stop may be attached, as in `port-ab:cd:ef.`
    let parts = || text.strip_suffix(b".").unwrap_or(text).split(|byte| matches!(byte, b'-' | b'_'));
    let is_group = |part: &[u8]| (1..=4).contains(&part.len()) && part.iter().all(u8::is_ascii_hexdigit);
    let left = if parts().next().is_some_and(is_group) { groups(before.iter().rev()) } else { 0 };
    let right = if parts().next_back().is_some_and(is_group) { groups(after.iter()) } else { 0 };
    left + right >= 2
}

/// Counts the first few hexadecimal groups of `bytes`. Each follows a colon, and may be empty. A dash may attach a name.
fn groups<'a>(bytes: impl Iterator<Item = &'a u8>) -> usize {
    let (mut count, mut has_dash) = (0usize, false);
    for &byte in bytes {
        match byte {
            b':' if count < 2 => (count, has_dash) = (count + 1, false),
            b'-' | b'_' => has_dash = true,
            _ if byte.is_ascii_hexdigit() || byte == b'.' => {}
            _ if is_in_word(byte) && !has_dash => return count.saturating_sub(1),
            _ => break,
        }
    }
    count
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const LINE: &str =
        r"([a-h]{1,9}|[a-fA-F]{8}|[a-f0-9]{0,2}\.?:|[0-9 \t:;/\[._A-G\x1b-]| |Mon|PM|é|件|\x1b\[[0-9;]{0,3}m){0,90}";

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn no_value_is_passed_over(line in LINE) {
            let (line, mut found) = (line.as_bytes(), Vec::new());
            each_value(line, |value| found.push(&line[value]));
            let mut end = 0;
            let values = all_tokens(line).filter(|token| {
                end += token.text.len();
                is_value(token, line, end)
            });
            prop_assert_eq!(found, Vec::from_iter(values.flat_map(|token| token.text.split(|&byte| byte == b':'))));
        }

        #[test]
        fn reading_may_begin_where_a_token_starts(line in LINE) {
            let (line, mut start) = (line.as_bytes(), 0);
            for token in all_tokens(line) {
                prop_assert!((start + 1..start + token.text.len()).all(|at| !starts_token(line, at)));
                start += token.text.len();
            }
        }

        #[test]
        fn an_address_is_one_value(
            start in "[ x]{0,70} ",
            address in "([0-9a-f]{2}:){5}[a-f]{2}|([A-F1]{2}:){5}[A-F1]{2}|([a-f1]{1,4}:){7}[a-f1]{1,4}|([a-f1]{1,4}:){1,3}(:[a-f1]{1,4}){1,3}",
        ) {
            for (form, expect) in [("for % expired", "for # expired"), ("7 % 8", "#"), ("mac:%: x", "mac:#: x"), ("port-%.", "#"), ("[%]:80", "[#]:#")] {
                let mut masked = Vec::new();
                mask((start.clone() + &form.replace('%', &address)).as_bytes(), &mut masked);
                prop_assert_eq!(str::from_utf8(&masked).unwrap().replace("0000", "#"), start.clone() + expect);
            }
        }
    }

    #[test]
    fn a_line_and_its_skeleton_have_one_masked_form() {
        let table: [(&[u8], &str, &str); 11] = [
            (b"for 1a:cc:ce:07:af:12 expired", "for 1a:cc:ce:07:af:0000 expired", "for # expired"),
            (b"peer fe80::abcd:17 reset", "peer fe80::abcd:0000 reset", "peer # reset"),
            (b"Cache::add dead:5 io.cc:17:3", "Cache::add dead:0000 io.cc:0000:0000", "Cache::add dead:# io.cc:#"),
            (b"db1 took 5.2ms, 200 17", "db0000 took 0000ms, 200 0000", "# took #, # #"),
            (b"[10/Oct/2000:13:55:36 -0700] GET", "[00:00:00 -0700] GET", "[#] GET"),
            (b"2025-06-10 21:03:41,065 [main] 7", "00:00:00 [main] 7", "# [main] #"),
            (b"Dec  9 06:55:46 sshd: bye", "Nov 30 00:00:00 sshd: bye", "# sshd: bye"),
            (b"sha256:ab12 sha256:12ab", "sha256:0000 sha256:0000", "# #"),
            (b"feedback on abcdefabcdefabcd, Monday", "feedback on 0000, Friday", "feedback on #, #"),
            (b"\x1b[31mERROR\x1b[0m 7", "\x1b[31mERROR\x1b[0m 0000", "\x1b[31mERROR\x1b[0m #"),
            (b"bad \xff byte", "bad 0000 byte", "bad # byte"),
        ];
        for (line, skeleton, expect) in table {
            for text in [line, skeleton.as_bytes()] {
                let mut masked = Vec::new();
                mask(text, &mut masked);
                assert_eq!(str::from_utf8(&masked).unwrap().replace("0000", "#"), expect);
            }
        }
    }
}
