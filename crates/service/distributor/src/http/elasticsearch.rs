//! Elasticsearch's APIs that add documents, below `/elasticsearch`. [`setup`] has the requests that clients send first.

mod setup;

use std::{collections::HashMap, sync::Arc};

use axum::{
    Json, Router,
    body::Body,
    extract::{Path, RawQuery, Request, State},
    http::{HeaderMap, HeaderValue, StatusCode, header},
    middleware::{map_request, map_response},
    response::{IntoResponse, Response},
    routing::post,
};
use serde_json::json;
use skald_http_formats::push::{Bulk, BulkFailure, PushBodyError, bulk_response, document_response};
use skald_server::ApiError;

use super::documents::{Documents, Format, Refused, Upload};
use crate::{
    push::{PushError, Reason, Sender},
    report::Reporter,
};

/// Number of rejected items that get a full explanation. Later ones get only the name of the reason, which keeps the
/// response proportional to the request.
const EXPLANATIONS_MAX: usize = 100;

/// APIs that clients before version 8 call in the place of a document's ID.
const APIS_OF_TYPES: [&str; 7] =
    ["_search", "_msearch", "_count", "_mget", "_mapping", "_delete_by_query", "_update_by_query"];

/// The variable parts of a path: `index`, `type` and `id`.
type Segments = Path<HashMap<String, String>>;

pub(crate) fn router(documents: Arc<Documents>, reporter: Reporter) -> Router {
    let single = post(single).put(single).layer(map_request(only_documents));
    Router::new()
        .route("/elasticsearch/_bulk", post(bulk).put(bulk))
        .route("/elasticsearch/{index}/_bulk", post(bulk).put(bulk))
        .route("/elasticsearch/{index}/{type}/_bulk", post(bulk).put(bulk))
        .route("/elasticsearch/{index}/{type}", single.clone())
        .route("/elasticsearch/{index}/{type}/", single.clone())
        .route("/elasticsearch/{index}/{type}/{id}", single)
        .with_state(documents)
        .merge(setup::router(reporter))
        .route_layer(map_response(name_product))
}

/// Adds the header without which Elastic's clients reject a response.
async fn name_product(mut response: Response) -> Response {
    response.headers_mut().insert("x-elastic-product", HeaderValue::from_static("Elasticsearch"));
    response
}

/// Rejects APIs such as `/orders/_search`, whose paths look like that of a document.
async fn only_documents(Path(path): Segments, request: Request) -> Result<Request, (StatusCode, &'static str)> {
    let is_api = |name: &str| path.get(name).is_some_and(|segment| segment.starts_with('_'));
    let is_document = match path.get("type").map(String::as_str) {
        // Generated IDs may begin with an underscore.
        Some("_doc" | "_create") => !path.get("id").is_some_and(|id| APIS_OF_TYPES.contains(&id.as_str())),
        _ => !is_api("type") && !is_api("id"),
    };
    if is_document && !is_api("index") { Ok(request) } else { Err(setup::NOT_SERVED) }
}

async fn bulk(
    State(documents): State<Arc<Documents>>,
    Path(mut path): Segments,
    RawQuery(query): RawQuery,
    sender: Sender,
    headers: HeaderMap,
    body: Body,
) -> Response {
    let upload = Upload { format: Format::Bulk, index: path.remove("index").unwrap_or_default(), query, headers };
    documents.store(sender, upload, body, bulk_results).await.unwrap_or_else(error_response)
}

async fn single(
    State(documents): State<Arc<Documents>>,
    Path(mut path): Segments,
    RawQuery(query): RawQuery,
    sender: Sender,
    headers: HeaderMap,
    body: Body,
) -> Response {
    let format = Format::Single { id: path.remove("id").unwrap_or_default() };
    let upload = Upload { format, index: path.remove("index").unwrap_or_default(), query, headers };
    documents.store(sender, upload, body, single_result).await.unwrap_or_else(error_response)
}

fn bulk_results(bulk: &Bulk<'_>, refused: &Refused) -> Response {
    json_response(200, bulk_response(&bulk.items, failures(refused)))
}

fn single_result(bulk: &Bulk<'_>, refused: &Refused) -> Response {
    let new_id = format!("{:016x}", rand::random::<u64>());
    let (status, body) = document_response(&bulk.items[0], &new_id, failures(refused));
    json_response(status, body)
}

fn json_response(status: u16, body: String) -> Response {
    let status = StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_REQUEST);
    (status, [(header::CONTENT_TYPE, "application/json")], body).into_response()
}

/// Returns a function from the positions of a stream and an entry to the reason why it is not stored.
fn failures(refused: &Refused) -> impl FnMut(usize, usize) -> Option<BulkFailure> {
    let mut count = 0;
    move |stream, entry| {
        let reason = match refused {
            Refused::Entries(rejections) => rejections.reason_of(stream, entry)?,
            Refused::All(_) => Reason::Blocked,
        };
        count += 1;
        let text = match refused {
            _ if count > EXPLANATIONS_MAX => None,
            Refused::Entries(rejections) => {
                rejections.example(stream, reason).map(|example| format!("{}, for example: {example}", reason.label()))
            }
            Refused::All(lines) => Some(lines.text.clone()),
        };
        let is_retryable = reason == Reason::PerStreamRateLimit;
        Some(BulkFailure { is_retryable, reason: text.unwrap_or_else(|| reason.label().to_owned()) })
    }
}

/// Builds the response to a request that failed as a whole.
fn error_response(error: PushError) -> Response {
    let error = match error {
        PushError::Body(error @ PushBodyError::TooLarge { qualifier: "decoded ", .. }) => {
            ApiError::body_too_large(format!("{error}: send smaller batches"))
        }
        PushError::Body(error @ PushBodyError::TooLarge { .. }) => {
            ApiError::body_too_large(format!("{error}, see distributor.max_recv_msg_size"))
        }
        error => error.into(),
    };
    let (status, kind) = match error.status() {
        StatusCode::TOO_MANY_REQUESTS => (error.status(), "es_rejected_execution_exception"),
        // Elastic's clients retry after 503 but not after 500.
        status if status.is_server_error() => (StatusCode::SERVICE_UNAVAILABLE, "unavailable_shards_exception"),
        status => (status, "illegal_argument_exception"),
    };
    let cause = json!({"type": kind, "reason": error.message()});
    let error_body = json!({"type": kind, "reason": error.message(), "root_cause": [cause]});
    let mut response = (status, Json(json!({"error": error_body, "status": status.as_u16()}))).into_response();
    if let Some(delay) = error.into_response().headers_mut().remove(header::RETRY_AFTER) {
        response.headers_mut().insert(header::RETRY_AFTER, delay);
    }
    response
}
