//! The endpoints for Loki's formats and OTLP: read an HTTP request, and map the outcome of the push to a status.

use std::{sync::Arc, time::Duration};

use axum::{
    Router,
    body::Body,
    extract::{DefaultBodyLimit, State},
    http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
    routing::post,
};
use skald_http_formats::{
    EXPIRED_LINES,
    push::{OtlpEncoding, PushApi, PushBodyError},
};
use skald_model::ErrorCode;
use skald_server::ApiError;

use super::{
    decode::{Decoder, Receipt},
    partial_success,
    receive::{Receiver, text},
};
use crate::push::{BLOCKED, PushError, RejectedLines, Sender, excerpt::shorten};

/// Value of `Retry-After`: long enough for a token bucket to refill or a replica to return, short enough that the
/// agent's queue does not overflow.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// User agent prefix of Fluent Bit's Loki output.
const FLUENT_BIT: &str = "Fluent-Bit";

pub(crate) fn router(receiver: Arc<Receiver>) -> Router {
    Router::new()
        .route("/loki/api/v1/push", post(push_v1))
        .route("/api/prom/push", post(push_legacy))
        .route("/otlp/v1/logs", post(push_otlp))
        // The receiver enforces the configured limit, with its own error text.
        .layer(DefaultBodyLimit::disable())
        .with_state(receiver)
}

async fn push_v1(state: State<Arc<Receiver>>, sender: Sender, headers: HeaderMap, body: Body) -> Response {
    respond(state.0, PushApi::V1, sender, &headers, body).await
}

async fn push_legacy(state: State<Arc<Receiver>>, sender: Sender, headers: HeaderMap, body: Body) -> Response {
    respond(state.0, PushApi::Legacy, sender, &headers, body).await
}

/// Handles a push with Loki's statuses, adjusted for clients that would misinterpret them.
async fn respond(receiver: Arc<Receiver>, api: PushApi, sender: Sender, headers: &HeaderMap, body: Body) -> Response {
    let is_fluent_bit = sender.user_agent.starts_with(FLUENT_BIT);
    let Receipt { outcome, expired_lines } = push(receiver, api, sender, headers, body).await;
    let status = match outcome {
        Ok(()) => Ok(StatusCode::NO_CONTENT),
        Err(error) if is_fluent_bit => Err(for_fluent_bit(error.into())),
        Err(error) => Err(error.into()),
    };
    ((expired_lines > 0).then(|| [(EXPIRED_LINES, expired_lines.to_string())]), status).into_response()
}

/// Maps every permanent error to 400. Fluent Bit drops a batch only after a 400. It retries after any other error, and
/// does so forever if its retries are unlimited.
fn for_fluent_bit(error: ApiError) -> ApiError {
    let is_retryable = error.status() == StatusCode::TOO_MANY_REQUESTS || error.status().is_server_error();
    if is_retryable { error } else { ApiError::push(StatusCode::BAD_REQUEST, error.message().to_owned()) }
}

async fn push_otlp(state: State<Arc<Receiver>>, sender: Sender, headers: HeaderMap, body: Body) -> Response {
    let encoding = OtlpEncoding::of(&text(&headers, header::CONTENT_TYPE));
    otlp_response(push(state.0, PushApi::Otlp, sender, &headers, body).await.outcome, encoding)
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
    receiver: Arc<Receiver>,
    api: PushApi,
    sender: Sender,
    headers: &HeaderMap,
    body: Body,
) -> Receipt {
    let content_type = text(headers, header::CONTENT_TYPE);
    let content_encoding = match api {
        PushApi::OtlpGrpc => text(headers, HeaderName::from_static("grpc-encoding")),
        _ => text(headers, header::CONTENT_ENCODING),
    };
    // OTLP has a response of its own for a partial success.
    let allows_partial_success = matches!(api, PushApi::V1 | PushApi::Legacy) && partial_success::is_requested(headers);
    let decoder = Decoder {
        api,
        content_type,
        content_encoding,
        body_bytes_max: receiver.body_bytes_max,
        allows_partial_success,
    };
    let received = receiver.receive(sender, headers, body, move |preparer, push| decoder.decode(preparer, push)).await;
    received.unwrap_or_else(|error| Receipt { outcome: Err(error), expired_lines: 0 })
}

impl From<PushError> for ApiError {
    fn from(error: PushError) -> Self {
        match error {
            PushError::Body(error @ (PushBodyError::TooLarge { .. } | PushBodyError::Memory(_))) => {
                Self::body_too_large(error.to_string())
            }
            PushError::Body(error @ PushBodyError::NothingFound(_)) => {
                Self::push(StatusCode::UNPROCESSABLE_ENTITY, shorten(error.to_string()))
            }
            PushError::Body(error) => Self::push(StatusCode::BAD_REQUEST, shorten(error.to_string())),
            PushError::Aborted(text) => Self::push(StatusCode::BAD_REQUEST, shorten(text)),
            PushError::TooLarge(text) => Self::body_too_large(text),
            PushError::Rejected(RejectedLines { partial: true, text, .. }) => Self::push(StatusCode::BAD_REQUEST, text),
            PushError::Rejected(rejection) => {
                Self::push(StatusCode::BAD_REQUEST, rejection.text).with_code(ErrorCode::NothingStored)
            }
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
    use http_body_util::BodyExt;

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
            (PushError::TooLarge(text()), 413, 400),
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
