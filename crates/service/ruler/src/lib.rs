//! The ruler: evaluates alerting and recording rules, sends alerts to Alertmanagers, and writes recorded series to
//! Prometheus.
//!
//! Modules, in the order in which a rule passes through them:
//!
//! - `api`: the rules API, and the state of rules and alerts for Grafana.
//! - `rules`: the rule store, in the bucket, in local files or in both.
//! - `mutes`: the rules whose alerts the webhook does not get for a time.
//! - `manager`: starts and stops the groups that the ring assigns to this ruler. `reload` reads them for it.
//! - `worker`: drives the history of one `group`. `evaluate` runs one rule, with queries through `frontend`, and
//!   `render` its templates. `quota` bounds the memory of groups and alerts.
//! - `checkpoint`, `saved_alerts`: save that history for whichever of the `rulers` runs the group next.
//! - `notify`, `remote`: deliver to Alertmanagers and remote write receivers. Both run `senders` tasks and use `client`
//!   and `response` for HTTP.
//!
//! `service` starts and stops the ruler. `shared` holds the state common to `api`, `manager`, `worker` and `evaluate`,
//! and depends on none of them.
//!
//! The rule format, the schedule and the state machine of a group are pure code in `skald-rules`. This crate adds the
//! clock, the network and the disk.
//!
//! # Reading path
//!
//! A rule, from the API to its alerts and samples.
//!
//! 1. `crates/service/ruler/src/api/store.rs`: `put()` parses a group, checks the user's selector and the tenant's limits, and stores the
//!    group.
//! 2. `crates/service/ruler/src/rules/bucket.rs`: `load()` lists the groups in the bucket and reads the changed ones.
//! 3. [`crate::manager`]: `reconcile()` finds the groups that the ring assigns to this ruler, and `ensure_running()`
//!    starts a task for each.
//! 4. `crates/core/rules/src/history.rs`: `poll()` decides which evaluations and notifications are due, `finish()`
//!    applies a result, and `merge_saved()` merges in a saved state.
//! 5. [`crate::worker`]: `run()` carries out those decisions for one group.
//! 6. [`mod@crate::evaluate`]: `evaluate()` runs one rule through a query frontend, and has its templates rendered on a
//!    worker.
//! 7. [`crate::notify`]: `send()` relabels alerts and queues them for each Alertmanager. A webhook's messages
//!    wait in `crates/core/rules/src/outbox.rs`.
//! 8. [`crate::remote`]: `write()` queues recorded samples on disk for each receiver.
//! 9. [`crate::checkpoint`]: `run()` copies the state of all groups to the bucket and the disk, and from the other
//!    rulers.

mod api;
mod checkpoint;
mod client;
mod deadline;
mod evaluate;
mod frontend;
mod group;
mod links;
mod manager;
mod metrics;
#[cfg(test)]
mod mock_server;
mod mutes;
mod names;
mod notify;
mod quota;
mod reload;
mod remote;
mod render;
mod response;
mod rulers;
mod rules;
mod saved_alerts;
mod searches;
mod senders;
mod service;
mod shared;
#[cfg(test)]
mod tests;
mod worker;

pub use notify::{Delivery, GivenUp};
pub use service::{Ruler, RulerError, RulerParts};
pub use skald_rules::Ingesters;
