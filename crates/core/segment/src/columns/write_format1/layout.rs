//! Cuts plain text into tokens and the *layout* around them.
//!
//! Unlike a shape, a layout has none of the line's words: `took 5 (ok)` and `lost all (sad)` have the same one.

use std::ops::Range;

use xxhash_rust::xxh3::xxh3_64;

use crate::columns::{
    ending::{Ending, WordKind, is_between, word},
    parse::{Found, add_phrase},
};

/// Stand for tokens in a layout. UTF-8 has none of these bytes.
const WORD: u8 = 0xff;
const PADDING: u8 = 0xfe;
/// A quoted text is this byte plus that of its ending.
const QUOTED: u8 = 0xf8;

/// The kind of a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TokenKind {
    /// A word without a digit.
    Plain,
    /// A word with a digit.
    Digits,
    /// The spaces after the first of a run, which align the next word.
    Padding,
    /// A quoted text, or a part of a request line.
    Quoted(Ending),
}

/// A part of a line that may differ between the lines of a layout.
#[derive(Clone, Debug)]
pub(super) struct Token {
    pub(super) bytes: Range<usize>,
    pub(super) kind: TokenKind,
}

/// One line, cut into tokens. Reuses its buffers between lines.
#[derive(Debug, Default)]
pub(super) struct CutLine {
    pub(super) layout: Vec<u8>,
    pub(super) tokens: Vec<Token>,
    quoted: Vec<Found>,
}

impl CutLine {
    /// Cuts `line`. Returns false if it has more than `tokens_max` tokens, and then has only the first of them.
    pub(super) fn cut(&mut self, line: &[u8], tokens_max: usize) -> bool {
        self.layout.clear();
        self.tokens.clear();
        let mut at = 0;
        while let Some(&byte) = line.get(at) {
            at = match byte {
                b' ' => self.add_spaces(line, at),
                b'"' => self.add_quoted(line, at),
                _ if is_between(byte) => {
                    self.layout.push(byte);
                    at + 1
                }
                _ => self.add_word(line, at),
            };
            if self.tokens.len() > tokens_max {
                return false;
            }
        }
        true
    }

    fn add_spaces(&mut self, line: &[u8], start: usize) -> usize {
        self.layout.push(b' ');
        let padding = line[start + 1..].iter().take_while(|&&byte| byte == b' ').count();
        let end = start + 1 + padding;
        if padding > 0 {
            self.add(start + 1..end, TokenKind::Padding, PADDING);
        }
        end
    }

    fn add_quoted(&mut self, line: &[u8], quote: usize) -> usize {
        self.layout.push(b'"');
        let Some(end) = Ending::Quoted.find(line, quote + 1) else { return quote + 1 };
        let mut quoted = std::mem::take(&mut self.quoted);
        add_phrase(line, quote + 1, &mut quoted);
        for Found { start, end, ending } in quoted.drain(..) {
            self.add(start..end, TokenKind::Quoted(ending), QUOTED + ending.to_byte());
        }
        self.quoted = quoted;
        self.layout.push(b'"');
        end + 1
    }

    fn add_word(&mut self, line: &[u8], start: usize) -> usize {
        let (end, kind) = word(line, start);
        match kind {
            WordKind::Digits => self.add(start..end, TokenKind::Digits, WORD),
            // A key stays in the shape, where parsers look for it.
            WordKind::Plain if line.get(end) != Some(&b'=') => self.add(start..end, TokenKind::Plain, WORD),
            WordKind::Plain | WordKind::Odd => self.layout.extend_from_slice(&line[start..end]),
        }
        end
    }

    fn add(&mut self, bytes: Range<usize>, kind: TokenKind, in_layout: u8) {
        self.tokens.push(Token { bytes, kind });
        self.layout.push(in_layout);
    }
}

/// Returns a hash of the start of a line's layout. The lines of one program mostly share it: a time, a level, a thread.
pub(super) fn family(line: &[u8]) -> u64 {
    /// About five tokens and their punctuation.
    const HASHED_BYTES: usize = 10;
    let mut cut = CutLine::default();
    cut.cut(line, HASHED_BYTES);
    // Padding comes and goes with the length of the level.
    cut.layout.retain(|&byte| byte != PADDING);
    cut.layout.truncate(HASHED_BYTES);
    xxh3_64(&cut.layout)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_layout_has_punctuation_and_keys() {
        let cases: [(&str, &str, &[&str]); 7] = [
            ("took 5 (ok)", "_ _ (_)", &["took", "5", "ok"]),
            ("INFO   main", "_ __", &["INFO", "  ", "main"]),
            ("user=ana x1=2", "user=_ _=_", &["ana", "x1", "2"]),
            (r#""GET / HTTP/1.1" "a b" """#, r#""___" "_" """#, &["GET", "/", "HTTP/1.1", "a b"]),
            ("a\nb c\\d e", "a\nb c\\d _", &["e"]),
            (r#"say "cut"#, r#"_ "_"#, &["say", "cut"]),
            ("", "", &[]),
        ];
        let mut cut = CutLine::default();
        for (line, layout, tokens) in cases {
            assert!(cut.cut(line.as_bytes(), 4), "{line}");
            assert_eq!(String::from_utf8_lossy(&cut.layout).replace('\u{fffd}', "_"), layout);
            assert_eq!(cut.tokens.iter().map(|token| &line[token.bytes.clone()]).collect::<Vec<_>>(), tokens);
        }
        assert!(!cut.cut(b"a b c d e", 4));
    }
}
