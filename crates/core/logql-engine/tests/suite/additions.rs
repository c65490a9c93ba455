//! Compares `in`, rankings and `[*]` with the reference implementation, on generated queries and data.

use skald_logql::{
    Budget, Expr, LogExpr, MetricExpr, parse, parse_task,
    syntax::ast::{Grouping, ResultStage, VectorOp},
};
use skald_logql_engine::{
    LogEntries, LogParams,
    eval::{Picker, merge_picked, resolve_in_rows},
};
use skald_logql_oracle::{
    generate::{Choices, Coverage, Queries},
    reference::{self, LogRequest, Map, Row},
    results::same,
};
use skald_model::{Direction, Pick, Ranking, Timestamp};

use crate::compare::{SECOND, Seed, batches, cases, log_result, metric_result, run, selected, show_rows};

/// JSON values, among them texts that mean something in a regular expression or in LogQL.
const TEXTS: &[&str] = &[
    r#""eu""#,
    r#""vip""#,
    r#""a|b""#,
    r#""a""#,
    r#"".*""#,
    r#""(x)""#,
    r#""q\"`\\""#,
    r#""l\nf""#,
    "7",
    "null",
    "\"\u{fffd}\"",
];
const NUMBERS: &[&str] = &["1", "2", "2", "-3", "0.5", "10", r#""1.5s""#, r#""2KB""#, "null"];

/// The reference parses a line again for each element.
const ROWS_MAX: u64 = 14;

const SELECTORS: &[&str] = &["{app=~`.+`}", "{app=`a`}", "{app=`b`}"];
const PARSERS: &[&str] = &[
    "| json id, took, tag=`tags[*]`, sku=`items[*].sku`, qty=`items[*].qty`",
    "| json id, took, t=`tags[*]`, qty=`items[*].qty` | label_format tag=t",
    "| json took, id=`tags[*]`, tag=`items[*].in[*]`",
    "| json id, tag=`items[*].in[*]`, sku=`items[*].sku`, qty=`items[*].qty`",
    "| json id, t=`items[*].in[*]`, sku=`items[*].sku`, qty=`items[*].lots[*][*]` | label_format tag=t",
    "| json",
];
const FILTERS: &[&str] = &[
    "",
    "| tag=`vip`",
    "| tag!=`eu`",
    "| tag=`eu` | tag=~`v.*|a`",
    "| sku=`` or qty>1",
    "| qty!=2",
    "| tag in (`a|b`, `.*`, `7`)",
    "| tag>1 | __error__=``",
    "| line_format `{{.tag}}` |= `\",\"`",
];
const RANKINGS: &[&str] = &[
    "| last 1 per id",
    "| first 2 per app, id",
    "| top 2 by took per id",
    "| bottom 1 by took per app",
    "| bottom 3 by took",
    "| top 3 by took",
    "| last 3",
];

fn list(choices: &mut Choices<'_>, mut element: impl FnMut(&mut Choices<'_>) -> String) -> String {
    let elements: Vec<String> = (0..choices.below(4)).map(|_| element(choices)).collect();
    format!("[{}]", elements.join(choices.pick(&[",", " , "])))
}

fn text(choices: &mut Choices<'_>) -> String {
    choices.pick(TEXTS).to_owned()
}

