//! Line filters: `|=`, `!=`, `|~`, `!~`, `|>`, `!>` and `ip()`.
//!
//! A filter tests one line ([`LineFilterExec::matches`]) or narrows a selection over a column of lines
//! ([`LineFilterExec::select`]). The latter searches the whole buffer for a literal at once.

use aho_corasick::AhoCorasick;
use memchr::memmem;
use skald_go_compat::text::REPLACEMENT;
use skald_model::{LineColumn, LineCondition};

use super::{
    many_texts::many_texts,
    pattern_filter::PatternFilter,
    prefilter::{Prefilter, keep},
};
use crate::{
    ip::IpMatcher,
    line_regex::LineRegex,
    plain_texts::plain_texts,
    required,
    syntax::ast::{LineFilter, LineFilterOp, LineFilterText},
};

/// Searching the whole buffer pays off while at least one line in this many is still selected.
pub const DENSE_SHARE: usize = 4;

/// A compiled line filter.
#[derive(Clone, Debug)]
pub struct LineFilterExec {
    tests: Vec<Test>,
    /// Whether a line passes only if no test matches.
    negative: bool,
    /// Search for text that every matching line contains.
    prefilter: Option<Prefilter>,
    /// Whether every line found by the prefilter also matches a test.
    exact: bool,
}

#[derive(Clone, Debug)]
enum Test {
    Always,
    Literal(Box<memmem::Finder<'static>>),
    Texts(AhoCorasick),
    Regex(LineRegex),
    Pattern(PatternFilter),
    Ip(IpMatcher),
}

impl LineFilterExec {
    /// Compiles a filter.
    ///
    /// # Errors
    /// A regular expression, pattern or address is invalid.
    pub fn compile(filter: &LineFilter) -> Result<Self, String> {
        if let Some(texts) = many_texts(filter) {
            let tests = vec![Test::Texts(texts)];
            return Ok(Self { tests, negative: filter.op.is_negative(), prefilter: None, exact: false });
        }
        let compile = |text| Test::compile(filter.op, text);
        let tests = filter.alternatives.iter().map(compile).collect::<Result<Vec<_>, _>>()?;
        let decisive = required::decided_by(filter);
        let exact = decisive.is_some();
        let prefilter = match tests.as_slice() {
            [Test::Literal(finder)] => Some(Prefilter::exactly(finder.needle())),
            _ => Prefilter::new(&decisive.unwrap_or_else(|| required::found_by(filter))),
        };
        Ok(Self { tests, negative: filter.op.is_negative(), prefilter, exact })
    }

    /// Returns the key by which filters run, highest first. Cheap, selective filters come first, and among literals the
    /// longest.
    pub(crate) fn priority(&self) -> (bool, bool, usize) {
        let length = match self.tests.as_slice() {
            [Test::Literal(finder)] => finder.needle().len(),
            _ => 0,
        };
        (self.prefilter.is_some(), !self.negative, length)
    }

    /// Returns whether every line passes, as with the empty string from a dashboard's unused field.
    pub(crate) fn passes_all(&self) -> bool {
        !self.negative && self.tests.iter().any(|test| matches!(test, Test::Always))
    }

    /// Returns whether a line passes.
    #[inline]
    pub(crate) fn matches(&self, line: &[u8]) -> bool {
        self.finds(line) != self.negative
    }

    #[inline]
    fn finds(&self, line: &[u8]) -> bool {
        match self.tests.as_slice() {
            [test] => test.matches(line),
            tests => tests.iter().any(|test| {
                skald_job::spend(1 + line.len());
                test.matches(line)
            }),
        }
    }

    /// Keeps the rows of the ascending `selection` whose lines pass.
    pub fn select(&self, lines: &LineColumn, selection: &mut Vec<u32>) {
        let (Some(first), Some(last)) = (selection.first(), selection.last()) else { return };
        let rows = *first as usize..*last as usize + 1;
        let dense = selection.len() * DENSE_SHARE >= rows.len();
        match (&self.prefilter, self.tests.as_slice()) {
            (_, [Test::Always]) if !self.negative => {}
            (Some(prefilter), _) if dense => {
                let hits = prefilter.candidates(lines, rows);
                keep(selection, &hits, self.negative, |row| self.exact || self.finds(lines.get(row as usize)));
            }
            _ => selection.retain(|row| self.matches(lines.get(*row as usize))),
        }
    }
}

impl Test {
    fn compile(op: LineFilterOp, text: &LineFilterText) -> Result<Self, String> {
        let text = match (text, op) {
            (LineFilterText::Text(text), _) => text,
            (LineFilterText::Ip(pattern), LineFilterOp::Contains | LineFilterOp::NotContains) => {
                return Ok(Self::Ip(IpMatcher::compile(pattern)?));
            }
            (LineFilterText::Ip(_), _) => return Err("ip: invalid operation".to_owned()),
        };
        Ok(match op {
            // As in a regular expression, U+FFFD also matches the invalid bytes that are displayed as U+FFFD.
            LineFilterOp::Contains | LineFilterOp::NotContains if text.contains(REPLACEMENT) => {
                Self::regex(&regex_syntax::escape(text))?
            }
            LineFilterOp::Contains | LineFilterOp::NotContains => Self::literal(text.as_bytes()),
            LineFilterOp::Regex | LineFilterOp::NotRegex => Self::regex(text)?,
            LineFilterOp::Pattern | LineFilterOp::NotPattern => Self::Pattern(PatternFilter::compile(text)?),
        })
    }

