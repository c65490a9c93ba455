//! Readiness checks for a complete and current copy of the ring.

use std::{sync::Arc, time::Duration};

use skald_blob::BlobStore;
use skald_config::Role;
use skald_gossip::Roster;
use skald_runtime::restarting;
use skald_server::Lifecycle;
use tokio::time::timeout;

use super::Shared;

/// Time that a starting process waits for the roster. It starts without it while the bucket is down.
const ROSTER_WAIT: Duration = Duration::from_secs(3);

/// Heartbeat periods of silence after which the ring may lack new ingesters.
const QUIET_HEARTBEATS: u32 = 2;

impl Shared {
    /// Restores the ring from the bucket. A process without peers needs no roster.
    pub(super) async fn start_roster(self: &Arc<Self>, store: Arc<dyn BlobStore>, lifecycle: &Lifecycle) {
        if self.config.is_standalone() {
            return;
        }
        let roster = self.roster.get_or_init(|| Roster::new(store, self.gossip.clone(), self.ring)).clone();
        let following = restarting("roster", (roster, Arc::clone(self)), |(roster, shared)| {
            let shared = Arc::clone(shared);
            Box::pin(roster.clone().follow(shared.heartbeat_period(), move || shared.is_isolated()))
        });
        tokio::spawn(lifecycle.shutdown_token().run_until_cancelled_owned(following));
        let gossip = self.gossip.clone();
        lifecycle.add_start_check(move || match gossip.snapshot().awaits_restore() {
            true => Err("the list of ingesters has not been read from the bucket yet".to_owned()),
            false => Ok(()),
        });
        let mut rings = self.gossip.subscribe();
        let _ = timeout(ROSTER_WAIT, rings.wait_for(|rings| !rings.awaits_restore())).await;
    }

    /// A process with the wrong bucket would become ready, and a rollout would then replace the good ones. So this blocks
    /// startup while the configured bucket lacks the cluster ID of the running members. An ingester checks its volume instead.
    pub(super) async fn await_own_bucket(&self, lifecycle: &Lifecycle) -> anyhow::Result<()> {
        const REASON: &str = "storage_config names another store than the running members use: it lacks their \
        cluster's id. This process does not start until you correct storage_config. To move a cluster, stop it and \
        copy its bucket";
        let Some(roster) = self.roster.get() else { return Ok(()) };
        if self.config.roles().contains(&Role::Ingester) {
            return Ok(());
        }
        self.gossip.joined(self.join_wait()).await;
        let mut is_another = false;
        loop {
            // An outage of the bucket changes no verdict, and delays no start.
            if let Ok(Ok(verdict)) = timeout(ROSTER_WAIT, roster.lacks_running_cluster()).await {
                is_another = verdict;
            }
            if !is_another {
                return Ok(());
            }
            tracing::error!("{REASON}");
            let is_stopped = timeout(self.heartbeat_period(), lifecycle.stop_requested()).await.is_ok();
            anyhow::ensure!(!is_stopped, REASON);
        }
    }

    /// True if news of the ring may not be arriving.
    fn is_isolated(&self) -> bool {
        self.silence() > self.heartbeat_period() * QUIET_HEARTBEATS
            || self.ring_stores.status().iter().any(|store| store.problem.is_some())
    }

    fn silence(&self) -> Duration {
        Duration::from_millis(self.gossip.snapshot().silence_ms(
            self.identity.incarnation,
            self.gossip.now_ms(),
            &self.ring,
        ))
    }

    /// Keeps the process unready until it first hears another. The monitor judges later silence.
    pub(crate) fn await_contact(self: &Arc<Self>, lifecycle: &Lifecycle) {
        let shared = Arc::clone(self);
        lifecycle.add_start_check(move || {
            match shared.config.gossips() && shared.silence() > shared.monitor.timing().isolation {
                true => Err("cut off from gossip: no heartbeat of another process arrives".to_owned()),
                false => Ok(()),
            }
        });
    }
}
