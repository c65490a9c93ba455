//! The querier: runs query tasks over ingesters and segments.
//!
//! The path of a task:
//!
//! - `worker` receives it from a scheduler.
//! - `executor` decodes it to a typed task and runs it, again if an object or an ingester disappears.
//! - `exec` has one module per kind of task, which compiles the query and consumes a snapshot.
//! - `snapshot` is the only way to stored rows. It yields each visible row once, from ingesters and from the bucket,
//!   which it reads through the `fetcher`. `caches` keeps decoded indexes and summaries.
//!
//! `cpu` moves work to the query workers. `cost` has the statistics of one task, and `prometheus` those of the process.
//!
//! `laggards` and `responder` keep a slow or hung ingester from delaying reads. `tail` serves live tails.
//!
//! Invariants:
//!
//! - Ingesters are queried before the catalog.
//! - A task fails if more ingesters fail than replication tolerates. A result is never silently partial.
//! - Nothing blocks the runtime's threads.
//! - Memory is bounded by limits and the number of sections, not by the number of rows.
//!
//! Not here: splitting, request limits, the read API (`query-frontend`).
mod caches;
mod cluster;
mod cost;
mod cpu;
mod error;
mod exec;
mod executor;
mod fetcher;
mod laggards;
mod prometheus;
mod responder;
mod service;
mod snapshot;
mod tail;
mod tenant_lists;
#[cfg(test)]
mod tests;
mod worker;

pub use cluster::Cluster;
pub use fetcher::FetchThresholds;
pub use laggards::Laggards;
pub use service::{Querier, QuerierParts};
pub use skald_planner::StoreCost;
pub use tenant_lists::TenantLists;
pub use worker::Schedulers;
