//! Dashboards in each of Grafana's forms, and tables of variables.

use serde_json::json;

use super::*;

const HOUR: Range<i64> = 3_600_000_000_000..7_200_000_000_000;

/// The queries of a file as `origin: text`. Every lookup finds its own description, and `z-2`.
fn read(text: &str, given: &[(&str, &str)]) -> Vec<String> {
    let given: Vec<_> = given.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    let mut all = Vec::new();
    for mut dashboard in Dashboard::read_all(text, &given).unwrap() {
        while let Some(Lookup { label, selector }) = dashboard.lookup() {
            let found = if label.is_empty() { "names".to_owned() } else { format!("{label}{selector}") };
            dashboard.resolve(vec!["z-2".to_owned(), found]);
        }
        all.extend(dashboard.queries(&HOUR).into_iter().map(|query| match query {
            Ok(query) => format!("{}: {}", query.origin, query.text),
            Err(skipped) => format!("{}: {}", skipped.origin, skipped.reason),
        }));
    }
    all
}

fn panel(title: &str, datasource: Value, expr: &str) -> Value {
    json!({"title": title, "datasource": datasource, "targets": [{"refId": "A", "expr": expr}]})
}

fn loki() -> Value {
    json!({"type": "loki", "uid": "x"})
}

#[test]
fn every_form_of_a_file_gives_the_same_query() {
    let one = panel("P", loki(), "{a=`b`}");
    let plain = json!({"title": "D", "panels": [one]});
    let second_schema = |query: Value| {
        let panel = json!({"title": "P", "data": {"spec": {"queries": [{"spec": {"refId": "A", "query": query}}]}}});
        json!({"kind": "Dashboard", "spec": {"title": "D", "elements": {"panel-1": {"kind": "Panel", "spec": panel}}}})
    };
    for text in [
        plain.to_string(),
        format!("\u{feff}{plain:#}\n").replace('\n', "\r\n"),
        json!({"meta": {}, "dashboard": plain}).to_string(),
        json!([plain]).to_string(),
        json!({"title": "D", "rows": [{"title": "R", "panels": [one]}]}).to_string(),
        json!({"title": "D", "panels": [{"type": "row", "datasource": {"type": "prometheus"}, "panels": [one]}]})
            .to_string(),
        json!({"title": "D", "panels": [{"libraryPanel": {"uid": "u"}}], "__elements": {"u": {"model": one}}})
            .to_string(),
        second_schema(json!({"kind": "loki", "spec": {"expr": "{a=`b`}"}})).to_string(),
        second_schema(json!({"kind": "DataQuery", "group": "loki", "spec": {"expr": "{a=`b`}"}})).to_string(),
        format!("# comment\nkind: Namespace\n---\nkind: ConfigMap\ndata:\n  logs.json: |\n    {plain}\n"),
        format!("kind: GrafanaDashboard\nspec:\n  json: >\n    {plain}\n"),
    ] {
        assert_eq!(read(&text, &[]), ["D / P: {a=`b`}"], "{text}");
    }
}

#[test]
fn files_that_cannot_be_used_say_why() {
    for (text, expect) in [
        ("{\"panels\": [\n,]}", "invalid JSON: expected value at line 2"),
        ("data:\n  a.json: '{\"panels\"'", "invalid JSON in a.json"),
        ("providers:\n- options: {path: /dashboards}", "name the files in /dashboards"),
    ] {
        let error = Dashboard::read_all(text, &[]).err().unwrap();
        assert!(error.contains(expect), "{error}");
    }
}

#[test]
fn only_visible_queries_for_loki_count() {
    let mixed = json!({"title": "mixed", "datasource": {"type": "datasource", "uid": "-- Mixed --"}, "targets": [
        {"refId": "A", "datasource": loki(), "expr": "{a=`1`}"},
        {"refId": "B", "datasource": {"type": "prometheus"}, "expr": "{a=`2`}"},
        {"refId": "C", "datasource": loki(), "expr": "{a=`3`}", "hide": true},
    ]});
    let dashboard = json!({
        "__inputs": [{"name": "DS_A", "type": "datasource", "pluginId": "loki"}],
        "templating": {"list": [{"name": "metrics", "type": "datasource", "query": "prometheus"}]},
        "annotations": {"list": [{"name": "deploys", "hide": true, "datasource": loki(), "expr": "{a=`0`}"}]},
        "panels": [
            mixed,
            panel("input", json!("${DS_A}"), "vector(1)"),
            panel("variable", json!({"uid": "$metrics"}), "{a=`4`}"),
            panel("default", Value::Null, "sum(rate( {a=`5`}[1m]))"),
            panel("named", json!("Metrics"), "sum(rate(up{a=`6`}[1m]))"),
            {"libraryPanel": {"uid": "u", "name": "shared"}},
        ],
    });
    let got = read(&dashboard.to_string(), &[]);
    assert_eq!(
        got[..4],
        ["deploys: {a=`0`}", "mixed: {a=`1`}", "input: vector(1)", "default: sum(rate( {a=`5`}[1m]))"]
    );
    assert!(got.len() == 5 && got[4].starts_with("shared: the file only names"), "{got:?}");
}

