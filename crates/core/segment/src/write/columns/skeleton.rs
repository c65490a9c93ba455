//! Cuts a message into its *skeleton* and its values: words with a digit and, in plain text, quoted strings.
//!
//! A skeleton is written like a shape, with a mark and an ending in place of each value.
//!
//! So `sent 512 bytes to "db"` has the skeleton `sent _ bytes to "_"`. Log parsers call that a template.

use skald_model::swar::{self, below, equal, splat};

use super::Cell;
use crate::{
    columns::{
        ending::{Ending, ends_part, is_between},
        shapes::MARK,
    },
    write::parse::{FoundValue, add_phrase},
};

/// Cuts messages. Reuses its buffers between them.
#[derive(Debug, Default)]
pub(super) struct Cutter {
    /// The skeleton of the last message.
    pub(super) skeleton: Vec<u8>,
    /// The values of all messages.
    pub(super) cells: Vec<Cell>,
    quoted: Vec<FoundValue>,
}

impl Cutter {
    /// Cuts a line of plain text, which begins at `offset` in its page.
    pub(super) fn cut_line(&mut self, line: &[u8], offset: u32) {
        self.skeleton.clear();
        let mut done = 0;
        let mut at = 0;
        loop {
            at = find_digit_or(line, at, b'"');
            match line.get(at) {
                None => break,
                Some(b'"') => {
                    let end = Ending::Quoted.find(line, at + 1);
                    let mut quoted = std::mem::take(&mut self.quoted);
                    add_phrase(line, at + 1, &mut quoted);
                    quoted.drain(..).for_each(|value| done = self.add(line, done, value, offset));
                    self.quoted = quoted;
                    at = end.unwrap_or(at) + 1;
                }
                Some(_) => {
                    done = self.add(line, done, word_around(line, at, done, is_between, Ending::Digits), offset);
                    at = done;
                }
            }
        }
        self.skeleton.extend_from_slice(&line[done..]);
    }

    /// Cuts the content of a JSON string, which begins at `offset` in its page. Its escapes stay in the skeleton.
    pub(super) fn cut_string(&mut self, string: &[u8], offset: u32) {
        self.skeleton.clear();
        let mut done = 0;
        let mut at = 0;
        loop {
            let floor = at;
            at = find_digit_or(string, at, b'\\');
            match string.get(at..) {
                None | Some([]) => break,
                Some([b'\\', b'u', digits @ ..]) => {
                    at += 2 + digits.iter().take(4).take_while(|it| it.is_ascii_hexdigit()).count()
                }
                // An invalid escape may be followed by a character of several bytes.
                Some([b'\\', _, rest @ ..]) => at += 2 + rest.iter().take_while(|&&byte| byte & 0xc0 == 0x80).count(),
                Some([b'\\']) => break,
                Some(_) => {
                    done = self.add(string, done, word_around(string, at, floor, ends_part, Ending::Part), offset);
                    at = done;
                }
            }
        }
        self.skeleton.extend_from_slice(&string[done..]);
    }

    /// Adds the text from `done` up to a value, and the value. Returns its end.
    #[inline(always)]
    fn add(&mut self, message: &[u8], done: usize, value: FoundValue, offset: u32) -> usize {
        self.skeleton.extend_from_slice(&message[done..value.start]);
        self.skeleton.extend_from_slice(&[MARK, value.ending.to_byte()]);
        self.cells.push((value.start as u32 + offset, value.end as u32 + offset));
        value.end
    }
}

#[inline(always)]
fn find_digit_or(text: &[u8], start: usize, other: u8) -> usize {
    swar::find(text, start, |word| below(word ^ splat(b'0'), 10) | equal(word, other))
}

/// Returns the word that has the byte `at`, and begins no earlier than `floor`.
#[inline(always)]
fn word_around(text: &[u8], at: usize, floor: usize, ends_word: impl Fn(u8) -> bool, ending: Ending) -> FoundValue {
    let start = text[floor..at].iter().rposition(|&byte| ends_word(byte)).map_or(floor, |last| floor + last + 1);
    let end = text[at..].iter().position(|&byte| ends_word(byte)).map_or(text.len(), |len| at + len);
    FoundValue { start, end, ending }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_cut_out() {
        let cases: [(bool, &str, &str, &[&str]); 8] = [
            (false, "took 12ms [x1] ok", "took _ [_] ok", &["12ms", "x1"]),
            (false, r#"1 "GET /a HTTP/1.1" "a 5" """#, r#"_ "_ _ _" "_" """#, &["1", "GET", "/a", "HTTP/1.1", "a 5"]),
            (false, r#"say "cut 5"#, r#"say "cut _"#, &["5"]),
            (false, "a=1,b=é2", "a=_,b=_", &["1", "é2"]),
            (false, "", "", &[]),
            (true, r#"a5\n6 \"7\""#, r#"_\n_ \"_\""#, &["a5", "6", "7"]),
            (true, r"\u003c200 \u00e9a1", r"\u003c_ \u00e9_", &["200", "a1"]),
            (true, r"\\1 \u12\\3 \é4", r"\\_ \u12\\_ \é_", &["1", "3", "4"]),
        ];
        for (is_string, message, skeleton, values) in cases {
            let mut cutter = Cutter::default();
            let cut = if is_string { Cutter::cut_string } else { Cutter::cut_line };
            cut(&mut cutter, message.as_bytes(), 0);
            let mut texts = cutter.skeleton.split(|&byte| byte == MARK);
            let texts: Vec<_> = texts.next().into_iter().chain(texts.map(|text| &text[1..])).collect();
            assert_eq!(texts.join(&b'_'), skeleton.as_bytes(), "{message}");
            let found: Vec<_> =
                cutter.cells.iter().map(|&(start, end)| &message[start as usize..end as usize]).collect();
            assert_eq!(found, values, "{message}");
        }
    }
}
