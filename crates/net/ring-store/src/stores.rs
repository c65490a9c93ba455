//! The links of a process to its stores, and the upkeep of a ring that has no gossip.

use std::sync::Arc;

use futures::future::join_all;
use skald_gossip::Gossip;
use skald_runtime::restarting;
use tokio::time::{Instant, sleep};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    Store, StoreStatus, SyncConfig,
    config::quiet_max,
    link::{Link, Reading},
};

/// Keeps a process's ring in step with its stores. Dropping it stops the exchange, which looks like a crash to others.
pub struct RingStores {
    links: Vec<Arc<Link>>,
    stop: CancellationToken,
    tasks: TaskTracker,
}

impl RingStores {
    /// Starts the exchange between `gossip` and `stores` in the background. The stores need not be up.
    pub fn start(gossip: &Gossip, stores: &[Arc<dyn Store>], config: &SyncConfig) -> Self {
        let gossips = gossip.name().is_some();
        let link = |store: &Arc<dyn Store>| {
            let other_store = stores.iter().map(|other| other.name()).find(|name| *name != store.name());
            let other_side = if gossips { Some("memberlist") } else { other_store };
            Arc::new(Link::new(Arc::clone(store), gossip.clone(), config.clone(), other_side))
        };
        let links: Vec<Arc<Link>> = stores.iter().map(link).collect();
        let (stop, tasks) = (CancellationToken::new(), TaskTracker::new());
        for link in links.clone() {
            let linking = restarting("ring store", link, |link| Box::pin(link.run()));
            tasks.spawn(stop.clone().run_until_cancelled_owned(linking));
        }
        if !gossips {
            let state = (gossip.clone(), links.clone(), config.clone());
            let keeping = restarting("ring upkeep", state, |(gossip, links, config)| {
                Box::pin(upkeep(gossip.clone(), links.clone(), config.clone()))
            });
            tasks.spawn(stop.clone().run_until_cancelled_owned(keeping));
        }
        tasks.close();
        Self { links, stop, tasks }
    }

    /// Waits until every store has been read or has failed once.
    pub async fn tried(&self) {
        for link in &self.links {
            // Cannot fail, because the link owns the sender.
            let _ = link.reading.subscribe().wait_for(|reading| *reading != Reading::Starting).await;
        }
    }

    /// Waits until any store has been read. Returns at once if there are none.
    pub async fn loaded(&self) {
        let loads = self.links.iter().map(|link| {
            Box::pin(async { _ = link.reading.subscribe().wait_for(|reading| *reading == Reading::Current).await })
        });
        if !self.links.is_empty() {
            futures::future::select_all(loads).await;
        }
    }

    /// The state of each link.
    pub fn status(&self) -> Vec<StoreStatus> {
        self.links.iter().map(|link| link.status()).collect()
    }

    /// Stops the exchange and writes this process's last changes, for a bounded time. Call it after the process has
    /// left its rings.
    pub async fn leave(&self) {
        self.stop.cancel();
        self.tasks.wait().await;
        join_all(self.links.iter().map(|link| link.leave())).await;
    }
}

impl Drop for RingStores {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

/// Drops old tombstones, and keeps an outage of the stores from counting as the silence of all members.
///
/// An outage is recognized by the absence of any change, including this process's own heartbeats. That also covers a
/// store that serves reads and rejects writes.
async fn upkeep(gossip: Gossip, links: Vec<Arc<Link>>, config: SyncConfig) {
    let mut excused_until = Instant::now();
    while let Some(heard) = links.iter().map(|link| link.heard()).max() {
        let now = Instant::now();
        if now.duration_since(heard) > quiet_max(config.heartbeat_period) {
            gossip.excuse_silence(now.duration_since(heard.max(excused_until)));
            excused_until = now;
        }
        gossip.prune(config.left_timeout);
        sleep(config.heartbeat_period / 2).await;
    }
}
