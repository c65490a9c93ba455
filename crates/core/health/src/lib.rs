//! The health of a process: which of its dependencies fail, and which work it leaves to its peers.
//!
//! - [`Dependency`], [`Work`]: what a process needs, and what for.
//! - [`Status`]: the states of a dependency, which outlier detection uses for peers too.
//! - `check`: the results of the probes of one dependency, with hysteresis.
//! - [`Report`]: what a process tells its peers.
//! - [`ProcessHealth`]: the state machine. It gives work up only to a peer that is better off, or when it is cut off.
//! - [`Clocks`]: whether the clock agrees with those of the peers.
//! - [`Replicas`]: whether enough ingesters are heard, and whether enough answer.
//! - [`Observations`]: the verdict on the whole cluster.
//! - [`Timing`]: all delays, as parts of the heartbeat timeout.
//!
//! Times are arguments, counted from any fixed moment. `skald-monitor` adds the clock, the probes and gossip.

mod check;
mod clocks;
mod cluster;
mod dependency;
mod process;
mod replicas;
mod report;
mod roles;
mod status;
#[cfg(test)]
mod tests;
mod timing;

pub use clocks::{ClockFault, ClockSpread, Clocks};
pub use cluster::{ClusterState, ClusterStatus, Description, Member, Observations, ProcessStatus};
pub use dependency::{Dependency, Work};
pub use process::ProcessHealth;
pub use replicas::Replicas;
pub use report::{ProcessIdentity, Report};
pub use roles::Roles;
pub use status::Status;
pub use timing::Timing;
