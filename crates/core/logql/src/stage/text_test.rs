//! Tests of a label's text. The regular expressions that dashboards make from their variables need no automaton.

use memchr::{memchr, memmem};
use skald_go_compat::{regexp::Regex, text::text};

use crate::plain_texts::{TextSet, plain_texts};

/// The compiled test of a label's text. Except in a lone `.*` or `.+`, a dot does not match newlines.
#[derive(Clone, Debug)]
pub enum TextTest {
    Equal(Box<[u8]>),
    /// Any text of at least this many bytes.
    AnyText(usize),
    OneOf(TextSet),
    /// `text.*`
    Prefix(Box<[u8]>),
    /// `.*text`
    Suffix(Box<[u8]>),
    /// `.*text.*`
    Contains(Box<memmem::Finder<'static>>),
    Regex(Regex),
}

impl TextTest {
    /// Compiles a regular expression that must match the whole value.
    pub(super) fn of_regex(pattern: &str) -> Result<Self, String> {
        Ok(if let Some(bytes) = wildcard_bytes_min(pattern) {
            Self::AnyText(bytes)
        } else if let Some(texts) = TextSet::of(pattern) {
            Self::OneOf(texts)
        } else if let Some(text) = literal_between("", pattern, ".*") {
            Self::Prefix(text)
        } else if let Some(text) = literal_between(".*", pattern, "") {
            Self::Suffix(text)
        } else if let Some(text) = literal_between(".*", pattern, ".*") {
            Self::Contains(Box::new(memmem::Finder::new(&*text).into_owned()))
        } else {
            Self::Regex(Regex::anchored(pattern, false)?)
        })
    }

    #[inline]
    pub(super) fn matches(&self, value: &[u8]) -> bool {
        skald_job::spend(value.len());
        match self {
            // `memcmp` is slow on the dangling pointer of an empty slice.
            Self::Equal(text) if text.is_empty() => value.is_empty(),
            Self::Equal(text) => value == &**text,
            Self::AnyText(bytes) => value.len() >= *bytes,
            Self::OneOf(texts) => texts.contains(value),
            Self::Prefix(text) => value.starts_with(text) && is_one_line(value),
            Self::Suffix(text) => value.ends_with(text) && is_one_line(value),
            Self::Contains(finder) => finder.find(value).is_some() && is_one_line(value),
            Self::Regex(regex) => regex.is_match(text(value).as_bytes()),
        }
    }
}

/// Returns 0 for `.*` and 1 for `.+`. As in Loki, a label filter then passes any value of that many bytes or more.
pub fn wildcard_bytes_min(pattern: &str) -> Option<usize> {
    match pattern.strip_prefix("(?i)").unwrap_or(pattern) {
        ".*" | "(.*)" => Some(0),
        ".+" | "(.+)" => Some(1),
        _ => None,
    }
}

/// Returns the text between `before` and `after`, if that part of `pattern` is one literal without a newline.
fn literal_between(before: &str, pattern: &str, after: &str) -> Option<Box<[u8]>> {
    match plain_texts(pattern.strip_circumfix(before, after)?)?.as_slice() {
        [text] if is_one_line(text.as_bytes()) => Some(text.as_bytes().into()),
        _ => None,
    }
}

fn is_one_line(text: &[u8]) -> bool {
    memchr(b'\n', text).is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shortcuts_agree_with_the_regular_expression() {
        let patterns =
            [".*", ".+", "a.*", ".*a", ".*a.*", ".*.*", r"a\.*", r"a\\.*", ".*a|b", "(a).*", ".*?a", "a\n.*"];
        let values: [&[u8]; 11] =
            [b"", b"a", b"b", b"ab", b"ba", b"bab", b"a..", b"a\\b", b"a\nb", b"\na", b"\xffa\xff"];
        for pattern in patterns {
            let test = TextTest::of_regex(pattern).unwrap();
            let regex = Regex::anchored(pattern, matches!(pattern, ".*" | ".+")).unwrap();
            for value in values {
                assert_eq!(test.matches(value), regex.is_match(text(value).as_bytes()), "{pattern} on {value:?}");
            }
        }
    }
}
