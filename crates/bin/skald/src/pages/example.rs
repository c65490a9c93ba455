//! The example incident as the body of a push. The web UI sends it on, so the user's permissions and limits apply.

use axum::{
    Router,
    http::{StatusCode, header},
    routing::get,
};
use jiff::Timestamp;
use serde_json::json;

pub(super) fn router() -> Router {
    let respond = || async {
        let body = skald_runtime::blocking(|| push_body(Timestamp::now())).await;
        let headers = [(header::CONTENT_TYPE, "application/json"), (header::CACHE_CONTROL, "no-store")];
        body.map(|body| (headers, body)).map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)
    };
    Router::new().route("/loki/api/v1/example", get(respond))
}

fn push_body(now: Timestamp) -> String {
    let streams = skald_example::logs(now).map(|log| {
        let values: Vec<_> =
            log.entries.into_iter().map(|(time, text)| [time.as_nanosecond().to_string(), text]).collect();
        json!({"stream": {"service_name": log.service, "env": "example"}, "values": values})
    });
    json!({ "streams": streams }).to_string()
}
