//! The HTTP and gRPC endpoints. Each reads a request, passes it to the pipeline, and maps the outcome to its protocol's response.
//!
//! 1. The handlers: `loki` (Loki's formats, and OTLP over HTTP), `otlp_grpc`, `elasticsearch`, `json_lines` and `journal`. `sender` finds
//!    their tenant.
//! 2. `receive` reads the body within the limits, and waits in `decode_limit`. Only `journal` streams its body instead.
//! 3. `decode` parses Loki's formats and OTLP, and `documents` parses JSON documents.
//! 4. `partial_success` decides which rejected lines still allow a successful response.

mod decode;
mod decode_limit;
mod documents;
mod elasticsearch;
mod journal;
mod json_lines;
mod loki;
mod otlp_grpc;
mod partial_success;
mod receive;
mod sender;

use std::sync::Arc;

use axum::Router;

pub(crate) use self::{
    documents::Documents,
    otlp_grpc::router as grpc_router,
    receive::{INFLIGHT_PUSHES_MAX, Receiver},
};
use crate::pipeline::Pipeline;

/// The routes of all protocols.
pub(crate) fn router(receiver: &Arc<Receiver>, documents: &Arc<Documents>, pipeline: &Arc<Pipeline>) -> Router {
    loki::router(Arc::clone(receiver))
        .merge(grpc_router(Arc::clone(receiver)))
        .merge(elasticsearch::router(Arc::clone(documents), pipeline.reporter.clone()))
        .merge(json_lines::router(Arc::clone(documents)))
        .merge(journal::router(Arc::clone(pipeline)))
}
