//! Finds the copies of rows in stored sections.
//!
//! A merge recognises only equal rows in the sections that it reads. This crate is for the other cases: late rows that
//! join a run, retries that two distributors stored under different labels, and lines that agents pushed to both Loki
//! and Skald, of which each server stored its own version.
//!
//! - [`StreamTimes`], [`Comparison`]: show that sections have no rows in common, so that they need no merge. The
//!   caller fetches the bytes.
//! - [`Identity`]: the rule by which a pushed row and an imported one are the same line.
//! - [`Search`]: drops those rows of a batch that sections already hold. The caller fetches the bytes.
//! - [`Overlaps`], [`RetryFilter`]: where a retry may be in another [`Variant`] of its stream, and how a query drops it.
//!
//! The crate is pure.

mod collisions;
mod comparison;
mod identity;
mod search;
mod shifts;
#[cfg(test)]
mod tests;
mod variants;

pub use collisions::{Collision, Side, StreamTimes};
pub use comparison::{Comparison, Depth};
pub use identity::Identity;
pub use search::{Origin, Search};
pub use variants::{Extent, Original, Overlaps, RetryFilter, Variant};
