//! The push endpoints: from an HTTP request to a push, and from its outcome to a status.

use std::{sync::Arc, time::Duration};

use axum::{
    Router,
    body::Body,
    extract::{DefaultBodyLimit, State},
    http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
    routing::post,
};
use bytes::Bytes;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use prometheus_client::metrics::gauge::Gauge;
use skald_http_formats::push::{OtlpEncoding, OtlpOverGrpc, PushApi, PushBodyError};
use skald_memory::{Part, Share};
use skald_server::ApiError;

use crate::{
    Distributor,
    excerpt::shorten,
    push::{BLOCKED, PushError, PushRequest, RejectedLines},
    sender::Sender,
};

/// When an agent should come back: long enough for a bucket of tokens to fill or a replica to return,
/// short enough that its queue does not overflow.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// How long a push waits for memory: shorter than an agent's patience, long enough for a query to end or a flush.
const MEMORY_TIMEOUT: Duration = Duration::from_secs(4);

/// How the user agent of Fluent Bit's output to Loki begins.
const FLUENT_BIT: &str = "Fluent-Bit";

pub(crate) fn router(distributor: Arc<Distributor>) -> Router {
    Router::new()
        .route("/loki/api/v1/push", post(push_v1))
        .route("/api/prom/push", post(push_legacy))
        .route("/otlp/v1/logs", post(push_otlp))
        .route_service(&format!("/{}/{{method}}", OtlpOverGrpc::NAME), OtlpOverGrpc)
        // The bound is the tenant-facing setting, with an error of its own.
        .layer(DefaultBodyLimit::disable())
        .with_state(distributor)
}

async fn push_v1(
    state: State<Arc<Distributor>>,
    sender: Sender,
    headers: HeaderMap,
    body: Body,
) -> Result<StatusCode, ApiError> {
    respond(state.0, PushApi::V1, sender, &headers, body).await
}

async fn push_legacy(
    state: State<Arc<Distributor>>,
    sender: Sender,
    headers: HeaderMap,
    body: Body,
) -> Result<StatusCode, ApiError> {
    respond(state.0, PushApi::Legacy, sender, &headers, body).await
}

/// Takes one push and answers as Loki does, in a way that its sender takes as it is meant.
async fn respond(
    distributor: Arc<Distributor>,
    api: PushApi,
    sender: Sender,
    headers: &HeaderMap,
    body: Body,
) -> Result<StatusCode, ApiError> {
    let is_fluent_bit = sender.user_agent.starts_with(FLUENT_BIT);
    match push(distributor, api, sender, headers, body).await {
        Ok(()) => Ok(StatusCode::NO_CONTENT),
        Err(error) if is_fluent_bit => Err(for_fluent_bit(error.into())),
        Err(error) => Err(error.into()),
    }
}

/// Fluent Bit gives a batch up after 400 only. Other refusals for good are the same to it as those that pass: the batch
/// comes again, and where retries have no limit it does so for ever.
fn for_fluent_bit(error: ApiError) -> ApiError {
    let is_retryable = error.status() == StatusCode::TOO_MANY_REQUESTS || error.status().is_server_error();
    if is_retryable { error } else { ApiError::push(StatusCode::BAD_REQUEST, error.message().to_owned()) }
}

async fn push_otlp(state: State<Arc<Distributor>>, sender: Sender, headers: HeaderMap, body: Body) -> Response {
    let encoding = OtlpEncoding::of(&text(&headers, header::CONTENT_TYPE));
    otlp_response(push(state.0, PushApi::Otlp, sender, &headers, body).await, encoding)
}

/// The outcome as the specification of OTLP has it. Loki answers 204 without a body, which some exporters take
/// for a failure, and refuses an export with 400 of which it has stored a part.
fn otlp_response(outcome: Result<(), PushError>, encoding: OtlpEncoding) -> Response {
    let (mut response, body) = match outcome {
        Ok(()) => (StatusCode::OK.into_response(), encoding.success()),
        // To a blocked tenant's agents, too, the lines are to be dropped and nothing else is wrong.
        Err(PushError::Rejected(rejection @ RejectedLines { partial: true, .. }) | PushError::Blocked(rejection)) => {
            (StatusCode::OK.into_response(), encoding.partial_success(rejection.lines, &rejection.text))
        }
        Err(error) => {
            let error = ApiError::from(error);
            let body = encoding.failure(error.message());
            let mut response = error.into_response();
            *response.status_mut() = match response.status() {
                // Exporters try again after 503 but not after 500.
                StatusCode::INTERNAL_SERVER_ERROR => StatusCode::SERVICE_UNAVAILABLE,
                // All bodies that cannot be decoded have one status here.
                StatusCode::UNPROCESSABLE_ENTITY => StatusCode::BAD_REQUEST,
                status => status,
            };
            (response, body)
        }
    };
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(encoding.content_type()));
    response.headers_mut().remove(header::CONTENT_LENGTH);
    *response.body_mut() = Body::from(body);
    response
}

