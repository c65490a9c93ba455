//! Lines that are already past their retention period.

use std::{assert_matches, sync::Arc};

use axum::{body::Body, http::Request};
use prometheus_client::{encoding::text::encode, registry::Registry};
use serde_json::json;
use skald_http_formats::EXPIRED_LINES;
use tower::ServiceExt;

use super::{Behaviour, NOW, World, limits, otlp_body, push_to, refusals::recorded, stored_rows, stream_body};
use crate::Distributor;

const DAY_NS: i64 = 86_400_000_000_000;

fn retaining(settings: &str) -> World {
    let limits = limits(&format!("reject_old_samples: false, retention_period: 30d, {settings}"));
    World { limits, retention_enabled: true, body_bytes_max: Some(1 << 20), ..World::default() }
}

/// Returns the status, and the number of expired lines in the response's header.
async fn push(distributor: &Arc<Distributor>, body: String) -> (u16, Option<usize>) {
    let request = Request::post("/loki/api/v1/push").header("X-Scope-OrgID", "t");
    let request = request.header("Content-Type", "application/json").body(Body::from(body)).unwrap();
    let response = distributor.router().oneshot(request).await.unwrap();
    let expired = response.headers().get(EXPIRED_LINES).map(|value| value.to_str().unwrap().parse().unwrap());
    (response.status().as_u16(), expired)
}

#[tokio::test]
async fn the_period_of_each_line_decides_and_every_line_is_stored() {
    let rule = |selector: &str, days: u32| format!("retention_stream: [{{selector: '{selector}', period: {days}d}}]");
    let (web, audit) = (r#"{app="web"}"#, r#"{app="audit"}"#);
    // The limits, and the days for which they keep the errors and the other lines of `web`, and the lines of `audit`.
    let cases = [
        (String::new(), [30, 30, 30]),
        (rule(web, 2), [2, 2, 30]),
        (rule(audit, 400), [30, 30, 400]),
        (rule(r#"{app=~".+", app!="audit"}"#, 7), [7, 7, 30]),
        (rule(r#"{detected_level="error"}"#, 90), [90, 30, 30]),
        (rule(r#"{app="web", detected_level!="error"}"#, 2), [30, 2, 30]),
        (format!("demote_labels: {{names: [app]}}, {}", rule(web, 2)), [2, 2, 30]),
    ];
    let ages = [0, 2, 7, 30, 90, 400].map(|days| days * DAY_NS).map(|age| [age, age + 1]).concat();
    for (settings, periods) in cases {
        for oldest in 1..=ages.len() {
            let values =
                |line: &str| Vec::from_iter(ages[..oldest].iter().map(|age| json!([(NOW - age).to_string(), line])));
            let streams = [
                json!({"stream": {"app": "web"}, "values": ([values("ERROR"), values("x")].concat())}),
                json!({"stream": {"app": "audit"}, "values": values("yz")}),
            ];
            let mut registry = Registry::default();
            let world = retaining(&format!("discover_log_levels: true, {settings}"));
            let (distributor, stored) = world.distributor_in(&mut registry);
            let answer = push(&distributor, json!({"streams": streams}).to_string()).await;

            let [errors, others, audits] =
                periods.map(|days| ages[..oldest].iter().filter(|age| **age > days * DAY_NS).count());
            let all = errors + others + audits;
            assert_eq!(answer, (204, (all > 0).then_some(all)), "{settings} {oldest}");
            let rows = [(audit, audits, 2 * audits), (web, errors + others, 5 * errors + others)];
            let rows = rows.into_iter().filter(|row| row.1 > 0).map(|(labels, lines, bytes)| {
                format!("{labels} past_retention: stored {lines} line{}, {bytes} B", if lines == 1 { "" } else { "s" })
            });
            assert_eq!(recorded(&distributor), Vec::from_iter(rows), "{settings} {oldest}");
            assert_eq!(stored_rows(&distributor, &stored).await.len(), 3 * oldest, "{settings} {oldest}");
            let mut metrics = String::new();
            encode(&mut metrics, &registry).unwrap();
            assert!(!metrics.contains("loki_discarded_samples_total{"), "alerts would fire: {metrics}");
        }
    }
}

#[tokio::test]
async fn nothing_expires_while_retention_is_disabled() {
    let (distributor, _) = World { retention_enabled: false, ..retaining("") }.distributor();
    assert_eq!(push(&distributor, stream_body("a=1", NOW - 99 * DAY_NS, &["x"])).await, (204, None));
    assert_eq!(distributor.refusals().memory_bytes(), 0);
}

#[tokio::test]
async fn every_protocol_records_them() {
    let old = NOW - 99 * DAY_NS;
    let record = json!({"timeUnixNano": old.to_string(), "body": {"stringValue": "x"}});
    let document = json!({"@timestamp": old / 1_000_000, "message": "x"}).to_string();
    for (path, body) in [
        ("/otlp/v1/logs", otlp_body(&record)),
        ("/insert/jsonline", document.clone()),
        ("/elasticsearch/logs/_doc", document),
        ("/insert/journald/upload", format!("__REALTIME_TIMESTAMP={}\nMESSAGE=x\n\n", old / 1000)),
    ] {
        let (distributor, stored) = retaining("").distributor();
        let (status, text, _) = push_to(&distributor, path, body).await;
        assert!((200..300).contains(&status) && !text.contains("rejected"), "{path}: {status} {text}");
        let rows = recorded(&distributor);
        assert_matches!(&rows[..], [row] if row.ends_with("past_retention: stored 1 line, 1 B"), "{path}");
        assert_eq!(stored_rows(&distributor, &stored).await.len(), 1, "{path}");
    }
}

#[tokio::test]
async fn only_stored_lines_count_and_only_if_the_push_does_not_come_again() {
    let old = NOW - 99 * DAY_NS;
    let body = || stream_body("app=a", old, &["x", "noise", "too long"]);
    let settings = r#"max_line_size: 5, ingestion_rules: [{name: d, action: drop, selector: '{} |= "noise"'}]"#;
    let expired = |distributor: &Distributor| {
        Vec::from_iter(recorded(distributor).into_iter().filter(|row| row.contains("past_retention")))
    };
    let (distributor, _) = retaining(settings).distributor();
    assert_eq!(push(&distributor, body()).await, (400, Some(1)));
    assert_eq!(expired(&distributor), [r#"{app="a"} past_retention: stored 1 line, 1 B"#]);

    for (ingesters, status) in [(Behaviour::Fail, 500), (Behaviour::Reject, 429)] {
        let (distributor, _) = World { ingesters, ..retaining(settings) }.distributor();
        assert_eq!(push(&distributor, body()).await, (status, None));
        assert!(expired(&distributor).is_empty());
    }

    let slow = "per_stream_rate_limit: 1, per_stream_rate_limit_burst: 1, shard_streams: {enabled: false}";
    let (distributor, _) = retaining(slow).distributor();
    let stream = |app: &str, time: i64| json!({"stream": {"app": app}, "values": [[time.to_string(), "fast"]]});
    assert_eq!(push(&distributor, json!({"streams": [stream("b", NOW)]}).to_string()).await, (204, None));
    assert_eq!(push(&distributor, json!({"streams": [stream("a", old), stream("b", NOW)]}).to_string()).await.0, 429);
    assert!(expired(&distributor).is_empty());
}
