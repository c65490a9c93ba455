//! What each fuzz target does with its input, and the inputs it starts from.
//!
//! The bodies stand here and not in `fuzz/`, so that ordinary tests replay every file of
//! `fuzz/corpus/` through the very same code without a fuzzer. A body panics where a decoder breaks
//! its promise: no input may panic, and what decodes must survive being encoded again. Checksums would
//! stop a fuzzer at the door, so bodies put right ones over what they were given.
//!
//! [`seeds`] are made by our own encoders: run the example `seeds` to write them to the corpora.
// A body that panics has found something, which is what it is for.
#![allow(clippy::unwrap_used, reason = "test support: `clippy.toml` covers only `#[test]` and `#[cfg(test)]`")]

mod batches;
mod catalog;
mod entries;
mod fields;
mod line_seeds;
mod lines;
mod logql;
mod otlp;
mod push;
mod ring;
mod sample;
mod seeds;
mod segment;
mod wal;

pub use batches::stream_batch;
pub use catalog::catalog_root;
pub use entries::log_entries;
pub use fields::fields;
pub use lines::{json, logfmt, pattern, regexp, template, unpack};
pub use logql::logql;
pub use otlp::otlp_body;
pub use push::push_body;
pub use ring::ring_message;
pub use seeds::{Seed, seeds};
pub use segment::segment;
pub use wal::wal_record;

/// Takes any input.
pub type Body = fn(&[u8]);

/// Every target by the name of its binary and of its corpus.
pub const TARGETS: [(&str, Body); 16] = [
    ("push_body", push_body),
    ("otlp_body", otlp_body),
    ("logql", logql),
    ("wal_record", wal_record),
    ("segment", segment),
    ("fields", fields),
    ("ring_message", ring_message),
    ("catalog_root", catalog_root),
    ("stream_batch", stream_batch),
    ("log_entries", log_entries),
    ("template", template),
    ("json", json),
    ("logfmt", logfmt),
    ("pattern", pattern),
    ("regexp", regexp),
    ("unpack", unpack),
];
