//! Messages and contracts between Skald's processes.
//!
//! This crate is a boundary: services depend on these contracts and never on each other.
//!
//! - [`pb`]: the messages generated from `proto/`.
//! - [`api`]: one trait per internal service, with a gRPC client that implements it and a server for any
//!   implementation. The all-in-one passes the service itself to its callers.
//! - [`task`]: typed query tasks, and their conversion from and to messages.
//! - [`pack_rows`]: compression of the rows that ingesters send to other processes.
//! - [`RpcError`]: errors of calls, independent of the transport.
//!
//! Not here: Loki's HTTP formats (`http-formats`), HTTP statuses of the public API (`server`), placement (`ring`).

pub mod api;
mod compressed_rows;
mod convert;
mod error;
mod replica;
mod slots;
pub mod task;

pub use compressed_rows::pack_rows;
pub use convert::{keep_largest, labels_from_bytes, labels_to_bytes, stream_hash};
pub use error::{DISK_FULL, RpcError};
pub use replica::StandbyRequest;
pub use skald_model::MESSAGE_BYTES_MAX;
pub use slots::slots_of;

/// Messages generated from `proto/`.
#[allow(missing_docs, unreachable_pub, clippy::all, reason = "generated; the documentation is in proto/")]
pub mod pb {
    include!("../generated/skald.v1.rs");
}
