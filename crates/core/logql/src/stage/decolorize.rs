//! `| decolorize`: removes ANSI escape sequences from the line.

use std::borrow::Cow;

use memchr::{memchr, memchr_iter};
use skald_model::LineColumn;

use super::RowContext;

pub const ESCAPE: u8 = 0x1b;

pub(super) fn run(row: &mut RowContext<'_>) {
    let line = row.line.get(row.original);
    if memchr(ESCAPE, line).is_none() {
        return;
    }
    row.scratch.clear();
    strip(line, row.scratch);
    row.line.replace(row.scratch);
}

/// Returns `lines` without control sequences.
pub fn stripped(lines: &LineColumn) -> Cow<'_, LineColumn> {
    if memchr(ESCAPE, lines.buffer()).is_none() {
        return Cow::Borrowed(lines);
    }
    Cow::Owned(lines.iter().map(|line| pieces(line).collect::<Vec<_>>().concat()).collect())
}

/// Returns `text` without control sequences, such as colour codes.
pub fn decolorized(text: &str) -> String {
    pieces(text.as_bytes()).map(String::from_utf8_lossy).collect()
}

/// Appends `line` without control sequences.
fn strip(line: &[u8], out: &mut Vec<u8>) {
    pieces(line).for_each(|piece| out.extend_from_slice(piece));
}

/// Returns the parts of `line` between its control sequences (`ESC [ parameters letter`).
pub(super) fn pieces(line: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut rest = Some(line);
    std::iter::from_fn(move || {
        let text = rest?;
        let sequence = memchr_iter(ESCAPE, text).find_map(|at| Some((at, sequence_len(&text[at..])?)));
        rest = sequence.map(|(at, len)| &text[at + len..]);
        Some(&text[..sequence.map_or(text.len(), |(at, _)| at)])
    })
}

/// Returns the length of the control sequence that begins `text`.
fn sequence_len(text: &[u8]) -> Option<usize> {
    let body = text.strip_prefix(&[ESCAPE, b'['])?;
    let parameters = body.iter().take_while(|b| b.is_ascii_digit() || matches!(b, b';' | b'?' | b' ')).count();
    body.get(parameters).filter(|b| b.is_ascii_alphabetic()).map(|_| parameters + 3)
}

#[cfg(test)]
mod tests {
    use super::strip;

    #[test]
    fn strips_escape_sequences() {
        let cases = [
            ("\u{1b}[31mred\u{1b}[0m!", "red!"),
            ("\u{1b}[1;4;38;5;9mx", "x"),
            ("a\u{1b}b", "a\u{1b}b"),
            ("\u{1b}[", "\u{1b}["),
        ];
        for (line, expect) in cases {
            let mut out = Vec::new();
            strip(line.as_bytes(), &mut out);
            assert_eq!(String::from_utf8(out).unwrap(), expect);
        }
    }
}
