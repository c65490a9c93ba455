//! *Masked* lines, in which every number, date and identifier is the same value. Comparisons read lines in this form.
//!
//! A line and its [skeleton](crate::Skeletons) have the same masked form, so nothing that is derived from it depends on how
//! lines are stored. And no pattern gets a number that happens to be constant in one range, which would make it new.

use std::collections::HashMap;

use rapidhash::fast::RandomState;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::{
    Example, Line, dates,
    examples::LEVEL_CHARS_MAX,
    tokens::{Kind, Token, first_token},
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
    // The start of the last values that have only separators between them, and whether one is a time of day.
    let mut run = None;
    for token in all_tokens(line) {
        if !is_value(&token) {
            run = run.filter(|_| token.kind == Kind::Space || matches!(token.text, b"/" | b"," | b":" | b"+"));
            out.extend_from_slice(token.text);
            continue;
        }
        let (start, has_time) = run.get_or_insert((out.len(), false));
        *has_time = *has_time || token.text.iter().filter(|&&byte| byte == b':').count() >= 2;
        if *has_time {
            // A skeleton has one value for a date with its time.
            out.truncate(*start);
        } else if out[*start..].ends_with(b"0:") {
            // A colon joins two tokens only if the second begins with a digit, which is chance in an identifier.
            out.truncate(out.len() - MASK.len() - 1);
        }
        out.extend_from_slice(MASK);
    }
}

fn is_value(token: &Token<'_>) -> bool {
    let Token { text, kind, varies } = *token;
    let is_identifier = || text.split(|byte| !byte.is_ascii_hexdigit()).any(|run| run.len() >= IDENTIFIER_LETTERS_MIN);
    match kind {
        Kind::Value => true,
        Kind::Word => dates::is_word(text) || is_identifier() || varies && str::from_utf8(text).is_err(),
        Kind::Space | Kind::Sign => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_and_its_skeleton_have_one_masked_form() {
        let table: [(&[u8], &str, &str); 8] = [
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