fn item(choices: &mut Choices<'_>) -> String {
    match choices.below(4) {
        0 => format!(r#"{{"qty":2,"in":{}}}"#, list(choices, text)),
        1 => "5".to_owned(),
        2 => {
            let lots = list(choices, |choices| choices.pick(&["[]", "[1]", "[2,3]", "4"]).to_owned());
            format!(r#"{{"sku":{},"lots":{lots},"in":{}}}"#, text(choices), list(choices, text))
        }
        _ => format!(r#"{{"sku":{},"qty":{}}}"#, text(choices), choices.below(4)),
    }
}

fn rows(seed: &Seed, coverage: &mut Coverage) -> Vec<Row> {
    let mut rows = Vec::new();
    for (arrival, numbers) in (0..ROWS_MAX).zip(&seed.rows) {
        let choices = &mut Choices::new(numbers, coverage);
        let stream = Map::from([("app".to_owned(), choices.pick(&["a", "b"]).to_owned())]);
        let time = choices.below(25) as i64 * 2 * SECOND;
        let (id, took) = (text(choices), choices.pick(NUMBERS));
        let tags = if choices.once_in(8) { text(choices) } else { list(choices, text) };
        let line =
            format!(r#"{{"n":{arrival},"id":{id},"took":{took},"tags":{tags},"items":{}}}"#, list(choices, item));
        rows.push(Row { stream, time, arrival, line, metadata: Map::new() });
    }
    rows.sort();
    rows
}

/// Generates a log query with up to `depth` levels of inner queries.
fn log_query(choices: &mut Choices<'_>, depth: usize) -> String {
    let query = format!("{} {} {}", choices.pick(SELECTORS), choices.pick(PARSERS), choices.pick(FILTERS));
    if depth == 0 || choices.once_in(3) {
        return query;
    }
    let inner = match choices.once_in(4) {
        true => format!("{} | json {}", choices.pick(SELECTORS), choices.pick(RANKINGS)),
        false => log_query(choices, depth - 1),
    };
    let (before, name) = (choices.pick(&["", "", "app=`a` or", "app=`b` and"]), choices.pick(&["id", "id", "tag"]));
    format!("{query} | {before} {name} {} ({inner})", choices.pick(&["in", "not in"]))
}

/// Resolves a query with the engine, and reads it back as a querier does.
fn resolved(expr: &Expr, times: (i64, i64), rows: &[Row]) -> Expr {
    let mut expr = parse(&expr.to_string()).unwrap();
    let all = batches(rows, &[]).into_iter().collect();
    resolve_in_rows(&mut expr, times, &all).unwrap();
    parse_task(&expr.to_string()).unwrap()
}

fn log_request(choices: &mut Choices<'_>) -> LogRequest {
    let direction = choices.pick(&[Direction::Forward, Direction::Backward]);
    let (start, end) = choices.pick(&[(0, 60), (10, 30)]);
    LogRequest { start: start * SECOND, end: end * SECOND, direction, limit: choices.pick(&[1000, 4, 1]), interval: 0 }
}

#[test]
fn log_queries_agree_with_the_reference() {
    run(cases(200), |seed, coverage| {
        let rows = rows(seed, coverage);
        let choices = &mut Choices::new(&seed.query, coverage);
        let request = log_request(choices);
        let times = (request.start, request.end);
        let expr = parse(&log_query(choices, 2)).unwrap();
        let (Expr::Log(mut plain), Expr::Log(log)) = (expr.clone(), resolved(&expr, times, &rows)) else {
            panic!("{expr}")
        };
        reference::resolve_log(&mut plain, times, &rows);
        let expect = reference::log(&plain, &request, &rows);
        let got =
            log_result(&log, &request, &batches(&selected(&rows, &log.matchers, true, true), &seed.cuts)).unwrap();
        let report = || format!("{}{expr}\n{request:?}\nexpected {expect:?}\ngot      {got:?}", show_rows(&rows));
        if expect == got { Ok(()) } else { Err(report()) }
    });
}

/// Gives the range under a `sum` its grouping: a sum counts a line once, unless it groups by the elements.
fn group_under_sum(expr: &mut MetricExpr) {
    if let MetricExpr::Vector(vector) = expr
        && vector.op == VectorOp::Sum
        && let MetricExpr::Range(range) = &mut vector.inner
    {
        range.grouping = Some(vector.grouping.clone().unwrap_or(Grouping { without: false, labels: Vec::new() }));
    }
}

#[test]
fn metric_queries_agree_with_the_reference() {
    // Q is a placeholder for a log query.
    const FORMS: &[&str] = &[
        "sum by (tag) (count_over_time(Q [20s]))",
        "sum(count_over_time(Q [20s] offset 10s))",
        "sum by (tag, sku, qty) (rate(Q [1m]))",
        "sum without (tag, took) (count_over_time(Q [10s]))",
        "sum by (sku) (sum_over_time(Q | unwrap qty | qty<3 [1m]))",
        "max_over_time(Q | unwrap qty | id not in ({app=`a`} | json) [30s]) by (app)",
        "count by (tag) (count_over_time(Q [1m]))",
        "count_over_time(Q [5s])",
    ];
    run(cases(200), |seed, coverage| {
        let rows = rows(seed, coverage);
        let choices = &mut Choices::new(&seed.query, coverage);
        let request = Queries::over(&rows).steps(choices);
        let expr = parse(&choices.pick(FORMS).replace('Q', &log_query(choices, 1))).unwrap();
        let times = (request.start, request.end);
        let (Expr::Metric(mut plain), Expr::Metric(metric)) = (expr.clone(), resolved(&expr, times, &rows)) else {
            panic!("{expr}")
        };
        reference::resolve_metric(&mut plain, &request, &rows);
        group_under_sum(&mut plain);
        let expect = reference::metric(&plain, &request, &rows).unwrap();
        let got = metric_result(&metric, &request, &rows, &seed.cuts).unwrap();
        let report = || format!("{}{expr}\n{request:?}\nexpected {expect:?}\ngot      {got:?}", show_rows(&rows));
        if same(&expect, &got) { Ok(()) } else { Err(report()) }
    });
}

/// Runs a ranking as a frontend does: one picker for each part of the range, whose results are merged in turn.
fn ranked(log: &LogExpr, ranking: &Ranking, request: &LogRequest, rows: &[Row], cuts: &[u16]) -> LogEntries {
    let limit = if ranking.per.is_empty() { request.limit.min(ranking.count as usize) } else { request.limit };
    let pick = Pick::Ranked(ranking.clone());
    let mut best = LogEntries::default();
    for (start, end) in [(request.start, 20 * SECOND), (20 * SECOND, request.end)] {
        let (start, end) = (Timestamp(start), Timestamp(end));
        let params = LogParams { start, end, direction: request.direction, limit, interval_ns: 0 };
        let mut picker = Picker::new(log.clone(), pick.clone(), params, end, &Budget::unlimited()).unwrap();
        batches(&selected(rows, &log.matchers, true, true), cuts).iter().for_each(|batch| picker.push(batch).unwrap());
        best = merge_picked(vec![best, picker.finish().unwrap().0], &pick, request.direction, limit);
    }
    best
}

#[test]
fn rankings_agree_with_the_reference() {
    run(cases(600), |seed, coverage| {
        let rows = rows(seed, coverage);
        let choices = &mut Choices::new(&seed.query, coverage);
        let request = log_request(choices);
        let query = format!("{} | json {}", choices.pick(SELECTORS), choices.pick(RANKINGS));
        let Expr::Log(mut log) = parse(&query).unwrap() else { panic!("{query}") };
        let Some(ResultStage::Ranked(ranking)) = log.take_result_stage() else { panic!("{query}") };
        let expect: Vec<String> =
            reference::ranked(&log, &ranking, &request, &rows).into_iter().map(|line| line.text).collect();
        let got = ranked(&log, &ranking, &request, &rows, &seed.cuts);
        let got: Vec<_> = got.iter().map(|entry| String::from_utf8_lossy(entry.line())).collect();
        let report = || format!("{}{query}\n{request:?}\nexpected {expect:#?}\ngot      {got:#?}", show_rows(&rows));
        if expect == got { Ok(()) } else { Err(report()) }
    });
}

/// Returns a row for each line, a second apart.
fn rows_of(lines: impl IntoIterator<Item = String>) -> Vec<Row> {
    let stream = Map::from([("app".to_owned(), "a".to_owned())]);
    let row = |(line, at)| Row { stream: stream.clone(), time: at * SECOND, arrival: 0, line, metadata: Map::new() };
    lines.into_iter().zip(1i64..).map(row).collect()
}

#[test]
fn integers_of_64_bits_compare_exactly() {
    const CENTRES: [i128; 7] = [0, 1 << 53, -(1 << 53), 1_790_000_000_000_000_000, 1 << 63, -(1 << 63), 1 << 64];
    run(cases(50), |seed, coverage| {
        let choices = &mut Choices::new(&seed.query, coverage);
        let centre = choices.pick(&CENTRES);
        let numbers: Vec<i128> =
            (0..30).map(|_| centre + choices.pick(&[0, 1, -1, 2, -2, 129, -1024, -1025])).collect();
        let form = choices.pick(&["n=N", r#"{"n":N}"#, r#"{"n":"N"}"#, "n=N.0"]);
        let line = |number: &i128| form.replace('N', &number.to_string());
        let rows = rows_of(numbers.iter().map(line));
        let request = LogRequest { start: 0, end: 60 * SECOND, direction: Direction::Forward, limit: 99, interval: 0 };
        let limit = numbers[0];
        let search = |op| format!("| search `n:{op}{limit}` | first 99");
        let passing = |holds: fn(&i128, &i128) -> bool| numbers.iter().filter(|n| holds(n, &limit)).map(line).collect();
        let mut sorted = numbers.clone();
        sorted.sort_unstable();
        let table: [(String, Vec<String>); 6] = [
            ("| bottom 9 by n".to_owned(), sorted.iter().take(9).map(line).collect()),
            ("| top 9 by n per app".to_owned(), sorted.iter().rev().take(9).map(line).collect()),
            (search(">"), passing(i128::gt)),
            (search(">="), passing(i128::ge)),
            (search("<"), passing(i128::lt)),
            (search("<="), passing(i128::le)),
        ];
        for (stages, expect) in table {
            let Ok(Expr::Log(mut log)) = parse(&format!("{{app=`a`}} | json | logfmt {stages}")) else { panic!() };
            let Some(ResultStage::Ranked(ranking)) = log.take_result_stage() else { panic!("{stages}") };
            let got = ranked(&log, &ranking, &request, &rows, &seed.cuts);
            let got: Vec<_> = got.iter().map(|entry| String::from_utf8_lossy(entry.line())).collect();
            assert_eq!(got, expect, "{stages}");
        }
        Ok(())
    });
}

#[test]
fn the_groups_of_a_ranking_cost_no_memory() {
    let Expr::Log(mut log) = parse("{app=`a`} | logfmt | last 1 per user").unwrap() else { panic!() };
    let Some(ResultStage::Ranked(ranking)) = log.take_result_stage() else { panic!() };
    let params = LogParams {
        start: Timestamp(0),
        end: Timestamp::MAX,
        direction: Direction::Backward,
        limit: 10,
        interval_ns: 0,
    };
    let mut picker = Picker::new(log, Pick::Ranked(ranking), params, Timestamp(0), &Budget::new(256 << 10)).unwrap();
    let stream = Map::from([("app".to_owned(), "a".to_owned())]);
    for first in (0..50_000).step_by(500) {
        let row =
            |time| Row { stream: stream.clone(), time, arrival: 0, line: format!("user={time}"), metadata: Map::new() };
        let rows: Vec<Row> = (first..first + 500).map(row).collect();
        batches(&rows, &[]).iter().for_each(|batch| picker.push(batch).unwrap());
    }
    let (lines, _) = picker.finish().unwrap();
    assert_eq!(Vec::from_iter(lines.iter().map(|line| line.timestamp().0)), Vec::from_iter((49_990..50_000).rev()));
}

#[test]
fn inner_and_empty_arrays() {
    const PARSED: &str = "{app=`a`} | json n, x, o=`orders[*].id`, q=`orders[*].items[*].qty`";
    let lines = [
        r#"{"n":1,"orders":[{"id":"a","items":[{"qty":1}]},{"id":"b"},{"id":"c","items":[{"qty":10},{"qty":100}]}]}"#,
        r#"{"n":1,"orders":[{"id":"d","items":[]}]}"#,
        r#"{"n":1,"orders":[]}"#,
        r#"{"n":1}"#,
    ];
    let rows = rows_of(lines.map(str::to_owned));
    let request = reference::MetricRequest { start: 9 * SECOND, end: 9 * SECOND, step: 0, lenient: false };
    for (query, expect) in [
        ("sum by (o) (sum_over_time(Q | unwrap q [1m]))", "a=1 c=110"),
        ("sum by (o, q) (count_over_time(Q [1m]))", "=2 a1=1 b=1 c100=1 c10=1 d=1"),
        ("sum by (q) (count_over_time(Q [1m]))", "100=1 10=1 1=1 =3"),
        ("sum(count_over_time(Q | q != 5 [1m]))", "=1"),
        ("sum(count_over_time(Q | q=`` [1m]))", "=3"),
        ("sum(count_over_time(Q | q=`` | q < 5 or q < 5s or q < 5KB [1m]))", ""),
        ("sum(count_over_time(Q | label_format r=q | r > 5 [1m]))", "=1"),
        ("sum by (o, q) (sum_over_time(Q | unwrap n | q < 5 [1m]))", "a1=1"),
        // Other empty values are no numbers, as in Loki.
        ("sum(count_over_time(Q | x > 5 | __error__!=`` | drop __error__ [1m]))", "=4"),
        ("sum(count_over_time(Q | label_format q=`` | q > 5 | __error__!=`` | drop __error__ [1m]))", "=4"),
    ] {
        let Ok(Expr::Metric(expr)) = parse(&query.replace('Q', PARSED)) else { panic!("{query}") };
        let points = metric_result(&expr, &request, &rows, &[]).unwrap().into_iter();
        let mut got: Vec<_> =
            points.map(|point| format!("{}={}", String::from_iter(point.labels.into_values()), point.value)).collect();
        got.sort();
        assert_eq!(got.join(" "), expect, "{query}");
    }
}

#[test]
fn combinations_of_arrays_are_limited() {
    let array = format!("[{}]", vec!["1"; 300].join(","));
    let stream = Map::from([("app".to_owned(), "a".to_owned())]);
    let row =
        Row { stream, time: 1, arrival: 0, line: format!(r#"{{"a":{array},"b":{array}}}"#), metadata: Map::new() };
    let query = "sum by (a, b) (count_over_time({app=`a`} | json a=`a[*]`, b=`b[*]` [1m]))";
    let Expr::Metric(expr) = parse(query).unwrap() else { panic!() };
    let request = reference::MetricRequest { start: SECOND, end: SECOND, step: 0, lenient: false };
    let error = metric_result(&expr, &request, &[row], &[]).unwrap_err().to_string();
    assert!(error.contains("more than 65536 combinations"), "{error}");
}
