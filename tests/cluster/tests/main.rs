//! The cluster as users run it: real processes, replication factor 3, an S3 endpoint, Redis, and
//! everything that happens to them in a year. The oracle is always the list of acknowledged lines.
//!
//! Every test has a cluster of its own; they take turns, because one cluster fills the machine.

mod agents;
mod availability;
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
    let turn = TURN.lock().await;
    (turn, Cluster::start(topology).await.expect("a cluster starts"))
}
