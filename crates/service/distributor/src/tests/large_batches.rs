//! Pushes above the burst size.

use std::{collections::BTreeMap, time::Duration};

use serde_json::json;
use skald_model::StreamBatch;
use skald_runtime::{Clock, InlineBlocking};
use tokio::time::{Instant, sleep};

use super::{NOW, World, limits, push, push_to, stream_body};

#[tokio::test(start_paused = true)]
async fn batches_above_the_burst_pass_at_the_rate() {
    let _inline = InlineBlocking::enter();
    let tenant =
        "ingestion_rate_strategy: local, ingestion_rate_mb: 0.0009765625, ingestion_burst_size_mb: 0.001953125";
    let stream = "per_stream_rate_limit: 1KB, per_stream_rate_limit_burst: 2KB, shard_streams: {enabled: false}";
    // Each allows 1 KiB a second and 2 KiB at once.
    for (settings, age_seconds) in [(tenant, 0), (tenant, 3600), (stream, 0)] {
        let start = Instant::now();
        let clock = Some(Clock::new(move || NOW + start.elapsed().as_nanos() as i64));
        let (distributor, _) =
            World { limits: limits(settings), clock, body_bytes_max: Some(1 << 20), ..World::default() }.distributor();
        let body = stream_body("a=1", NOW - age_seconds * 1_000_000_000, &[&"x".repeat(10 << 10)]);
        let mut stored_at = Vec::new();
        while start.elapsed().as_secs() < 25 {
            match push(&distributor, body.clone()).await {
                (204, ..) => stored_at.push(start.elapsed().as_secs()),
                (status, text, _) => assert_eq!(status, 429, "{text}"),
            }
            sleep(Duration::from_secs(1)).await;
        }
        assert_eq!(stored_at, [0, 10, 20], "{settings} {age_seconds}");
    }
}

/// Builds an export of one stream, in which each of `records` has 50 kB of shared metadata.
fn export(records: i64) -> String {
    let records: Vec<_> =
        (0..records).map(|at| json!({"timeUnixNano": (NOW + at).to_string(), "body": {"stringValue": "x"}})).collect();
    let resource = json!({"attributes": [{"key": "a", "value": {"stringValue": "x".repeat(50_000)}}]});
    json!({"resourceLogs": [{"resource": resource, "scopeLogs": [{"logRecords": records}]}]}).to_string()
}

#[tokio::test]
async fn shared_metadata_cannot_make_a_push_of_any_size() {
    let (distributor, stored) = World { body_bytes_max: Some(1 << 20), ..World::default() }.distributor();
    let (status, text, _) = push_to(&distributor, "/otlp/v1/logs", export(2700)).await;
    assert!(status == 413 && text.contains("send smaller batches") && stored.lock().is_empty(), "{status} {text}");
}

#[tokio::test]
async fn one_large_stream_reaches_the_ingesters_in_parts() {
    let (distributor, stored) =
        World { limits: limits(""), body_bytes_max: Some(100 << 20), ..World::default() }.distributor();
    assert_eq!(push(&distributor, stream_body("a=1", NOW, &[&*"x".repeat(128 << 10); 272])).await.0, 204);
    distributor.shutdown().await;
    // Ingesters skip a request whose number they know.
    let parts: BTreeMap<_, _> = stored.lock().drain(..).map(|request| (request.number, request.batches)).collect();
    assert_eq!(parts.len(), 3);
    let batches = parts.into_values().flatten().map(|batch| StreamBatch::decode(batch).unwrap());
    assert!(batches.flat_map(|batch| batch.rows().arrivals).eq((NOW as u64..).take(272)));
}
