//! Label values that rows and streams must have to pass a query.

use regex_syntax::hir::literal::Extractor;
use skald_go_compat::regex_dialect::tree;

use crate::{
    label_names,
    matcher::{MatchOp, Matcher},
    required::only_texts,
    syntax::ast::{Comparison, LabelFilter, LogExpr, Stage},
};

/// Returns equality matchers that every row passing `log` satisfies with its stream labels or structured metadata.
///
/// They come from the label filters before any stage that may change labels. None of them matches the empty value.
pub fn required_values(log: &LogExpr) -> Vec<&Matcher> {
    let equal = required_filters(log).into_iter().filter_map(|filter| match filter {
        LabelFilter::Matcher(matcher) if matcher.op() == MatchOp::Eq && !matcher.matches_empty() => Some(matcher),
        _ => None,
    });
    // Storage knows values only under the names with which they were pushed.
    equal.filter(|matcher| !label_names::may_be_generated(matcher.name())).collect()
}

/// Like [`required_values`], for comparisons with numbers. A value that is no number passes them too, with an error.
pub fn required_numbers(log: &LogExpr) -> Vec<&Comparison<f64>> {
    let numbers = required_filters(log).into_iter().filter_map(|filter| match filter {
        LabelFilter::Number(comparison) => Some(comparison),
        _ => None,
    });
    numbers.filter(|comparison| !label_names::may_be_generated(&comparison.name)).collect()
}

/// Returns the label filters that every row passes with its stored labels.
fn required_filters(log: &LogExpr) -> Vec<&LabelFilter> {
    let mut found = Vec::new();
    for stage in &log.stages {
        match stage {
            Stage::LineFilter(_) | Stage::Search(_) => {}
            Stage::LabelFilter(filter) => add_required(filter, &mut found),
            _ => break,
        }
    }
    found
}

/// Returns all values that pass `matcher`, if they are few and none is empty, as for `pod="a"` and `pod=~"a|b"`.
pub fn only_values(matcher: &Matcher) -> Option<Vec<String>> {
    let values = match matcher.op() {
        MatchOp::Eq => vec![matcher.value().to_owned()],
        MatchOp::Re => only_texts(matcher.value())?,
        MatchOp::Ne | MatchOp::NotRe => return None,
    };
    (!matcher.matches_empty()).then_some(values)
}

/// Returns prefixes such that every value passing `matcher` starts with one of them, if they can be determined.
pub fn value_prefixes(matcher: &Matcher) -> Option<Vec<Vec<u8>>> {
    /// Longer expressions are lists of values, too many to compare with each shape.
    const REGEX_BYTES_MAX: usize = 1024;
    match matcher.op() {
        MatchOp::Eq => Some(vec![matcher.value().into()]),
        MatchOp::Re if matcher.value().len() <= REGEX_BYTES_MAX => {
            let prefixes = Extractor::new().extract(&tree(matcher.value())?);
            Some(prefixes.literals()?.iter().map(|prefix| prefix.as_bytes().to_vec()).collect())
        }
        _ => None,
    }
}

fn add_required<'a>(filter: &'a LabelFilter, found: &mut Vec<&'a LabelFilter>) {
    match filter {
        LabelFilter::And(filters) => filters.iter().for_each(|filter| add_required(filter, found)),
        other => found.push(other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_values_that_pass() {
        use MatchOp::{Eq, Ne, NotRe, Re};
        let table = [
            (Eq, "a", "a"),
            (Eq, "", "-"),
            (Ne, "a", "-"),
            (NotRe, "a", "-"),
            (Re, "a", "a"),
            (Re, "a|b", "a b"),
            (Re, "^(x-[12]|y\\.z)$", "x-1 x-2 y.z"),
            (Re, "a|", "-"),
            (Re, "a.*", "-"),
            (Re, "(?i)ab", "-"),
            (Re, "a+", "-"),
        ];
        for (op, value, expect) in table {
            let matcher = Matcher::new("l", op, value).unwrap();
            let values = only_values(&matcher);
            assert!(values.iter().flatten().all(|value| matcher.matches_value(value)), "{matcher}");
            assert_eq!(values.map_or("-".to_owned(), |values| values.join(" ")), expect, "{matcher}");
        }
    }

    #[test]
    fn required_values_cover_only_input_labels() {
        let table = [
            (r#"{a="b"}"#, ""),
            (r#"{a="b"} |= "x" | trace="1" | b=~"x.*" | c="2""#, r#"trace="1" c="2""#),
            (r#"{a="b"} | trace="1" and (b="2" or c="3") and d="4""#, r#"trace="1" d="4""#),
            (r#"{a="b"} | trace="" | __error__="x" | a_extracted="1""#, ""),
            (r#"{a="b"} | x="1" | json | trace="1""#, r#"x="1""#),
            (r#"{a="b"} | label_format trace=x | trace="1""#, ""),
        ];
        for (query, expect) in table {
            let log = crate::parse_log_selector(query).unwrap();
            let found: Vec<String> = required_values(&log).iter().map(ToString::to_string).collect();
            assert_eq!(found.join(" "), expect, "{query}");
        }
    }
}
