//! The ruler: evaluates alerting and recording rules, tells Alertmanagers of alerts, writes recorded series to
//! Prometheus.
//!
//! Where to look, in the order in which a rule meets them:
//!
//! - `api`: the rules API, and what Grafana shows of rules and alerts.
//! - `rules`: where rules are stored: the bucket, or local files.
//! - `manager`: which groups are this ruler's; the ring of the rulers says so.
//! - `worker`, `group`: the evaluations of one group; `frontend` asks its queries.
//! - `state`: alerts written down for whoever evaluates a group next.
//! - `notify`, `remote`: the way to Alertmanagers and to receivers of remote write, by tasks of `senders`; `client` asks
//!   both, `answer` says what they mean.
//!
//! What a rule is, when it is due and what becomes of an alert is decided in `skald-rules`, by functions
//! without a clock; here are the clock, the network and the disk.

mod api;
mod client;
mod evaluate;
mod frontend;
mod group;
mod links;
mod manager;
mod metrics;
#[cfg(test)]
mod mock_server;
mod names;
mod notify;
mod remote;
mod response;
mod rules;
mod senders;
mod service;
mod shared;
mod state;
#[cfg(test)]
mod tests;
mod worker;

pub use service::{Ruler, RulerError, RulerParts};
