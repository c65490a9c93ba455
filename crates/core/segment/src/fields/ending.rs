//! How a value of a line ends. Parsers of queries must find the same end, so each rule admits no more than what all
//! of them agree on; anything else makes a line that is kept whole.

/// What tells where a value ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Ending {
    /// A quote that no backslash precedes.
    Quoted = 1,
    /// The same, of a value that is not empty: an empty one is no label to `logfmt`.
    Filled = 2,
    /// What follows a number, `true` or `false` in JSON.
    Bare = 3,
    /// A blank or the end of the line, of a value without quotes in `logfmt`.
    Word = 4,
    /// Punctuation or a blank, of a word with a digit.
    Digits = 5,
}

/// Between words of plain text.
const BETWEEN: u8 = 1;
/// Behind a bare value of JSON.
const AFTER_BARE: u8 = 2;
/// Blanks and control characters.
const CONTROL: u8 = 4;
const DIGIT: u8 = 8;

const CLASSES: [u8; 256] = {
    const fn mark(mut table: [u8; 256], bytes: &[u8], class: u8) -> [u8; 256] {
        let mut at = 0;
        while at < bytes.len() {
            table[bytes[at] as usize] |= class;
            at += 1;
        }
        table
    }
    let mut table = mark([0; 256], b" \t=,;()[]{}|\"'<>", BETWEEN);
    table = mark(table, b",}] \t\r\n", AFTER_BARE);
    table = mark(table, b"0123456789", DIGIT);
    let mut byte = 0;
    while byte <= 32 {
        table[byte] |= CONTROL;
        byte += 1;
    }
    table
};

fn class(byte: u8) -> u8 {
    CLASSES[usize::from(byte)]
}

/// Whether `byte` stands between words of plain text.
pub(super) fn is_between(byte: u8) -> bool {
    class(byte) & BETWEEN != 0
}

/// Whether `byte` is a blank or a control character.
pub(super) fn is_control(byte: u8) -> bool {
    class(byte) & CONTROL != 0
}

impl Ending {
    /// The ending with this code.
    pub(super) fn from_code(code: u8) -> Option<Self> {
        Some(match code {
            1 => Self::Quoted,
            2 => Self::Filled,
            3 => Self::Bare,
            4 => Self::Word,
            5 => Self::Digits,
            _ => return None,
        })
    }

    /// Where the value that begins at `start` ends; `None` where there is none of this kind.
    #[inline(always)]
    pub(super) fn find(self, line: &[u8], start: usize) -> Option<usize> {
        match self {
            Self::Quoted => quote(line, start),
            Self::Filled => quote(line, start).filter(|&end| end > start),
            Self::Bare => {
                let end = until(line, start, AFTER_BARE).0;
                is_bare(&line[start..end]).then_some(end)
            }
            Self::Word => {
                let end = first(line, start, |word| below(word, b' ' + 1) | equal(word, b'"') | equal(word, b'='));
                (end > start && matches!(line.get(end), None | Some(b' '))).then_some(end)
            }
            Self::Digits => {
                let (end, seen) = until(line, start, BETWEEN);
                (seen & DIGIT != 0).then_some(end)
            }
        }
    }
}

/// The first byte from `start` on that is of `classes`, and the classes of those before it.
#[inline(always)]
fn until(line: &[u8], start: usize, classes: u8) -> (usize, u8) {
    let mut seen = 0;
    for (at, &byte) in line[start..].iter().enumerate() {
        if class(byte) & classes != 0 {
            return (start + at, seen);
        }
        seen |= class(byte);
    }
    (line.len(), seen)
}

/// A one in each byte of a word.
const ONES: u64 = u64::MAX / 255;

/// Flags the first byte of `word` that is less than `bound` (at most 128), and perhaps later ones.
#[inline(always)]
fn below(word: u64, bound: u8) -> u64 {
    word.wrapping_sub(ONES * u64::from(bound)) & !word & ONES << 7
}

