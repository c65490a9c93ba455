//! Label filters and their comparison operators.

use skald_go_compat::text::REPLACEMENT;

use super::LogExpr;
use crate::{
    label_names::{ERROR_NAME, error_kinds},
    matcher::{MatchOp, Matcher},
    plain_texts::alternation,
};

/// A condition on labels.
#[derive(Clone, Debug, PartialEq)]
pub enum LabelFilter {
    /// Text comparison.
    Matcher(Matcher),
    /// `name > 5`
    Number(Comparison<f64>),
    /// `name > 5s`, nanoseconds.
    Duration(Comparison<i64>),
    /// `name > 5KB`
    Bytes(Comparison<u64>),
    /// `name = ip("…")`
    Ip {
        /// The label.
        name: String,
        /// True for `!=`.
        negative: bool,
        /// An address, range or network.
        pattern: String,
    },
    /// `name in ({…})`. It must be [resolved](crate::inner) before the query is compiled.
    In(Box<InnerQuery>),
    /// Conjunction of at least two filters. Left-associative chains are flattened, so the first is never an `And`.
    And(Vec<LabelFilter>),
    /// Disjunction of at least two filters. The first is never an `Or`.
    Or(Vec<LabelFilter>),
}

/// A label compared with the values that it has in the lines of another query.
#[derive(Clone, Debug, PartialEq)]
pub struct InnerQuery {
    /// The label, in the lines of both queries.
    pub name: String,
    /// True for `not in`.
    pub negative: bool,
    /// The query that finds the values.
    pub log: LogExpr,
}

/// A label compared with a quantity.
#[derive(Clone, Debug, PartialEq)]
pub struct Comparison<T> {
    /// The label.
    pub name: String,
    /// The operator.
    pub op: CompareOp,
    /// The quantity to compare with.
    pub value: T,
}

impl Comparison<f64> {
    /// Returns whether it holds for some number from `min` to `max`.
    pub fn may_hold_between(&self, min: f64, max: f64) -> bool {
        match self.op {
            CompareOp::Eq => (min..=max).contains(&self.value),
            op => op.holds(&min, &self.value) || op.holds(&max, &self.value),
        }
    }
}

/// Comparison operators.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CompareOp {
    /// `==`
    Eq,
    /// `!=`
    Ne,
    /// `>`
    Gt,
    /// `>=`
    Gte,
    /// `<`
    Lt,
    /// `<=`
    Lte,
}

impl CompareOp {
    /// Returns the operator as written in a query.
    pub fn symbol(self) -> &'static str {
        match self {
            Self::Eq => "==",
            Self::Ne => "!=",
            Self::Gt => ">",
            Self::Gte => ">=",
            Self::Lt => "<",
            Self::Lte => "<=",
        }
    }

    /// Returns whether `left op right` holds. With NaN, only `!=` holds.
    pub fn holds<T: PartialOrd>(self, left: &T, right: &T) -> bool {
        match self {
            Self::Eq => left == right,
            Self::Ne => left != right,
            Self::Gt => left > right,
            Self::Gte => left >= right,
            Self::Lt => left < right,
            Self::Lte => left <= right,
        }
    }
}

impl LabelFilter {
    /// Returns a filter that passes the rows whose label `name` has one of `values`, or none of them if `negative`. It
    /// is a plain matcher, so every version can evaluate it, and skips pages with it.
    ///
    /// # Errors
    /// A value contains U+FFFD, and there are too many for a real regular expression.
    pub fn one_of(name: &str, negative: bool, values: &[String]) -> Result<Self, String> {
        let (equal, listed) = if negative { (MatchOp::Ne, MatchOp::NotRe) } else { (MatchOp::Eq, MatchOp::Re) };
        let matcher = match values {
            [] => Matcher::new(name, if negative { MatchOp::Re } else { MatchOp::NotRe }, ".*"),
            // Only a regular expression takes invalid UTF-8 for U+FFFD.
            [value] if !value.contains(REPLACEMENT) => Matcher::new(name, equal, value),
            _ => Matcher::new(name, listed, &alternation(values)),
        };
        matcher.map(Self::Matcher)
    }

    /// Returns the names of the labels that the filter tests.
    pub fn names(&self) -> Vec<&str> {
        match self {
            Self::Matcher(matcher) => vec![matcher.name()],
            Self::Number(Comparison { name, .. })
            | Self::Duration(Comparison { name, .. })
            | Self::Bytes(Comparison { name, .. })
            | Self::Ip { name, .. } => vec![name],
            Self::In(inner) => vec![&inner.name],
            Self::And(filters) | Self::Or(filters) => filters.iter().flat_map(Self::names).collect(),
        }
    }

    /// Returns the parts of the filter that must all hold, from left to right.
    pub(crate) fn conjuncts(&self) -> Vec<&Self> {
        match self {
            Self::And(parts) => parts.iter().flat_map(Self::conjuncts).collect(),
            _ => vec![self],
        }
    }

    /// Returns the single comparisons of the filter, from left to right.
    pub(crate) fn comparisons(&self) -> Vec<&Self> {
        match self {
            Self::And(parts) | Self::Or(parts) => parts.iter().flat_map(Self::comparisons).collect(),
            _ => vec![self],
        }
    }

    /// Returns whether the filter is a matcher on `__error__` that some kind of error passes.
    pub(crate) fn passes_some_error(&self) -> bool {
        let Self::Matcher(matcher) = self else { return false };
        matcher.name() == ERROR_NAME && error_kinds::ALL.iter().any(|kind| matcher.matches_value(kind))
    }

    /// Returns whether the filter is a matcher that only rows with an error pass.
    pub(crate) fn demands_error(&self) -> bool {
        matches!(self, Self::Matcher(matcher) if matcher.name() == ERROR_NAME && !matcher.matches_empty())
    }
}
