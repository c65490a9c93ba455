//! Ingestion rules through the router.

use prometheus_client::registry::Registry;
use serde_json::json;
use skald_limits::{Limits, LimitsTable};

use super::{NOW, World, assert_metrics, limits, push, push_to, stored_rows, stream_body};

/// Conditions with one rule named `r`, and further `settings`.
fn with_rule(rule: &str, settings: &str) -> World {
    World { limits: limits(&format!("ingestion_rules: [{{name: r, {rule}}}], {settings}")), ..World::default() }
}

#[tokio::test]
async fn each_action() {
    const DERIVED: &str = "discover_log_levels: true, discover_service_name: [app]";
    // (rule, settings, labels, entries, stored rows)
    let cases: &[(&str, &str, &str, &[&str], &[&str])] = &[
        (r#"action: drop, selector: '{app="a"}'"#, "", "app=a", &["1", "2"], &[]),
        (r#"action: drop, selector: '{app="a"}'"#, "", "app=b", &["1"], &["{app=b} 1"]),
        (r#"action: drop, selector: '{} |= "x" != "y"'"#, "", "a=1", &["x", "xy", "z"], &["{a=1} xy", "{a=1} z"]),
        (r#"action: drop, selector: '{} | u_id="7"'"#, "", "a=1", &["x|u.id=7", "y|u.id=8"], &["{a=1} y u_id=8"]),
        (
            r#"action: drop, selector: '{service_name="a"} | detected_level="debug"'"#,
            DERIVED,
            "app=a",
            &["level=debug x", "y|severity=DEBUG", "level=warn z"],
            &["{app=a, service_name=a} level=warn z detected_level=warn"],
        ),
        ("action: throttle, bytes_per_second: 5", "", "a=1", &["xxx", "yyy", "zz", "w"], &["{a=1} xxx", "{a=1} zz"]),
        ("action: throttle, bytes_per_second: 2", "", "a=1", &["xxx", "y"], &["{a=1} xxx"]),
        ("action: throttle, bytes_per_second: 5", "", "a=1", &["x|id=7", "yy", "z"], &["{a=1} x id=7", "{a=1} z"]),
        ("action: throttle, bytes_per_second: 1KB, lines_per_second: 1", "", "a=1", &["x", "y"], &["{a=1} x"]),
        ("action: throttle, lines_per_second: 2", "", "a=1", &["x", "x", "x", "y"], &["{a=1} x", "{a=1} x"]),
        (
            r#"action: throttle, lines_per_second: 1, selector: '{} |= "x"'"#,
            "",
            "a=1",
            &["x1", "y", "x2", "y"],
            &["{a=1} x1", "{a=1} y", "{a=1} y"],
        ),
        (
            r"action: replace, regex: 'k-\d+'",
            "",
            "a=k-1",
            &["k-2 x|m=k-3"],
            &["{a=<redacted>} <redacted> x m=<redacted>"],
        ),
        (
            r#"action: replace, regex: '\d+', replacement: N, selector: '{} |= "card"'"#,
            "",
            "a=1",
            &["card 2|m=3", "page 4|m=5"],
            &["{a=1} card N m=N", "{a=1} page 4 m=5"],
        ),
        ("action: replace, fields: [u_pw], replacement: '*'", "", "a=1", &["x|u.pw=s n=2"], &["{a=1} x n=2 u_pw=*"]),
        ("action: replace, fields: [host], replacement: '*'", "", "host=web-1", &["web-1 up"], &["{host=*} * up"]),
        ("action: rename, from: a, to: b", "", "a=1 b=2", &["x"], &["{b=1} x"]),
        ("action: rename, from: u_id, to: user", "", "b=2", &["x|u.id=7", "y"], &["{b=2} x user=7", "{b=2} y"]),
        ("action: relabel, relabel_configs: [{action: labeldrop, regex: pod}]", "", "a=1 pod=p", &["x"], &["{a=1} x"]),
        ("action: relabel, relabel_configs: [{action: keep, source_labels: [a], regex: x}]", "", "a=1", &["x"], &[]),
        (
            "action: relabel, relabel_configs: [{source_labels: [service_name], target_label: __tmp}, \
             {source_labels: [__tmp], target_label: app, replacement: 'new-$1'}]",
            DERIVED,
            "app=a",
            &["x"],
            &["{app=new-a, service_name=new-a} x detected_level=unknown"],
        ),
        // Rules run before the limits, and each sees the result of the previous one.
        ("action: rename, from: long, to: a", "max_label_name_length: 1", "long=1", &["x"], &["{a=1} x"]),
        (r#"action: rename, from: a, to: b}, {name: s, action: drop, selector: '{b="1"}'"#, "", "a=1", &["x"], &[]),
    ];
    for (rule, settings, labels, entries, expect) in cases {
        let (distributor, stored) = with_rule(rule, settings).distributor();
        let (status, text, _) = push(&distributor, stream_body(labels, NOW, entries)).await;
        assert_eq!(status, 204, "{rule}: {text}");
        assert_eq!(stored_rows(&distributor, &stored).await, *expect, "{rule}");
    }
}

#[tokio::test]
async fn a_retry_keeps_the_same_lines() {
    let lines: Vec<_> = (0..25).map(|i| i.to_string()).collect();
    let body = stream_body("a=1", NOW, &lines.iter().map(String::as_str).collect::<Vec<_>>());
    for (rule, expect) in [
        ("action: sample, ratio: 0.5", 6..=19),
        ("action: throttle, lines_per_second: 10", 10..=10),
        ("action: throttle, bytes_per_second: 20", 15..=15),
    ] {
        let [first, other] = [(); 2].map(|()| with_rule(rule, "").distributor());
        let mut results = Vec::new();
        for (distributor, stored) in [&first, &first, &other] {
            assert_eq!(push(distributor, body.clone()).await.0, 204);
            results.push(stored_rows(distributor, stored).await);
        }
        assert!(expect.contains(&results[0].len()) && results.iter().all(|rows| *rows == results[0]), "{results:?}");
    }
}

#[tokio::test]
async fn a_namespace_that_floods_from_many_pods_takes_nothing_from_another() {
    // No pod of the flood exceeds the rule's limit, and all of them write the same lines.
    let batch = |number: i64| {
        let stream = |namespace, pod: i64| {
            let values: Vec<_> =
                (0..5).map(|line| json!([(NOW + number * 5 + line).to_string(), "x".repeat(100)])).collect();
            json!({"stream": {"namespace": namespace, "pod": pod.to_string()}, "values": values})
        };
        let flood = (0..100).map(|pod| stream("noisy", pod));
        json!({"streams": flood.chain([stream("quiet", 0)]).collect::<Vec<_>>()}).to_string()
    };
    let rule = "action: throttle, lines_per_second: 50";
    let settings = "ingestion_rate_mb: 0.0001, ingestion_burst_size_mb: 0.06";
    let world = |rule: &str| World { body_bytes_max: Some(1 << 20), ..with_rule(rule, settings) };
    let (by_stream, _) = world(rule).distributor();
    assert_eq!([push(&by_stream, batch(0)).await.0, push(&by_stream, batch(1)).await.0], [204, 429]);

    let (distributor, stored) = world(&format!("{rule}, by: [namespace]")).distributor();
    for number in 0..8 {
        assert_eq!(push(&distributor, batch(number)).await.0, 204);
    }
    let rows = stored_rows(&distributor, &stored).await;
    let count = |namespace| rows.iter().filter(|row| row.contains(namespace)).count();
    assert_eq!([count("noisy"), count("quiet")], [50, 40]);
}

#[tokio::test]
async fn a_namespace_with_long_lines_takes_nothing_from_another() {
    let batch = |number: i64| {
        let stream = |namespace, bytes| {
            let values =
                Vec::from_iter((0..5).map(|line| json!([(NOW + number * 5 + line).to_string(), "x".repeat(bytes)])));
            json!({"stream": {"namespace": namespace}, "values": values})
        };
        json!({"streams": [stream("noisy", 5000), stream("quiet", 100)]}).to_string()
    };
    let world = |limit: &str| {
        let settings = "ingestion_rate_mb: 0.0001, ingestion_burst_size_mb: 0.03";
        let world = with_rule(&format!("action: throttle, by: [namespace], {limit}"), settings);
        World { body_bytes_max: Some(1 << 20), ..world }
    };
    let (by_lines, _) = world("lines_per_second: 50").distributor();
    assert_eq!([push(&by_lines, batch(0)).await.0, push(&by_lines, batch(1)).await.0], [204, 429]);

    let (distributor, stored) = world("bytes_per_second: 10KB").distributor();
    for number in 0..8 {
        assert_eq!(push(&distributor, batch(number)).await.0, 204);
    }
    let rows = stored_rows(&distributor, &stored).await;
    let count = |namespace| rows.iter().filter(|row| row.contains(namespace)).count();
    assert_eq!([count("noisy"), count("quiet")], [2, 40]);
}

#[tokio::test]
async fn dropped_lines_are_counted_by_rule_and_not_against_limits() {
    let rules = r#"action: drop, selector: '{} |= "noise"'}, {name: s, action: replace, regex: y, replacement: z"#;
    let settings = "ingestion_burst_size_mb: 0.000005, per_stream_rate_limit_burst: 10B";
    let mut registry = Registry::default();
    let (distributor, _) = with_rule(rules, settings).distributor_in(&mut registry);
    // The tenant's burst is five bytes.
    for status in [204, 204, 429] {
        let body = stream_body("a=1", NOW, &["noise 1", "x", "noise 2", "y"]);
        assert_eq!(push(&distributor, body).await.0, status);
    }
    let expect = [
        r#"skald_distributor_rule_dropped_lines_total{rule="r",tenant="t"} 4"#,
        r#"skald_distributor_rule_dropped_bytes_total{rule="r",tenant="t"} 28"#,
        r#"skald_distributor_rule_changed_lines_total{rule="s",tenant="t"} 2"#,
        r#"loki_distributor_lines_received_total{tenant="t"} 4"#,
        r#"skald_distributor_ingestion_rate_limit_bytes{tenant="t"} 4194304.0"#,
    ];
    assert_metrics(&registry, &expect);
}

#[tokio::test]
async fn secrets_are_not_quoted_in_errors() {
    let bodies = [
        stream_body("a=hunter2", 1_000_000_000, &["too old"]),
        json!({ "streams": [{ "stream": { "a": "1" }, "values": [["hunter2", NOW.to_string()]] }] }).to_string(),
        json!({ "hunter2": 1 }).to_string(),
    ];
    let (plain, _) = World::default().distributor();
    let (redacting, _) = with_rule(r"action: replace, regex: 'hunter\d'", "").distributor();
    for body in bodies {
        let (before, after) = (push(&plain, body.clone()).await, push(&redacting, body).await);
        assert!(
            before.1.contains("hunter2") && !after.1.contains("hunter") && before.0 == after.0,
            "{before:?} {after:?}"
        );
    }
}

#[tokio::test]
async fn shared_metadata_is_replaced_once() {
    let (distributor, stored) = with_rule("action: replace, regex: secret, replacement: 'no secret'", "").distributor();
    let attribute = |key, value| json!({ "key": key, "value": { "stringValue": value } });
    let record = |line| json!({ "timeUnixNano": NOW.to_string(), "body": { "stringValue": line } });
    let body = json!({ "resourceLogs": [{
        "resource": { "attributes": [attribute("service.name", "s"), attribute("token", "secret")] },
        "scopeLogs": [{ "logRecords": [record("x"), record("y")] }],
    }] });
    assert_eq!(push_to(&distributor, "/otlp/v1/logs", body.to_string()).await.0, 200);
    let expect = ["{service_name=s} x token=no secret", "{service_name=s} y token=no secret"];
    assert_eq!(stored_rows(&distributor, &stored).await, expect);
}

#[tokio::test]
async fn replacements_cannot_enlarge_a_push_without_bound() {
    let (distributor, _) = with_rule("action: replace, regex: x", "").distributor();
    let line = "x".repeat(100);
    assert_eq!(push(&distributor, stream_body("a=1", NOW, &[&line])).await.0, 204);
    let (status, text, _) = push(&distributor, stream_body("a=1", NOW, &[&line, &line])).await;
    assert!(status == 413 && text.contains("ingestion_rules add more than 1000 bytes"), "{status} {text}");
}

#[tokio::test]
async fn reloaded_rules_apply_to_the_next_push() {
    let dropping = |text| with_rule(&format!(r#"action: drop, selector: '{{}} |= "{text}"'"#), "").limits;
    let mut invalid: Limits = dropping("x");
    invalid.ingestion_rules[0].selector = Some("{".to_owned());
    let (distributor, stored) = World::default().distributor();
    for (limits, status, expect) in [
        (dropping("x"), 204, &["{a=1} y"][..]),
        (dropping("y"), 204, &["{a=1} x"]),
        (invalid, 500, &[]),
        (limits(""), 204, &["{a=1} x", "{a=1} y"]),
    ] {
        distributor.pipeline.limits.replace(LimitsTable::new(limits));
        assert_eq!(push(&distributor, stream_body("a=1", NOW, &["x", "y"])).await.0, status);
        assert_eq!(stored_rows(&distributor, &stored).await, expect);
    }
}
