//! Finds the lines of a column that may meet a condition, with one search through the buffer of all lines.
//!
//! For a conjunction, it searches for the part that is probably rarest: the one whose shortest literal is longest.

use std::{cmp::Reverse, fmt::Write, ops::Range};

use memchr::memmem;
use regex::bytes::{Regex, RegexBuilder};
use skald_model::{LineColumn, LineCondition};

/// Maximum number of literals in one search. The search is vectorised only for a few.
pub(crate) const TEXTS_MAX: usize = 16;
/// Minimum length of a literal. Shorter ones would match too many lines.
pub(crate) const TEXT_BYTES_MIN: usize = 2;
/// Size limit of a compiled search. A larger one does not pay off.
const COMPILED_BYTES_MAX: usize = 1 << 20;

/// A search for candidate lines.
#[derive(Clone, Debug)]
pub(crate) enum Prefilter {
    One(Box<memmem::Finder<'static>>),
    /// An alternation of literals, shortest first. The shortest match at a position wins, so a longer one that extends
    /// into the next line cannot hide it.
    Several(Regex),
}

/// A literal and whether it is case-insensitive.
type Text<'a> = (&'a [u8], bool);

impl Prefilter {
    /// Creates a search for lines that may meet `condition`. Returns `None` if it would find too many.
    pub(crate) fn new(condition: &LineCondition) -> Option<Self> {
        let mut texts = best(condition)?;
        if weight(&texts) < TEXT_BYTES_MIN || texts.len() > TEXTS_MAX {
            return None;
        }
        if let [(text, false)] = *texts {
            return Some(Self::exactly(text));
        }
        let text =
            |(bytes, any_case): Text<'_>| std::str::from_utf8(bytes).ok().map(|text| (text.to_owned(), any_case));
        texts.sort_by_key(|(bytes, _)| bytes.iter().filter(|byte| **byte & 0xc0 != 0x80).count());
        let mut pattern = String::new();
        for (text, any_case) in texts.into_iter().map(text).collect::<Option<Vec<_>>>()? {
            let joint = if pattern.is_empty() { "" } else { "|" };
            let flag = if any_case { "i" } else { "" };
            let _ = write!(pattern, "{joint}(?{flag}:{})", regex_syntax::escape(&text));
        }
        RegexBuilder::new(&pattern).size_limit(COMPILED_BYTES_MAX).build().ok().map(Self::Several)
    }

    /// Creates a search for lines that contain `text`, which must not be empty.
    pub(crate) fn exactly(text: &[u8]) -> Self {
        Self::One(Box::new(memmem::Finder::new(text).into_owned()))
    }

    /// Returns the lines among `rows` that may meet the condition, in ascending order.
    pub(crate) fn candidates(&self, lines: &LineColumn, rows: Range<usize>) -> Vec<u32> {
        match self {
            Self::One(finder) => {
                let len = finder.needle().len();
                search(lines, rows, |rest| finder.find(rest).map(|start| (start, start + len)))
            }
            Self::Several(regex) => search(lines, rows, |rest| regex.find(rest).map(|m| (m.start(), m.end()))),
        }
    }
}

/// Returns literals such that every line meeting the condition contains one of them, or `None` if there are none.
fn best(condition: &LineCondition) -> Option<Vec<Text<'_>>> {
    match condition {
        LineCondition::Always => None,
        LineCondition::Literal { bytes, case_insensitive } => Some(vec![(bytes, *case_insensitive)]),
        LineCondition::All(parts) => {
            parts.iter().filter_map(best).max_by_key(|texts| (weight(texts), Reverse(texts.len())))
        }
        LineCondition::Any(parts) => {
            let each = parts.iter().map(best).collect::<Option<Vec<_>>>()?;
            (!each.is_empty()).then(|| each.concat())
        }
    }
}

