//! What processes say to one another, and the one place where both sides of a conversation meet.
//!
//! This crate is a boundary: services never depend on services, they depend on the contracts here.
//!
//! - [`pb`]: the messages of `proto/`, generated.
//! - [`api`]: one trait per internal service, with a gRPC client that implements it and a server that
//!   serves any implementation. In the all-in-one the callee itself is handed to the caller.
//! - [`RpcError`]: why a call failed, independent of the transport.
//!
//! Not here: Loki's HTTP formats (`http-formats`), HTTP statuses of the public API (`server`), placement (`ring`).

pub mod api;
mod convert;
mod error;
pub mod task;

pub use convert::{keep_largest, labels_from_bytes, labels_to_bytes};
pub use error::RpcError;

/// Messages generated from `proto/`.
#[allow(missing_docs, unreachable_pub, clippy::all, reason = "generated; the documentation stands in proto/")]
pub mod pb {
    tonic::include_proto!("skald.v1");
}

/// The largest message either side of an internal call accepts: a push of the largest body the
/// distributor takes (100 MiB) must fit with its framing.
pub const MESSAGE_BYTES_MAX: usize = 128 << 20;

/// The error of a querier for a kind of task that it, or the scheduler before it, does not know. Frontends tell earlier
/// versions by this text, so it never changes.
pub const UNKNOWN_TASK: &str = "a request without a task";
