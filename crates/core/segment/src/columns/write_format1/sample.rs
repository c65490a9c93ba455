//! Samples a few lines to tell prose from structured pages before any work is spent on columns.
//!
//! Prose in columns is slightly smaller at best, but takes two to four times as long to write and to search.

use xxhash_rust::xxh3::xxh3_64;

use crate::columns::parse::{Kind, parse, write_shape};

/// Number of lines sampled, spread over the page.
const LINES: usize = 48;
/// Number of the most frequent plain-text shapes that count as structured.
const TEXT_SHAPES: usize = 3;

/// The kind of most lines of a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sampled {
    /// JSON or `logfmt`.
    Keyed,
    /// Text in a fixed format, with the hash of its most frequent shape.
    Formatted(u64),
    /// Text of many shapes: prose, or formats with words that vary.
    Varied,
}

/// Samples a page of `rows` lines.
pub(super) fn sample<'l>(rows: usize, line: impl Fn(usize) -> &'l [u8]) -> Sampled {
    let lines = rows.min(LINES);
    let mut found = Vec::new();
    let mut written = Vec::new();
    let mut hashes = Vec::new();
    for line in (0..lines).map(|at| line(at * rows / lines)) {
        if parse(line, &mut found) == Kind::Text {
            write_shape(Kind::Text, line, &found, &mut written);
            hashes.push(xxh3_64(&written));
        }
    }
    // Text in a fixed format has a few frequent shapes, and prose has many rare ones.
    hashes.sort_unstable();
    let mut shapes: Vec<&[u64]> = hashes.chunk_by(u64::eq).collect();
    shapes.sort_by_key(|lines| std::cmp::Reverse(lines.len()));
    let others: usize = shapes.iter().skip(TEXT_SHAPES).map(|lines| lines.len()).sum();
    match shapes.first() {
        _ if others * 16 > lines => Sampled::Varied,
        Some(most) if hashes.len() * 2 > lines => Sampled::Formatted(most[0]),
        _ => Sampled::Keyed,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_of_many_shapes_is_varied() {
        let of = |lines: &[&str]| sample(1009, |row| lines[row % lines.len()].as_bytes());
        assert_eq!(of(&["a=1 b=2", "{\"a\":1}", "b=1 c=2", "took 5"]), Sampled::Keyed);
        assert!(matches!(of(&["took 5", "took 77", "[1] \"x\"", "a=1 b=2"]), Sampled::Formatted(_)));
        assert_eq!(of(&["took 5", "moved 5", "lost 5", "found 5", "gone"]), Sampled::Varied);
    }
}
