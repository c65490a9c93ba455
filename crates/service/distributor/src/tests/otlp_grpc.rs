//! OTLP over gRPC through the router. The server translates the HTTP errors that are expected here.

use axum::{body::Body, http::Request};
use http_body_util::BodyExt;
use skald_http_formats::push::grpc_frame;
use skald_limits::{ByteSize, Limits};
use skald_model::StreamBatch;
use tower::ServiceExt;

use super::{World, fakes::Behaviour};

/// Encodes a call with one record for each of the short `lines`.
fn export(lines: &[&str]) -> Vec<u8> {
    let field = |bytes: Vec<u8>, number: u8| [vec![number << 3 | 2, bytes.len() as u8], bytes].concat();
    let records = lines.iter().flat_map(|line| [1, 5, 2].into_iter().fold(line.as_bytes().to_vec(), field));
    grpc_frame(&[2, 1].into_iter().fold(records.collect(), field))
}

#[tokio::test]
async fn responses_and_stored_lines() {
    // A truncated line has no room for its mark, and is rejected.
    let limits = Limits { max_line_size: ByteSize(3), max_structured_metadata_size: ByteSize(1), ..Limits::default() };
    let short = || World { limits: limits.clone(), ..World::default() };
    let blocked = Limits { block_ingestion_until: "2100-01-01T00:00:00Z".into(), ..Limits::default() };
    let behaving = |ingesters| World { ingesters, ..World::default() };
    let grpc = "application/grpc";
    // (conditions, content type, body, status, part of the response, lines stored)
    for (world, content_type, body, status, part, lines) in [
        (short(), grpc, export(&["a", "b"]), 200, "\0\0\0\0\0", 2),
        (short(), "application/grpc+proto", grpc_frame(b""), 200, "\0\0\0\0\0", 0),
        (short(), grpc, export(&["a", "long", "longer"]), 200, "\x08\x02\x12", 1),
        (short(), grpc, export(&["long"]), 400, "max_structured_metadata_size", 0),
        (World { limits: blocked, ..World::default() }, grpc, export(&["a"]), 200, "ingestion blocked", 0),
        (behaving(Behaviour::Reject), grpc, export(&["a"]), 429, "too many", 0),
        (behaving(Behaviour::Fail), grpc, export(&["a"]), 500, "gone", 0),
        (short(), grpc, grpc_frame(&[0; 1000]), 413, "distributor.max_recv_msg_size", 0),
        (short(), grpc, Vec::new(), 400, "has no message", 0),
        (short(), "application/json", export(&["a"]), 415, "/otlp/v1/logs", 0),
    ] {
        let (distributor, stored) = world.distributor();
        let request = Request::post("/opentelemetry.proto.collector.logs.v1.LogsService/Export")
            .header("x-scope-orgid", "t")
            .header("content-type", content_type);
        let response = distributor.router().oneshot(request.body(Body::from(body)).unwrap()).await.unwrap();
        distributor.shutdown().await;
        assert_eq!(response.status(), status, "{part}");
        let body = response.into_body().collect().await.unwrap();
        assert_eq!(body.trailers().is_some_and(|trailers| trailers["grpc-status"] == "0"), status == 200, "{part}");
        let text = String::from_utf8_lossy_owned(body.to_bytes().into());
        assert!(text.contains(part), "{text:?} lacks {part:?}");
        let batches: Vec<_> = stored.lock().drain(..).flat_map(|request| request.batches).collect();
        let rows: usize = batches.into_iter().map(|batch| StreamBatch::decode(batch).unwrap().len()).sum();
        assert_eq!(rows, 3 * lines, "{part}");
    }
}
