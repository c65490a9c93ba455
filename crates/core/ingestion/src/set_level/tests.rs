//! Tables of rules and lines, and generated statuses in every format.

use std::assert_matches;

use proptest::prelude::*;

use super::*;
use crate::rule_warnings;

const STATUSES: &str = "field: status, mapping: {5xx: error, 4xx: warn, 404: info, 50x: critical}";

fn rule(keys: &str) -> IngestionRule {
    yaml_serde::from_str(&format!("{{name: r, action: set_level, {keys}}}")).unwrap()
}

/// The level of `line`, whose label or metadata `status` is `pair`.
fn level_of(keys: &str, line: &str, pair: &str) -> Option<&'static str> {
    let setter = LevelSetter::compile(&rule(keys)).unwrap();
    setter.level(line.as_bytes(), |name| if name == "status" { pair.into() } else { "".into() })
}

#[test]
fn levels_of_lines() {
    for (keys, line, expect) in [
        ("selector: '{}', level: error", "level=info", Some("error")),
        ("selector: '{}', level: WARNING", "", Some("warn")),
        ("selector: '{}', level: unknown", "see debug log", Some("unknown")),
        (STATUSES, "status=511", Some("error")),
        (STATUSES, "status=503", Some("critical")),
        (STATUSES, "status=404", Some("info")),
        (STATUSES, "status=200", None),
        (STATUSES, "status=5", None),
        (STATUSES, "status=5110", None),
        (STATUSES, "status=5xx", None),
        (STATUSES, "status=5é", None),
        (STATUSES, "status=error", None),
        (STATUSES, "Status=511 old_status=511", None),
        (STATUSES, "the status is 511", None),
        (STATUSES, r#"{"upstream":{"status":511}}"#, None),
        // The first value counts, even if only a later one is mapped.
        (STATUSES, "status=200 status=511", None),
        (STATUSES, r#"{"status":["",null,511,404]}"#, Some("error")),
        (STATUSES, r#"::1 - - [01/Mar/2026:11:00:00 +0000] "GET /?a status=511 HTTP/1.1" 200 5"#, None),
        ("field: http_status, mapping: {5XX: Err}", r#"{"http":{"status":500}}"#, Some("error")),
        ("field: ok, mapping: {false: error}", "ok=False", Some("error")),
        ("field: c, mapping: {x: error, fix: warn}", "c=X", Some("error")),
        ("field: c, mapping: {x: error, fix: warn}", "c=7", None),
        ("field: c, mapping: {x: error, fix: warn}", "c=fi7", None),
        ("field: c, mapping: {-1: debug}", r#"{"c":-1}"#, Some("debug")),
        ("field: 결과, mapping: {실패: error}", r#"{"지역":"x","결과":"\uc2e4\ud328"}"#, Some("error")),
        ("field: gr__e, mapping: {1: warn}", r#"{"größe":1}"#, Some("warn")),
        ("field: prio", "level=info prio=SEVERE", Some("error")),
        ("field: prio", "level=info prio=high", None),
    ] {
        assert_eq!(level_of(keys, line, ""), expect, "{keys}: {line}");
    }
}

#[test]
fn patterns_in_a_mapping_get_a_warning() {
    let warnings = |value: &str| rule_warnings(&[rule(&format!("field: a, mapping: {{'{value}': error}}"))]);
    for value in ["5..", r"5\d\d", "5*", "5[0-9]{2}", "500-599", "500|503", "500,503", ">=500", "fail.*"] {
        let expect = "ingestion_rules[0].mapping: its values are literal";
        assert_matches!(&warnings(value)[..], [warning] if warning.starts_with(expect), "{value}");
    }
    for value in ["5xx", "-1", "1.5", "*", "[E]", "not-found"] {
        assert_eq!(warnings(value), [""; 0], "{value}");
    }
}

/// The formats of a line, in which `#` stands for its status and `%` for a misleading one.
const FORMATS: [&str; 7] = [
    r#"{"level":"debug","peer":{"status":%},"status":#}"#,
    r##"{"msg":"status=%","status":"#","status":%}"##,
    r#"level=debug msg="status=%" last_status=% status=#"#,
    "\x1b[31mDEBUG\x1b[0m \x1b[2mstatus=\x1b[0m# took=%",
    r#"10.0.0.1 - - [01/Mar/2026:11:00:00 +0000] "GET /debug?status=% HTTP/1.1" # %"#,
    r#"10.0.0.1 - ann [01/Mar/2026:11:00:00 +0000] "GET / HTTP/2.0" # % "-" "curl status=%""#,
    r#"11:00:00 DEBUG done {"size":%,"status":#}"#,
];

proptest! {
    #[test]
    fn the_most_exact_entry_wins_in_every_format_and_order(
        status in "[45][01][01]",
        other in "[45][01][01]",
        entries in prop::collection::btree_map(
            "[45](xx|[01]x|[01][01])",
            prop::sample::select(&["trace", "info", "warn", "error", "fatal"][..]),
            1..8,
        ).prop_map(Vec::from_iter).prop_shuffle(),
    ) {
        let mapping = Vec::from_iter(entries.iter().map(|(value, level)| format!("{value}: {level}"))).join(", ");
        let keys = format!("field: status, mapping: {{{mapping}}}");
        let expect = [status.clone(), format!("{}x", &status[..2]), format!("{}xx", &status[..1])]
            .iter()
            .find_map(|wanted| entries.iter().find(|(value, _)| value == wanted))
            .map(|(_, level)| *level);
        for format in FORMATS {
            let line = format.replace('#', &status).replace('%', &other);
            let docker = serde_json::json!({"log": format!("{line}\n"), "stream": "stderr"}).to_string();
            for line in [&line, &docker, &format!("2026-03-01T11:00:00.1Z stdout F {line}")] {
                prop_assert_eq!(level_of(&keys, line, ""), expect, "{}", line);
            }
            // A label or metadata comes before the line.
            prop_assert_eq!(level_of(&keys, &format.replace(['#', '%'], &other), &status), expect, "{}", format);
        }
    }
}