/// Takes one push.
async fn push(
    distributor: Arc<Distributor>,
    api: PushApi,
    sender: Sender,
    headers: &HeaderMap,
    body: Body,
) -> Result<(), PushError> {
    let sender = Arc::new(sender);
    let mut bytes = content_length(headers).unwrap_or(0);
    let outcome = match distributor.inflight.try_acquire() {
        Err(_) => Err(PushError::Busy("too many pushes at once, try again".to_owned())),
        Ok(_permit) => {
            let _counted = InFlight::new(&distributor.metrics.inflight);
            async {
                let memory = distributor.memory.share(Part::Pushes);
                let body = read_body(body, headers, distributor.body_bytes_max, &memory).await?;
                bytes = body.len() as u64;
                let content_type = text(headers, header::CONTENT_TYPE);
                let content_encoding = text(headers, header::CONTENT_ENCODING);
                let sender = Arc::clone(&sender);
                distributor.push(PushRequest { sender, api, content_type, content_encoding, body, memory }).await
            }
            .await
        }
    };
    if let Err(error) = &outcome {
        distributor.record_failure(&sender, bytes, error);
    }
    outcome
}

/// A push in the gauge, also when its client leaves half way and the future is dropped.
struct InFlight<'a>(&'a Gauge);

impl<'a> InFlight<'a> {
    fn new(gauge: &'a Gauge) -> Self {
        gauge.inc();
        Self(gauge)
    }
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.0.dec();
    }
}

/// A header, or nothing.
fn text(headers: &HeaderMap, name: HeaderName) -> String {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default().to_owned()
}

/// The length of the body, if the client says it.
fn content_length(headers: &HeaderMap) -> Option<u64> {
    text(headers, header::CONTENT_LENGTH).parse().ok()
}

/// The whole body, unless it is larger than `max`. It counts in `memory` as it comes; while there is no room for more,
/// nothing more is read.
async fn read_body(body: Body, headers: &HeaderMap, max: usize, memory: &Share) -> Result<Bytes, PushError> {
    let content_length = content_length(headers);
    let too_large = || {
        // Without an announcement the size is only known to be more than the bound.
        let size = content_length.unwrap_or(max as u64 + 1);
        PushError::Body(PushBodyError::TooLarge { what: "", size, max: max as u64 })
    };
    if content_length.is_some_and(|len| len > max as u64) {
        return Err(too_large());
    }
    let (mut body, mut parts, mut len) = (Limited::new(body, max), Vec::new(), 0);
    while let Some(frame) = body.frame().await {
        match frame {
            Ok(frame) => {
                let data = frame.into_data().unwrap_or_default();
                len += data.len();
                parts.push(data);
            }
            Err(error) if error.is::<LengthLimitError>() => return Err(too_large()),
            Err(error) => return Err(PushError::Aborted(format!("cannot read the body: {error}"))),
        }
        reserve_memory(memory, len).await?;
    }
    Ok(if parts.len() == 1 { parts.remove(0) } else { parts.concat().into() })
}

/// Waits until there is room for a body of `len` bytes and as much again, for what is made of it.
async fn reserve_memory(memory: &Share, len: usize) -> Result<(), PushError> {
    let bytes = 2 * len as u64;
    let Err(shortage) = memory.hold(bytes) else { return Ok(()) };
    let waited = tokio::time::timeout(MEMORY_TIMEOUT, memory.wait_for(bytes)).await;
    waited.map_err(|_| PushError::Busy(shortage.to_string()))
}

