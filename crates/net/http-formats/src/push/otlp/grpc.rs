//! A stub for OTLP over gRPC, which points exporters to the HTTP endpoint.

use std::{
    convert::Infallible,
    future::poll_fn,
    pin::pin,
    task::{Context, Poll},
};

use bytes::Buf;
use tonic::{
    Status,
    body::Body,
    codegen::{Body as HttpBody, BoxFuture, Service, http},
    server::NamedService,
};

/// Limit on the request bytes that are discarded before responding. Exporters send a few MB at most.
const READ_BYTES_MAX: usize = 16 << 20;

/// Rejects every export with a message that names the HTTP endpoint. Exporters log that message.
#[derive(Clone, Copy, Debug, Default)]
pub struct OtlpOverGrpc;

impl OtlpOverGrpc {
    /// The name of the service, and the first part of its paths.
    pub const NAME: &'static str = "opentelemetry.proto.collector.logs.v1.LogsService";
}

impl NamedService for OtlpOverGrpc {
    const NAME: &'static str = Self::NAME;
}

impl<B> Service<http::Request<B>> for OtlpOverGrpc
where
    B: HttpBody + Send + 'static,
    B::Data: Send,
    B::Error: Send,
{
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Infallible>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<B>) -> Self::Future {
        let text = "OTLP over gRPC is not supported: send logs over HTTP to /otlp/v1/logs on the HTTP port, as the \
                    otlphttp exporter of the collector does, or with OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf";
        Box::pin(async move {
            // A client that is still sending would see an early response as a broken connection.
            let mut body = pin!(request.into_body());
            let mut room = READ_BYTES_MAX;
            while let Some(Ok(frame)) = poll_fn(|context| body.as_mut().poll_frame(context)).await {
                match room.checked_sub(frame.data_ref().map_or(0, Buf::remaining)) {
                    Some(left) => room = left,
                    None => break,
                }
            }
            Ok(Status::unimplemented(text).into_http())
        })
    }
}
