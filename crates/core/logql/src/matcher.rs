//! Label matchers, such as `name="value"`.

use std::{fmt, sync::Arc};

use skald_go_compat::{literal::quote, regexp::Regex, text::text};
use skald_model::Labels;

use crate::plain_texts::TextSet;

/// The operator of a matcher.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MatchOp {
    /// `=`
    Eq,
    /// `!=`
    Ne,
    /// `=~`: the regular expression matches the whole value.
    Re,
    /// `!~`
    NotRe,
}

impl MatchOp {
    /// Returns the operator as written in a query.
    pub fn symbol(self) -> &'static str {
        match self {
            Self::Eq => "=",
            Self::Ne => "!=",
            Self::Re => "=~",
            Self::NotRe => "!~",
        }
    }
}

/// A condition on one label. A missing label has the empty value.
#[derive(Clone)]
pub struct Matcher {
    name: Arc<str>,
    op: MatchOp,
    value: Arc<str>,
    test: Test,
}

/// The compiled test of a label's value.
#[derive(Clone)]
enum Test {
    /// Equal to the matcher's value.
    Equal,
    /// Has at least this many bytes. Avoids compiling `.*` and `.+`, which most dashboards use, in every service.
    AnyText(usize),
    OneOf(TextSet),
    Regex(Regex),
}

impl Matcher {
    /// Creates a matcher and compiles its regular expression, if any.
    ///
    /// # Errors
    /// The regular expression is invalid.
    pub fn new(name: &str, op: MatchOp, value: &str) -> Result<Self, String> {
        let test = match op {
            MatchOp::Eq | MatchOp::Ne => Test::Equal,
            MatchOp::Re | MatchOp::NotRe if matches!(value, ".*" | ".+") => Test::AnyText(usize::from(value == ".+")),
            MatchOp::Re | MatchOp::NotRe => match TextSet::of(value) {
                Some(texts) => Test::OneOf(texts),
                // `.` matches newlines in matchers.
                None => Test::Regex(Regex::anchored(value, true)?),
            },
        };
        Ok(Self { name: name.into(), op, value: value.into(), test })
    }

    /// Returns the label name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the operator.
    pub fn op(&self) -> MatchOp {
        self.op
    }

    /// Returns the string or regular expression to compare with.
    pub fn value(&self) -> &str {
        &self.value
    }

    /// Returns the operations that a test takes at worst for each byte of a value.
    pub fn weight(&self) -> usize {
        if let Test::Regex(regex) = &self.test { regex.weight() } else { 1 }
    }

    /// Returns whether `value` matches. Pass the empty string for a missing label.
    pub fn matches_value(&self, value: &str) -> bool {
        let found = match &self.test {
            Test::Equal => *self.value == *value,
            Test::AnyText(least) => value.len() >= *least,
            Test::OneOf(texts) => texts.contains(value.as_bytes()),
            Test::Regex(regex) => regex.is_match(value.as_bytes()),
        };
        found == matches!(self.op, MatchOp::Eq | MatchOp::Re)
    }

    /// Like [`Matcher::matches_value`], for a value from structured metadata, which may be invalid UTF-8.
    pub fn matches_bytes(&self, value: &[u8]) -> bool {
        self.matches_value(&text(value))
    }

    /// Returns whether a stream with these labels matches. For stored streams, see [`crate::demoted::may_match`].
    pub fn matches(&self, labels: &Labels) -> bool {
        self.matches_value(labels.get(&self.name).unwrap_or(""))
    }

    /// Returns whether a stream without the label matches.
    pub fn matches_empty(&self) -> bool {
        self.matches_value("")
    }

    /// Returns all values that match, if they are evident: as in `a="x"`, or in the `a=~"x|y"` of a dashboard's variable.
    pub fn all_values(&self) -> Option<Vec<String>> {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"|-_/:".contains(&byte);
        match self.op() {
            MatchOp::Eq => Some(vec![self.value().to_owned()]),
            MatchOp::Re if self.value().bytes().all(is_plain) => {
                Some(self.value().split('|').map(str::to_owned).collect())
            }
            _ => None,
        }
    }
}

impl PartialEq for Matcher {
    fn eq(&self, other: &Self) -> bool {
        (&self.name, self.op, &self.value) == (&other.name, other.op, &other.value)
    }
}

impl Eq for Matcher {}

impl fmt::Display for Matcher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}{}", self.name, self.op.symbol(), quote(&self.value))
    }
}

impl fmt::Debug for Matcher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn semantics() {
        use MatchOp::{Eq, Ne, NotRe, Re};
        let cases = [
            (Eq, "x", "x", true),
            (Eq, "", "", true),
            (Ne, "x", "", true),
            (Re, "a.*", "abc", true),
            (Re, "b", "abc", false),
            (Re, "a|b", "bc", false),
            (Re, "a|", "", true),
            (NotRe, "a|b", "b", false),
            (Re, "a.c", "a\nc", true),
            (Re, "\\d+", "٣", false),
            (NotRe, "b", "abc", true),
            (NotRe, ".*", "", false),
        ];
        for (op, value, input, expect) in cases {
            let matcher = Matcher::new("l", op, value).unwrap();
            assert_eq!(matcher.matches_value(input), expect, "{matcher} on {input:?}");
        }
        assert!(Matcher::new("l", Re, "(").is_err());
    }
}
