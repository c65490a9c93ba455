//! Label filters and their comparison operators.

use crate::matcher::Matcher;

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
    /// Conjunction of at least two filters. Left-associative chains are flattened, so the first is never an `And`.
    And(Vec<LabelFilter>),
    /// Disjunction of at least two filters. The first is never an `Or`.
    Or(Vec<LabelFilter>),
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
    /// Returns whether the filter contains an `ip(…)`.
    pub(crate) fn tests_addresses(&self) -> bool {
        match self {
            Self::And(filters) | Self::Or(filters) => filters.iter().any(Self::tests_addresses),
            other => matches!(other, Self::Ip { .. }),
        }
    }
}
