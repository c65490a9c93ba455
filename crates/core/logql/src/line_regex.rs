//! Regular expressions over lines, which may contain arbitrary bytes.
//!
//! Go reads each invalid UTF-8 byte as U+FFFD, whereas the `regex` crate never matches it. If an expression can match
//! U+FFFD, as `.` and `[^/]` do, an invalid line is therefore searched as [`text`]. For other expressions, bytes and
//! text have the same matches.

use std::borrow::Cow;

use regex_syntax::hir::{Class, Hir, HirKind};
use skald_go_compat::{
    regex_dialect::tree,
    regexp::{Groups, Regex},
    text::{REPLACEMENT, text},
};

/// An expression that may match anywhere in a line.
#[derive(Clone, Debug)]
pub(crate) struct LineRegex {
    regex: Regex,
    /// Whether a match may contain an invalid UTF-8 byte.
    matches_invalid_utf8: bool,
}

impl LineRegex {
    /// Compiles a pattern in Go's dialect.
    ///
    /// # Errors
    /// The pattern is invalid.
    pub(crate) fn new(pattern: &str) -> Result<Self, String> {
        Ok(Self::of(pattern, Regex::new(pattern)?))
    }

    /// Like [`Self::new`], for use with [`Self::captures`]. The groups become labels, so their names must differ.
    pub(crate) fn with_groups(pattern: &str) -> Result<Self, String> {
        let regex = Regex::with_groups(pattern)?;
        if let Some(name) = regex.repeated_name() {
            return Err(format!("duplicate extracted label name '{name}'"));
        }
        Ok(Self::of(pattern, regex))
    }

    fn of(pattern: &str, regex: Regex) -> Self {
        Self { regex, matches_invalid_utf8: tree(pattern).is_none_or(|tree| matches_replacement_char(&tree)) }
    }

    /// Returns whether the expression matches anywhere in the line.
    #[inline]
    pub(crate) fn matches(&self, line: &[u8]) -> bool {
        // A match in the bytes implies a match in the text, so most lines need no conversion.
        self.regex.is_match(line) || (self.matches_invalid_utf8 && self.matches_only_text(line))
    }

    fn matches_only_text(&self, line: &[u8]) -> bool {
        matches!(text(line), Cow::Owned(text) if self.regex.is_match(text.as_bytes()))
    }

    /// Converts a line to the form that [`Self::captures`] requires.
    pub(crate) fn haystack<'l>(&self, line: &'l [u8]) -> Cow<'l, [u8]> {
        match self.matches_invalid_utf8 {
            true => match text(line) {
                Cow::Borrowed(text) => Cow::Borrowed(text.as_bytes()),
                Cow::Owned(text) => Cow::Owned(text.into_bytes()),
            },
            false => Cow::Borrowed(line),
        }
    }

    /// Returns the groups of the first match. All of them are valid UTF-8.
    pub(crate) fn captures(&self, haystack: &[u8]) -> Option<Groups> {
        self.regex.captures(haystack)
    }

    /// Returns the names of the groups in index order.
    pub(crate) fn capture_names(&self) -> impl Iterator<Item = Option<&str>> {
        self.regex.group_names()
    }
}

/// Returns whether any part of an expression matches U+FFFD.
fn matches_replacement_char(tree: &Hir) -> bool {
    match tree.kind() {
        HirKind::Empty | HirKind::Look(_) => false,
        HirKind::Literal(literal) => text(&literal.0).contains(REPLACEMENT),
        HirKind::Class(Class::Unicode(class)) => class.iter().any(|c| (c.start()..=c.end()).contains(&REPLACEMENT)),
        HirKind::Class(Class::Bytes(_)) => true,
        HirKind::Repetition(repetition) => matches_replacement_char(&repetition.sub),
        HirKind::Capture(capture) => matches_replacement_char(&capture.sub),
        HirKind::Concat(parts) | HirKind::Alternation(parts) => parts.iter().any(matches_replacement_char),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_bytes_match_as_characters() {
        let cases: &[(&str, &[u8], bool)] = &[
            ("WARN.*stopped", b"WARN Motor l\xe4uft nicht: stopped", true),
            ("(?i)warn.+STOPPED$", b"WARN Motor l\xe4uft nicht: stopped", true),
            ("l.uft", b"l\xe4uft", true),
            ("l..uft", b"l\xe4uft", false),
            ("l[^ ]uft", b"l\xe4uft", true),
            ("l\\Wuft\\b", b"l\xe4uft", true),
            ("l\u{fffd}uft", b"l\xe4uft", true),
            ("l\u{e4}uft", b"l\xe4uft", false),
            ("l[\\x{e0}-\\x{ef}]uft", b"l\xe4uft", false),
            ("^.{3}$", b"\xe2\x82\x00", true),
            ("^.{2}$", "€\u{fffd}".as_bytes(), true),
            ("^.{4}$", b"\xe2\x82\xac\xf0\x9f\x98", true),
            ("a.b", b"a\nb\xff", false),
            ("^\\S+$", b"\xff\xfe", true),
            ("uft", b"l\xe4uft", true),
            ("^uft", b"l\xe4uft", false),
            ("\\buft", b"l\xe4uft", true),
        ];
        for (pattern, line, expect) in cases {
            assert_eq!(LineRegex::new(pattern).unwrap().matches(line), *expect, "{pattern} on {line:x?}");
        }
    }

    #[test]
    fn detects_expressions_that_match_invalid_utf8() {
        for (pattern, expect) in
            [("error|warn", false), ("took=\\d+ms", false), ("a.b", true), ("a[^b]", true), ("(\\S)+", true)]
        {
            assert_eq!(LineRegex::new(pattern).unwrap().matches_invalid_utf8, expect, "{pattern}");
        }
    }

    #[test]
    fn groups_are_text() {
        let regex = LineRegex::with_groups("user=(?P<user>\\S+) (?P<rest>.*)").unwrap();
        let haystack = regex.haystack(b"\xffuser=j\xf6rg to S\xe3o");
        let captures = regex.captures(&haystack).unwrap();
        let group = |index| std::str::from_utf8(&haystack[captures.range(index)]).unwrap();
        assert_eq!((group(1), group(2)), ("j\u{fffd}rg", "to S\u{fffd}o"));
    }
}
