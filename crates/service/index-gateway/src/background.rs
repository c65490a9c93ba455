//! The gateway's background task: follows gossip, and probes the bucket in case pushes and gossip were lost.

use std::{sync::Arc, time::Duration};

use skald_catalog::CatalogError;
use skald_model::CommitVector;
use skald_ring::Rings;
use tokio::{
    sync::watch,
    time::{MissedTickBehavior, interval_at},
};
use tokio_util::sync::CancellationToken;

use crate::{config::GatewayConfig, metrics::GatewayMetrics, shard::ShardReader};

pub(crate) struct Background {
    pub(crate) shard: Arc<ShardReader>,
    pub(crate) shard_name: String,
    pub(crate) rings: watch::Receiver<Arc<Rings>>,
    pub(crate) config: GatewayConfig,
    pub(crate) metrics: GatewayMetrics,
    pub(crate) shutdown: CancellationToken,
}

impl Background {
    /// Runs until shutdown. Cancel-safe: each branch only catches up, and the next one finds the same gap.
    pub(crate) async fn run(&mut self) {
        let mut root_probe = ticks(self.config.root_probe);
        let mut log_probe = ticks(self.config.log_probe);
        let mut gossip_alive = true;
        let mut followed = CommitVector::new();
        let shutdown = self.shutdown.clone();
        let work = async {
            loop {
                // Biased, so that simulations are deterministic. Ring changes are rare and quickly handled.
                tokio::select! {
                    biased;
                    changed = self.rings.changed(), if gossip_alive => match changed {
                        Ok(()) => self.follow_gossip(&mut followed).await,
                        Err(_) => gossip_alive = false,
                    },
                    _ = root_probe.tick() => self.report("check for a newer catalog", self.shard.probe_root().await),
                    _ = log_probe.tick() => self.report("find new flushes", self.shard.probe_logs(Vec::new()).await),
                }
            }
        };
        shutdown.run_until_cancelled(work).await;
    }

    /// Catches up with the gossiped generation and watermarks. `followed` holds the watermarks of the last success, to
    /// skip the many ring changes that are only heartbeats.
    async fn follow_gossip(&mut self, followed: &mut CommitVector) {
        let (watermarks, generation) = {
            let rings = self.rings.borrow_and_update();
            (rings.watermarks().clone(), rings.generation(&self.shard_name))
        };
        if self.shard.with_view(|view| view.root().generation) < generation {
            self.report("read the newest catalog version", self.shard.refresh_root(generation - 1).await);
        }
        if watermarks != *followed {
            let covered = self.shard.cover(&watermarks).await;
            if covered.is_ok() {
                *followed = watermarks;
            }
            self.report("read newly flushed objects", covered);
        }
    }

    fn report(&self, operation: &str, outcome: Result<(), CatalogError>) {
        if let Err(error) = outcome {
            self.metrics.background_failures.inc();
            tracing::warn!(%error, "the index gateway cannot {operation}; retrying, and queries may fail meanwhile");
        }
    }
}

/// Ticks of `period`, the first one after one period.
fn ticks(period: Duration) -> tokio::time::Interval {
    let mut ticks = interval_at(tokio::time::Instant::now() + period, period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}
