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
    let mut out = Vec::with_capacity(TOKENS_MAX.min(line.len() / 2) + 1);
    let mut rest = line;
    while let Some(token) = first_token(rest) {
        let token = if out.len() == TOKENS_MAX { Token { text: rest, ..Token::GAP } } else { token };
        rest = &rest[token.text.len()..];
        out.push(token);
    }
    out
}

/// Returns the token at the start of `text`, unless that is empty.
#[inline(always)]
pub(crate) fn first_token(text: &[u8]) -> Option<Token<'_>> {
    Some(match *text.first()? {
        first if is_in_word(first) => word(text),
        first if first.is_ascii_whitespace() => {
            let len = text.iter().take_while(|byte| byte.is_ascii_whitespace()).count();
            Token { text: &text[..len], kind: Kind::Space, varies: false }
        }
        _ => Token { text: &text[..1], kind: Kind::Sign, varies: false },
    })
}

/// Has no branches, so that it is vectorised for a block.
pub(crate) const fn is_in_word(byte: u8) -> bool {
    let is_letter = (byte | 0x20).wrapping_sub(b'a') < 26;
    is_letter | byte.is_ascii_digit() | (byte == b'_') | (byte == b'-') | (byte == b'.') | (byte >= 0x80)
}

/// A table, because tests of a byte's class are mispredicted in identifiers.
static IS_IN_ASCII_WORD: [bool; 256] = {
    let (mut table, mut byte) = ([false; 256], 0);
    while byte < 0x80 {
        table[byte] = is_in_word(byte as u8);
        byte += 1;
    }
    table
};

/// Returns the word at the start of `text`.
#[inline(always)]
fn word(text: &[u8]) -> Token<'_> {
    // Separates scripts without spaces from the names and numbers embedded in them.
    let is_wide = text[0] >= 0xe0;
    let (mut len, mut digits, mut is_ascii) = (0, 0, true);
    while let Some(&byte) = text.get(len) {
        if !is_wide && IS_IN_ASCII_WORD[usize::from(byte)] {
            (len, digits) = (len + 1, digits + usize::from(byte.is_ascii_digit()));
            continue;
        }
        let is_within_character = byte & 0xc0 == 0x80;
        // Times and ports: 10:20:30, 10.0.0.1:80.
        let joins =
            || byte == b':' && text[len - 1].is_ascii_digit() && text.get(len + 1).is_some_and(u8::is_ascii_digit);
        if !(is_in_word(byte) && (byte >= 0xe0) == is_wide || is_within_character || joins()) {
            break;
        }
        (len, is_ascii) = (len + 1, is_ascii && byte.is_ascii());
    }
    let text = &text[..len];
    // A pattern is text, so it cannot hold bytes that are no UTF-8.
    let is_invalid = !is_ascii && str::from_utf8(text).is_err();
    let varies = digits > DIGITS_MAX || len > WORD_BYTES_MAX || is_invalid;
    Token { text, kind: if digits > 0 { Kind::Value } else { Kind::Word }, varies }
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