impl From<PushError> for ApiError {
    fn from(error: PushError) -> Self {
        match error {
            PushError::Body(error @ PushBodyError::TooLarge { .. }) => Self::body_too_large(error.to_string()),
            PushError::Body(error @ PushBodyError::NothingFound(_)) => {
                Self::push(StatusCode::UNPROCESSABLE_ENTITY, shorten(error.to_string()))
            }
            PushError::Body(error) => Self::push(StatusCode::BAD_REQUEST, shorten(error.to_string())),
            PushError::Aborted(text) => Self::push(StatusCode::BAD_REQUEST, shorten(text)),
            PushError::OverBurst(text) => Self::body_too_large(text),
            PushError::Rejected(rejection) => Self::push(StatusCode::BAD_REQUEST, rejection.text),
            PushError::Limited(text) => Self::rate_limited(text, RETRY_AFTER),
            PushError::Blocked(rejection) => {
                Self::push(StatusCode::from_u16(BLOCKED).unwrap_or(StatusCode::FORBIDDEN), rejection.text)
            }
            PushError::Busy(text) => Self::unavailable(text, RETRY_AFTER),
            PushError::Unavailable(text) => {
                Self::push(StatusCode::INTERNAL_SERVER_ERROR, text).retry_after(RETRY_AFTER)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What agents do after each status is in `docs/outside-systems.md`.
    #[test]
    fn permanent_errors_are_400_for_fluent_bit() {
        let text = || "why".to_owned();
        let rejection = || RejectedLines { partial: false, lines: 1, text: text() };
        let too_large = PushBodyError::TooLarge { what: "", size: 2, max: 1 };
        for (error, status, to_fluent_bit) in [
            (PushError::Body(too_large), 413, 400),
            (PushError::Body(PushBodyError::NothingFound(text())), 422, 400),
            (PushError::Aborted(text()), 400, 400),
            (PushError::OverBurst(text()), 413, 400),
            (PushError::Rejected(rejection()), 400, 400),
            (PushError::Blocked(rejection()), 260, 400),
            (PushError::Limited(text()), 429, 429),
            (PushError::Busy(text()), 503, 503),
            (PushError::Unavailable(text()), 500, 500),
        ] {
            let usual = ApiError::from(error);
            let converted = for_fluent_bit(usual.clone());
            assert_eq!((usual.status().as_u16(), converted.status().as_u16()), (status, to_fluent_bit));
            assert_eq!(usual.message(), converted.message());
        }
    }

    #[tokio::test]
    async fn otlp_responses() {
        let rejection = |partial| RejectedLines { partial, lines: 2, text: "no".to_owned() };
        let unavailable = || Err(PushError::Unavailable("x".to_owned()));
        let partial = &br#"{"partialSuccess":{"errorMessage":"no","rejectedLogRecords":"2"}}"#[..];
        use OtlpEncoding::{Json, Protobuf};
        for (outcome, encoding, status, body, retry_after) in [
            (Ok(()), Json, 200, &b"{}"[..], None),
            (Ok(()), Protobuf, 200, b"", None),
            (
                Err(PushError::Body(PushBodyError::NothingFound("no".to_owned()))),
                Json,
                400,
                br#"{"message":"no"}"#,
                None,
            ),
            (Err(PushError::Rejected(rejection(true))), Json, 200, partial, None),
            (Err(PushError::Blocked(rejection(false))), Json, 200, partial, None),
            (Err(PushError::Rejected(rejection(false))), Json, 400, br#"{"message":"no"}"#, None),
            (Err(PushError::Rejected(rejection(false))), Protobuf, 400, b"\x12\x02no", None),
            (Err(PushError::Limited("slow".to_owned())), Protobuf, 429, b"\x12\x04slow", Some("1")),
            (unavailable(), Protobuf, 503, b"\x12\x01x", Some("1")),
        ] {
            let response = otlp_response(outcome, encoding);
            assert_eq!(response.status().as_u16(), status);
            let content_type = if encoding == Json { "application/json" } else { "application/x-protobuf" };
            assert_eq!(response.headers()[header::CONTENT_TYPE], content_type);
            let after = response.headers().get(header::RETRY_AFTER).map(|v| v.to_str().expect("a number"));
            assert_eq!(after, retry_after);
            let got = response.into_body().collect().await.expect("in memory").to_bytes();
            assert_eq!(got, body);
        }
    }
}
