//! End-to-end tests of a cluster with real processes, replication factor 3, an S3 endpoint and Redis, under the
//! failures and operations of production. The oracle is always the list of acknowledged lines.
//!
//! Each test starts its own cluster on its own addresses, so tests can run at the same time. With
//! `SKALD_TEST_CLOSED=1`, all clusters are closed (TLS and authentication).

mod agents;
mod availability;
mod closed;
mod copying;
mod demoted_labels;
mod dependencies;
mod drill;
mod erasure;
mod folds;
mod formats;
mod identity;
mod importing;
mod ingestion;
mod kafka;
mod laptop;
mod limits;
mod links;
mod membership;
mod memcached;
mod memory;
mod memory_sections;
mod metadata;
mod overload;
mod prefixes;
mod quorum_only;
mod rate_shares;
mod reading;
mod replacement;
mod results_cache;
mod retention_mistakes;
mod retention_preview;
mod retention_size;
mod ring_stores;
mod rollout;
mod rules;
mod senders;
mod set_level;
mod sharding;
mod stores;
mod syslog;
mod tailing;
mod tenant_shards;
mod tenants;
mod usage;
mod users;

use std::time::Duration;

use skald_testkit::{Cluster, Topology};

/// Timeout for every wait. Waits take seconds unless something is broken.
const TIMEOUT: Duration = Duration::from_secs(180);

/// Starts a cluster with short timers.
async fn cluster() -> Cluster {
    cluster_of(Topology::quick()).await
}

async fn cluster_of(topology: Topology) -> Cluster {
    let closed = topology.closed || std::env::var_os("SKALD_TEST_CLOSED").is_some_and(|value| value == "1");
    start_unchanged(Topology { closed, ..topology }).await
}

/// Starts `topology` unchanged, ignoring `SKALD_TEST_CLOSED`.
async fn start_unchanged(topology: Topology) -> Cluster {
    Cluster::start(topology).await.expect("a cluster starts")
}
