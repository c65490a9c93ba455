//! The frontend's HTTP API.
//!
//! 1. [`routes`] reads a request, and enforces its timeout and cancellation.
//! 2. [`endpoints`] parses and checks the query, and runs it. [`grafana`] adjusts the requests that Grafana derives.
//! 3. [`response`] encodes the body, [`explain`] describes the execution, and [`sending`] streams it to the client.
//!
//! [`running`] is the page that lists and cancels queries, and [`query_log`] logs slow and failed ones.
//! [`tail`] proxies live tails to a querier.

mod endpoints;
mod explain;
mod grafana;
mod query_log;
mod response;
mod routes;
mod running;
mod sending;
mod tail;

pub(crate) use routes::{RouteState, router};
pub(crate) use running::queries_router;
pub(crate) use tail::{TailProxy, tail_router};
