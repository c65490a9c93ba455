//! Pushes with `X-Skald-Partial-Success`.

use axum::{body::Body, http::Request};
use prometheus_client::registry::Registry;
use serde_json::json;
use tower::ServiceExt;

use super::{NOW, World, assert_metrics, body, fakes::Behaviour, limits, stored_rows, stream_body};
use crate::Distributor;

const PUSH: &str = "/loki/api/v1/push";

async fn status(distributor: &Distributor, path: &str, header: &str, body: String) -> u16 {
    let request = Request::post(path).header("X-Scope-OrgID", "t").header("Content-Type", "application/json");
    let request = request.header("X-Skald-Partial-Success", header).body(Body::from(body)).unwrap();
    distributor.router().oneshot(request).await.unwrap().status().as_u16()
}

#[tokio::test]
async fn only_age_and_size_are_passed_over() {
    let limits = limits(
        "max_line_size: 5B, max_structured_metadata_entries_count: 1, max_label_value_length: 9, \
         demote_labels: {over_limit: false}",
    );
    let documents = [NOW / 4 * 3, NOW].map(|time| json!({"msg": "x", "@timestamp": time}).to_string()).join("\n");
    // (path, body, status with the header, lines stored, reason of one discarded line)
    for (path, body, expect, lines, reason) in [
        (PUSH, stream_body("a=1", NOW / 2, &["x"]), 204, 0, "greater_than_max_sample_age"),
        (PUSH, stream_body("a=1", NOW * 2, &["x"]), 204, 0, "too_far_in_future"),
        (PUSH, stream_body("a=1", NOW, &["x", "too long"]), 204, 1, "line_too_long"),
        (PUSH, stream_body("a=1", NOW, &["x", "y|b=1 c=2"]), 204, 1, "structured_metadata_too_many"),
        (PUSH, body(&[("a", "x"), ("far too long", "y")]), 204, 1, "label_value_too_long"),
        ("/insert/jsonline?extra_fields=a=1&label_fields=a", documents, 204, 1, "greater_than_max_sample_age"),
        (PUSH, stream_body("a=1", NOW / 1_000_000, &["x"]), 400, 0, "greater_than_max_sample_age"),
        (PUSH, stream_body("a.b=1", NOW, &["x"]), 400, 0, "invalid_labels"),
        (PUSH, body(&[("a", "x"), ("a", "too long"), ("", "y")]), 400, 1, "missing_labels"),
    ] {
        for (header, expect) in [("true", expect), ("false", 400)] {
            let mut registry = Registry::default();
            let (distributor, stored) =
                World { limits: limits.clone(), ..World::default() }.distributor_in(&mut registry);
            assert_eq!(status(&distributor, path, header, body.clone()).await, expect, "{header} {body}");
            assert_eq!(stored_rows(&distributor, &stored).await.len(), lines, "{body}");
            assert_metrics(&registry, &[&format!(r#"loki_discarded_samples_total{{reason="{reason}",tenant="t"}} 1"#)]);
        }
    }
}

#[tokio::test]
async fn retryable_failures_stay_errors() {
    let slow = "per_stream_rate_limit: 1B, per_stream_rate_limit_burst: 1B, shard_streams: {enabled: false}";
    for (ingesters, settings, expect) in
        [(Behaviour::Fail, "", 500), (Behaviour::Reject, "", 429), (Behaviour::Store, slow, 429)]
    {
        let limits = limits(&format!("max_line_size: 5B, {settings}"));
        let (distributor, _) = World { limits, ingesters, ..World::default() }.distributor();
        // This uses up the stream's burst.
        status(&distributor, PUSH, "true", body(&[("a", "w")])).await;
        assert_eq!(
            status(&distributor, PUSH, "true", body(&[("a", "x"), ("a", "y"), ("b", "too long")])).await,
            expect
        );
    }
}
