//! *Masked* lines, in which every number, date and identifier is the same value. Comparisons read lines in this form.
//!
//! A line and its [skeleton](crate::Skeletons) have the same masked form, so nothing that is derived from it depends on how
//! lines are stored. And no pattern gets a number that happens to be constant in one range, which would make it new.

use std::{collections::HashMap, ops::Range};

use rapidhash::fast::RandomState;
use skald_model::masks;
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
    std::iter::from_fn(move || {
        let code = rest.strip_prefix(b"\x1b[").and_then(|code| {
            let len = code.iter().take_while(|byte| matches!(byte, b'0'..=b'9' | b';')).count();
            (code.get(len) == Some(&b'm')).then(|| Token { text: &rest[..len + 3], kind: Kind::Sign, varies: false })
        });
        let token = code.or_else(|| first_token(rest))?;
        rest = &rest[token.text.len()..];
        Some(token)
    })
}

fn mask(line: &[u8], out: &mut Vec<u8>) {
    out.clear();
    // The end of the last value. And the start in `out` of the values that have only separators between them, and whether
    // one of these is a time of day or an address.
    let (mut done, mut run) = (0, None);
    // The colons in and between the last values that only colons join. A time has two, and so has an IPv6 or MAC address.
    let mut colons = 0;
    each_value(line, |value| {
        let (between, text) = (&line[done..value.start], &line[value.clone()]);
        done = value.end;
        out.extend_from_slice(between);
        run = run.filter(|_| between.iter().all(|byte| byte.is_ascii_whitespace() || b"/,:+".contains(byte)));
        let follows_colon = run.is_some() && matches!(between, b":" | b"::");
        colons = if follows_colon { colons + between.len() } else { 0 };
        colons += text.iter().filter(|&&byte| byte == b':').count();
        let (start, has_time) = run.get_or_insert((out.len(), false));
        *has_time = *has_time || colons >= 2;
        if *has_time {
            // A skeleton has one value for a date with its time.
            out.truncate(*start);
        } else if follows_colon {
            // A colon joins two tokens only if the second begins with a digit, which is chance in an identifier.
            out.truncate(out.len() - MASK.len() - 1);
        }
        out.extend_from_slice(MASK);
    });
    out.extend_from_slice(&line[done..]);
}

/// Calls `visit` with the position of each value. A comparison spends most of its time here, so only the words with a
/// telling byte become tokens.
fn each_value(line: &[u8], mut visit: impl FnMut(Range<usize>)) {
    let mut at = 0usize;
    masks::for_each_block(line, 0, |offset, block| {
        let hex = masks::mask(block, |byte| byte.wrapping_sub(b'a') < 6);
        let is_telling = |byte: u8| byte.is_ascii_digit() | byte.is_ascii_uppercase() | (byte == 0x1b) | (byte >= 0x80);
        // The neighbours of a block's first and last byte may be colons too.
        let colons = masks::mask(block, |byte| byte == b':');
        let by_colon = colons << 1 | colons >> 1 | 1 | 1 << 63;
        // At least half of the letters of an identifier lie in one block.
        let telling = masks::mask(block, is_telling) | (hex & hex >> 1 & hex >> 2 & hex >> 3) | (hex & by_colon);
        loop {
            let left = telling & u64::MAX.unbounded_shl(at.saturating_sub(offset) as u32);
            if left == 0 {
                return;
            }
            let found = offset + left.trailing_zeros() as usize;
            at = found - line[at..found].iter().rev().take_while(|&&byte| is_in_word(byte)).count();
            for token in all_tokens(&line[at..]) {
                at += token.text.len();
                if is_value(&token, line, at) {
                    visit(at - token.text.len()..at);
                }
                if at > found {
                    break;
                }
            }
        }
    });
}

/// Returns whether the `token` that ends at `end` of `line` is a value.
fn is_value(token: &Token<'_>, line: &[u8], end: usize) -> bool {
    let Token { text, kind, varies } = *token;
    let is_identifier = || text.split(|byte| !byte.is_ascii_hexdigit()).any(|run| run.len() >= IDENTIFIER_LETTERS_MIN);
    match kind {
        Kind::Value => true,
        Kind::Word => {
            dates::is_word(text)
                || is_identifier()
                || is_in_address(line, end - text.len()..end)
                || varies && str::from_utf8(text).is_err()
        }
        Kind::Space | Kind::Sign => false,
    }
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

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn no_value_is_passed_over(line in r"([a-h]{1,9}|[a-f]{8}|[a-f]{0,2}:|[0-9 :._A-G-]|Mon|é|件|\x1b\[[0-9;]m){0,60}") {
            let (line, mut found) = (line.as_bytes(), Vec::new());
            each_value(line, |value| found.push(&line[value]));
            let mut end = 0;
            let values = all_tokens(line).filter(|token| {
                end += token.text.len();
                is_value(token, line, end)
            });
            prop_assert_eq!(found, Vec::from_iter(values.map(|token| token.text)));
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
