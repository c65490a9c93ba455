//! Simulated gossip: one shared state of the rings, whose changes reach each listener with a delay.
//!
//! Each listener has its own channel. A shared channel would wake them in an unspecified order, which would break
//! determinism.

use std::{rc::Rc, sync::Arc};

use skald_gossip::Gossip;
use skald_ring::Rings;
use tokio::sync::watch;

use crate::world::{COMPACTORS, GATEWAYS, World};

/// Maximum delay of a change, in ms.
pub(crate) const LAG_MAX_MS: u64 = 500;

/// A receiver of gossip.
#[derive(Clone, Copy)]
pub(crate) enum Listener {
    Gateway(usize),
    Compactor(usize),
    /// All distributors.
    Distributor,
    /// All queriers.
    Querier,
}

impl Listener {
    fn number(self) -> usize {
        match self {
            Self::Gateway(i) => i,
            Self::Compactor(i) => GATEWAYS + i,
            Self::Distributor => GATEWAYS + COMPACTORS,
            Self::Querier => GATEWAYS + COMPACTORS + 1,
        }
    }
}

/// The gossip state and its listeners.
pub(crate) struct GossipNetwork {
    pub(crate) gossip: Gossip,
    listeners: Vec<watch::Sender<Arc<Rings>>>,
}

impl GossipNetwork {
    pub(crate) fn new(gossip: Gossip) -> Self {
        let listeners = (0..GATEWAYS + COMPACTORS + 2).map(|_| watch::Sender::new(Arc::default())).collect();
        Self { gossip, listeners }
    }

    pub(crate) fn subscribe(&self, listener: Listener) -> watch::Receiver<Arc<Rings>> {
        self.listeners[listener.number()].subscribe()
    }

    /// The rings as `listener` last saw them.
    pub(crate) fn seen_by(&self, listener: Listener) -> Arc<Rings> {
        self.listeners[listener.number()].borrow().clone()
    }

    /// Brings one listener up to date.
    fn deliver(&self, number: usize) {
        let newest = self.gossip.snapshot();
        self.listeners[number].send_if_modified(|current| {
            let changed = !Arc::ptr_eq(current, &newest);
            *current = newest;
            changed
        });
    }

    /// Brings all listeners up to date.
    pub(crate) fn deliver_all(&self) {
        (0..self.listeners.len()).for_each(|number| self.deliver(number));
    }
}

/// Spawns one task per listener that delivers the state at random intervals.
pub(crate) fn spread(world: &Rc<World>) -> Vec<tokio::task::JoinHandle<()>> {
    let listener = |number| {
        let world = world.clone();
        tokio::task::spawn_local(async move {
            while !world.over.get() {
                world.idle(50..LAG_MAX_MS).await;
                world.network.deliver(number);
            }
        })
    };
    (0..world.network.listeners.len()).map(listener).collect()
}
