//! Patterns of `|>` and `!>` that begin with text.
//!
//! That text must begin the line. Loki up to 3.7.11 finds it anywhere, so its delete requests are imported [`widened`].

use std::collections::HashSet;

use crate::{
    parse::parse_stored,
    syntax::{
        ast::{LineFilter, LineFilterOp, LineFilterText, LogExpr, Stage},
        pattern::{PatternToken, tokens},
    },
};

const GAP: &str = "<_>";

impl LogExpr {
    /// Adds `<_>a<_>` beside each pattern `a<_>` that lacks it, so that the query finds the leading text anywhere.
    /// Returns whether it has added any.
    fn widen_patterns(&mut self) -> bool {
        // `!> a or b` is parsed as `!> a !> b`.
        let same_line = |a: &Stage, b: &Stage| !a.changes_line() && !b.changes_line();
        let mut is_widened = false;
        for stages in self.stages.chunk_by_mut(same_line) {
            let negative = pattern_filters(stages).filter(|filter| filter.op.is_negative());
            let excluded: HashSet<String> = negative.flat_map(|filter| patterns(filter)).map(str::to_owned).collect();
            for filter in pattern_filters(stages) {
                let own: HashSet<&str> = patterns(filter).collect();
                let is_present = |wide: &str| own.contains(wide) || filter.op.is_negative() && excluded.contains(wide);
                let missing = patterns(filter).filter_map(with_leading_gap).filter(|wide| !is_present(wide));
                let missing: Vec<LineFilterText> = missing.map(LineFilterText::Text).collect();
                is_widened |= !missing.is_empty();
                filter.alternatives.extend(missing);
            }
        }
        is_widened
    }
}

/// Returns the text of a query that finds the leading text of the patterns in `query` anywhere. An invalid one is unchanged.
pub fn widened(query: &str) -> String {
    let Ok(mut log) = parse_stored(query) else { return query.to_owned() };
    if log.widen_patterns() { log.to_string() } else { query.to_owned() }
}

fn pattern_filters(stages: &mut [Stage]) -> impl Iterator<Item = &mut LineFilter> {
    stages.iter_mut().filter_map(|stage| match stage {
        Stage::LineFilter(filter) if matches!(filter.op, LineFilterOp::Pattern | LineFilterOp::NotPattern) => {
            Some(filter)
        }
        _ => None,
    })
}

pub(crate) fn patterns(filter: &LineFilter) -> impl Iterator<Item = &str> {
    filter.alternatives.iter().filter_map(|text| match text {
        LineFilterText::Text(pattern) => Some(pattern.as_str()),
        LineFilterText::Ip(_) => None,
    })
}

/// Returns whether `pattern` begins with text, and not with `<_>`.
pub fn begins_with_text(pattern: &str) -> bool {
    tokens(pattern).is_ok_and(|tokens| matches!(tokens.first(), Some(PatternToken::Literal(_))))
}

/// Returns `pattern` behind a gap, if it begins with text.
fn with_leading_gap(pattern: &str) -> Option<String> {
    begins_with_text(pattern).then(|| [GAP, pattern].concat())
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::*;
    use crate::stage::PatternFilter;

    /// Returns whether `line` passes, if each pattern may match from any of the first `starts` bytes on.
    fn passes(query: &str, starts: usize, line: &str) -> bool {
        let matches = |pattern: &str| {
            let filter = PatternFilter::compile(pattern).unwrap();
            (0..starts).any(|start| filter.matches(&line.as_bytes()[start..]))
        };
        let mut log = parse_stored(query).unwrap();
        pattern_filters(&mut log.stages).all(|filter| patterns(filter).any(matches) != filter.op.is_negative())
    }

    #[test]
    fn only_patterns_with_leading_text_are_widened() {
        for (query, expect) in [
            (r#"{a="b"} |> "a<_>""#, r#"{a="b"} |> "a<_>" or "<_>a<_>""#),
            (r#"{a="b"} !> "a<_>""#, r#"{a="b"} !> "a<_>" or "<_>a<_>""#),
            (r#"{a="b"} !> "<_>a" | unpack !> "a""#, r#"{a="b"} !> "<_>a" | unpack !> "a" or "<_>a""#),
            (r#"{a="b"} |> "<_>a" |> "a""#, r#"{a="b"} |> "<_>a" |> "a" or "<_>a""#),
            (r#"{ a="b" } |> `<_>a` |> `` |= "a""#, r#"{ a="b" } |> `<_>a` |> `` |= "a""#),
            ("{", "{"),
        ] {
            assert_eq!(widened(query), expect);
            assert_eq!(widened(expect), expect);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 1000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_widened_query_finds_leading_text_anywhere(
            stages in r#"( [|!]> "(<_>)?[ab]{1,2}(<_>[ab])?(<_>)?"( or "[ab](<_>)?")?){1,2}"#,
            line in "[ab]{0,6}",
        ) {
            let query = format!("{{}}{stages}");
            prop_assert_eq!(passes(&widened(&query), 1, &line), passes(&query, line.len() + 1, &line));
        }
    }
}
