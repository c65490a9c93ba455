//! Drives the state machine of `skald-health` with a clock, probes and gossip.
//!
//! A call that fails or hangs only raises a *suspicion*. A probe decides, and belongs to no tenant and waits in no queue. So
//! overload, limits and bad queries make no process unhealthy. Probes go on until the dependency has recovered.
//!
//! - [`Monitor`]: the health of this process, which its roles share.
//! - [`Membership`]: the reports to and from peers, the probes of gossip and of the ingesters, the comparison of
//!   clocks, and the count of zones.
//! - [`BucketCheck`]: the probes of the bucket, and a store whose requests raise suspicions.
//! - [`watched_ingesters`]: clients whose calls raise suspicions.
//!
//! Not here: any particular service.
//!
//! # Reading path
//!
//! A failing dependency. `docs/decisions/health.md` has the design.
//!
//! 1. [`crate::watched`]: `watch()` raises a suspicion when a call fails or hangs.
//! 2. [`crate::membership`]: `watch_ingesters()` probes after a suspicion, and `exchange_reports()` tells the peers.
//! 3. `crates/core/health/src/check.rs`: `record()` decides when a dependency fails, and when it has recovered.
//! 4. `crates/core/health/src/process.rs`: `compare()` looks for a peer that is better off. `ready()` and `health()`
//!    give the result.
//! 5. `crates/service/ruler/src/notify/route.rs`: `reroute()` sends alerts through another ruler.

mod bucket;
mod clocks;
mod membership;
mod monitor;
#[cfg(test)]
mod tests;
mod watched;

pub use bucket::{BucketCheck, Operations};
pub use membership::Membership;
pub use monitor::Monitor;
pub use skald_health::{ClockSpread, Dependency, Timing, Work};
pub use skald_outliers::probe::PROBE_BYTES;
pub use watched::watched_ingesters;
