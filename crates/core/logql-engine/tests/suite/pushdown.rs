//! Checks that common kinds of queries run on columns: with few groups, without whole lines, and with the right result.

use skald_logql::parse;
use skald_logql_engine::{FieldQuery, MetricEvaluator, MetricParams};
use skald_model::{Labels, Rows, RowsBuilder, Timestamp};
use skald_segment::WriterOptions;

use crate::{columns::Stored, compare::SECOND};

const ROWS: u64 = 600;
const LEVELS: [&str; 3] = ["info", "warn", "error"];

fn json(n: u64) -> String {
    let user = if n.is_multiple_of(7) {
        String::new()
    } else {
        format!(r#","user":{{"id":{},"tags":["t{}"]}}"#, n % 9973, n % 2)
    };
    format!(
        r#"{{"level":"{}","id":"{n:016x}"{user},"took":{}.5,"path":"/a?b={}"}}"#,
        LEVELS[n as usize % 3],
        n % 811,
        n % 1013
    )
}

fn wrapped(n: u64) -> String {
    format!(r#"{{"log":"{}\n","stream":"stdout"}}"#, json(n).replace('"', "\\\""))
}

fn shuffled(n: u64) -> String {
    let mut keys = vec!["A", "B", "C", "D", "E", "F"];
    let headers =
        (1..=6).rev().map(|left| format!(r#""{}":"v{}""#, keys.remove((n >> (5 * left)) as usize % left), n % 2));
    format!(
        r#"{{"id":"{n:016x}","request":{{"headers":{{{}}},"code":{}}}}}"#,
        headers.collect::<Vec<_>>().join(","),
        n % 3
    )
}

fn logfmt(n: u64) -> String {
    format!("level={} id={n:016x} took={}ms", LEVELS[n as usize % 3], n % 811)
}

fn access(n: u64) -> String {
    let method = ["GET", "POST"][n as usize % 2];
    format!(
        r#"10.0.0.{} - "{method} /p{}x{} HTTP/1.1" {} "a {} b{}" {} {n:016x}{n:016x}"#,
        n % 251,
        n % 31,
        n % 37,
        200 + n % 3,
        n % 29,
        n % 41,
        n % 811
    )
}

fn firewall(n: u64) -> String {
    let protocol = ["TCP", "UDP"][n as usize % 2];
    format!(
        "gate kernel: [{}.{}] [BLOCK] IN=eth0 OUT= SRC=10.0.{}.{} LEN={} PROTO={protocol} DPT={} SYN",
        n % 99_991,
        n % 97,
        n % 7,
        n % 251,
        n % 1499,
        n % 65_521
    )
}

fn docker(n: u64) -> String {
    let (level, user, took) = (LEVELS[n as usize % 3], n % 1013, n % 811);
    let text =
        format!("16:{}:{} {level} shop.Orders trace {n:016x} user=u{user} took={took} to book it", n % 59, n % 53);
    format!(r#"{{"log":"{text}\n","stream":"stdout"}}"#)
}

/// Has an object whose keys and depth differ from line to line, and one whose key is part of many names.
fn irregular(n: u64) -> String {
    let command = format!(r#"{{"k{}":{{"v":{}}},"j{}":[1]}}"#, n % 101, n % 5, n % 89);
    format!(r#"{{"attr":{{"ns":"db.c{}","command":{command},"s":{command},"millis":{}}}}}"#, n % 53, n % 811)
}

fn rows(line: fn(u64) -> String) -> Rows {
    let stream = Labels::from_pairs([("app", "a")]);
    let mut rows = RowsBuilder::new();
    for row in 1..=ROWS {
        let random = row.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        rows.push(&stream, Timestamp(row as i64), row, line(random ^ (random >> 29)).as_bytes(), []);
    }
    rows.finish()
}

fn evaluator(query: &str) -> MetricEvaluator {
    let params = MetricParams { start: Timestamp(SECOND), end: Timestamp(SECOND), step_ns: 0, max_series: 10_000 };
    MetricEvaluator::new(&parse(query).unwrap(), params).unwrap()
}

/// Compares the results from columns and from rows. Returns the numbers of groups and of whole lines.
fn check(line: fn(u64) -> String, by: &str, stages: &str) -> (usize, usize) {
    let function = if stages.contains("unwrap") { "sum" } else { "count" };
    let query = format!(r#"sum by ({by}) ({function}_over_time({{app="a"}} {stages} [1m]))"#);
    let rows = rows(line);
    let mut by_row = evaluator(&query);
    by_row.push(0, &rows).unwrap();
    assert_ne!(by_row.rows_left(0).pop(), Some(0), "{query} finds nothing");

    let stored = Stored::new(&rows, WriterOptions { fields: true, ..WriterOptions::default() });
    let mut by_group = evaluator(&query);
    let need = by_group.needs()[0].clone();
    let mut reader = FieldQuery::new(need.fields.clone().expect(&query)).unwrap();
    let groups = stored.groups(&stored.pages_of(&need)[0], &need, &mut reader).expect(&query);
    by_group.push_groups(0, &groups).unwrap();
    assert_eq!(format!("{:?}", by_group.finish()), format!("{:?}", by_row.finish()), "{query}");
    (groups.examples.len(), groups.whole_rows)
}

#[test]
fn common_queries_need_few_groups_and_no_whole_lines() {
    let cases: [(fn(u64) -> String, &str, &str, usize); 22] = [
        (json, "level", "| json | keep level, id, took | unwrap took", 3),
        (access, "method", r#"| regexp `"(?P<method>GET|POST) `"#, 2),
        (access, "status", r#"| regexp `^\S+ - "\w+ \S+ [^"]*" (?P<status>\d+) ".*?" (?P<took>\d+)` | unwrap took"#, 3),
        (json, "level", r#"|= "took" | json | __error__="""#, 3),
        (json, "level", r#"!~ "b=1|b=2" | json"#, 3),
        (json, "level", r#"|~ `(?i)"LEVEL":"WARN"` | json"#, 1),
        (json, "level", r#"| json | took > 400 | path =~ ".*[1-5]" | unwrap took"#, 3),
        (json, "", "| json | took > 400 or user_id < 5000", 6),
        (json, "tag", r#"| json tag="user.tags[0]""#, 3),
        (json, "user_id", "| json | user_id < 500", 40),
        (json, "level, app", "| json | logfmt | drop __error__, __error_details__", 3),
        (json, "first", "| json | label_format first=`{{ substr 0 1 .level }}`", 3),
        (json, "l", "| json | line_format `l={{.level}}` | logfmt", 3),
        (wrapped, "level", "| json | line_format `{{.log}}` | json | took > 400", 6),
        (shuffled, "request_code", r#"| json | __error__="""#, 3),
        (logfmt, "level", r#"|= "level=warn" | json | logfmt | drop __error__ | took > 100ms"#, 1),
        (json, "level", "| json | line_format `{{.level}}!` |= `warn` | took > 400", 3),
        (json, "level", "| keep app | json | took > 400", 6),
        (json, "level", "| json | level != `info` | logfmt | drop __error__", 3),
        (access, "m", r#"| pattern `<_> "<_>" <_> "<_>" <took> <_>` | regexp `"(?P<m>GET|POST) ` | took > 400"#, 2),
        (access, "method, status", r#"| pattern `<_> - "<method> <_> <_>" <status> <_>`"#, 6),
        (access, "", r#"| pattern `<_> "<_>" <_> "<_>" <took> <_>` | took > 400 | unwrap took"#, 1),
    ];
    for (line, by, stages, groups_max) in cases {
        check_savings(line, by, stages, groups_max);
    }
}

#[track_caller]
fn check_savings(line: fn(u64) -> String, by: &str, stages: &str, groups_max: usize) {
    let (groups, whole_rows) = check(line, by, stages);
    assert!(groups <= groups_max && whole_rows == 0, "{stages}: {groups} groups, {whole_rows} whole lines");
}

#[test]
fn values_that_only_name_a_series_need_no_line_each() {
    let cases: [(fn(u64) -> String, &str, &str, usize); 6] = [
        (json, "path", "| json", 1),
        (json, "id, level", "| json | unwrap took", 1),
        (json, "path, user_id", "| json | path =~ `.*[1-5]`", 2),
        (logfmt, "took", "| logfmt", 1),
        (access, "ip, path", r#"| pattern `<ip> - "<_> <path> <_>`"#, 1),
        (access, "took", r#"| regexp `^\S+ - "\w+ \S+ [^"]*" \d+ ".*?" (?P<took>\d+)`"#, 1),
    ];
    for (line, by, stages, groups_max) in cases {
        check_savings(line, by, stages, groups_max);
    }
}

#[test]
fn parsers_over_text_read_its_columns() {
    // Each protocol has a shape, whose columns may be its own.
    check_savings(firewall, "DPT", "| logfmt DPT", 2);
    check_savings(firewall, "PROTO, SRC", "| logfmt | DPT > 1000 | unwrap LEN", 2);
    let inner = "| json | line_format `{{.log}}`";
    check_savings(docker, "level", &format!("{inner} | pattern `<_> <level> <_>`"), 3);
    check_savings(docker, "user", &format!("{inner} | logfmt | unwrap took"), 3);
    check_savings(docker, "user", &format!(r"{inner} | regexp `user=(?P<user>\S+)`"), 3);
    check_savings(irregular, "attr_ns", "| json | unwrap attr_millis", 1);
}

#[test]
fn labels_within_values_are_found() {
    check(shuffled, "request_headers_C", "| json");
    check(shuffled, "c", r#"| json c="request.headers.C""#);
    check(shuffled, "request", "| json request");
    check(irregular, "attr_command_k3_v", "| json");
    check(irregular, "v", "| json v=`attr.command.k3.v`");
    check(wrapped, "log", "| json | line_format `{{.log}}` | json | took > 800");
    check(|n| json(n).replace("?b", " b").replace("\"}", " \"}"), "b", "| json | logfmt");
    // JSON that begins with a space is cut like text.
    let spaced = |n: u64| {
        format!(r#"{{"log":"{{ \"id\": \"{n:016x}\", \"a\":{}, \"text\": \"one more line of it\" }}"}}"#, n % 3)
    };
    check(spaced, "a", "| json | line_format `{{.log}}` | json");
    // Escapes can spell the mark of a slot that the shape lacks.
    let spelled = |n: u64| {
        let mark: String = "908172630077".chars().map(|digit| format!(r"\u003{digit}")).collect();
        format!(r#"{{"log":"{mark} a={} is on its way to {n:016x}"}}"#, n % 3)
    };
    check(spelled, "a", "| json | line_format `{{.log}}` | logfmt");
    // Two parsers set one label.
    let twice = |n: u64| format!(r#"{{"a":"{}","b":"y{}"}}"#, ["", "x1", "x2"][n as usize % 3], n % 7);
    check(twice, "u", "| json u=`a` | json u=`b`");
    check(twice, "u", "| json u=`b` | json u=`a` | logfmt");
    // A value can be a key, or hide a pair.
    check(|n| format!("at [{}] a{}=x{} done", n % 1013, n % 3, n % 7), "a1", "| logfmt");
    check(|n| format!(r#"at [{}] "said {}" a=7"#, n % 1013, ["a=1 b", "b", "c a="][n as usize % 3]), "a", "| logfmt");
}
