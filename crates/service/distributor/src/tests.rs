//! Tests of whole pushes, from the router to three ingesters, and of the responses.

mod catch_up;
mod clocks;
mod demotion;
mod documents;
mod elasticsearch;
mod expiry;
pub(crate) mod fakes;
mod journal;
mod large_batches;
mod otlp_grpc;
mod partial_success;
mod refusals;
mod retries;
mod rules;
mod set_level;
mod shares;
mod truncation;
mod units;

use std::{sync::Arc, time::Duration};

use axum::{
    body::Body,
    http::{Request, header},
};
use futures::{FutureExt, stream};
use http_body_util::BodyExt;
use prometheus_client::registry::Registry;
use serde_json::json;
use skald_config::LimitsHandle;
use skald_limits::{ByteSize, IngestionRateStrategy, Limits, LimitsTable, ShardStreams};
use skald_memory::{Memory, Part};
use skald_model::StreamBatch;
use skald_runtime::Clock;
use tower::ServiceExt;

use self::fakes::{Behaviour, Stored, ingesters, ring};
use crate::{Distributor, DistributorParts, http::INFLIGHT_PUSHES_MAX};

const NOW: i64 = 1_700_000_000_000_000_000;

/// Conditions of a test.
#[derive(Default)]
struct World {
    limits: Limits,
    ingesters: Behaviour,
    /// The behaviour of each ingester, if they differ.
    each_ingester: Option<[Behaviour; 3]>,
    /// Number of pushes already in flight.
    busy: usize,
    /// The clock, if it does not stand still at [`NOW`].
    clock: Option<Clock>,
    /// The limit on bodies, if it is not 1000 bytes.
    body_bytes_max: Option<usize>,
    retention_enabled: bool,
}

impl World {
    fn distributor(&self) -> (Arc<Distributor>, Stored) {
        self.distributor_in(&mut Registry::default())
    }

    fn distributor_in(&self, registry: &mut Registry) -> (Arc<Distributor>, Stored) {
        let (clients, stored) = ingesters(self.each_ingester.unwrap_or([self.ingesters; 3]));
        let view = Arc::new(ring(3));
        let distributor = Distributor::new(DistributorParts {
            workers: skald_server::Workers::new(1),
            id: "d".to_owned(),
            limits: LimitsHandle::new(LimitsTable::new(self.limits.clone())),
            ingester_ring: Arc::new(move || Arc::clone(&view)),
            ring_position: Arc::new(Default::default),
            healthy_distributors: Arc::new(|| 4),
            ingesters: clients,
            remote_timeout: Duration::from_mins(1),
            quorum_only_zone: None,
            body_bytes_max: self.body_bytes_max.unwrap_or(1000),
            elasticsearch_labels: skald_config::DistributorConfig::default().elasticsearch_labels,
            retention_enabled: self.retention_enabled,
            replication_factor: 3,
            memory: Memory::unlimited(),
            clock: self.clock.clone().unwrap_or(Clock::fixed(NOW)),
            registry,
        });
        (distributor, stored)
    }
}

/// Builds a body with one entry for each pair of stream and line.
fn body(entries: &[(&str, &str)]) -> String {
    let stream = |(app, line): &(&str, &str)| json!({ "stream": { "app": app }, "values": [[NOW.to_string(), line]] });
    json!({ "streams": entries.iter().map(stream).collect::<Vec<_>>() }).to_string()
}

/// Sends a push. Returns the status, the text, and whether `Retry-After` is set.
async fn push(distributor: &Arc<Distributor>, body: String) -> (u16, String, bool) {
    push_to(distributor, "/loki/api/v1/push", body).await
}

async fn push_to(distributor: &Arc<Distributor>, path: &str, body: String) -> (u16, String, bool) {
    push_through(distributor.router(), path, body).await
}

