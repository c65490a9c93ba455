//! The test oracle of LogQL: generated queries and rows, and a reference implementation that gives their answers.
//!
//! The tests of `skald-logql-engine` use it on rows and single pages, those of the querier on whole tasks, and `skald-bench logs
//! --check` on a real server.
//!
//! - [`generate`]: rows, and queries that take their names and values from any rows.
//! - [`mod@reference`]: the slow and obvious evaluation.
//! - [`results`]: the engine's results in the reference's form, and their comparison.
//! - [`raw_bytes`]: invalid UTF-8 within strings.

#![allow(clippy::unwrap_used, reason = "test support: `clippy.toml` covers only `#[test]` and `#[cfg(test)]`")]

pub mod generate;
pub mod raw_bytes;
pub mod reference;
pub mod results;

/// Nanoseconds in a second.
pub const SECOND: i64 = 1_000_000_000;
