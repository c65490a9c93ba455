//! Tells prose from structured lines by a sample, and finds the rows at which the format of the lines changes.

use std::ops::Range;

use skald_model::{ColumnBuilder, LineColumn};
use xxhash_rust::xxh3::xxh3_64;

use super::parse::{Kind, add_phrase, parse, write_shape};
use crate::columns::ending::{Ending, WordKind, is_between, word};

/// Number of lines sampled, spread over the page.
const SAMPLED_LINES: usize = 48;
/// Number of the most frequent plain-text shapes that count as structured.
const TEXT_SHAPES: usize = 3;
/// Bytes of lines from which a page ends before the plain text of another program. Smaller pages compress worse.
const TEXT_PAGE_BYTES: usize = 128 << 10;

/// Length of a [`layout`]: about five words and their punctuation.
const LAYOUT_BYTES: usize = 10;
/// Stands for a word in a layout. UTF-8 lacks this byte.
const WORD: u8 = 0xff;
/// Stands for a quoted text, after the byte of its ending is added.
const QUOTED: u8 = 0xf8;

/// Returns whether a sample of `lines` has keys, or few shapes.
pub(super) fn is_structured(lines: &ColumnBuilder) -> bool {
    !is_prose(lines.ends.len(), |row| line(lines, row))
}

/// Returns whether `lines` and the `next` ones should not share a page, because one part may be prose that would keep the
/// other from getting columns.
pub(super) fn formats_clash(lines: &ColumnBuilder, next: &LineColumn, rows: Range<usize>) -> bool {
    let Some(last) = lines.ends.len().checked_sub(1) else { return false };
    // Two lines usually show that the format goes on.
    let (last, first) = (line(lines, last), next.get(rows.start));
    let mut found = Vec::new();
    let kind = parse(last, &mut found);
    if kind == parse(first, &mut found) {
        // Each program has formats of its own, and a page has room for few.
        return kind == Kind::Text && lines.bytes.len() >= TEXT_PAGE_BYTES && layout(last) != layout(first);
    }
    is_structured(lines) == is_prose(rows.len(), |row| next.get(rows.start + row))
}

fn line(lines: &ColumnBuilder, row: usize) -> &[u8] {
    let start = if row == 0 { 0 } else { lines.ends[row - 1] as usize };
    &lines.bytes[start..lines.ends[row] as usize]
}

/// Samples a page of `rows` lines. Text in a fixed format has a few frequent shapes, and prose has many rare ones.
fn is_prose<'l>(rows: usize, line: impl Fn(usize) -> &'l [u8]) -> bool {
    let lines = rows.min(SAMPLED_LINES);
    let (mut found, mut written, mut hashes) = (Vec::new(), Vec::new(), Vec::new());
    for line in (0..lines).map(|at| line(at * rows / lines)) {
        if parse(line, &mut found) == Kind::Text {
            write_shape(Kind::Text, line, &found, &mut written);
            hashes.push(xxh3_64(&written));
        }
    }
    hashes.sort_unstable();
    let mut counts: Vec<usize> = hashes.chunk_by(u64::eq).map(<[u64]>::len).collect();
    counts.sort_unstable();
    counts.iter().rev().skip(TEXT_SHAPES).sum::<usize>() * 16 > lines
}

/// Returns the start of `line` without its words: `took 5 (ok)` and `lost all (sad)` both give `_ _ (_)`. The lines of one
/// program mostly share it, since they begin with a time, a level and a thread.
fn layout(line: &[u8]) -> Vec<u8> {
    let (mut layout, mut at) = (Vec::new(), 0);
    while at < line.len() && layout.len() < LAYOUT_BYTES {
        let (start, byte) = (at, line[at]);
        at += 1;
        if byte == b' ' {
            layout.push(byte);
            // Padding comes and goes with the length of the level.
            at += line[at..].iter().take_while(|&&byte| byte == b' ').count();
        } else if byte == b'"' {
            layout.push(byte);
            let Some(end) = Ending::Quoted.find(line, at) else { continue };
            let mut parts = Vec::new();
            add_phrase(line, at, &mut parts);
            layout.extend(parts.iter().map(|part| QUOTED + part.ending.to_byte()).chain([byte]));
            at = end + 1;
        } else if is_between(byte) {
            layout.push(byte);
        } else {
            let kind;
            (at, kind) = word(line, start);
            match kind {
                WordKind::Digits => layout.push(WORD),
                WordKind::Plain if line.get(at) != Some(&b'=') => layout.push(WORD),
                WordKind::Plain | WordKind::Odd => layout.extend_from_slice(&line[start..at]),
            }
        }
    }
    layout.truncate(LAYOUT_BYTES);
    layout
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_of_many_shapes_is_prose() {
        let of = |lines: &[&str]| is_prose(1009, |row| lines[row % lines.len()].as_bytes());
        assert!(!of(&["a=1 b=2", "{\"a\":1}", "b=1 c=2", "took 5"]));
        assert!(!of(&["took 5", "took 77", "[1] \"x\"", "a=1 b=2"]));
        assert!(of(&["took 5", "moved 5", "lost 5", "found 5", "gone"]));
    }

    #[test]
    fn a_layout_has_punctuation_and_keys() {
        for (line, expect) in [
            ("took 5 (ok)", "_ _ (_)"),
            ("INFO   main", "_ _"),
            ("user=ana x1=2", "user=_ _=_"),
            (r#""GET / HTTP/1.1" "a b" """#, r#""___" "_" "#),
            ("a\nb c\\d e", "a\nb c\\d _"),
            (r#"say "cut"#, r#"_ "_"#),
            ("", ""),
        ] {
            assert_eq!(String::from_utf8_lossy(&layout(line.as_bytes())).replace('\u{fffd}', "_"), expect);
        }
    }
}
