use skald_logql::{Expr, MetricExpr, parse};

use super::*;

/// Describes the plan for a sum of `stages`. A label has its role, its sources, and `!` if its test drops rows.
fn describe(grouping: &str, stages: &str) -> String {
    let function = if stages.contains("unwrap") { "sum" } else { "count" };
    let query = format!("sum {grouping} ({function}_over_time({{app=`a`}} {stages} [1m]))");
    let Ok(Expr::Metric(MetricExpr::Vector(sum))) = parse(&query) else { panic!("{query}") };
    let MetricExpr::Range(range) = &sum.inner else { panic!("{query}") };
    let by = sum.grouping.clone().unwrap_or(Grouping { without: false, labels: Vec::new() });
    let Some(plan) = FieldPlan::of_aggregation(range, Some(&by), None) else { return "lines".to_owned() };
    let labels = plan.labels.iter().filter_map(|(name, label)| {
        let drops = plan.test_of(name, &[]).is_some_and(|test| plan.label_tests[test].required != 0);
        Some(format!("{name} {:?}{} {:?}", label.role?, if drops { "!" } else { "" }, label.sources))
    });
    labels.chain(plan.others.map(|role| format!("others {role:?}"))).collect::<Vec<_>>().join("; ")
}

#[test]
fn each_label_gets_its_role_and_its_sources() {
    let cases = [
        ("by (a)", "|= `x` | json | b > 1 | unwrap c", "a Keyed {0}; b Tested! {0}; c Sampled {0}"),
        ("by ()", "| json | a > 1 or b > 1", "a Tested {0}; b Tested {0}"),
        ("by (a)", "| json | a = `x`", "a Keyed! {0}"),
        ("by (a)", "| json | a != ``", "a Keyed {0}"),
        ("by (a)", "| json | label_format b=`{{.a}}`", "a Compared {0}; b Compared {0, 1}"),
        ("by (a)", "| json | drop a | logfmt", "a Compared {0, 1, 2}"),
        // A filter drops rows in their columns only if it sees the value that is there.
        ("by ()", "| a = `x` | json", "a Tested {1}"),
        ("by ()", "| json | a = `x` | logfmt b", "a Tested! {0}"),
        ("by ()", "| json | label_format a=b | a = `x`", "a Compared {0, 1}; b Compared {0, 1}"),
        ("by ()", "| json | keep a | a = `x`", "a Tested! {0}"),
        // Removed labels have no role, unless an earlier stage reads them or a later one sets them again.
        ("without (a)", "| json | b > 1 | drop b, c", "b Tested! {0, 2}; others Compared"),
        ("without (a)", "| json | keep a, b, c | unwrap c", "b Compared {0}; c Sampled {0}"),
        ("without (z)", "| json | keep a | logfmt", "a Compared {0, 2}; others Compared"),
        ("by ()", "| json | drop a | logfmt | a = `x`", "a Tested {0, 1, 2}"),
        ("by (a_extracted)", "| json | drop a", "a Compared {0, 1}; a_extracted Compared {0}"),
        ("by ()", "| json | a_extracted = `x`", "a Compared {0}; a_extracted Compared {0}"),
        // A text parser must be the only source, apart from `json`.
        ("by ()", "| pattern `<a> <_>` | json | a > 1 | b > 1", "a Tested! {0, 1}; b Tested! {1}"),
        ("by ()", "| pattern `<a> <_>` | logfmt | a > 1", "a Compared {0, 1}"),
        ("by ()", "| pattern `<a> <_>` | regexp `n=(?P<b>.)` | a > 1 | unwrap b", "a Tested! {0}; b Sampled {1}"),
        // Parsers find slots within a label, if all read it as JSON or all as text.
        ("by ()", "| json | line_format `{{.l}}` | json | a > 1", "a Tested! {0, 2}; l Line {0, 2}"),
        ("by ()", "| json | line_format `{{.l}}` | logfmt | a > 1", "a Tested! {0, 2}; l Line {0, 2}"),
        ("by (a)", "| json | line_format `{{.l}}` | pattern `<_> <a>`", "a Keyed {0, 2}; l Line {0}"),
        ("by (a)", "| json | line_format `{{.l}}` | json | logfmt", "a Compared {0, 2, 3}; l Compared {0, 2, 3}"),
        ("by ()", "| json | line_format `{{.l}}` |= `x` | a > 1", "a Tested! {0}; l Compared {0}"),
        ("by ()", "| json | l != `x` | line_format `{{.l}}` | json a", "l Compared! {0}"),
        ("by ()", "| json | drop l | logfmt | line_format `{{.l}}` | json a", "l Compared {0, 1, 2}"),
        // A template that may fail may leave the stored line.
        ("by ()", "| json | line_format `{{div 1 .l}}`", "l Compared {0}"),
        ("by (a)", "| json | line_format `{{div 1 .l}}` | json", "lines"),
        ("by (a)", "| json | label_format l=b | line_format `{{.l}}` | json", "lines"),
        ("by (a)", "| label_format a=`{{__line__}}`", "lines"),
        // Storage applies searches, and the filters after `decolorize`.
        ("by (a)", "| search `x -y*z a:b` | json", "a Keyed {0}"),
        ("by (a)", "| decolorize | json |= `x`", "a Keyed {1}"),
        ("by (a)", "| json | decolorize |= `x`", "lines"),
        ("by (a)", "| unpack", "a Keyed {0}"),
        ("by (a)", "| unpack | pattern `<a> <_>`", "_entry Line {0}; a Keyed {0, 1}"),
        ("without (a)", "| unpack", "lines"),
        ("by (a)", "| fields | b > 1", "a Keyed {0}; b Tested! {0}"),
        ("by (a)", "| json | fields", "lines"),
        ("by (a)", "| fields a=`x` | json b | b > 1", "a Compared {0}; b Tested! {1}; x Compared {}"),
        ("by (a)", "| fields a=`x` | pattern `<b> <_>` | b > 1", "lines"),
        ("by (a)", "| fields a=`x` | fields b=`y`", "lines"),
    ];
    for (grouping, stages, expect) in cases {
        assert_eq!(describe(grouping, stages), expect, "{grouping} {stages}");
    }
}

#[test]
fn tests_run_in_the_order_of_the_pipeline() {
    let log = skald_logql::parse_log_selector("{app=`a`} | json | z = `1`, m = `2` | a = `3` | z != `4`").unwrap();
    let plan = FieldPlan::of_filters(&log).unwrap();
    assert!(plan.label_tests.iter().map(|test| &test.label).eq(["z", "m", "a"]));
}
