//! The cluster as users run it: real processes, replication factor 3, an S3 endpoint, Redis, and
//! everything that happens to them in a year. The oracle is always the list of acknowledged lines.
//!
//! Every test has a cluster of its own; they take turns, because one cluster fills the machine. With
//! `SKALD_TEST_CLOSED=1` all those clusters are closed ones.

mod agents;
mod availability;
mod closed;
mod dependencies;
mod laptop;
mod limits;
mod links;
mod membership;
mod reading;
mod rollout;
mod rules;
mod sharding;
mod stores;
mod tailing;
mod tenants;
mod users;

use std::time::Duration;

use skald_testkit::{Cluster, Topology};
use tokio::sync::{Mutex, MutexGuard};

/// Bound on everything a test waits for: seconds, unless something is broken.
const PATIENCE: Duration = Duration::from_secs(180);

static TURN: Mutex<()> = Mutex::const_new(());

/// The next turn, and a cluster with short timers. In this order, so that the cluster goes before the turn does.
async fn cluster() -> (MutexGuard<'static, ()>, Cluster) {
    cluster_of(Topology::quick()).await
}

async fn cluster_of(topology: Topology) -> (MutexGuard<'static, ()>, Cluster) {
    let closed = topology.closed || std::env::var_os("SKALD_TEST_CLOSED").is_some_and(|value| value == "1");
    exactly(Topology { closed, ..topology }).await
}

/// For tests that decide themselves whether their cluster is closed.
async fn exactly(topology: Topology) -> (MutexGuard<'static, ()>, Cluster) {
    let turn = TURN.lock().await;
    (turn, Cluster::start(topology).await.expect("a cluster starts"))
}
