//! One conformance suite per trait, which every implementation must pass.
//!
//! A suite is a function that takes the trait and panics if a guarantee is violated. `tests/` runs it for each
//! implementation. That includes test doubles, because a double with stronger guarantees than the real implementation
//! invalidates the tests that use it.
// A suite reports a failure by panicking.
#![allow(clippy::unwrap_used, reason = "test support: `clippy.toml` covers only `#[test]` and `#[cfg(test)]`")]

pub mod blob;
pub mod cache;
pub mod ring_store;
