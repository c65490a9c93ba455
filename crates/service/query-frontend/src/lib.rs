//! The query frontend: the read API, splitting, results cache, merging.
//!
//! The frontend splits a request into tasks and merges their outputs into a Loki response. It talks only to query
//! schedulers, to an index gateway for usage and refusals, and to a querier's public API for live tails.
//!
//! The modules follow the path of a request. Each uses only those further down, and `service` assembles them:
//!
//! 1. `http` has the routes, the endpoints and the bodies of responses.
//! 2. `explore` finds labels, fields, patterns, contrasts, volumes, usage and refusals, and the reasons for an empty result.
//! 3. `inner_query` replaces the inner queries of `in` with their values.
//! 4. `log_query` and `metric_query` run LogQL. `engine` holds what queries share.
//! 5. `results_cache` keeps the steps of metric queries, and decides whether they are still valid. `refusal_record`
//!    keeps a copy of the record of refusals.
//! 6. `dispatch` sends tasks to schedulers, and divides those that are too large.
//! 7. `merge` combines the outputs and the statistics of tasks.
//! 8. `request` has the parameters, the tenants and the limits of one request.
//!
//! If the client disconnects, the request's future is dropped, which cancels all tasks of the query.

mod dispatch;
mod engine;
mod error;
mod explore;
mod http;
mod inner_query;
mod log_query;
mod merge;
mod metric_query;
mod metrics;
mod refusal_record;
mod request;
mod results_cache;
mod service;
#[cfg(test)]
mod tests;

pub use dispatch::Schedulers;
pub use results_cache::RESULT_REWRITE_AGE_MAX;
pub use service::{QueryFrontend, QueryFrontendParts};
