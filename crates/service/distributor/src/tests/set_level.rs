//! Rules that set the level, through the router.

use prometheus_client::registry::Registry;
use serde_json::json;

use super::{NOW, World, assert_metrics, limits, otlp_body, push, push_to, rows, stored_rows, stream_body};

const STATUSES: &str = "{name: http, action: set_level, field: status, mapping: {5xx: error, 2xx: debug}}";
const DETECTING: &str = "discover_log_levels: true";

/// Conditions with `rules`, in which `@` stands for [`STATUSES`], and further `settings`.
fn world(rules: &str, settings: &str) -> World {
    let limits = limits(&format!("ingestion_rules: [{}], {settings}", rules.replace('@', STATUSES)));
    World { limits, body_bytes_max: Some(1 << 20), ..World::default() }
}

#[tokio::test]
async fn stored_levels() {
    const DROP_DEBUG: &str = r#"@, {name: d, action: drop, selector: '{} | detected_level="debug"'}"#;
    // (rules, settings, labels, entries, stored rows with `~` for `detected_level=`)
    let cases: &[(&str, &str, &str, &[&str], &[&str])] = &[
        (
            "@",
            DETECTING,
            "a=1",
            &["INFO status=500", "WARN status=302"],
            &["INFO status=500 ~error", "WARN status=302 ~warn"],
        ),
        ("@", "", "a=1", &["status=500", "WARN status=302"], &["status=500 ~error", "WARN status=302"]),
        // The rule overrules every other source, and leaves labels as they are.
        ("@", DETECTING, "level=info", &["status=500", "x"], &["status=500 ~error", "x ~info"]),
        ("@", DETECTING, "a=1", &["x|level=audit status=500"], &["x level=audit status=500 ~error"]),
        (
            "@",
            DETECTING,
            "a=1",
            &["status=500|detected_level=info n=1", "status=501|detected.level=info", "x|detected_level=own"],
            &["status=500 n=1 ~error", "status=501 ~error", "x ~own"],
        ),
        (
            "@, {name: r, action: rename, from: detected_level, to: sent}",
            DETECTING,
            "a=1",
            &["status=500|detected_level=info"],
            &["status=500 sent=info ~error"],
        ),
        (
            "@, {name: r, action: rename, from: n, to: detected_level}",
            "",
            "a=1",
            &["status=500|n=1"],
            &["status=500 ~error"],
        ),
        // The label `detected_level` is what queries see, so the rule applies only once that is renamed.
        (DROP_DEBUG, "", "detected_level=info", &["status=500", "status=200"], &["status=500", "status=200"]),
        (
            "{name: r, action: rename, from: detected_level, to: level}, @",
            DETECTING,
            "detected_level=info",
            &["status=500", "x"],
            &["status=500 ~error", "x ~info"],
        ),
        ("@", "demote_labels: {names: [status]}", "a=1 status=500", &["x"], &["x status=500 ~error"]),
        // The level counts towards no limit on metadata.
        (
            "@",
            "max_structured_metadata_entries_count: 1, max_structured_metadata_size: 9B",
            "a=1",
            &["x|status=500"],
            &["x status=500 ~error"],
        ),
        // Later rules see the new level, and earlier ones the old.
        (
            DROP_DEBUG,
            DETECTING,
            "a=1",
            &["ERROR status=200", "DEBUG x", "DEBUG status=500", "INFO x", "status=501|detected_level=debug"],
            &["DEBUG status=500 ~error", "INFO x ~info", "status=501 ~error"],
        ),
        (
            r#"{name: d, action: drop, selector: '{} | detected_level="debug"'}, @"#,
            DETECTING,
            "a=1",
            &["DEBUG status=500", "ERROR status=200"],
            &["ERROR status=200 ~debug"],
        ),
        (
            r#"@, {name: t, action: throttle, bytes_per_second: 20, selector: '{} | detected_level="debug"'}"#,
            "",
            "a=1",
            &["status=200", "status=201", "status=202", "status=500"],
            &["status=200 ~debug", "status=201 ~debug", "status=500 ~error"],
        ),
        (
            "@, {name: r, action: replace, regex: 'error|500', replacement: N}",
            "",
            "a=1",
            &["status=500"],
            &["status=N ~error"],
        ),
        (
            "{name: all, action: set_level, selector: '{}', level: info}, @",
            DETECTING,
            "a=1",
            &["ERROR x", "status=500"],
            &["ERROR x ~info", "status=500 ~error"],
        ),
        (
            "@, {name: m, action: set_level, field: detected_level, mapping: {unknown: info, error: fatal}}",
            DETECTING,
            "a=1",
            &["x", "status=500", "WARN x"],
            &["x ~info", "status=500 ~fatal", "WARN x ~warn"],
        ),
        (
            r#"{name: c, action: set_level, selector: '{a="1"} |= "!!"', level: fatal}"#,
            DETECTING,
            "a=1",
            &["x", "!! x"],
            &["x ~unknown", "!! x ~fatal"],
        ),
    ];
    let words = |row: &str| {
        let mut words = Vec::from_iter(row.replace('~', "detected_level=").split(' ').map(str::to_owned));
        words.sort();
        words
    };
    for (rules, settings, labels, entries, expect) in cases {
        let (distributor, stored) = world(rules, settings).distributor();
        let (status, text, _) = push(&distributor, stream_body(labels, NOW, entries)).await;
        assert_eq!(status, 204, "{rules}: {text}");
        let rows = stored_rows(&distributor, &stored).await;
        let got = Vec::from_iter(rows.iter().map(|row| words(row.split_once("} ").unwrap().1)));
        assert_eq!(got, Vec::from_iter(expect.iter().map(|row| words(row))), "{rules} {labels} {entries:?}");
    }
}