#[test]
fn variables_and_macros_are_replaced() {
    let variables = json!([
        {"name": "one", "type": "query", "current": {"value": "a.b"}},
        {"name": "many", "type": "query", "multi": true, "current": {"value": ["a.b", "c-d"]}},
        {"name": "custom_all", "type": "query", "includeAll": true, "allValue": ".*", "current": {"value": ["$__all"]}},
        {"name": "listed", "type": "custom", "includeAll": true, "query": "x, Why : y", "current": {"value": "$__all"}},
        {"name": "search", "type": "textbox", "query": "", "current": {}},
        {"name": "constant", "type": "constant", "query": "${VAR_C}"},
        {"name": "every", "type": "interval", "query": "1m,1h", "current": {"value": "$__auto_interval_every"}},
        {"name": "first", "type": "query", "current": {}, "query": "label_values(up, job)"},
        {"name": "chained", "type": "query", "current": {}, "query": {"label": "pod", "stream": "{job=`$first`}"}},
        {"name": "all", "type": "query", "includeAll": true, "current": {}, "query": "label_values(app)"},
        {"name": "filtered", "type": "query", "regex": "/z-(.*)/", "query": "label_values(app)"},
        {"name": "key", "type": "query", "current": {}, "query": "label_names()"},
        {"name": "edited", "type": "query", "current": {}, "query": {"type": 0, "label": "old", "stream": ""}},
        {"name": "of_key", "type": "query", "current": {}, "query": "label_values(${key}_x)"},
        {"name": "unknown", "type": "query", "current": {}, "query": "query_result(up)"},
        {"name": "circle", "type": "constant", "query": "$circle"},
        {"kind": "CustomVariable", "spec": {"name": "second", "query": "p,q"}},
        {"name": "given", "type": "query", "multi": true, "current": {"value": "saved"}},
    ]);
    for (expr, expect) in [
        ("$one ${one} [[one]] [[[one]]] ${one}_x", "a.b a.b a.b [a.b] a.b_x"),
        ("$many ${many:pipe} ${many:regex} [[many:csv]]", r"a\\.b|c-d a.b|c-d (a\.b|c-d) a.b,c-d"),
        ("$custom_all $listed <$search> $constant $second", ".* x|y <> input p"),
        ("$first $chained $all $filtered $given", "job pod{job=`job`} app|z-2 2 .+"),
        (
            "[$every] [$__interval] $__interval_ms [$__auto] [$__range] ${__range_s} $__from",
            "[5s] [5s] 5000 [5s] [3600s] 3600 3600000",
        ),
        ("é$ `^[[:alpha:]]$` $1 [[other]] $circle", "é$ `^[[:alpha:]]$` $1 [[other]] $circle"),
        ("{{ $x := .a }}{{ $x }}", "{{ $x := .a }}{{ $x }}"),
        ("$key $edited $of_key", "names names names_x"),
        ("$unknown", "the variable unknown has no value; give it one with --var unknown=VALUE"),
        ("$absent", "the variable absent has no value; give it one with --var absent=VALUE"),
        ("${__from:date}", "the format \"date\" of __from is not known; give the text with --var __from=TEXT"),
    ] {
        let inputs = json!([{"name": "VAR_C", "type": "constant", "value": "input"}]);
        let dashboard =
            json!({"__inputs": inputs, "templating": {"list": variables}, "panels": [panel("P", loki(), expr)]});
        assert_eq!(read(&dashboard.to_string(), &[("given", ".+")]), [format!("P: {expect}")]);
    }
}

#[test]
fn a_repeated_panel_has_one_value() {
    let variables = json!([{"name": "v", "type": "custom", "multi": true, "current": {"value": ["a", "b"]}}]);
    let panels = json!([{"type": "row", "repeat": "v"}, panel("in", loki(), "$v"), {"type": "row"}, panel("after", loki(), "$v")]);
    let dashboard = json!({"templating": {"list": variables}, "panels": panels});
    assert_eq!(read(&dashboard.to_string(), &[]), ["in: a", "after: a|b"]);
}

#[test]
fn panels_and_queries_choose_step_and_limit() {
    let expr = "rate({a=`b`}[$__auto])";
    // Options of the panel and of the query; then the range in the text, the step in seconds, the kind and the limit.
    for (mut panel, mut target, expect) in [
        (json!({}), json!({"maxLines": "7"}), ("[5s]", 5, false, 7)),
        (json!({"interval": ">1m"}), json!({}), ("[1m]", 60, false, 1000)),
        (json!({"maxDataPoints": 10}), json!({}), ("[10m]", 600, false, 1000)),
        (json!({"maxDataPoints": 10.0}), json!({}), ("[10m]", 600, false, 1000)),
        (json!({}), json!({"step": "30s"}), ("[30s]", 30, false, 1000)),
        (json!({}), json!({"queryType": "instant"}), ("[3600s]", 5, true, 1000)),
        (json!({}), json!({"instant": true}), ("[3600s]", 5, true, 1000)),
    ] {
        target["expr"] = json!(expr);
        panel["targets"] = json!([target]);
        let query = Dashboard::read_all(&panel.to_string(), &[]).unwrap()[0].queries(&HOUR).remove(0).unwrap();
        let range = &query.text["rate({a=`b`}".len()..query.text.len() - 1];
        assert_eq!((range, query.step_ns / 1_000_000_000, query.is_instant, query.limit), expect, "{panel}");
    }
}
