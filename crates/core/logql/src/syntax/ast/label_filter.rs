//! Conditions on labels, and how quantities are compared.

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
    /// All must hold; at least two. Chains that group to the left are one list, so the first is no `And` itself.
    And(Vec<LabelFilter>),
    /// One must hold; at least two, the first of them no `Or` itself.
    Or(Vec<LabelFilter>),
}

/// A label compared with a quantity.
#[derive(Clone, Debug, PartialEq)]
pub struct Comparison<T> {
    /// The label.
    pub name: String,
    /// How.
    pub op: CompareOp,
    /// With what.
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
    /// As written in a query.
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

    /// Whether `left op right` holds; comparisons with NaN hold only for `!=`.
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
    /// True when a part of it is an `ip(…)`.
    pub(crate) fn tests_addresses(&self) -> bool {
        match self {
            Self::And(filters) | Self::Or(filters) => filters.iter().any(Self::tests_addresses),
            other => matches!(other, Self::Ip { .. }),
        }
    }
}
