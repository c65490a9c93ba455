//! The formats of Loki's HTTP API, without a server.
//!
//! - [`push`]: decoders of push bodies (protobuf, JSON, OTLP, Elasticsearch's bulk requests).
//! - [`params`]: query parameters, times and durations.
//! - [`json`]: building blocks of JSON responses.
//!
//! Messages between Skald's own processes are in `skald-wire`, HTTP statuses in `skald-server`.
//!
//! Not here: servers, and the contracts between services.

pub mod journal;
pub mod json;
pub mod params;
pub mod push;

/// Loki's push request, generated from `proto/push.proto`.
#[allow(missing_docs, unreachable_pub, clippy::all, reason = "generated; the documentation is in proto/")]
pub mod logproto {
    include!("../generated/logproto.rs");
}

/// With the value `true`, this request header runs a query without optimisations. The response repeats it.
pub const NO_OPTIMIZATIONS: &str = "x-skald-no-optimizations";

/// Response header with the warnings that a result may lack lines, for bodies that have no `warnings`, such as exports.
pub const WARNING: &str = "x-skald-warning";

/// The start of each such warning, by which clients tell it from others.
pub const MAY_LACK_LINES: &str = "the result may lack lines";

/// The response header of a push with the number of stored lines that are already past their retention period.
pub const EXPIRED_LINES: &str = "x-skald-expired-lines";
