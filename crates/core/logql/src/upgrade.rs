//! The queries to which Skald 1.4.0 gives other results. During a rollout, processes must not mix the two meanings.

use crate::{
    analysis::may_fail,
    anchoring::{begins_with_text, patterns},
    failed_lines::tests_addresses,
    syntax::ast::{Expr, LabelFilter, LineFilterOp, LogExpr, LogRange, Stage},
};

/// The first [version](crate::SEMANTICS_VERSION) that gives these queries today's results.
pub const CHANGED_QUERIES_VERSION: u32 = 14;

impl LogExpr {
    /// Returns whether 1.4.0 may select other lines, or give them other labels.
    pub fn has_changed_meaning(&self) -> bool {
        let has_changed = |stage: &Stage| match stage {
            Stage::LineFilter(filter) if matches!(filter.op, LineFilterOp::Pattern | LineFilterOp::NotPattern) => {
                patterns(filter).any(begins_with_text)
            }
            Stage::Search(search) => search.term.has_strict_test(),
            Stage::Fields(_) => stage.reads_arrays(),
            _ => false,
        };
        self.stages.iter().any(has_changed)
            || self.parses_after_removal()
            || self.stages.iter().skip_while(|stage| !may_fail(stage)).any(tests_addresses)
    }
}

impl LogRange {
    fn has_changed_meaning(&self) -> bool {
        let mut after_unwrap = self.unwrap.iter().flat_map(|unwrap| &unwrap.filters).flat_map(LabelFilter::comparisons);
        self.selector.has_changed_meaning()
            || self.asks_for_errors()
            || after_unwrap.any(|test| matches!(test, LabelFilter::Ip { .. }))
    }
}

impl Expr {
    /// Returns whether 1.4.0 may give another result. Inner queries are not examined.
    pub fn has_changed_meaning(&self) -> bool {
        match self {
            Self::Log(log) => log.has_changed_meaning(),
            Self::Metric(metric) => {
                let mut has_changed = false;
                metric.for_each_range(&mut |aggregation| has_changed |= aggregation.range.has_changed_meaning());
                has_changed
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::parse;

    #[test]
    fn only_the_changed_kinds_of_queries_count() {
        for (query, expect) in [
            ("$ |> `a<_>`", true),
            ("$ !> `<_>a` or `b`", true),
            ("$ |> `<_>a` |> `` |= `a<_>`", false),
            (r#"$ | search `a -(b OR c:="d")`"#, true),
            (r#"$ | search `a:=b c:"d"` | fields e="f""#, false),
            ("$ | fields a=`b[*]`", true),
            ("$ | drop a | json", true),
            ("$ | keep a | pattern `<b>`", true),
            ("$ | label_format b=a | unpack", true),
            ("$ | label_format b=`x` | json | drop __error__ | logfmt | drop a", false),
            ("$ | json | a=ip(`::1`)", true),
            ("$ | logfmt | a=ip(`::1`) | json", false),
            ("$ | json | __error__!=``", false),
            ("sum(rate($ [1m])) / sum(rate($ |> `a<_>` [1m]))", true),
            ("rate($ | json | a=`b` or __error__!=`` [1m])", true),
            ("rate($ | unwrap a | __error__!=`JSONParserErr` [1m])", true),
            ("rate($ | unwrap a | b=ip(`::1`) [1m])", true),
            ("sum by (__error__) (rate($ | json | __error__=`` | __error_details__!=`` [1m]))", false),
        ] {
            assert_eq!(parse(&query.replace('$', "{a=`b`}")).unwrap().has_changed_meaning(), expect, "{query}");
        }
    }
}