async fn push_through(router: axum::Router, path: &str, body: String) -> (u16, String, bool) {
    let request = Request::post(path)
        .header("X-Scope-OrgID", "t")
        .header(header::CONTENT_TYPE, "application/json")
        .body(Body::from(body));
    let response = router.oneshot(request.expect("valid")).await.expect("never fails");
    let (status, retry) = (response.status().as_u16(), response.headers().contains_key(header::RETRY_AFTER));
    let text = response.into_body().collect().await.expect("in memory").to_bytes();
    (status, String::from_utf8_lossy_owned(text.into()), retry)
}

#[tokio::test]
async fn responses_and_stored_lines() {
    let burst = Limits { ingestion_burst_size_mb: 5.0 / 1_048_576.0, discover_log_levels: false, ..Limits::default() };
    let streams = Limits {
        shard_streams: ShardStreams { enabled: false },
        per_stream_rate_limit: ByteSize(1),
        per_stream_rate_limit_burst: ByteSize(5),
        ..Limits::default()
    };
    let blocked = Limits { block_ingestion_until: "2100-01-01T00:00:00Z".into(), ..Limits::default() };
    let with = |limits| World { limits, ..World::default() };
    let behaving = |ingesters| World { ingesters, ..World::default() };
    let two = || body(&[("a", "1"), ("b", "2")]);
    // (conditions, body, status, part of the text, lines stored)
    let cases = [
        (World::default(), two(), 204, "", 2),
        (World::default(), "{".into(), 400, "EOF while parsing", 0),
        (World::default(), body(&[]), 204, "", 0),
        (World::default(), "{}".into(), 422, "no streams to ingest: expected", 0),
        (World::default(), two().replace("\"1\"", "1, 7"), 400, "structured metadata must be an object", 1),
        (World::default(), "{\"streams\":[5]}".into(), 400, "streams[0]: ", 0),
        (World::default(), body(&[("a", &"x".repeat(1000))]), 413, "message size too large than max (1", 0),
        (World::default(), body(&[("a", "1"), ("", "2")]), 400, "at least one label pair is required", 1),
        (World::default(), body(&[("", "2")]), 400, "at least one label pair is required", 0),
        (with(burst), body(&[("a", "123456")]), 204, "", 1),
        (with(streams.clone()), body(&[("a", "123456"), ("b", "2")]), 204, "", 2),
        (with(streams), body(&[("a", "1234"), ("b", "2"), ("a", "12")]), 204, "", 3),
        (with(blocked), two(), 260, "ingestion blocked for user 't'", 0),
        (behaving(Behaviour::Reject), two(), 429, "too many", 0),
        (behaving(Behaviour::Fail), two(), 500, "gone", 0),
        (World { busy: INFLIGHT_PUSHES_MAX, ..World::default() }, two(), 503, "too many pushes at once", 0),
    ];
    for (world, body, status, text, lines) in cases {
        let (distributor, stored) = world.distributor();
        let in_flight: Vec<_> = (0..world.busy).map(|_| distributor.receiver.enter().unwrap()).collect();
        let got = push(&distributor, body.clone()).await;
        drop(in_flight);
        distributor.shutdown().await;
        assert!(got.0 == status && got.1.contains(text), "{body}: {got:?}");
        assert_eq!(got.2, [429, 500, 503].contains(&status), "{body}: agents come back after these");
        let batches = stored.lock().drain(..).flat_map(|request| request.batches).collect::<Vec<_>>();
        let copies: usize = batches.into_iter().map(|batch| StreamBatch::decode(batch).expect("whole").len()).sum();
        assert_eq!(copies, 3 * lines, "{body}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_push_without_memory_is_retryable() {
    let (distributor, _) = World::default().distributor();
    let others = distributor.pipeline.memory.share(Part::Folds);
    others.force_hold(u64::MAX / 16 * 15);
    let (status, text, again) = push(&distributor, body(&[("a", "1")])).await;
    assert!((status, again) == (503, true) && text.starts_with("no memory for more requests"), "{status} {text}");
    assert!(text.contains("common.memory_limit"), "{text}");
    drop(others);
    assert_eq!(push(&distributor, body(&[("a", "1")])).await.0, 204);
    distributor.shutdown().await;
    assert_eq!(distributor.pipeline.memory.reserved(Part::Pushes), 0);
}

#[tokio::test]
async fn a_rate_limited_tenant_gets_retry_after() {
    for (strategy, text) in [
        (IngestionRateStrategy::Local, "(limit: 1048576 bytes/sec, see limits_config.ingestion_rate_mb)"),
        (IngestionRateStrategy::Global, "(limit: 262144 bytes/sec, see limits_config.ingestion_rate_mb)"),
    ] {
        let limits = Limits {
            ingestion_rate_strategy: strategy,
            ingestion_rate_mb: 1.0,
            ingestion_burst_size_mb: 5.0 / 1_048_576.0,
            discover_log_levels: false,
            ..Limits::default()
        };
        let (distributor, _) = World { limits, ..World::default() }.distributor();
        assert_eq!(push(&distributor, body(&[("a", "1234")])).await.0, 204);
        let (status, response, retry) = push(&distributor, body(&[("a", "12")])).await;
        assert!((status, retry) == (429, true) && response.contains(text), "{status} {response}");
        distributor.shutdown().await;
    }
}

/// Rows of each request to an ingester, as (labels, time, line).
fn rows(stored: &Stored) -> Vec<Vec<(String, i64, String)>> {
    let rows = |batch: &bytes::Bytes| {
        let batch = StreamBatch::decode(batch.clone()).expect("whole");
        let rows = batch.rows();
        let row = |i| (batch.labels().to_string(), rows.timestamps[i] - NOW, text(rows.lines.get(i)));
        (0..rows.len()).map(row).collect::<Vec<_>>()
    };
    stored.lock().drain(..).map(|request| request.batches.iter().flat_map(rows).collect()).collect()
}

/// Takes the rows that one ingester stored, each as `labels line metadata`.
async fn stored_rows(distributor: &Distributor, stored: &Stored) -> Vec<String> {
    distributor.shutdown().await;
    let mut requests = std::mem::take(&mut *stored.lock());
    requests.sort_by_key(|request| request.number);
    requests.dedup_by_key(|request| request.number);
    let mut out = Vec::new();
    for batch in requests.into_iter().flat_map(|request| request.batches) {
        let batch = StreamBatch::decode(batch).expect("whole");
        let (labels, rows) = (batch.labels().to_string().replace('"', ""), batch.rows());
        for i in 0..rows.len() {
            let metadata: String =
                rows.metadata.row(i).map(|(name, value)| format!(" {name}={}", text(value))).collect();
            out.push(format!("{labels} {}{metadata}", text(rows.lines.get(i))));
        }
    }
    out
}

/// Parses limits. Nothing is derived from lines or labels unless `yaml` asks for it.
fn limits(yaml: &str) -> Limits {
    let base = Limits { discover_log_levels: false, discover_service_name: Vec::new(), ..Limits::default() };
    let base = skald_config::Config { limits_config: base, ..skald_config::Config::default() };
    let parsed = skald_config::overrides::parse("test", &format!("overrides: {{t: {{{yaml}}}}}"), &base);
    let (table, _) = parsed.unwrap_or_else(|error| panic!("{error}"));
    Limits::clone(table.tenants().next().expect("one tenant").1)
}

/// Builds a body of one stream. `labels` is `a=1 b=2`, and each entry is a line or `line|a=1 b=2`.
fn stream_body(labels: &str, timestamp: i64, entries: &[&str]) -> String {
    let object = |pairs: &str| {
        let pairs = pairs.split(' ').filter_map(|pair| pair.split_once('='));
        pairs.map(|(name, value)| (name.to_owned(), json!(value))).collect::<serde_json::Map<_, _>>()
    };
    let value = |entry: &&str| {
        let (line, metadata) = entry.split_once('|').unwrap_or((entry, ""));
        json!([timestamp.to_string(), line, object(metadata)])
    };
    json!({ "streams": [{ "stream": object(labels), "values": entries.iter().map(value).collect::<Vec<_>>() }] })
        .to_string()
}

/// Builds an export of OTLP in JSON with one `record`.
fn otlp_body(record: &serde_json::Value) -> String {
    let resource = json!({"attributes": [{"key": "service.name", "value": {"stringValue": "shop"}}]});
    json!({"resourceLogs": [{"resource": resource, "scopeLogs": [{"logRecords": [record]}]}]}).to_string()
}

/// Asserts that the metrics have all of `lines`.
fn assert_metrics(registry: &Registry, lines: &[&str]) {
    let mut metrics = String::new();
    prometheus_client::encoding::text::encode(&mut metrics, registry).expect("text");
    for line in lines {
        assert!(metrics.lines().any(|found| found == *line), "no {line} in {metrics}");
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

#[tokio::test]
async fn equal_lines_stay_distinct_and_retried_pushes_are_duplicates() {
    let (distributor, stored) = World::default().distributor();
    let body = body(&[("a", "x"), ("a", "x"), ("b", "x"), ("a", "y"), ("a", "x")]);
    for _ in 0..2 {
        assert_eq!(push(&distributor, body.clone()).await.0, 204);
    }
    distributor.shutdown().await;
    let labels = |app: &str| format!(r#"{{app="{app}", service_name="{app}"}}"#);
    let row = |(app, at, line): (&str, i64, &str)| (labels(app), at, line.to_owned());
    let expect = [("a", 0, "x"), ("a", 1, "x"), ("b", 0, "x"), ("a", 1, "y"), ("a", 2, "x")].map(row);
    assert_eq!(rows(&stored), vec![expect; 6], "two pushes to three ingesters");
}

#[tokio::test]
async fn every_rejection_is_counted() {
    let limits = Limits { max_line_size: ByteSize(5), ..Limits::default() };
    let mut registry = Registry::default();
    let (distributor, _) = World { limits, ..World::default() }.distributor_in(&mut registry);
    let (unread, too_large) = ("{\"streams\":".to_owned(), body(&[("a", &"x".repeat(1000))]));
    for body in [unread.clone(), unread, too_large, body(&[("a", "ok"), ("a", "too long"), ("a", "too long")])] {
        assert!(push(&distributor, body).await.0 >= 400);
    }
    distributor.shutdown().await;
    let mut metrics = String::new();
    prometheus_client::encoding::text::encode(&mut metrics, &registry).expect("text");
    for (reason, samples, bytes) in
        [("unreadable_body", 2, 22), ("request_body_too_large", 1, 1001), ("line_too_long", 2, 16)]
    {
        for (name, value) in [("samples", samples), ("bytes", bytes)] {
            let line = format!("loki_discarded_{name}_total{{reason=\"{reason}\",tenant=\"t\"}} {value}\n");
            assert!(metrics.contains(&line), "no {line} in {metrics}");
        }
    }
}

#[tokio::test]
async fn an_aborted_push_is_neither_discarded_nor_in_flight() {
    let mut registry = Registry::default();
    let (distributor, _) = World::default().distributor_in(&mut registry);
    let send = |body| {
        let request = Request::post("/loki/api/v1/push").header("X-Scope-OrgID", "t").body(body);
        distributor.router().oneshot(request.expect("valid"))
    };
    let broken = stream::iter([Ok("{"), Err(std::io::Error::other("gone"))]);
    assert_eq!(send(Body::from_stream(broken)).await.expect("never fails").status(), 400);
    let waiting = stream::pending::<std::io::Result<&str>>();
    assert!(send(Body::from_stream(waiting)).now_or_never().is_none());
    distributor.shutdown().await;
    let mut metrics = String::new();
    prometheus_client::encoding::text::encode(&mut metrics, &registry).expect("text");
    assert!(metrics.contains("skald_distributor_inflight_pushes 0\n"), "{metrics}");
    assert!(!metrics.contains("loki_discarded_samples_total{"), "{metrics}");
}

#[tokio::test]
async fn any_length_may_be_announced() {
    let mut registry = Registry::default();
    let (distributor, _) = World::default().distributor_in(&mut registry);
    for _ in 0..3 {
        let request = Request::post("/loki/api/v1/push")
            .header("X-Scope-OrgID", "t")
            .header(header::CONTENT_TYPE, "application/json")
            .header(header::CONTENT_LENGTH, u64::MAX)
            .body(Body::from("{}"));
        let response = distributor.router().oneshot(request.expect("valid")).await.expect("never fails");
        assert_eq!(response.status(), 413);
    }
    distributor.shutdown().await;
    let mut metrics = String::new();
    prometheus_client::encoding::text::encode(&mut metrics, &registry).expect("text");
    let bytes = "loki_discarded_bytes_total{reason=\"request_body_too_large\",tenant=\"t\"} 12884901888\n";
    assert!(metrics.contains(bytes), "{metrics}");
}

#[tokio::test]
async fn otlp_reports_partial_success() {
    // (lines, status, part of the response, lines stored)
    for (lines, status, text, stored) in [
        (&["ok"][..], 200, "{}", 1),
        (&["ok", "old", "old"], 200, r#""rejectedLogRecords":"2""#, 1),
        (&["old"], 400, r#"{"message":"entry for stream"#, 0),
        (&[], 200, "{}", 0),
    ] {
        let (distributor, pushes) = World::default().distributor();
        let record = |line: &&str| {
            let time = if *line == "old" { 1 } else { NOW };
            json!({ "timeUnixNano": time.to_string(), "body": { "stringValue": line } })
        };
        let records: Vec<_> = lines.iter().map(record).collect();
        let body = json!({ "resourceLogs": [{ "scopeLogs": [{ "logRecords": records }] }] });
        let got = push_to(&distributor, "/otlp/v1/logs", body.to_string()).await;
        distributor.shutdown().await;
        assert!(got.0 == status && got.1.contains(text), "{lines:?}: {got:?}");
        assert_eq!(pushes.lock().len(), 3 * stored, "{lines:?}");
    }
}

#[tokio::test]
async fn otlp_reports_unreadable_records() {
    let good = json!({ "timeUnixNano": NOW.to_string(), "body": { "stringValue": "x" } });
    let records =
        |records: &[&serde_json::Value]| json!({ "resourceLogs": [{ "scopeLogs": [{ "logRecords": records }] }] });
    for (body, status, text, stored) in [
        (records(&[&json!({ "flags": "x" }), &good]), 200, r#""rejectedLogRecords":"1""#, 1),
        (records(&[&json!({ "flags": "x" })]), 400, "flags", 0),
        (json!({ "resourceSpans": [] }), 400, "these are traces", 0),
        (json!({ "resourceLogs": [] }), 200, "{}", 0),
    ] {
        let (distributor, pushes) = World::default().distributor();
        let got = push_to(&distributor, "/otlp/v1/logs", body.to_string()).await;
        distributor.shutdown().await;
        assert!(got.0 == status && got.1.contains(text), "{body}: {got:?}");
        assert_eq!(pushes.lock().len(), 3 * stored, "{body}");
    }
}

#[tokio::test]
async fn push_ids_are_unique_across_restarts() {
    let mut names = Vec::new();
    // Two starts with the same time, as after the clock was set back.
    for _ in 0..2 {
        let (distributor, stored) = World::default().distributor();
        push(&distributor, body(&[("a", "1")])).await;
        distributor.shutdown().await;
        let request = stored.lock().pop().expect("stored");
        names.push((request.distributor, request.number));
    }
    assert_ne!(names[0], names[1]);
}
