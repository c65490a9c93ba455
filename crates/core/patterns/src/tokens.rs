//! Splitting of a line into words, spaces and signs.

/// Maximum number of tokens per line; the rest becomes one value. This bounds the time per line.
const TOKENS_MAX: usize = 128;

/// Longer words are values: encoded data rather than written text.
const WORD_BYTES_MAX: usize = 64;

/// Words with more digits are values even if all lines share them: dates, addresses, ids. Words with fewer may be text
/// (`HTTP/1.1`).
const DIGITS_MAX: usize = 3;

/// The class of a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Kind {
    /// Letters.
    Word,
    /// A word with digits.
    Value,
    /// White space, however much.
    Space,
    /// One byte that is neither.
    Sign,
}

/// A piece of a line, at least one byte long.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Token<'a> {
    pub(crate) text: &'a [u8],
    pub(crate) kind: Kind,
    /// True if lines differ here, so the pattern has `<_>`.
    pub(crate) varies: bool,
}

impl Token<'_> {
    /// A gap: any text of at least one byte.
    pub(crate) const GAP: Self = Self { text: b"", kind: Kind::Word, varies: true };

    /// Merges in the token at the same position of another line.
    pub(crate) fn merge(&mut self, theirs: &Self) {
        self.varies |= theirs.varies || self.text != theirs.text;
    }

    /// True for text that distinguishes one message from another.
    pub(crate) fn is_fixed_word(&self) -> bool {
        self.kind == Kind::Word && !self.varies
    }
}

/// Splits a line into tokens that cover all of it.
pub(crate) fn tokens(line: &[u8]) -> Vec<Token<'_>> {
    let (mut out, mut rest) = (Vec::new(), line);
    while let Some(&first) = rest.first() {
        if out.len() == TOKENS_MAX {
            out.push(Token { text: rest, ..Token::GAP });
            break;
        }
        let len = match first {
            _ if first.is_ascii_whitespace() => rest.iter().take_while(|byte| byte.is_ascii_whitespace()).count(),
            _ if is_word(first) => word_len(rest),
            _ => 1,
        };
        let (text, behind) = rest.split_at(len);
        out.push(token(text));
        rest = behind;
    }
    out
}

fn token(text: &[u8]) -> Token<'_> {
    let first = text[0];
    if first.is_ascii_whitespace() {
        return Token { text, kind: Kind::Space, varies: false };
    }
    if !is_word(first) {
        return Token { text, kind: Kind::Sign, varies: false };
    }
    let digits = text.iter().filter(|byte| byte.is_ascii_digit()).count();
    let kind = if digits > 0 { Kind::Value } else { Kind::Word };
    // A pattern is text, so it cannot hold bytes that are no UTF-8.
    let varies = digits > DIGITS_MAX || text.len() > WORD_BYTES_MAX || std::str::from_utf8(text).is_err();
    Token { text, kind, varies }
}

fn is_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || !byte.is_ascii() || matches!(byte, b'_' | b'-' | b'.')
}

/// Length of the word at the start of `text`.
fn word_len(text: &[u8]) -> usize {
    // Separates scripts without spaces from the names and numbers embedded in them.
    let is_wide = |byte: u8| byte >= 0xe0;
    let continues = |at: usize| match text[at] {
        // The middle of a character.
        0x80..0xc0 => true,
        // Times and ports: 10:20:30, 10.0.0.1:80.
        b':' => text[at - 1].is_ascii_digit() && text.get(at + 1).is_some_and(u8::is_ascii_digit),
        byte => is_word(byte) && is_wide(byte) == is_wide(text[0]),
    };
    (1..text.len()).find(|at| !continues(*at)).unwrap_or(text.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_fall_into_words_spaces_and_signs() {
        let table = [
            ("", ""),
            ("user=eve  ok\n", "user|=|eve|  |ok|\n"),
            ("10:20:30.5 main.go:17: x", "<10:20:30.5>| |main.go|:|17|:| |x"),
            ("a::b <t>", "a|:|:|b| |<|t|>"),
            ("取得12件 größe", "取得|12|件| |größe"),
            ("2024-05-06T07:08:09Z -", "<2024-05-06T07:08:09Z>| |-"),
        ];
        for (line, expect) in table {
            let shown = tokens(line.as_bytes()).into_iter().map(|token| {
                let text = std::str::from_utf8(token.text).unwrap();
                if token.varies { format!("<{text}>") } else { text.to_owned() }
            });
            assert_eq!(shown.collect::<Vec<_>>().join("|"), expect);
        }
    }

    #[test]
    fn long_lines_end_with_a_value() {
        let line = "a ".repeat(TOKENS_MAX);
        let tokens = tokens(line.as_bytes());
        assert_eq!(tokens.len(), TOKENS_MAX + 1);
        assert_eq!(tokens.iter().map(|token| token.text.len()).sum::<usize>(), line.len());
        assert!(tokens[TOKENS_MAX].varies);
    }
}
