//! The push endpoints: read an HTTP request, and map the outcome of the push to a status.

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
use skald_http_formats::push::{OtlpEncoding, PushApi, PushBodyError};
use skald_memory::{Part, Share};
use skald_server::ApiError;

use crate::{
    Distributor,
    excerpt::shorten,
    push::{BLOCKED, Prepared, Push, PushError, RejectedLines},
    sender::Sender,
};

/// Value of `Retry-After`: long enough for a token bucket to refill or a replica to return, short enough that the
/// agent's queue does not overflow.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Time that a push waits for memory: shorter than an agent's timeout, long enough for a query or a flush to finish.
const MEMORY_TIMEOUT: Duration = Duration::from_secs(4);

/// User agent prefix of Fluent Bit's Loki output.
const FLUENT_BIT: &str = "Fluent-Bit";

pub(crate) fn router(distributor: Arc<Distributor>) -> Router {
    Router::new()
        .route("/loki/api/v1/push", post(push_v1))
        .route("/api/prom/push", post(push_legacy))
        .route("/otlp/v1/logs", post(push_otlp))
        // `read_body` enforces the configured limit, with its own error text.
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

/// Handles a push with Loki's statuses, adjusted for clients that would misinterpret them.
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

/// Maps every permanent error to 400. Fluent Bit drops a batch only after a 400. It retries after any other error, and
/// does so forever if its retries are unlimited.
fn for_fluent_bit(error: ApiError) -> ApiError {
    let is_retryable = error.status() == StatusCode::TOO_MANY_REQUESTS || error.status().is_server_error();
    if is_retryable { error } else { ApiError::push(StatusCode::BAD_REQUEST, error.message().to_owned()) }
}

async fn push_otlp(state: State<Arc<Distributor>>, sender: Sender, headers: HeaderMap, body: Body) -> Response {
    let encoding = OtlpEncoding::of(&text(&headers, header::CONTENT_TYPE));
    otlp_response(push(state.0, PushApi::Otlp, sender, &headers, body).await, encoding)
}

/// Builds the response that the OTLP specification requires. Loki differs: it sends 204 without a body, which some
/// exporters treat as a failure, and 400 for an export that it has partly stored.
fn otlp_response(outcome: Result<(), PushError>, encoding: OtlpEncoding) -> Response {
    let (mut response, body) = match outcome {
        Ok(()) => (StatusCode::OK.into_response(), encoding.success()),
        // For a blocked tenant too, the agent should drop the lines and carry on.
        Err(PushError::Rejected(rejection @ RejectedLines { partial: true, .. }) | PushError::Blocked(rejection)) => {
            (StatusCode::OK.into_response(), encoding.partial_success(rejection.lines, &rejection.text))
        }
        Err(error) => {
            let error = ApiError::from(error);
            let body = encoding.failure(error.message());
            let mut response = error.into_response();
            *response.status_mut() = match response.status() {
                // Exporters retry after 503 but not after 500.
                StatusCode::INTERNAL_SERVER_ERROR => StatusCode::SERVICE_UNAVAILABLE,
                // OTLP has a single status for all undecodable bodies.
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

/// Runs a push in one of Loki's formats or in OTLP.
pub(crate) async fn push(
    distributor: Arc<Distributor>,
    api: PushApi,
    sender: Sender,
    headers: &HeaderMap,
    body: Body,
) -> Result<(), PushError> {
    let content_type = text(headers, header::CONTENT_TYPE);
    let content_encoding = match api {
        PushApi::OtlpGrpc => text(headers, HeaderName::from_static("grpc-encoding")),
        _ => text(headers, header::CONTENT_ENCODING),
    };
    let decode = move |distributor: &Distributor, push: &mut Push| {
        distributor.decode(push, api, &content_type, &content_encoding)
    };
    receive(distributor, sender, headers, body, decode).await?
}

/// Reads the body and runs the push with `decode`, see [`Distributor::push`]. Failures are counted and logged.
pub(crate) async fn receive<T: Send + 'static>(
    distributor: Arc<Distributor>,
    sender: Sender,
    headers: &HeaderMap,
    body: Body,
    decode: impl FnOnce(&Distributor, &mut Push) -> Result<(Prepared, T), PushError> + Send + 'static,
) -> Result<T, PushError> {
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
                distributor.push(Arc::clone(&sender), body, memory, decode).await
            }
            .await
        }
    };
    if let Err(error) = &outcome {
        distributor.record_failure(&sender, bytes, error);
    }
    outcome
}

/// Guard that counts a push in the gauge. It also decrements if the client disconnects and the future is dropped.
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

/// Value of a header, or the empty string.
pub(crate) fn text(headers: &HeaderMap, name: HeaderName) -> String {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default().to_owned()
}

/// Value of `Content-Length`, if present.
fn content_length(headers: &HeaderMap) -> Option<u64> {
    text(headers, header::CONTENT_LENGTH).parse().ok()
}

/// Reads the whole body, up to `max` bytes. Reserves `memory` as data arrives, and stops reading while none is
/// available.
async fn read_body(body: Body, headers: &HeaderMap, max: usize, memory: &Share) -> Result<Bytes, PushError> {
    let content_length = content_length(headers);
    let too_large = || {
        // Without `Content-Length` the size is only known to exceed the limit.
        let size = content_length.unwrap_or(max as u64 + 1);
        PushError::Body(PushBodyError::TooLarge { qualifier: "", size, max: max as u64 })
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

/// Reserves memory for a body of `len` bytes and the same again for its encoded rows. Waits if none is available.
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

    /// `docs/clients.md` lists how agents react to each status.
    #[test]
    fn permanent_errors_are_400_for_fluent_bit() {
        let text = || "why".to_owned();
        let rejection = || RejectedLines { partial: false, lines: 1, text: text() };
        let too_large = PushBodyError::TooLarge { qualifier: "", size: 2, max: 1 };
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
