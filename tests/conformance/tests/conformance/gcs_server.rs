//! A mock GCS server with the documented features that the emulator lacks: conditions, pagination and start offsets.
//! <https://cloud.google.com/storage/docs/json_api/v1/objects>

use std::{
    collections::{BTreeMap, HashMap, VecDeque},
    net::SocketAddr,
    ops::Bound,
    sync::Arc,
};

use axum::{
    Json, Router,
    extract::{Path, Query, State},
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse, Response},
    routing::{get, post},
};
use bytes::Bytes;
use parking_lot::Mutex;
use serde_json::{Value, json};

/// A fault injected into the next request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// Respond with this status without executing the request.
    Reject(u16),
    /// Execute the request, then respond with this status.
    FailAfter(u16),
    /// Never respond.
    Hang,
}

/// The bucket's objects and pending faults.
#[derive(Default)]
pub(crate) struct Bucket {
    pub(crate) objects: Mutex<BTreeMap<String, Bytes>>,
    pub(crate) faults: Mutex<VecDeque<Fault>>,
    /// The `Authorization` header of each request.
    pub(crate) callers: Mutex<Vec<String>>,
}

type Parameters = Query<HashMap<String, String>>;

/// Starts the server on an ephemeral port.
pub(crate) async fn start() -> (SocketAddr, Arc<Bucket>) {
    let bucket = Arc::new(Bucket::default());
    let routes = Router::new()
        .route("/upload/storage/v1/b/logs/o", post(upload))
        .route("/storage/v1/b/logs/o", get(list))
        .route("/storage/v1/b/logs/o/{object}", get(read).delete(delete))
        .layer(axum::extract::DefaultBodyLimit::disable())
        .layer(axum::middleware::from_fn_with_state(bucket.clone(), misbehave))
        .with_state(bucket.clone());
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move { axum::serve(listener, routes).await });
    (address, bucket)
}

async fn misbehave(
    State(bucket): State<Arc<Bucket>>,
    request: axum::extract::Request,
    next: axum::middleware::Next,
) -> Response {
    let caller = request.headers().get(header::AUTHORIZATION).map_or("", |value| value.to_str().unwrap());
    bucket.callers.lock().push(caller.to_owned());
    let fault = bucket.faults.lock().pop_front();
    let status = |code| StatusCode::from_u16(code).unwrap().into_response();
    match fault {
        None => next.run(request).await,
        Some(Fault::Reject(code)) => status(code),
        Some(Fault::FailAfter(code)) => {
            next.run(request).await;
            status(code)
        }
        Some(Fault::Hang) => std::future::pending().await,
    }
}

fn meta(name: &str, body: &Bytes) -> Value {
    json!({ "name": name, "size": body.len().to_string(), "updated": "2026-01-02T03:04:05.678Z" })
}

async fn upload(State(bucket): State<Arc<Bucket>>, Query(parameters): Parameters, body: Bytes) -> Response {
    assert_eq!(parameters["uploadType"], "media");
    let (name, mut objects) = (&parameters["name"], bucket.objects.lock());
    if parameters.get("ifGenerationMatch").is_some_and(|generation| generation == "0") && objects.contains_key(name) {
        return StatusCode::PRECONDITION_FAILED.into_response();
    }
    objects.insert(name.clone(), body.clone());
    Json(meta(name, &body)).into_response()
}

async fn read(
    State(bucket): State<Arc<Bucket>>,
    Path(name): Path<String>,
    Query(parameters): Parameters,
    headers: HeaderMap,
) -> Response {
    let Some(body) = bucket.objects.lock().get(&name).cloned() else { return StatusCode::NOT_FOUND.into_response() };
    if !parameters.contains_key("alt") {
        return Json(meta(&name, &body)).into_response();
    }
    let Some(range) = headers.get(header::RANGE) else { return body.into_response() };
    let (first, last) = range.to_str().unwrap().strip_prefix("bytes=").unwrap().split_once('-').unwrap();
    let size = body.len();
    let (start, end) = match first {
        "" => (size.saturating_sub(last.parse().unwrap()), size),
        first => (first.parse().unwrap(), size.min(last.parse::<usize>().unwrap() + 1)),
    };
    if start >= size {
        return StatusCode::RANGE_NOT_SATISFIABLE.into_response();
    }
    let range = format!("bytes {start}-{}/{size}", end - 1);
    (StatusCode::PARTIAL_CONTENT, [(header::CONTENT_RANGE, range)], body.slice(start..end)).into_response()
}

/// Lists objects. The start offset is inclusive, and the page token is the next name.
async fn list(State(bucket): State<Arc<Bucket>>, Query(parameters): Parameters) -> Response {
    let objects = bucket.objects.lock();
    let from = parameters.get("pageToken").or(parameters.get("startOffset"));
    let range = (from.map_or(Bound::Unbounded, |name| Bound::Included(name.clone())), Bound::Unbounded);
    let mut found = objects.range(range).filter(|(name, _)| name.starts_with(&parameters["prefix"]));
    let most = parameters["maxResults"].parse::<usize>().unwrap().min(1000);
    let items: Vec<Value> = found.by_ref().take(most).map(|(name, body)| meta(name, body)).collect();
    let mut page = json!({ "items": items });
    if let Some((next, _)) = found.next() {
        page["nextPageToken"] = json!(next);
    }
    Json(page).into_response()
}

async fn delete(State(bucket): State<Arc<Bucket>>, Path(name): Path<String>) -> StatusCode {
    match bucket.objects.lock().remove(&name) {
        Some(_) => StatusCode::NO_CONTENT,
        None => StatusCode::NOT_FOUND,
    }
}
