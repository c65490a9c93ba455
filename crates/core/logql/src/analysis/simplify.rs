//! Shortens a pipeline to the stages that affect a result, so that fewer queries need lines, and the others fewer
//! fields.

use std::collections::BTreeSet;

use super::{no_ops, unused::Used};
use crate::syntax::ast::{Grouping, LogExpr, RangeAggregation, RangeOp, Stage};

/// Longer pipelines are left as they are, to bound the work.
const STAGES_MAX: usize = 128;

/// Returns a query that passes the same rows as `log`, but may give them other lines and labels.
pub fn filters_of(log: &LogExpr) -> LogExpr {
    let mut filters = log.filtering();
    simplify(&mut filters.stages, Used { labels: Some(BTreeSet::new()), line: false, fails_on_error: false });
    filters.filtering()
}

/// Like [`filters_of`], but the rows keep their values of `labels`.
pub fn for_labels(log: &LogExpr, labels: &[String]) -> LogExpr {
    let mut used = Used { labels: Some(BTreeSet::new()), line: false, fails_on_error: false };
    labels.iter().for_each(|label| used.add(label));
    let mut log = log.clone();
    simplify(&mut log.stages, used);
    log
}

/// Returns an equivalent of `aggregation`, given that `grouping` identifies its series.
pub fn simplified(aggregation: &RangeAggregation, grouping: Option<&Grouping>) -> RangeAggregation {
    let line = matches!(aggregation.op, RangeOp::BytesOverTime | RangeOp::BytesRate);
    let by = grouping.filter(|grouping| !grouping.without);
    let mut used = Used { labels: by.map(|_| BTreeSet::new()), line, fails_on_error: true };
    by.iter().flat_map(|by| &by.labels).for_each(|label| used.add(label));
    if let Some(unwrap) = &aggregation.range.unwrap {
        used.add(&unwrap.label);
        unwrap.filters.iter().for_each(|filter| used.add_inputs(&Stage::LabelFilter(filter.clone())));
    }
    let mut aggregation = aggregation.clone();
    simplify(&mut aggregation.range.selector.stages, used);
    aggregation
}

fn simplify(stages: &mut Vec<Stage>, used: Used) {
    if stages.len() > STAGES_MAX {
        return;
    }
    no_ops::remove(stages);
    let before = stages.len();
    used.remove_others(stages);
    // The removed stages may have been the only ones that could fail.
    if stages.len() < before {
        no_ops::remove(stages);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Expr, MetricExpr, parse, parse_log_selector};

    fn log(stages: &str) -> LogExpr {
        parse_log_selector(&format!("{{app=`x`}} {stages}")).unwrap()
    }

    #[test]
    fn a_count_keeps_the_stages_that_affect_it() {
        // `None` means unchanged. The count is by `a`.
        let cases = [
            ("|= `` |~ `(?i)` |~ `.*` | b=~`.*` | __error__=``", Some("")),
            ("!= `` | b!~`.*` | __error__!=``", None),
            ("| json | b=~`.*`, c=~`.+` | __error__=``", Some("| json | c!=`` | __error__=``")),
            ("| logfmt | drop __error__, b | __error__=``", Some("| logfmt | drop b")),
            ("| logfmt | b > 1 | __error__=``", None),
            ("| json a, b, c | c=`x`", Some("| json a, c | c=`x`")),
            ("| json b, c", Some("| json b")),
            ("| json b, c | drop __error__", Some("")),
            ("| pattern `<b> <_>` | regexp `(?P<c>.)` | decolorize", Some("")),
            ("| pattern `<b> <_>` | b_extracted=`x`", None),
            ("| json | line_format `{{.b}}` | label_format c=`{{.d}}`", Some("| json")),
            ("| json | line_format `{{.b}}` | logfmt", None),
            ("| line_format `{{div 1 .b}}`", None),
            ("| line_format `{{div 1 .b}}` | drop __error__", Some("")),
            ("| label_format b=a", None),
            ("| drop b | c=~`.*` != `x`", Some("| drop b |= `` != `x`")),
        ];
        let by = Grouping { without: false, labels: vec!["a".to_owned()] };
        for (stages, expect) in cases {
            let query = parse(&format!("count_over_time({} [1m])", log(stages))).unwrap();
            let Expr::Metric(MetricExpr::Range(count)) = query else { panic!("{stages}") };
            assert_eq!(simplified(&count, Some(&by)).range.selector, log(expect.unwrap_or(stages)), "{stages}");
        }
    }

    #[test]
    fn filters_need_no_formats() {
        let cases = [
            ("| json |= `x` | a=~`.*`", "|= `x`"),
            ("| json | line_format `{{lower .b}}` | a=`x` | drop a", "| json | a=`x`"),
            ("| json b | a=ip(`::1`)", "| a=ip(`::1`)"),
        ];
        for (stages, expect) in cases {
            assert_eq!(filters_of(&log(stages)), log(expect), "{stages}");
        }
    }
}
