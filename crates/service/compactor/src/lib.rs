//! The compactor: folds the logs of the ingesters into segments where every row is stored once, merges
//! these, and forgets what has expired.
//!
//! It reads the newest root and the logs above it, asks `skald_catalog::plan` what to fold, merges the
//! flushed sections of each tenant and window, drops the copies that replication made, writes the result
//! into pack objects and commits the next root. Which compactor ought to do it is a hint of the ring;
//! the next root generation is the fence, so that any number may run. Where to look: [`Compactor`] (the
//! service), `worker` (what it knows), `folding`, `merging`, `expiry`, `purge`, `buried`, `collect` (its steps), `commit`
//! (how all of them end), `deletes` and `requests` (the delete API), `rewrite` (sections in, pack objects out),
//! `spool` (where these lie until their upload), `slices` (how a job is cut so that it fits in memory),
//! [`CompactorConfig`].
//!
//! Invariants: nothing is visible before its root is committed; nothing is deleted that a root younger than
//! the grace names, and SEALs never; a job that is killed, fails or loses its generation leaves garbage objects
//! and no other trace.
mod api;
mod config;
mod error;
mod heavy;
mod indexes;
mod jobs;
mod metrics;
mod neighbours;
mod notify;
mod rewrite;
mod rules;
mod service;
mod summary;
#[cfg(test)]
mod tests;
mod worker;

pub use config::CompactorConfig;
pub use error::CompactError;
pub use rules::LimitsOf;
pub use service::{Compactor, CompactorParts, MarkSealed, RandomIds, random_ids};
pub use summary::FoldSummary;
