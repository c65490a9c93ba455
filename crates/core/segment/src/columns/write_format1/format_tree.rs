//! Matches a line against all formats of a page at once.
//!
//! The lines of one program begin alike, so its formats share their first branches, which are matched only once.

use super::layout::TokenKind;
use crate::columns::{
    ending::{Ending, WordKind, word},
    matcher::Literal,
    parse::Found,
};

/// The values that a slot of a format takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Varying {
    /// Any token of one kind.
    Any(TokenKind),
    /// Words with and without digits, such as the names of users.
    Mixed,
}

impl Varying {
    fn ending(self) -> Ending {
        match self {
            // An ending of their own keeps words out of the columns of numbers.
            Self::Any(TokenKind::Plain) => Ending::Token,
            Self::Any(TokenKind::Digits) | Self::Mixed => Ending::Digits,
            Self::Any(TokenKind::Padding) => Ending::OddPhrase,
            Self::Any(TokenKind::Quoted(ending)) => ending,
        }
    }

    /// Returns the end of the value that begins at `start`, or `None` if there is no such value.
    #[inline(always)]
    fn find(self, line: &[u8], start: usize) -> Option<usize> {
        let end = match self {
            Self::Any(TokenKind::Quoted(ending)) => ending.find(line, start)?,
            Self::Any(TokenKind::Padding) => start + line[start..].iter().take_while(|&&byte| byte == b' ').count(),
            _ => match (self, word(line, start)) {
                (Self::Any(TokenKind::Plain) | Self::Mixed, (end, WordKind::Plain)) => end,
                (Self::Any(TokenKind::Digits) | Self::Mixed, (end, WordKind::Digits)) => end,
                _ => return None,
            },
        };
        (end > start).then_some(end)
    }
}

/// The formats that have matched up to some point of a line.
#[derive(Debug, Default)]
pub(super) struct FormatTree {
    branches: Vec<Branch>,
    /// The formats that have no further slot: their remaining text, and their number.
    ends: Vec<(Box<[u8]>, usize)>,
}

/// The formats that go on with the same text and the same kind of slot.
#[derive(Debug)]
struct Branch {
    text: Literal,
    slot: Varying,
    rest: FormatTree,
}

impl FormatTree {
    /// Adds a format: each slot with the text before it, and the `trailer` after the last. Earlier ones are tried first.
    pub(super) fn add(&mut self, number: usize, slots: &[(&[u8], Varying)], trailer: &[u8]) {
        let [(text, slot), further @ ..] = slots else { return self.ends.push((trailer.into(), number)) };
        let known = self.branches.iter().position(|branch| branch.text.bytes() == *text && branch.slot == *slot);
        let at = known.unwrap_or_else(|| {
            self.branches.push(Branch { text: Literal::new(text), slot: *slot, rest: Self::default() });
            self.branches.len() - 1
        });
        self.branches[at].rest.add(number, further, trailer);
    }

    /// Returns the number of the format that `line` has from `at` on, and appends its values to `found`.
    pub(super) fn find(&self, line: &[u8], at: usize, found: &mut Vec<Found>) -> Option<usize> {
        let rest = &line[at..];
        if let Some(&(_, number)) = self.ends.iter().find(|(trailer, _)| **trailer == *rest) {
            return Some(number);
        }
        for branch in self.branches.iter().filter(|branch| branch.text.begins(rest)) {
            let start = at + branch.text.bytes().len();
            let Some(end) = branch.slot.find(line, start) else { continue };
            found.push(Found { start, end, ending: branch.slot.ending() });
            if let Some(number) = branch.rest.find(line, end, found) {
                return Some(number);
            }
            found.pop();
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_has_a_format_only_if_every_value_fits_its_slot() {
        let [plain, digits, padding] = [TokenKind::Plain, TokenKind::Digits, TokenKind::Padding].map(Varying::Any);
        let mut tree = FormatTree::default();
        tree.add(0, &[(b"", digits), (b" ", plain), (b" ", plain), (b" for ", digits)], b"");
        tree.add(1, &[(b"", digits), (b" ", plain), (b" for ", Varying::Mixed)], b" again");
        tree.add(2, &[(b"[ ", padding), (b"", digits)], b"]");
        let cases: [(&str, Option<(usize, &[&str])>); 10] = [
            ("1 sent late for 7", Some((0, &["1", "sent", "late", "7"]))),
            ("1 sent for ana again", Some((1, &["1", "sent", "ana"]))),
            ("1 sent for u7 again", Some((1, &["1", "sent", "u7"]))),
            ("[   12]", Some((2, &["  ", "12"]))),
            ("[ 12]", None),
            ("1 s3nt late for 7", None),
            ("1 sent late for x", None),
            ("1 sent  for 7", None),
            ("1 sent for a\\b again", None),
            ("1 sent for ana again!", None),
        ];
        for (line, expect) in cases {
            let mut found = Vec::new();
            let number = tree.find(line.as_bytes(), 0, &mut found);
            let values: Vec<&str> = found.iter().map(|value| &line[value.start..value.end]).collect();
            assert_eq!(number.map(|number| (number, &values[..])), expect, "{line}");
        }
    }
}
