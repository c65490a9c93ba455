//! Simulated gossip: one shared state of the rings, whose changes reach each listener with a delay.
//!
//! Each listener has its own channel. A shared channel would wake them in an unspecified order, which would break
//! determinism.

use std::sync::Arc;

use skald_gossip::Gossip;
use skald_ring::Rings;
use tokio::sync::watch;

use crate::settings::{COMPACTORS, GATEWAYS};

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

    pub(crate) fn listener_count(&self) -> usize {
        self.listeners.len()
    }

    /// Brings one listener up to date.
    pub(crate) fn deliver(&self, number: usize) {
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