    fn literal(text: &[u8]) -> Self {
        if text.is_empty() { Self::Always } else { Self::Literal(Box::new(memmem::Finder::new(text).into_owned())) }
    }

    fn regex(pattern: &str) -> Result<Self, String> {
        if let Some([text]) = plain_texts(pattern).as_deref() {
            return Ok(Self::literal(text.as_bytes()));
        }
        let regex = LineRegex::new(pattern)?;
        Ok(match required::equivalent_condition(pattern) {
            Some(LineCondition::Always) => Self::Always,
            Some(LineCondition::Literal { bytes, case_insensitive: false }) => Self::literal(&bytes),
            _ => Self::Regex(regex),
        })
    }

    #[inline]
    fn matches(&self, line: &[u8]) -> bool {
        match self {
            Self::Always => true,
            Self::Literal(finder) => finder.find(line).is_some(),
            Self::Texts(texts) => texts.is_match(line),
            Self::Regex(regex) => regex.matches(line),
            Self::Pattern(pattern) => pattern.matches(line),
            Self::Ip(matcher) => matcher.finds(line),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filter(op: LineFilterOp, alternatives: &[&str]) -> LineFilterExec {
        let alternatives = alternatives.iter().map(|text| LineFilterText::Text((*text).to_owned())).collect();
        LineFilterExec::compile(&LineFilter { op, alternatives }).unwrap()
    }

    #[test]
    fn semantics() {
        use LineFilterOp::*;
        let cases: &[(LineFilterOp, &[&str], &str, bool)] = &[
            (Contains, &["b"], "abc", true),
            (Contains, &["B"], "abc", false),
            (Contains, &[""], "", true),
            (NotContains, &[""], "x", false),
            (Contains, &["x", "c"], "abc", true),
            (NotContains, &["a", "b"], "xb", false),
            (NotContains, &["a", "b"], "xy", true),
            (Regex, &["^b"], "ab", false),
            (Regex, &["(?i)ERR.r"], "an error", true),
            (Regex, &["a.b"], "a\nb", false),
            (NotRegex, &["err", "warn"], "info", true),
            (Regex, &["timeout.*\\d+ms"], "timeout after 5ms", true),
            (Regex, &[".*time.*"], "no timeout", true),
            (NotRegex, &[".*time.*"], "no timeout", false),
            (Regex, &[".*"], "", true),
            (Pattern, &["<_> b"], "a b", true),
            (NotPattern, &["<_> b"], "a b", false),
        ];
        for (op, alternatives, line, expect) in cases {
            assert_eq!(
                filter(*op, alternatives).matches(line.as_bytes()),
                *expect,
                "{op:?} {alternatives:?} on {line:?}"
            );
        }
    }

    #[test]
    fn many_literals_match_like_few() {
        use LineFilterOp::*;
        let texts: Vec<String> = (0..500).map(|i| format!("id{i}.")).collect();
        let texts: Vec<&str> = texts.iter().map(String::as_str).collect();
        let pattern = texts.join("|").replace('.', "\\.");
        for line in ["", "id7", "id7.", "xid499.x", "id500", "id77 id8."] {
            let found = texts.iter().any(|text| line.contains(text));
            for (op, alternatives) in
                [(Contains, &texts[..]), (NotContains, &texts), (Regex, &[&pattern]), (NotRegex, &["z", &pattern])]
            {
                let filter = filter(op, alternatives);
                assert_eq!(filter.tests.len(), 1, "one search for all");
                assert_eq!(filter.matches(line.as_bytes()), found != op.is_negative(), "{op:?} on {line:?}");
            }
        }
        assert!(filter(Contains, &[&texts[..], &[""]].concat()).matches(b""));
    }

    #[test]
    fn column_search_agrees_with_line_search() {
        use LineFilterOp::*;
        let texts = ["", "ab", "cab", "b", "aab", "a", "b", "xabab", "", "timeout 5ms", "timeout", "5ms"];
        let lines: LineColumn = texts.iter().collect();
        let cases: &[(LineFilterOp, &[&str])] = &[
            (Contains, &["ab"]),
            (NotContains, &["ab"]),
            (Contains, &["ba"]),
            (Contains, &["a", "5"]),
            (Regex, &["timeout.*5"]),
            (NotRegex, &["timeout.*5"]),
            (Regex, &["^a"]),
            (Regex, &["(?i)AB"]),
            (Regex, &["(?i)ab", "5M"]),
            (Regex, &["[ac]ab", "(?i)time"]),
            (Regex, &["ab$|tim"]),
            (Regex, &["ab|tim", "5m"]),
            (NotRegex, &["ab|5m", "cab"]),
            (Contains, &["ab", "cab", "5m"]),
            (NotContains, &["ab", "5m"]),
            (Pattern, &["<_>ab<_>"]),
            (NotPattern, &["<_>ab<_>", "time<_>"]),
            (Regex, &["ab"]),
            (Contains, &[""]),
            (NotContains, &[""]),
        ];
        for (op, alternatives) in cases {
            let filter = filter(*op, alternatives);
            for selection in [(0..12).collect::<Vec<u32>>(), vec![1, 2, 9], vec![7], vec![]] {
                let mut got = selection.clone();
                filter.select(&lines, &mut got);
                let expect: Vec<u32> =
                    selection.into_iter().filter(|row| filter.matches(texts[*row as usize].as_bytes())).collect();
                assert_eq!(got, expect, "{op:?} {alternatives:?}");
            }
        }
    }
}
