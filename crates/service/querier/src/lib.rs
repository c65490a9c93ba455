//! The querier: runs query tasks over ingesters and segments.
//!
//! The path of a task:
//!
//! - `worker` receives it from a scheduler.
//! - `executor` decodes it to a typed task and runs it. Each try is an `attempt`, repeated if an object or an ingester
//!   disappears.
//! - `exec` has one module per kind of task, which reads, deduplicates and evaluates rows on the `cpu` workers.
//! - `ingesters` queries the ingesters, then `view` fetches a catalog view that covers their log positions.
//! - `section` loads indexes, `prune` excludes pages, and `source` streams the others, all through the caches in
//!   `fetch`.
//! - `duplicates`, `counts` and `time_spans` plan the reading (pure).
//! - `imports` hides pushed rows whose lines were also imported from Loki.
//!
//! `tail` serves live tails.
//!
//! Invariants:
//!
//! - Ingesters are queried before the catalog.
//! - A task fails if more ingesters fail than replication tolerates. A result is never silently partial.
//! - Nothing blocks the runtime's threads.
//! - Memory is bounded by limits and the number of sections, not by the number of rows.
//!
//! Not here: splitting, request limits, the read API (`query-frontend`).
mod attempt;
mod cluster;
mod counters;
mod counts;
mod cpu;
mod duplicates;
mod error;
mod exec;
mod executor;
mod fetch;
mod imports;
mod ingesters;
mod metrics;
mod prune;
mod section;
mod service;
mod source;
mod tail;
#[cfg(test)]
mod tests;
mod time_spans;
mod view;
mod worker;

pub use cluster::Cluster;
pub use service::{Querier, QuerierParts};
pub use worker::Schedulers;
