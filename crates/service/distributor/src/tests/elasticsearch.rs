//! Elasticsearch's API through the router.

use axum::{body::Body, http::Request};
use http_body_util::BodyExt;
use serde_json::{Value, json};
use skald_limits::{ByteSize, Limits, ShardStreams};
use skald_memory::Part;
use skald_model::StreamBatch;
use tower::ServiceExt;

use super::{World, push_to};
use crate::fakes::Behaviour;

/// Builds a request from pairs of index and message.
fn bulk(items: &[(&str, &str)]) -> String {
    let item = |(index, line): &(&str, &str)| {
        format!("{}\n{}\n", json!({"create": {"_index": index}}), json!({"message": line}))
    };
    items.iter().map(item).collect()
}

#[tokio::test]
async fn results_and_stored_lines() {
    let with = |limits| World { limits, ..World::default() };
    let behaving = |ingesters| World { ingesters, ..World::default() };
    let short = Limits { max_line_size: ByteSize(3), ..Limits::default() };
    let blocked = Limits { block_ingestion_until: "2100-01-01T00:00:00Z".into(), ..Limits::default() };
    let burst = Limits { ingestion_burst_size_mb: 1e-6, ..Limits::default() };
    let two = || bulk(&[("a", "1"), ("b", "2")]);
    let mixed = bulk(&[("a", "1"), ("b", "long"), ("a", "long"), ("a", "2")]) + "{\"create\":{}}\n[\n";
    // (conditions, body, status, statuses of items, part of the response, lines stored)
    for (world, body, status, items, part, lines) in [
        (World::default(), two(), 200, &[201, 201][..], r#""errors":false"#, 2),
        (with(short), mixed, 200, &[201, 400, 400, 201, 400], "limits_config.max_line_size", 2),
        (with(blocked), two(), 200, &[400, 400], "ingestion blocked", 0),
        (with(burst), two(), 413, &[], "limits_config.ingestion_burst_size_mb", 0),
        (World::default(), two() + "{\n", 400, &[], "malformed action in line 5", 0),
        (World::default(), two().repeat(50), 413, &[], "distributor.max_recv_msg_size", 0),
        (behaving(Behaviour::Reject), two(), 429, &[], "too many", 0),
        (behaving(Behaviour::Fail), two(), 503, &[], "gone", 0),
    ] {
        let (distributor, stored) = world.distributor();
        let (got, text, has_delay) = push_to(&distributor, "/elasticsearch/_bulk", body).await;
        distributor.shutdown().await;
        assert!(got == status && text.contains(part) && has_delay == [429, 503].contains(&status), "{got} {text}");
        assert_eq!(statuses(&text), items, "{text}");
        let batches: Vec<_> = stored.lock().drain(..).flat_map(|request| request.batches).collect();
        let rows: usize = batches.into_iter().map(|batch| StreamBatch::decode(batch).unwrap().len()).sum();
        assert_eq!((rows, distributor.memory.reserved(Part::Pushes)), (3 * lines, 0), "{text}");
    }
}

fn statuses(response: &str) -> Vec<u64> {
    let response: Value = serde_json::from_str(response).unwrap();
    let items = response["items"].as_array().into_iter().flatten();
    items.map(|item| item["create"]["status"].as_u64().unwrap()).collect()
}

#[tokio::test]
async fn only_the_items_of_a_limited_stream_get_429() {
    let limits = Limits {
        shard_streams: ShardStreams { enabled: false },
        per_stream_rate_limit: ByteSize(1),
        per_stream_rate_limit_burst: ByteSize(5),
        ..Limits::default()
    };
    let (distributor, _) = World { limits, ..World::default() }.distributor();
    let first = "{\"create\":{}}\n{\"message\":\"1234\"}\n".to_owned();
    assert_eq!(statuses(&push_to(&distributor, "/elasticsearch/a/_bulk", first).await.1), [201]);
    let (_, text, _) = push_to(&distributor, "/elasticsearch/_bulk", bulk(&[("a", "1"), ("b", "2"), ("a", "3")])).await;
    assert_eq!(statuses(&text), [429, 201, 429], "{text}");
}

#[tokio::test]
async fn clients_find_their_setup_done() {
    let (distributor, _) = World::default().distributor();
    for (method, path, pointer, expect) in [
        ("GET", "", "/version/build_flavor", json!("default")),
        ("GET", "/", "/version/number", json!("8.19.0")),
        ("GET", "/_license", "/license/status", json!("active")),
        ("GET", "/_xpack", "/features/ilm/enabled", json!(true)),
        ("GET", "/_cluster/health", "/status", json!("green")),
        ("GET", "/_ilm/policy/filebeat", "/filebeat/policy/phases", json!({})),
        ("GET", "/_data_stream/logs-a-b", "/data_streams/0/name", json!("logs-a-b")),
        ("HEAD", "/_index_template/filebeat", "", Value::Null),
        ("PUT", "/_template/logstash", "/acknowledged", json!(true)),
    ] {
        let request =
            Request::builder().method(method).uri(format!("/elasticsearch{path}")).header("x-scope-orgid", "t");
        let response = distributor.router().oneshot(request.body(Body::from("{}")).unwrap()).await.unwrap();
        assert!(response.status() == 200 && response.headers()["x-elastic-product"] == "Elasticsearch", "{path}");
        let body = response.into_body().collect().await.unwrap().to_bytes();
        assert_eq!(
            serde_json::from_slice::<Value>(&body).unwrap_or_default().pointer(pointer),
            Some(&expect),
            "{path}"
        );
    }
}