/// Returns the length of the shortest literal. A lone backslash is rated as rare as a word.
fn weight(texts: &[Text<'_>]) -> usize {
    texts.iter().map(|(bytes, _)| if *bytes == b"\\" { TEXT_BYTES_MIN } else { bytes.len() }).min().unwrap_or(0)
}

fn search(lines: &LineColumn, rows: Range<usize>, find: impl Fn(&[u8]) -> Option<(usize, usize)>) -> Vec<u32> {
    let mut out = Vec::new();
    if rows.is_empty() {
        return out;
    }
    let ends = lines.ends();
    let buffer = &lines.buffer()[..ends[rows.end - 1] as usize];
    let mut at = lines.start(rows.start);
    let mut line = rows.start;
    while let Some((start, end)) = buffer.get(at..).and_then(&find) {
        let (start, end) = (at + start, at + end);
        line += advance(&ends[line..], start);
        let line_end = ends[line] as usize;
        if end <= line_end {
            out.push(line as u32);
            // One hit per line is enough.
            at = line_end;
        } else {
            // The hit spans the end of a line and does not count.
            at = start + 1;
        }
    }
    out
}

/// Counts the `ends` at or before `position`. Uses exponential search, since hits may be dense or rare.
fn advance(ends: &[u32], position: usize) -> usize {
    let before = |end: &u32| *end as usize <= position;
    let mut bound = 1;
    while bound < ends.len() && before(&ends[bound - 1]) {
        bound *= 2;
    }
    let low = bound / 2;
    low + ends[low..bound.min(ends.len())].partition_point(before)
}

/// Keeps the rows of `selection` that are in `hits` and pass `test`, or all other rows if `negative`. Both lists must
/// be ascending.
pub(crate) fn keep(selection: &mut Vec<u32>, hits: &[u32], negative: bool, test: impl Fn(u32) -> bool) {
    let mut next = 0;
    selection.retain(|row| {
        while next < hits.len() && hits[next] < *row {
            next += 1;
        }
        (next < hits.len() && hits[next] == *row && test(*row)) != negative
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    fn condition(text: &str) -> LineCondition {
        let literal = |text: &str| match text.strip_prefix("(?i)") {
            Some(text) => LineCondition::literal_in_any_case(text.as_bytes()),
            None => LineCondition::literal(text.as_bytes()),
        };
        LineCondition::all(text.split('&').map(|part| LineCondition::any(part.split('|').map(literal))))
    }

    #[test]
    fn candidates_are_the_lines_that_contain_a_text() {
        let texts =
            ["", "ab", "cab", "b", "aab", "a", "b", "xabab", "", "abc", "AB", "ask", "A\u{17f}\u{212a}", "k", "\\"];
        let lines: LineColumn = texts.iter().collect();
        for text in
            ["ab", "ba", "bc|ab", "abc|ab", "ab|abc", "(?i)ab", "(?i)ask", "(?i)ask|bc", "x|\\&ab", "ab|\\", "abc&b"]
        {
            let condition = condition(text);
            let prefilter = Prefilter::new(&condition).unwrap();
            for rows in [0..texts.len(), 1..3, 4..12, 5..5, 12..15] {
                let found = prefilter.candidates(&lines, rows.clone());
                for row in 0..texts.len() as u32 {
                    let inside = rows.contains(&(row as usize));
                    let expected = condition.matches(texts[row as usize].as_bytes());
                    // A conjunction is searched by only one of its parts.
                    let exact = !text.contains('&');
                    let hit = found.contains(&row);
                    assert!(
                        if exact { hit == (inside && expected) } else { hit || !(inside && expected) },
                        "{text} row {row}"
                    );
                }
            }
        }
    }

    #[test]
    fn unselective_conditions_have_no_prefilter() {
        for text in ["", "a", "a|bcd", "a&b"] {
            assert!(Prefilter::new(&condition(text)).is_none(), "{text}");
        }
        assert!(Prefilter::new(&LineCondition::NEVER).is_none());
    }
}
