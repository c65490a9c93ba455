//! OTLP over gRPC: the `Export` call of OpenTelemetry's logs service.
//!
//! Failures are returned as HTTP errors, which the server translates to gRPC statuses.

use std::{future::ready, sync::Arc};

use axum::{
    Router,
    body::Body,
    extract::{FromRef, State},
    http::{HeaderMap, HeaderName, HeaderValue, StatusCode},
    response::{IntoResponse, Response},
    routing::post,
};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use skald_http_formats::push::{GRPC_ENCODINGS, OtlpEncoding, PushApi, PushBodyError, grpc_frame};
use skald_server::{ApiError, is_grpc};

use super::{loki::push, receive::Receiver};
use crate::{
    push::{PushError, RejectedLines, RejectionEvent, Sender},
    report::Reporter,
};

/// Path of the call.
const EXPORT: &str = "/opentelemetry.proto.collector.logs.v1.LogsService/Export";

pub(crate) fn router(receiver: Arc<Receiver>) -> Router {
    Router::new().route(EXPORT, post(export)).with_state(receiver)
}

async fn export(
    State(receiver): State<Arc<Receiver>>,
    sender: Sender,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, ApiError> {
    if !is_grpc(&headers) {
        let text = "this path takes Content-Type application/grpc; OTLP over HTTP is at /otlp/v1/logs";
        let error = PushBodyError::Invalid(text.to_owned()).into();
        Reporter::from_ref(&receiver).rejected(&sender, RejectionEvent::of_push(&error, 0));
        return Err(ApiError::push(StatusCode::UNSUPPORTED_MEDIA_TYPE, text));
    }
    let message = match push(receiver, PushApi::OtlpGrpc, sender, &headers, body).await.outcome {
        Ok(()) => OtlpEncoding::Protobuf.success(),
        // For a blocked tenant too, the exporter should drop the lines and carry on.
        Err(PushError::Rejected(rejection @ RejectedLines { partial: true, .. }) | PushError::Blocked(rejection)) => {
            OtlpEncoding::Protobuf.partial_success(rejection.lines, &rejection.text)
        }
        Err(PushError::Body(error @ PushBodyError::TooLarge { qualifier: "" | "decompressed ", .. })) => {
            return Err(ApiError::body_too_large(format!("{error}, see distributor.max_recv_msg_size")));
        }
        Err(error) => return Err(error.into()),
    };
    let trailers = HeaderMap::from_iter([(HeaderName::from_static("grpc-status"), HeaderValue::from_static("0"))]);
    let body = Full::new(Bytes::from(grpc_frame(&message))).with_trailers(ready(Some(Ok(trailers))));
    let headers = [("content-type", "application/grpc"), ("grpc-accept-encoding", GRPC_ENCODINGS)];
    Ok((headers, Body::new(body)).into_response())
}