#[tokio::test]
async fn the_rule_overrules_the_severity_of_every_protocol() {
    let attribute = |key: &str, value| json!({"key": key, "value": value});
    let record = |body, attributes| {
        otlp_body(&json!({
            "timeUnixNano": NOW.to_string(), "severityNumber": 9, "severityText": "INFO", "body": body, "attributes": attributes,
        }))
    };
    let status = [attribute("status", json!({"intValue": "500"}))];
    let many =
        Vec::from_iter((0..200).map(|n| attribute(&format!("k{n}"), json!({"intValue": "1"}))).chain(status.clone()));
    let journal = format!("__REALTIME_TIMESTAMP={}\nPRIORITY=5\n_COMM=web\nMESSAGE=status=500\n\n", NOW / 1000);
    for (path, body) in [
        ("/otlp/v1/logs", record(json!({"stringValue": "x"}), json!(status))),
        ("/otlp/v1/logs", record(json!({"kvlistValue": {"values": status}}), json!([]))),
        // Truncation merges the last attributes.
        ("/otlp/v1/logs", record(json!({"stringValue": "x"}), json!(many))),
        ("/elasticsearch/i/_doc", json!({"message": "x", "level": "info", "status": 500}).to_string()),
        ("/elasticsearch/i/_doc", json!({"level": "info", "status": 500}).to_string()),
        ("/insert/jsonline", json!({"message": "status=500", "detected_level": "info"}).to_string()),
        ("/insert/journald/upload", journal),
    ] {
        let (distributor, stored) = world("@", DETECTING).distributor();
        let (status, text, _) = push_to(&distributor, path, body.clone()).await;
        assert!(status < 300, "{path}: {status} {text}");
        let rows = stored_rows(&distributor, &stored).await.join(" ");
        let levels = Vec::from_iter(rows.split(' ').filter(|word| word.starts_with("detected_level")));
        assert_eq!(levels, ["detected_level=error"], "{body}: {rows}");
    }
}

#[tokio::test]
async fn a_shared_level_stays_with_the_other_records() {
    let (distributor, stored) = world("@", DETECTING).distributor();
    let attribute = |key, value| json!({"key": key, "value": {"stringValue": value}});
    let record = |line| json!({"timeUnixNano": NOW.to_string(), "body": {"stringValue": line}});
    let resource = |name, attributes: [_; 2]| {
        let attributes =
            [attribute("service.name", name), attribute(attributes[0], attributes[1]), attribute("z", "1")];
        let records = [record("status=500"), record("x"), record("status=200")];
        json!({"resource": {"attributes": attributes}, "scopeLogs": [{"logRecords": records}]})
    };
    let body = json!({"resourceLogs": [resource("s", ["detected_level", "own"]), resource("s", ["a", "1"])]});
    assert_eq!(push_to(&distributor, "/otlp/v1/logs", body.to_string()).await.0, 200);
    let expect = [
        "status=500 detected_level=error z=1",
        "x detected_level=own z=1",
        "status=200 detected_level=debug z=1",
        "status=500 a=1 detected_level=error z=1",
        "x a=1 detected_level=unknown z=1",
        "status=200 a=1 detected_level=debug z=1",
    ];
    assert_eq!(stored_rows(&distributor, &stored).await, expect.map(|row| format!("{{service_name=s}} {row}")));
}

#[tokio::test]
async fn lines_that_differed_only_in_their_level_stay_two() {
    let (distributor, stored) = world("@", DETECTING).distributor();
    let body = stream_body("a=1", NOW, &["status=500|detected_level=info", "status=500|detected_level=warn"]);
    assert_eq!(push(&distributor, body).await.0, 204);
    distributor.shutdown().await;
    assert_eq!(Vec::from_iter(rows(&stored)[0].iter().map(|(_, nanos, _)| *nanos)), [0, 1]);
}

#[tokio::test]
async fn each_stream_keeps_its_levels_and_the_sender_is_not_charged_for_them() {
    let mut registry = Registry::default();
    let (distributor, stored) = world("@", "").distributor_in(&mut registry);
    let lines = [("a", "x"), ("b", "status=500"), ("c", "x"), ("d", "status=200"), ("e", "x")];
    assert_eq!(push(&distributor, super::body(&lines)).await.0, 204);
    let mut rows = stored_rows(&distributor, &stored).await;
    rows.sort();
    let levels = Vec::from_iter(rows.iter().map(|row| row.split_once("detected_level=").map_or("", |it| it.1)));
    assert_eq!(levels, ["", "error", "", "debug", ""]);
    let expect = [
        r#"skald_distributor_rule_changed_lines_total{rule="http",tenant="t"} 2"#,
        r#"loki_distributor_bytes_received_total{tenant="t"} 23"#,
    ];
    assert_metrics(&registry, &expect);
}
