//! JSON documents through the router: single ones, JSON lines, equal ones, and rules on their fields.

use std::collections::HashSet;

use axum::{body::Body, http::Request};
use prometheus_client::registry::Registry;
use serde_json::json;
use skald_limits::Limits;
use tower::ServiceExt;

use super::{NOW, World, limits, push_to, rows, stored_rows};

const LINES: &str = "/insert/jsonline";

#[tokio::test]
async fn paths_parameters_and_stored_rows() {
    const ONE: &str = r#"{"message":"a"}"#;
    const OWN: &str = "\u{feff}{\"text\":\"a\",\"at\":1700000000,\"k\":{\"app\":\"x\"},\"n\":1}\r\n\r\n";
    // (path, body, status, part of the response, stored rows)
    let cases: &[(&str, &str, u16, &str, &[&str])] = &[
        ("/elasticsearch/i/_doc?refresh=true", "{\n\"message\":\"a\"\n}", 201, "created", &["{index=i} a"]),
        ("/elasticsearch/i/_doc/", ONE, 201, "created", &["{index=i} a"]),
        ("/elasticsearch/i/events", ONE, 201, "created", &["{index=i} a"]),
        ("/elasticsearch/i/_create/_7", ONE, 201, r#""_id":"_7""#, &["{index=i} a _id=_7"]),
        ("/elasticsearch/i/events/_bulk", "{\"index\":{}}\n{}", 200, "created", &["{index=i} {}"]),
        ("/elasticsearch/i/_doc", "", 400, "document_parsing_exception", &[]),
        ("/elasticsearch/i/_doc", r#"{"@timestamp":0}"#, 400, "too old", &[]),
        (
            "/elasticsearch/i/_doc",
            r#"{"msg":"a","time":"1999-01-01T00:00"}"#,
            201,
            "",
            &["{index=i} a time=1999-01-01T00:00"],
        ),
        ("/elasticsearch/i", ONE, 400, "/_doc", &[]),
        ("/elasticsearch/i", r#"{ "settings": {} }"#, 200, "acknowledged", &[]),
        (LINES, ONE, 204, "", &["{service_name=unknown_service} a"]),
        ("/insert/jsonline?message_field=m,text&time_field=at&label_fields=k.app", OWN, 204, "", &["{k_app=x} a n=1"]),
        ("/insert/jsonline?_msg_field=text&_time_field=at&_stream_fields=n", OWN, 204, "", &["{n=1} a k_app=x"]),
        ("/insert/jsonline?labels=a=1,b=2", "{}\nx", 400, "1 of 2 JSON lines", &["{a=1, b=2} {}"]),
        ("/insert/jsonline?time_field=message", ONE, 400, "line 1: message is neither ISO 8601", &[]),
        ("/insert/jsonline?labels=app", ONE, 400, "not name=value", &[]),
        ("/insert/jsonline?msg=a", ONE, 400, "unknown parameter 'msg'", &[]),
        (LINES, "{\0}\0", 400, "UTF-16", &[]),
    ];
    for &(path, body, status, part, expect) in cases {
        let (distributor, stored) = World { limits: limits(""), ..World::default() }.distributor();
        let (got, text, _) = push_to(&distributor, path, body.to_owned()).await;
        assert!(got == status && text.contains(part), "{path}: {got} {text}");
        assert_eq!(stored_rows(&distributor, &stored).await, expect, "{path}");
    }
}

#[tokio::test]
async fn equal_documents_count_unless_they_are_known_to_be_retries() {
    for (id, time, expect) in [
        (None, "20", 4),
        (None, "20.125", 4),
        (None, "20.125001", 4),
        (None, "20.125000001", 2),
        (Some("x"), "20", 2),
        (Some("x"), "20.125001", 2),
    ] {
        let (distributor, stored) = World::default().distributor();
        let item =
            format!("{}\n{}\n", json!({"index": {"_id": id}}), json!({"time": format!("2023-11-14T22:13:{time}Z")}));
        for _ in 0..2 {
            assert_eq!(push_to(&distributor, "/elasticsearch/i/_bulk", item.repeat(2)).await.0, 200);
        }
        distributor.shutdown().await;
        let distinct: HashSet<_> = rows(&stored).into_iter().flatten().collect();
        assert_eq!(distinct.len(), expect, "{id:?} {time}");
        assert!(distinct.iter().all(|(_, nanos, _)| [0, 125].contains(&(nanos / 1_000_000))), "{distinct:?}");
    }
}

/// rsyslog gives neighbouring lines the same microsecond, and a request can end between any two of them.
#[tokio::test]
async fn equal_documents_within_a_microsecond_count_wherever_a_request_ends() {
    const MICROS: [i64; 7] = [1, 1, 2, 2, 2, 2, 3];
    let item = |micro| format!("{{\"index\":{{}}}}\n{{\"time\":\"2023-11-14T22:13:20.00000{micro}Z\"}}\n");
    for ends in 0..1 << (MICROS.len() - 1) {
        let (distributor, stored) = World::default().distributor();
        let mut request = Vec::new();
        for (position, micro) in MICROS.into_iter().enumerate() {
            request.push(micro);
            if ends >> position & 1 == 1 || position + 1 == MICROS.len() {
                let body: String = request.iter().copied().map(item).collect();
                // Only a request with several times can be told from its retry after it has succeeded.
                let attempts = if request[0] == micro { 1 } else { 2 };
                for _ in 0..attempts {
                    assert_eq!(push_to(&distributor, "/elasticsearch/i/_bulk", body.clone()).await.0, 200);
                }
                request.clear();
            }
        }
        distributor.shutdown().await;
        let distinct: HashSet<_> = rows(&stored).into_iter().flatten().collect();
        let mut micros: Vec<_> = distinct.iter().map(|(_, nanos, _)| nanos / 1000).collect();
        micros.sort_unstable();
        assert_eq!(micros, MICROS, "{ends:b}: {distinct:?}");
    }
}

#[tokio::test]
async fn the_retry_of_a_partly_stored_request_has_the_same_rows() {
    let limits = limits("shard_streams: {enabled: false}, per_stream_rate_limit: 1B, per_stream_rate_limit_burst: 5B");
    let (distributor, stored) = World { limits, ..World::default() }.distributor();
    let line = |host, text| format!("{}\n", json!({"host.name": host, "msg": text, "time": NOW}));
    assert_eq!(push_to(&distributor, LINES, line("a", "12345")).await.0, 204);
    for _ in 0..2 {
        assert_eq!(push_to(&distributor, LINES, line("a", "6") + &line("b", "7")).await.0, 429);
    }
    distributor.shutdown().await;
    assert_eq!(rows(&stored).into_iter().flatten().collect::<HashSet<_>>().len(), 2);
}

#[tokio::test]
async fn the_largest_batch_of_logstash_is_accepted() {
    let limits = Limits { discover_log_levels: false, ..Limits::default() };
    let (distributor, _) = World { limits, body_bytes_max: Some(100 << 20), ..World::default() }.distributor();
    let item = format!("{{\"index\":{{}}}}\n{}\n", json!({"message": "x".repeat(128 << 10)}));
    let (status, text, _) = push_to(&distributor, "/elasticsearch/i/_bulk", item.repeat(160)).await;
    assert!(status == 200 && text.contains(r#""errors":false"#), "{status} {text}");
}

#[tokio::test]
async fn containers_name_their_service() {
    for document in [
        json!({"kubernetes": {"namespace": "shop", "container": {"name": "cart"}}}),
        json!({"kubernetes": {"namespace_name": "shop", "container_name": "cart"}}),
        json!({"kubernetes": {"pod_namespace": "shop", "container_name": "cart"}}),
        json!({"host": {"name": "shop"}, "container": {"name": "cart"}}),
        json!({"host": {"name": "shop"}, "container_name": "cart"}),
    ] {
        let (distributor, stored) = World::default().distributor();
        push_to(&distributor, LINES, document.to_string()).await;
        let rows = stored_rows(&distributor, &stored).await;
        assert!(rows[0].contains("=shop, service_name=cart}"), "{rows:?}");
    }
}

#[tokio::test]
async fn rules_see_the_fields_of_every_document() {
    let rules = r#"ingestion_rules: [{name: d, action: drop, selector: '{} | url_path="/up"'},
        {name: r, action: replace, fields: [pw], replacement: '*'}]"#;
    let (distributor, stored) = World { limits: limits(rules), ..World::default() }.distributor();
    for (document, expect) in [
        (r#"{"url":{"path":"/up"}}"#, None),
        (r#"{"url":{"path":"/up"},"msg":"a"}"#, None),
        (r#"{"user":{"pw":"x"}}"#, Some(r#"{index=i} {"user":{"pw":"*"}}"#)),
        (r#"{"msg":"a","user":[{"pw":"x"}]}"#, Some(r#"{index=i} a user=[{"pw":"*"}]"#)),
        (r#"{"log":"{\"Pw\":\"x\"}","app":{"Pw":"x"}}"#, Some(r#"{index=i} {"Pw":"*"} app_Pw=*"#)),
    ] {
        assert_eq!(push_to(&distributor, "/elasticsearch/i/_doc", document.to_owned()).await.0, 201);
        assert_eq!(stored_rows(&distributor, &stored).await, expect.as_slice());
    }
}

#[tokio::test]
async fn headers_of_victoria_logs_apply() {
    for (path, action) in [(LINES, ""), ("/elasticsearch/_bulk", "{\"create\":{}}\n")] {
        let (distributor, stored) = World::default().distributor();
        let request = Request::post(path)
            .header("X-Scope-OrgID", "t")
            .header("VL-Msg-Field", "text")
            .header("VL-Stream-Fields", "app")
            .header("VL-Ignore-Fields", "password")
            .header("VL-Extra-Fields", "env=prod,malformed")
            .body(Body::from(format!("{action}{}\n", json!({"text": "a", "app": "x", "password": "p"}))));
        let response = distributor.router().oneshot(request.expect("valid")).await.expect("never fails");
        assert!(response.status().is_success(), "{path}: {}", response.status());
        let row = "{app=x, service_name=x} a detected_level=unknown env=prod";
        assert_eq!(stored_rows(&distributor, &stored).await, [row], "{path}");
    }
}

#[tokio::test]
async fn documents_without_a_usable_time_are_counted_and_reported() {
    let mut registry = Registry::default();
    let (distributor, _) = World::default().distributor_in(&mut registry);
    let body = format!("{}\n{}\n{{}}", json!({"ts": NOW}), json!({"ts": "noon"}));
    let request = Request::post(LINES).header("X-Scope-OrgID", "t").body(Body::from(body)).unwrap();
    let response = distributor.router().oneshot(request).await.unwrap();
    assert_eq!(response.status(), 204);
    assert!(response.headers()["warning"].to_str().unwrap().contains("2 of 3 JSON lines have no usable time"));
    let mut metrics = String::new();
    prometheus_client::encoding::text::encode(&mut metrics, &registry).unwrap();
    assert!(metrics.contains(r#"skald_distributor_undated_records_total{tenant="t"} 2"#), "{metrics}");
}

#[tokio::test]
async fn the_fields_of_a_document_give_its_level() {
    for (parameters, document, level) in [
        ("", json!({"level": 50, "time": NOW, "msg": "a"}), "error"),
        ("label_fields=level", json!({"level": 40, "pid": 1, "hostname": "h", "msg": "an error"}), "warn"),
        (
            "message_field=short_message",
            json!({"version": "1.1", "host": "h", "short_message": "a", "level": 3}),
            "error",
        ),
        ("", json!({"level": 1, "levelName": "INFO", "message": "an error"}), "info"),
        ("label_fields=level", json!({"level": 1, "message": "WARN a"}), "warn"),
        ("", json!({"level": 0, "reqId": "r", "message": "a"}), "unknown"),
        ("", json!({"message": "a", "app": {"log": {"Level": "ERROR"}}}), "error"),
        ("", json!({"message": "the error is gone", "fields": {"severity": "info"}}), "info"),
        ("", json!({"message": "a", "parsed": {"level": 40, "pid": 1}}), "warn"),
        ("", json!({"message": "a", "battery_level": "critical"}), "unknown"),
        ("", json!({"log": r#"{"level":"error"}"#, "kubernetes": {"labels": {"level": "debug"}}}), "error"),
        ("", json!({"message": "cannot load user info", "error": {"message": "disk full"}}), "error"),
        ("", json!({"message": "a", "error": ""}), "unknown"),
    ] {
        let (distributor, stored) = World { limits: Limits::default(), ..World::default() }.distributor();
        push_to(&distributor, &format!("{LINES}?{parameters}"), document.to_string()).await;
        let rows = stored_rows(&distributor, &stored).await;
        assert!(rows[0].contains(&format!("detected_level={level}")), "{rows:?}");
    }
}
