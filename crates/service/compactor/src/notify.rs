//! C4: announces new roots, and the floors that their delete requests and cutoffs raise.
//!
//! # Reading path
//!
//! A delete request, from its root to the results cache.
//!
//! 1. [`mod@crate::notify`]: `publish()` announces the root with the request, and the tenant's new *floor*: the oldest
//!    root from which its queries may be answered.
//! 2. `crates/service/index-gateway/src/floors.rs`: `enforce()` catches up with the floor, or refuses the tenant.
//! 3. `crates/service/querier/src/snapshot/attempt/basis.rs`: `basis()` describes the state from which a task was
//!    computed.
//! 4. `crates/service/query-frontend/src/results_cache/validity/read_state.rs`: `agree_on()` lets a result be cached
//!    only under that state.

use std::{sync::Arc, time::Duration};

use futures::future::join_all;
use parking_lot::Mutex;
use skald_catalog::{Root, SHARD_ZERO, Shard};
use skald_ring::{Instance, SPREAD_TIME, floor_name};
use skald_runtime::Clock;
use skald_wire::{
    api::{ClientFactory, GatewayApi},
    pb,
};
use tokio::{
    sync::watch,
    time::{Instant, sleep_until, timeout},
};

use crate::{division::Division, floors::FloorTracker, neighbours::Neighbours};

/// Timeout for notifying a gateway. One that misses the notice finds the root by gossip or by its probe.
const PUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// Records in the ring that the log of a forgotten ingester was sealed during its absence. Takes the ingester's id and
/// the stamp of its ring record.
pub type MarkSealed = Arc<dyn Fn(&str, u64) + Send + Sync>;

/// Raises a generation in gossip. Takes the name of a shard or a floor.
pub type Announce = Arc<dyn Fn(&str, u64) + Send + Sync>;

/// Sends notifications to gossip and the index gateways.
#[derive(Clone)]
pub(crate) struct Notifier {
    pub(crate) neighbours: Neighbours,
    pub(crate) announce: Announce,
    pub(crate) floors: Arc<Mutex<FloorTracker>>,
    pub(crate) mark_sealed: MarkSealed,
    pub(crate) gateways: ClientFactory<dyn GatewayApi>,
    pub(crate) wall_clock: Clock,
}

impl Notifier {
    /// Announces the floors that `root` raises to gossip. Later notices carry them too.
    pub(crate) fn raise_floors(&self, root: &Root) {
        let raised = self.floors.lock().observe(root);
        for (slot, generation) in raised {
            (self.announce)(&floor_name(slot), generation);
        }
    }

    /// Announces `root`, and waits until no query can miss its delete requests.
    pub(crate) async fn publish(&self, root: &Root) {
        let spread_at = Instant::now() + SPREAD_TIME;
        self.raise_floors(root);
        // A silent gateway may still serve queries, since it may be this compactor that is cut off.
        if !self.notify_these(self.neighbours.all_gateways(), root.shard, root.generation).await {
            // The floor must reach that gateway or its queriers by gossip.
            sleep_until(spread_at).await;
        }
    }

    /// Announces `generation` to gossip and the healthy gateways, and waits for their responses.
    async fn notify(&self, shard: Shard, generation: u64) {
        self.notify_these(self.neighbours.gateways(self.now_ms()), shard, generation).await;
    }

    /// Returns whether all `gateways` have the root.
    async fn notify_these(&self, gateways: Vec<Arc<Instance>>, shard: Shard, generation: u64) -> bool {
        let shard = shard.to_string();
        (self.announce)(&shard, generation);
        let floors =
            self.floors.lock().floors.iter().map(|(slot, generation)| pb::Floor { slot, generation }).collect();
        let notice = pb::RootNotice { shard, generation, floors };
        let pushes = gateways.into_iter().map(|member| {
            let gateway = (self.gateways)(&member);
            let notice = notice.clone();
            async move {
                let addr = &member.addr;
                match timeout(PUSH_TIMEOUT, gateway.rooted(notice)).await {
                    Ok(Ok(())) => return true,
                    Ok(Err(error)) => tracing::debug!(%addr, %error, "index gateway did not take the new root"),
                    Err(_) => tracing::debug!(%addr, "index gateway did not answer in time"),
                }
                false
            }
        });
        join_all(pushes).await.into_iter().all(|has_root| has_root)
    }

    /// This compactor's current share of the work.
    pub(crate) fn division(&self) -> Division {
        self.neighbours.division(self.now_ms())
    }

    /// Milliseconds since the epoch.
    pub(crate) fn now_ms(&self) -> u64 {
        (self.wall_clock.now_ms()).max(0) as u64
    }
}

/// Announces the roots of all queues from one task, so that no job waits for a gateway and no root is announced twice.
#[derive(Clone, Default)]
pub(crate) struct Announcer {
    newest: watch::Sender<u64>,
    announced: watch::Sender<u64>,
}

impl Announcer {
    /// Has `generation` announced, if it is news.
    pub(crate) fn raise(&self, generation: u64) {
        self.newest.send_modify(|newest| *newest = generation.max(*newest));
    }

    /// The newest generation that any queue has raised.
    pub(crate) fn newest(&self) -> u64 {
        *self.newest.borrow()
    }

    /// Waits until the gateways have responded to all generations raised so far.
    pub(crate) async fn flush(&self) {
        let newest = self.newest();
        // This cannot fail, because `self` is a sender.
        let _ = self.announced.subscribe().wait_for(|&announced| announced >= newest).await;
    }

    /// Runs until it is dropped.
    pub(crate) async fn run(self, notifier: Notifier) {
        let mut raised = self.newest.subscribe();
        let mut announced = 0;
        while raised.wait_for(|&newest| newest > announced).await.is_ok() {
            announced = *raised.borrow();
            notifier.notify(SHARD_ZERO, announced).await;
            self.announced.send_replace(announced);
        }
    }
}
