//! Drives the state machine of `skald-health` with a clock, probes and gossip.
//!
//! A call that fails or hangs only raises a *doubt*. A probe decides, and belongs to no tenant and waits in no queue. So
//! overload, limits and bad queries make no process unhealthy. Probes go on until the dependency has recovered.
//!
//! - [`Monitor`]: the health of this process, which its roles share.
//! - [`Membership`]: the reports to and from peers, and the probes of gossip and of the ingesters.
//! - [`watched_ingesters`]: clients whose calls raise doubts.

mod membership;
mod monitor;
#[cfg(test)]
mod tests;
mod watched;

pub use membership::Membership;
pub use monitor::{Monitor, PROBE_BYTES};
pub use skald_health::{Dependency, Timing, Work};
pub use watched::watched_ingesters;
