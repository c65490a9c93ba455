//! The query frontend: the read API, splitting, results cache, merging.
//!
//! A request becomes tasks and the tasks' outcomes become Loki's answer. The frontend talks to nobody
//! but the query scheduler, and for live tails to a querier's public API: it knows neither ingesters nor
//! segments. The way of a request:
//!
//! - `routes`: HTTP; `request`: parameters and their defaults, with Loki's texts.
//! - `check`: the tenant's limits; `tree`: what a query reads; `split`: the query cut along time; `spacing`:
//!   entries an interval apart (all pure).
//! - `engine`: parts run through `tasks` (scheduler, retries, deadline), put together by `merge`; `steps`: metric
//!   queries, answered from `cache` where nothing can have changed; `shards`: those too large for one querier.
//! - `scope`: a user's selectors, added to every task; `tenants`: queries over several tenants.
//! - `volume`: bytes by label as metric queries; `patterns`: what lines have in common.
//! - `response`: the body, byte by byte; `explain`: how the query was run, for who asks; `sending`: its way to the client.
//! - `running`: the page of the queries under way, where each can be cancelled.
//! - `tail`: live tails, passed on to a querier as they are.
//!
//! When the client goes away the request's future is dropped, and with it every task of the query.
mod cache;
mod check;
mod context;
mod detected;
mod endpoints;
mod engine;
mod error;
mod explain;
mod join;
mod largest;
mod log_query;
mod merge;
mod metric_instant;
mod metric_range;
mod metrics;
mod output;
mod patterns;
mod request;
mod response;
mod round_robin;
mod routes;
mod running;
mod scope;
mod sending;
mod service;
mod shards;
mod spacing;
mod split;
mod stats;
mod streams;
mod survey;
mod tail;
mod task_kind;
mod tasks;
mod tenant_label;
#[cfg(test)]
mod tests;
mod tree;
mod volume;

pub use service::{QueryFrontend, QueryFrontendParts};
pub use tasks::Schedulers;
