//! The meaning of `|>` and `!>` in delete requests and ingestion rules.
//!
//! In a query, the leading text of a pattern may occur anywhere in the line. Where a filter destroys lines, that text
//! must begin the line: requests are stored for good, and every version must find the same lines for them.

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
    /// Makes the leading text of each pattern match only at the start of a line.
    pub fn anchor_patterns(&mut self) {
        for text in pattern_filters(&mut self.stages).flat_map(|filter| &mut filter.alternatives) {
            if let LineFilterText::Text(pattern) = text {
                *text = LineFilterText::Anchored(std::mem::take(pattern));
            }
        }
    }

    /// Adds `<_>a<_>` beside each pattern `a<_>` that lacks it, so that the query selects the same lines whether it is
    /// anchored or not. Returns whether it has added any.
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

/// Returns the text of a query that, once anchored, selects what `query` selects as a query. An invalid one is unchanged.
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

fn patterns(filter: &LineFilter) -> impl Iterator<Item = &str> {
    filter.alternatives.iter().filter_map(|text| match text {
        LineFilterText::Text(pattern) => Some(pattern.as_str()),
        LineFilterText::Ip(_) | LineFilterText::Anchored(_) => None,
    })
}

/// Returns `pattern` behind a gap, if it begins with text.
fn with_leading_gap(pattern: &str) -> Option<String> {
    matches!(tokens(pattern).ok()?.first()?, PatternToken::Literal(_)).then(|| [GAP, pattern].concat())
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::*;
    use crate::stage::LineFilterExec;

    fn passes(query: &str, is_anchored: bool, line: &str) -> bool {
        let mut log = parse_stored(query).unwrap();
        if is_anchored {
            log.anchor_patterns();
        }
        pattern_filters(&mut log.stages).all(|filter| LineFilterExec::compile(filter).unwrap().matches(line.as_bytes()))
    }

    #[test]
    fn an_anchored_pattern_begins_the_line() {
        for (stage, line, anywhere, anchored) in [
            (r#"|> "a<_>""#, "ab", true, true),
            (r#"|> "a<_>""#, "xab", true, false),
            (r#"|> "a""#, "xa", true, false),
            (r#"|> "a<_>c""#, "xabc", true, false),
            (r#"|> "<_>a""#, "xa", true, true),
            (r#"!> "a<_>""#, "xab", false, true),
        ] {
            let query = format!("{{}} {stage}");
            assert_eq!(
                [false, true].map(|is_anchored| passes(&query, is_anchored, line)),
                [anywhere, anchored],
                "{stage} {line}"
            );
        }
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
        fn a_widened_query_keeps_its_lines_when_it_is_anchored(
            stages in r#"( [|!]> "(<_>)?[ab]{1,2}(<_>[ab])?(<_>)?"( or "[ab](<_>)?")?){1,2}"#,
            line in "[ab]{0,6}",
        ) {
            let query = format!("{{}}{stages}");
            prop_assert_eq!(passes(&widened(&query), true, &line), passes(&query, false, &line));
        }
    }
}
