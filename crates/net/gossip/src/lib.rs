//! Gossip: memberlist below, the ring's state above.
//!
//! - [`Gossip`]: the replicated [`Rings`](skald_ring::Rings) of a cluster, shared by everything in this
//!   process: snapshots, a subscription, updates. Over a network, or in process for the all-in-one.
//! - [`Lifecycler`]: one instance's life in one ring: registers, beats, leaves.
//! - [`RingStatus`], [`MemberlistStatus`]: what the `/ring` and `/memberlist` pages show.
//! - [`Encryption`]: shared keys that can change while gossip runs.
//! - [`register_metrics`]: the rings in `/metrics`.
//! - [`address_toward`]: which of this machine's addresses members reach.
//!
//! Invariants: who is healthy follows from heartbeats in the ring, never from the gossip layer's own
//! opinion of a node; memberlist's types appear in one folder only. Not here: what a ring decides (that is
//! `skald_ring`), the HTTP routes.

// Tests may unwrap: a panic there is the failure report.
mod config;
mod gossip;
mod lifecycler;
mod metrics;
mod network;
mod outbox;
mod resolve;
mod status;
mod token_store;

#[cfg(test)]
mod tests;

pub use config::{ClearText, Encryption, GossipConfig, GossipError};
pub use gossip::Gossip;
pub use lifecycler::{Lifecycler, LifecyclerConfig, LifecyclerError};
pub use metrics::register_metrics;
pub use network::{GossipKeys, Node};
pub use resolve::address_toward;
pub use status::{MemberlistStatus, RingMemberStatus, RingStatus, forget_request, status_html, status_json};