#[inline(always)]
fn equal(word: u64, byte: u8) -> u64 {
    below(word ^ (ONES * u64::from(byte)), 1)
}

/// The first byte from `start` on that `flags` finds, or the end of the line. Eight bytes at a time: most values are too
/// short for a call of `memchr`.
#[inline(always)]
fn first(line: &[u8], start: usize, flags: impl Fn(u64) -> u64) -> usize {
    let mut at = start;
    while let Some(word) = line[at..].first_chunk() {
        match flags(u64::from_le_bytes(*word)) {
            0 => at += 8,
            found => return at + found.trailing_zeros() as usize / 8,
        }
    }
    at + line[at..].iter().take_while(|&&byte| flags(byte.into()) & 0x80 == 0).count()
}

/// The quote that ends a string.
#[inline(always)]
fn quote(line: &[u8], start: usize) -> Option<usize> {
    let mut at = start;
    loop {
        at = first(line, at, |word| equal(word, b'"') | equal(word, b'\\'));
        if *line.get(at)? == b'"' {
            return Some(at);
        }
        at += 2;
        if at > line.len() {
            return None;
        }
    }
}

/// Whether `text` is a number, `true` or `false` of JSON.
#[inline(always)]
fn is_bare(text: &[u8]) -> bool {
    let [first, rest @ ..] = text else { return false };
    if matches!(first, b'1'..=b'9') && rest.iter().all(u8::is_ascii_digit) {
        return true;
    }
    is_number(text) || matches!(text, b"true" | b"false")
}

fn is_number(text: &[u8]) -> bool {
    let digits = |text: &[u8]| text.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let text = text.strip_prefix(b"-").unwrap_or(text);
    let whole = digits(text);
    if whole == 0 || whole > 1 && text[0] == b'0' {
        return false;
    }
    let mut rest = &text[whole..];
    if let [b'.', fraction @ ..] = rest {
        let len = digits(fraction);
        if len == 0 {
            return false;
        }
        rest = &fraction[len..];
    }
    if let [b'e' | b'E', exponent @ ..] = rest {
        let exponent = exponent.strip_prefix(b"-").or(exponent.strip_prefix(b"+")).unwrap_or(exponent);
        return !exponent.is_empty() && digits(exponent) == exponent.len();
    }
    rest.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_end_where_their_kind_says() {
        let cases: [(Ending, &str, Option<&str>); 24] = [
            (Ending::Quoted, "GET\",", Some("GET")),
            (Ending::Quoted, "\"", Some("")),
            (Ending::Quoted, "a long value with a \\\" quote\" x", Some("a long value with a \\\" quote")),
            (Ending::Quoted, "cut", None),
            (Ending::Quoted, "cut\\", None),
            (Ending::Quoted, "cut\\\"", None),
            (Ending::Filled, "\"", None),
            (Ending::Filled, "x\"", Some("x")),
            (Ending::Bare, "500,", Some("500")),
            (Ending::Bare, "-0.5e+10}", Some("-0.5e+10")),
            (Ending::Bare, "0 ", Some("0")),
            (Ending::Bare, "true", Some("true")),
            (Ending::Bare, "110{,", None),
            (Ending::Bare, "1-2,", None),
            (Ending::Bare, "007,", None),
            (Ending::Bare, "1.,", None),
            (Ending::Bare, "null,", None),
            (Ending::Bare, ",", None),
            (Ending::Word, "a,b c", Some("a,b")),
            (Ending::Word, "a=b", None),
            (Ending::Word, "a\tb", None),
            (Ending::Word, " ", None),
            (Ending::Digits, "10.0.0.7:80, x", Some("10.0.0.7:80")),
            (Ending::Digits, "word ", None),
        ];
        for (ending, text, expect) in cases {
            assert_eq!(ending.find(text.as_bytes(), 0).map(|end| &text[..end]), expect, "{ending:?} {text}");
        }
    }
}
