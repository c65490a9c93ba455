//! `| name op value`: filters rows by a label's text, number, duration, size or address.
//!
//! A missing label fails every typed comparison. A value that cannot be converted keeps the row and marks it with
//! `LabelFilterErr`. A label with the elements of an array passes if any of them does.

use skald_go_compat::{bytes, cast::parse_float, duration, literal::quote};

use super::{arrays::elements, text_test::TextTest};
use crate::{
    ip::IpMatcher,
    matcher::{MatchOp, Matcher},
    row::{BaseLabels, NameId, Names, RowLabels},
    syntax::ast::{Comparison, LabelFilter},
};

const ERROR_VALUE: &str = crate::label_names::error_kinds::LABEL_FILTER;

/// Error for an inner query where rows are judged one by one.
pub const INNER_QUERY_UNSUPPORTED: &str = "in and not in with an inner query are supported only in queries and exports";

/// A compiled label filter.
#[derive(Clone, Debug)]
pub enum LabelFilterExec {
    Text { name: NameId, test: TextTest, negative: bool },
    Number(NameId, Comparison<f64>),
    Duration(NameId, Comparison<i64>),
    Bytes(NameId, Comparison<u64>),
    Ip { name: NameId, negative: bool, matcher: IpMatcher },
    All(Vec<LabelFilterExec>),
    Any(Vec<LabelFilterExec>),
}

impl LabelFilterExec {
    /// Compiles a filter.
    ///
    /// # Errors
    /// A regular expression or address is invalid.
    pub fn compile(filter: &LabelFilter, names: &mut Names) -> Result<Self, String> {
        Ok(match filter {
            LabelFilter::Matcher(matcher) => Self::text(matcher, names)?,
            LabelFilter::Number(comparison) => Self::Number(names.id(&comparison.name), comparison.clone()),
            LabelFilter::Duration(comparison) => Self::Duration(names.id(&comparison.name), comparison.clone()),
            LabelFilter::Bytes(comparison) => Self::Bytes(names.id(&comparison.name), comparison.clone()),
            LabelFilter::Ip { name, negative, pattern } => {
                Self::Ip { name: names.id(name), negative: *negative, matcher: IpMatcher::compile(pattern)? }
            }
            LabelFilter::In(_) => return Err(INNER_QUERY_UNSUPPORTED.to_owned()),
            LabelFilter::And(filters) => Self::All(Self::compile_all(filters, names)?),
            LabelFilter::Or(filters) => Self::Any(Self::compile_all(filters, names)?),
        })
    }

    fn compile_all(filters: &[LabelFilter], names: &mut Names) -> Result<Vec<Self>, String> {
        filters.iter().map(|filter| Self::compile(filter, names)).collect()
    }

    fn text(matcher: &Matcher, names: &mut Names) -> Result<Self, String> {
        let negative = matches!(matcher.op(), MatchOp::Ne | MatchOp::NotRe);
        let test = match matcher.op() {
            MatchOp::Eq | MatchOp::Ne => TextTest::Equal(matcher.value().as_bytes().into()),
            MatchOp::Re | MatchOp::NotRe => TextTest::of_regex(matcher.value())?,
        };
        Ok(Self::Text { name: names.id(matcher.name()), test, negative })
    }

    /// Returns whether a single comparison holds for a label with this value, or `None` if only its row can tell.
    pub fn holds_for(&self, value: &str) -> Option<bool> {
        match self {
            Self::Text { test, negative, .. } => Some(test.matches(value.as_bytes()) != *negative),
            Self::Number(_, with) => Some(with.op.holds(&read_number(value).ok()?, &with.value)),
            Self::Duration(_, with) => Some(with.op.holds(&duration::read_go(value).ok()?, &with.value)),
            Self::Bytes(_, with) => Some(with.op.holds(&bytes::read(value).ok()?, &with.value)),
            Self::Ip { negative, matcher, .. } if !value.is_empty() => {
                Some(matcher.finds(value.as_bytes()) != *negative)
            }
            Self::Ip { .. } | Self::All(_) | Self::Any(_) => None,
        }
    }

    /// Returns whether the row passes. May mark the row with an error.
    pub(crate) fn matches(&self, base: &BaseLabels<'_>, labels: &mut RowLabels) -> bool {
        if labels.has_arrays()
            && let Some(passes) = self.matches_elements(base, labels)
        {
            return passes;
        }
        match self {
            Self::Text { name, test, negative } => {
                test.matches(labels.get(base, *name).unwrap_or_default()) != *negative
            }
            Self::Number(name, comparison) => quantity(base, labels, *name, comparison, read_number),
            Self::Duration(name, comparison) => quantity(base, labels, *name, comparison, duration::read_go),
            Self::Bytes(name, comparison) => quantity(base, labels, *name, comparison, bytes::read),
            Self::Ip { name, negative, matcher } => {
                labels.get(base, *name).is_some_and(|value| matcher.finds(value) != *negative)
            }
            // `and` does not short-circuit, so that an error on either side marks the row.
            Self::All(filters) => filters.iter().filter(|filter| !filter.matches(base, labels)).count() == 0,
            Self::Any(filters) => filters.iter().any(|filter| filter.matches(base, labels)),
        }
    }

    /// Like [`Self::matches`], if the filter is one comparison with a label that has the elements of an array.
    fn matches_elements(&self, base: &BaseLabels<'_>, labels: &mut RowLabels) -> Option<bool> {
        let name = match self {
            Self::Text { name, .. } | Self::Ip { name, .. } => *name,
            Self::Number(name, _) | Self::Duration(name, _) | Self::Bytes(name, _) => *name,
            Self::All(_) | Self::Any(_) => return None,
        };
        labels.array(name)?;
        let array = labels.get(base, name)?;
        if array.is_empty() {
            // An empty array has no quantity. For the other tests it is the empty value.
            return matches!(self, Self::Number(..) | Self::Duration(..) | Self::Bytes(..)).then_some(false);
        }
        let mut unreadable = None;
        for element in elements(array) {
            match self.holds_for(&element) {
                Some(true) => return Some(true),
                None if !element.is_empty() => unreadable = unreadable.or(Some(element)),
                Some(false) | None => {}
            }
        }
        let Some(element) = unreadable else { return Some(false) };
        labels.set_error(ERROR_VALUE, || format!("cannot convert the element {}", quote(&element)));
        Some(true)
    }
}

/// Parses a number like Go's `strconv.ParseFloat`.
///
/// # Errors
/// Go's error message.
pub(crate) fn read_number(text: &str) -> Result<f64, String> {
    let error = |why: &str| Err(format!("strconv.ParseFloat: parsing {}: {why}", quote(text)));
    match parse_float(text) {
        Some(n) if n.is_infinite() && text.contains(|c: char| c.is_ascii_digit()) => error("value out of range"),
        Some(n) => Ok(n),
        None => error("invalid syntax"),
    }
}

fn quantity<T: PartialOrd>(
    base: &BaseLabels<'_>,
    labels: &mut RowLabels,
    name: NameId,
    comparison: &Comparison<T>,
    read: impl Fn(&str) -> Result<T, String>,
) -> bool {
    let Some(text) = labels.get_text(base, name) else { return false };
    skald_job::spend(text.len());
    match read(&text) {
        Ok(value) => comparison.op.holds(&value, &comparison.value),
        Err(details) => {
            // Keep an earlier error, which is more informative.
            labels.set_error(ERROR_VALUE, || details);
            true
        }
    }
}
