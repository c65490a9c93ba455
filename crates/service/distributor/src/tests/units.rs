//! Timestamps in another unit, in each protocol.

use std::assert_matches;

use axum::{body::Body, http::Request};
use serde_json::json;
use tower::ServiceExt;

use super::{NOW, World, limits, otlp_body, push_to, refusals::recorded, stored_rows, stream_body};

const AGE_LIMITS: [&str; 4] =
    ["", "reject_old_samples: false", "reject_old_samples_max_age: 0s", "reject_old_samples_max_age: 36500d"];

/// The units, with the nanoseconds that a reader makes of a recent time in them.
fn mistakes() -> impl Iterator<Item = (&'static str, i64)> {
    let units = [("seconds", 1_000_000_000), ("milliseconds", 1_000_000), ("microseconds", 1000)];
    let meant = [NOW, NOW - 86_400_000_000_000, NOW / 10 * 9];
    units.into_iter().flat_map(move |(unit, factor)| meant.map(|meant| (unit, meant / factor)))
}

fn date(nanos: i64) -> String {
    jiff::Timestamp::from_nanosecond(nanos.into()).unwrap().to_string()
}

#[tokio::test]
async fn another_unit_is_rejected_with_its_cause_whatever_the_limit_on_age() {
    for (settings, (unit, nanos)) in AGE_LIMITS.into_iter().flat_map(|it| mistakes().map(move |sent| (it, sent))) {
        let (named, converted) = (format!("it seems to be in {unit},"), "converted from the wrong unit".to_owned());
        let legacy = json!({"streams": [{"labels": r#"{a="1"}"#, "entries": [{"ts": date(nanos), "line": "x"}]}]});
        let otlp = |field: &str| otlp_body(&json!({field: nanos.to_string(), "body": {"stringValue": "x"}}));
        let document = json!({"@timestamp": date(nanos), "message": "x"}).to_string();
        for (path, body, status, cause) in [
            ("/loki/api/v1/push", stream_body("a=1", nanos, &["x"]), 400, &named),
            ("/api/prom/push", legacy.to_string(), 400, &named),
            ("/otlp/v1/logs", otlp("timeUnixNano"), 400, &named),
            ("/otlp/v1/logs", otlp("observedTimeUnixNano"), 400, &named),
            ("/insert/jsonline", document.clone(), 400, &converted),
            ("/elasticsearch/logs/_doc", document.clone(), 400, &converted),
            ("/elasticsearch/logs/_bulk", format!("{{\"create\":{{}}}}\n{document}\n"), 200, &converted),
        ] {
            let (distributor, stored) = World { limits: limits(settings), ..World::default() }.distributor();
            let (got, text, _) = push_to(&distributor, path, body).await;
            let case = format!("{settings} {path} {nanos}: {got} {text}");
            assert!(got == status && text.contains("timestamp too old") && text.contains(cause), "{case}");
            assert_eq!(text.contains("oldest acceptable"), settings.is_empty(), "{case}");
            let rows = recorded(&distributor);
            assert_matches!(&rows[..], [row] if row.contains("wrong_unit_of_time: lost 1 line"), "{case}");
            assert!(stored_rows(&distributor, &stored).await.is_empty(), "{case}");
        }
    }
}

#[tokio::test]
async fn a_guessed_field_in_another_unit_is_no_timestamp() {
    for (field, (_, nanos)) in ["time", "_time"].into_iter().flat_map(|it| mistakes().map(move |sent| (it, sent))) {
        let limits = limits("reject_old_samples: false");
        let (distributor, stored) = World { limits, ..World::default() }.distributor();
        let body = json!({field: date(nanos), "message": "x"}).to_string();
        let request = Request::post("/insert/jsonline").header("X-Scope-OrgID", "t").body(Body::from(body)).unwrap();
        let response = distributor.router().oneshot(request).await.unwrap();
        assert!(response.status() == 204 && response.headers().contains_key("warning"), "{field}: {response:?}");
        let rows = stored_rows(&distributor, &stored).await;
        assert_matches!(&rows[..], [row] if row.ends_with(&date(nanos)), "the field stays metadata");
    }
}

#[tokio::test]
async fn the_journal_of_a_machine_without_a_clock_is_judged_by_its_age_alone() {
    for (settings, (_, nanos)) in AGE_LIMITS.into_iter().flat_map(|it| mistakes().map(move |sent| (it, sent))) {
        let (distributor, stored) = World { limits: limits(settings), ..World::default() }.distributor();
        let entry = format!("__REALTIME_TIMESTAMP={}\nMESSAGE=x\n\n", nanos / 1000);
        assert!((200..300).contains(&push_to(&distributor, "/insert/journald/upload", entry).await.0));
        let too_old = r#"{job="journal"} greater_than_max_sample_age: lost 1 line, 1 B"#;
        let expect = Vec::from_iter(settings.is_empty().then_some(too_old));
        assert_eq!(recorded(&distributor), expect, "{settings} {nanos}");
        assert_eq!(stored_rows(&distributor, &stored).await.len(), 1 - expect.len(), "{settings} {nanos}");
    }
}
