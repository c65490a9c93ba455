//! Timestamps while the clocks of the cluster disagree, in each protocol.

use std::time::Duration;

use serde_json::json;

use super::{NOW, World, limits, otlp_body, push_to, stored_rows, stream_body};

#[tokio::test]
async fn a_timestamp_that_any_clock_allows_is_accepted() {
    // The minutes by which other clocks are behind and ahead, those of the timestamp, and whether it is accepted.
    for case @ (behind, ahead, minutes, is_accepted) in [
        (0, 0, 12, false),
        (0, 12, 21, true),
        (0, 12, 23, false),
        (0, 12, -60, true),
        (0, 12, -61, false),
        (12, 0, -72, true),
        (12, 0, -73, false),
        (12, 0, 9, true),
    ] {
        let nanos = NOW + minutes * 60_000_000_000;
        let date = jiff::Timestamp::from_nanosecond(nanos.into()).unwrap().to_string();
        let document = json!({"@timestamp": date, "message": "x"}).to_string();
        for (path, body) in [
            ("/loki/api/v1/push", stream_body("a=1", nanos, &["x"])),
            ("/otlp/v1/logs", otlp_body(&json!({"timeUnixNano": nanos.to_string(), "body": {"stringValue": "x"}}))),
            ("/insert/jsonline", document.clone()),
            ("/elasticsearch/logs/_bulk", format!("{{\"create\":{{}}}}\n{document}\n")),
        ] {
            let world = World { limits: limits("reject_old_samples_max_age: 1h"), ..World::default() };
            let (distributor, stored) = world.distributor();
            let [behind, ahead] = [behind, ahead].map(Duration::from_mins);
            distributor.set_clock_readings(Box::new(move |now| now.earlier_by(behind)..=now.later_by(ahead)));
            let (status, text, _) = push_to(&distributor, path, body).await;
            let rows = stored_rows(&distributor, &stored).await;
            assert_eq!(rows.len(), usize::from(is_accepted), "{case:?} {path}: {status} {text}");
        }
    }
}
