//! The requests that Elasticsearch's clients send before their first bulk request.
//!
//! Skald has no indices, aliases, templates, lifecycle policies or ingest pipelines. It reports that each one exists,
//! so that clients skip their setup, and acknowledges and discards those that they upload anyway.
//!
//! `/_nodes/http` is left out on purpose. Clients that sniff replace their configured address with its list of nodes,
//! and keep that address only if the request fails.

use axum::{
    Json, Router,
    body::Body,
    extract::{Path, Request},
    http::{HeaderMap, Method, StatusCode, header},
    middleware::{from_extractor_with_state, map_request},
    routing::{MethodRouter, get},
};
use http_body_util::BodyExt;
use serde_json::{Value, json};

use crate::{push::Sender, report::Reporter};

/// The reported version. Clients choose their request format by it, and from version 8 on they send no mapping types.
const VERSION: &str = "8.19.0";

/// ID of the cluster and its licence. It is fixed, so that all distributors appear as one cluster.
const CLUSTER_ID: &str = "skald-0000000000000000";

/// The keys of a request that creates an index.
const INDEX_KEYS: [&str; 3] = ["settings", "mappings", "aliases"];

/// Bytes of such a request that are searched for its first key.
const HEAD_BYTES: usize = 256;

/// The response to the rest of Elasticsearch's API.
pub(super) const NOT_SERVED: (StatusCode, &str) =
    (StatusCode::NOT_FOUND, "of Elasticsearch's API, Skald serves only _bulk, _doc and their setup requests");

pub(super) fn router(reporter: Reporter) -> Router {
    Router::new()
        .route("/elasticsearch", get(info))
        .route("/elasticsearch/", get(info))
        .route("/elasticsearch/_license", get(async || Json(json!({"license": license()}))))
        .route("/elasticsearch/_xpack", get(features))
        .route("/elasticsearch/_cluster/health", get(health))
        // Filebeat's modules look for a node that lacks one of their processors.
        .route("/elasticsearch/_nodes/ingest", get(async || Json(json!({"nodes": {}}))))
        .route(
            "/elasticsearch/{index}",
            get(index).put(create_index).post(create_index).route_layer(map_request(only_indices)),
        )
        .route("/elasticsearch/_refresh", get(refresh).post(refresh))
        .route("/elasticsearch/{index}/_refresh", get(refresh).post(refresh))
        .route("/elasticsearch/_alias/{name}", resource(|name| json!({&name: {"aliases": {&name: {}}}})))
        .route("/elasticsearch/_ilm/policy/{name}", resource(|name| json!({name: {"policy": {"phases": {}}}})))
        .route("/elasticsearch/_template/{name}", resource(|name| json!({name: {}})))
        .route("/elasticsearch/_ingest/pipeline/{name}", resource(|name| json!({name: {"processors": []}})))
        .route("/elasticsearch/_data_stream/{name}", resource(|name| json!({"data_streams": [{"name": name}]})))
        .route(
            "/elasticsearch/_index_template/{name}",
            resource(|name| json!({"index_templates": [{"name": name, "index_template": {}}]})),
        )
        .route(
            "/elasticsearch/_component_template/{name}",
            resource(|name| json!({"component_templates": [{"name": name, "component_template": {}}]})),
        )
        // A client without a valid tenant fails when it connects, not with its first batch.
        .route_layer(from_extractor_with_state::<Sender, _>(reporter))
}

async fn info() -> Json<Value> {
    Json(json!({
        "name": "skald",
        "cluster_name": "skald",
        "cluster_uuid": CLUSTER_ID,
        "version": {
            "number": VERSION,
            "build_flavor": "default",
            "minimum_wire_compatibility_version": "7.17.0",
            "minimum_index_compatibility_version": "7.0.0",
        },
        "tagline": "You Know, for Search",
    }))
}

fn license() -> Value {
    json!({"uid": CLUSTER_ID, "type": "basic", "mode": "basic", "status": "active"})
}

async fn features() -> Json<Value> {
    Json(json!({"license": license(), "features": {"ilm": {"available": true, "enabled": true}}}))
}

async fn health() -> Json<Value> {
    Json(json!({"cluster_name": "skald", "status": "green", "timed_out": false}))
}

/// Acknowledged documents are visible at once.
async fn refresh() -> Json<Value> {
    Json(json!({"_shards": {"total": 1, "successful": 1, "failed": 0}}))
}

async fn index(Path(name): Path<String>) -> Json<Value> {
    Json(json!({name: {}}))
}

/// Acknowledges the settings of an index, but not a document, which would be lost.
async fn create_index(method: Method, headers: HeaderMap, mut body: Body) -> (StatusCode, Json<Value>) {
    let mut head = Vec::new();
    while let Some(Ok(frame)) = body.frame().await {
        let data = frame.into_data().unwrap_or_default();
        let bytes_left = HEAD_BYTES - head.len();
        head.extend(data.iter().copied().filter(|byte| !byte.is_ascii_whitespace()).take(bytes_left));
    }
    let has_settings = INDEX_KEYS.iter().any(|key| head.starts_with(format!(r#"{{"{key}":{{"#).as_bytes()));
    // Only client libraries compress their requests, and they know where documents go.
    let is_of_library = method == Method::PUT && headers.contains_key(header::CONTENT_ENCODING);
    if head.is_empty() || head == b"{}" || has_settings || is_of_library {
        return (StatusCode::OK, Json(json!({"acknowledged": true})));
    }
    let reason = "the body is not the settings of an index: send a document to /<index>/_doc";
    (StatusCode::BAD_REQUEST, Json(json!({"error": {"type": "parse_exception", "reason": reason}, "status": 400})))
}

/// Rejects APIs such as `_search`, whose paths look like that of an index. No index begins with an underscore.
async fn only_indices(Path(index): Path<String>, request: Request) -> Result<Request, (StatusCode, &'static str)> {
    match index.starts_with('_') {
        true => Err(NOT_SERVED),
        false => Ok(request),
    }
}

/// Handles a kind of named resource. `describe` builds the response to a `GET` from the name.
fn resource(describe: fn(String) -> Value) -> MethodRouter {
    get(move |Path(name): Path<String>| async move { Json(describe(name)) }).put(acknowledge).post(acknowledge)
}

async fn acknowledge(mut body: Body) -> Json<Value> {
    // The body is read so that the client can finish sending and reuse its connection.
    while let Some(Ok(_)) = body.frame().await {}
    Json(json!({"acknowledged": true}))
}
