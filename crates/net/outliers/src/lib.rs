//! Outlier detection: a caller ejects the schedulers, queriers and index gateways that fail it, and probes them in the
//! background until they work again.
//!
//! The ring cannot do this. A peer may send heartbeats and report good health, and still be out of one caller's reach.
//!
//! A call that fails or takes long only raises a suspicion, because its tenant or its size may be the cause. A probe
//! decides. While nothing is suspected, nothing is sent.
//!
//! - `record`: what a caller knows of one peer, and which peers it prefers (pure).
//! - `detector`: [`Outliers`], which keeps the records and runs the probes.
//! - [`probe`]: the watching of calls, and the requests of probes. `gateways`: the peers of those who call index gateways.
//!
//! Ingesters are not ejected, because each has rows of its own. A quorum does without the ones that fail.
//!
//! Not here: the discovery of peers, retries, and ingesters.

mod detector;
mod gateways;
pub mod probe;
mod record;

pub use detector::{Outliers, Peers, SLOW_CALL};
pub use gateways::{Gateways, WatchedUsage};
