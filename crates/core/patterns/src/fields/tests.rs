use skald_logql::label_names::ERROR_NAME;
use skald_logql_engine::{LogEntries, LogEvaluator, LogParams};
use skald_model::{Direction, Labels, RowsBuilder, Timestamp};

use super::*;

/// Timestamp, line and metadata.
type Row<'a> = (i64, &'a str, &'a [(&'a str, &'a str)]);

fn answer(query: &str, rows: &[Row<'_>]) -> LogEntries {
    let mut built = RowsBuilder::new();
    for (time, line, metadata) in rows.iter().rev() {
        let metadata = metadata.iter().map(|(key, value)| (*key, value.as_bytes()));
        built.push(&Labels::from_pairs([("app", "x")]), Timestamp(*time), 0, line.as_bytes(), metadata);
    }
    let params = LogParams {
        start: Timestamp(0),
        end: Timestamp::MAX,
        direction: Direction::Backward,
        limit: rows.len(),
        interval_ns: 0,
    };
    let mut evaluator = LogEvaluator::new(&skald_logql::parse_log_selector(query).unwrap(), params).unwrap();
    evaluator.push(&built.finish()).unwrap();
    evaluator.finish()
}

fn collect(parts: &[LogEntries], only: Option<&str>, limit: u64) -> BTreeMap<String, Field> {
    let mut detector = FieldDetector::new(Fields::new(only.map(str::to_owned), limit, false), u64::MAX);
    parts.iter().for_each(|entries| detector.add_entries(entries));
    detector.fields.finish()
}

fn fields(parts: &[LogEntries], limit: u64) -> BTreeMap<String, Field> {
    collect(parts, None, limit)
}

fn sample() -> [LogEntries; 2] {
    let rows: &[Row<'_>] = &[
        (4, r#"{"took":"12ms","http":{"status.code":200},"app":"z"}"#, &[("trace", "t1")]),
        (3, r#"{"took":"1s","http":{"status.code":404}}"#, &[("trace", "t2")]),
        (2, "took=5 msg=\"not found\"", &[]),
    ];
    let of_query = answer("{app=\"x\"} | json | regexp `(?P<verb>GET)`", &[(1, "just a GET", &[])]);
    assert_eq!(of_query.iter().flat_map(|entry| entry.parsed()).filter(|(name, _)| *name == ERROR_NAME).count(), 1);
    [answer("{app=\"x\"}", rows), of_query]
}

#[test]
fn every_source() {
    let shown: Vec<_> = fields(&sample(), 10)
        .into_iter()
        .map(|(name, f)| {
            format!("{name} {} {:?} {} {}", f.kind.name(), f.parsers, f.json_path.join("."), f.distinct.count())
        })
        .collect();
    let expect = [
        r#"app_extracted string {"json"} app 1"#,
        r#"http_status_code int {"json"} http.status.code 2"#,
        r#"msg string {"logfmt"}  1"#,
        r#"took duration {"json", "logfmt"} took 3"#,
        "trace string {}  2",
        r#"verb string {"logfmt"}  1"#,
    ];
    assert_eq!(shown, expect);
}

#[test]
fn fields_called_like_errors_hide_no_others() {
    let rows: &[Row<'_>] = &[
        (2, r#"{"__error__":"disk full","took":"12ms"}"#, &[]),
        (1, r#"{"__error__":"","__error_details__":"/dev/sda1","took":"-"}"#, &[]),
    ];
    for query in ["{app=\"x\"}", "{app=\"x\"} | json"] {
        let shown: Vec<_> = fields(&[answer(query, rows)], 10)
            .into_iter()
            .map(|(name, f)| format!("{name} {} {}", f.kind.name(), f.json_path.join(".")))
            .collect();
        let expect = [
            "__error___extracted string __error__",
            "__error_details___extracted string __error_details__",
            "took duration took",
        ];
        assert_eq!(shown, expect, "{query}");
    }
}

#[test]
fn limits_hold() {
    assert_eq!(fields(&sample(), 2).len(), 2);
    let values =
        |limit| collect(&sample(), Some("took"), limit)["took"].values.iter().cloned().collect::<Vec<_>>().join(",");
    assert_eq!((values(9), values(1)), ("12ms,1s,5".to_owned(), "12ms".to_owned()));
}

#[test]
fn a_stride_skips_no_line_with_new_keys() {
    let line = |i| match i {
        500 => "n=1 rare=1".to_owned(),
        501 => r#"{"a":1}"#.to_owned(),
        502 => r#"{"b":1}"#.to_owned(),
        503 => "GET /a?id=1".to_owned(),
        _ => format!("n={i}"),
    };
    let lines: Vec<String> = (0..1000).map(line).collect();
    let rows: Vec<Row<'_>> = lines.iter().zip(0..).map(|(line, i)| (1000 - i, &**line, &[][..])).collect();
    let mut detector = FieldDetector::new(Fields::new(None, 10, false), 1000);
    detector.add_entries(&answer("{app=\"x\"}", &rows));
    assert!(detector.thinning.has_skipped);
    let fields = detector.fields.finish();
    assert_eq!(fields.keys().collect::<Vec<_>>(), ["a", "b", "n", "rare"]);
    assert!((3..30).contains(&fields["n"].distinct.count()));
}

#[test]
fn a_wide_line_takes_linear_work() {
    let pairs: Vec<String> = (0..5000).map(|i| format!(r#""k.{i}":1"#)).collect();
    let line = format!(r#"{{"outer":{{{}}}}}"#, pairs.join(","));
    let entries = [answer(r#"{app="x"}"#, &[(1, &line, &[])])];
    let limits = skald_job::Limits { operations: 100 * line.len(), bytes: 100 * line.len() };
    let found = skald_job::limited(limits, || fields(&entries, 5000)).unwrap();
    assert_eq!(found["outer_k_4999"].json_path, ["outer", "k.4999"]);
}

#[test]
fn a_key_that_is_named_like_metadata_has_the_name_that_parsers_give_it() {
    let rows: &[Row<'_>] =
        &[(3, "host=db-1", &[("host", "node")]), (2, r#"{"host":"db-2"}"#, &[("host", "node")]), (1, "host=db-3", &[])];
    for query in [r#"{app="x"}"#, r#"{app="x"} | logfmt"#] {
        for (name, expect) in [("host", ["db-3", "node"]), ("host_extracted", ["db-1", "db-2"])] {
            let found = collect(&[answer(query, rows)], Some(name), 10);
            assert_eq!(found[name].values.iter().collect::<Vec<_>>(), expect, "{query}");
        }
    }
    assert_eq!(fields(&[answer(r#"{app="x"}"#, rows)], 10)["host_extracted"].json_path, ["host"]);
}

#[test]
fn fields_that_no_parser_of_loki_finds_are_listed_on_request() {
    let entries = answer(r#"{app="x"}"#, &[(2, r#"c - - [t] "-" 400 0 rt=1"#, &[]), (1, r#"{"log":"n=1"}"#, &[])]);
    let of_loki = "log:json rt:logfmt";
    let all = "client:fields log:json n:fields rt:logfmt size:fields status:fields user:fields";
    for (takes_all, expect) in [(false, of_loki), (true, all)] {
        let mut detector = FieldDetector::new(Fields::new(None, 10, takes_all), u64::MAX);
        detector.add_entries(&entries);
        let found = detector
            .fields
            .finish()
            .into_iter()
            .map(|(name, field)| format!("{name}:{}", String::from_iter(field.parsers)));
        assert_eq!(found.collect::<Vec<_>>().join(" "), expect);
    }
}
