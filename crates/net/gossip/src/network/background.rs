//! Background work: joining, TCP fallback for lost packets, key rotation and pruning of tombstones.

use super::{Delegate, NodeName, Peers, Sockets, joining::Joiner, send_over_tcp};
use crate::{GossipConfig, state::SharedState};
use memberlist::Memberlist;
use std::{sync::Arc, time::Duration};
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

/// Number of peers that receive each change over TCP, the same as for packets.
const FALLBACK_PEERS: usize = 3;
/// Maximum size of a TCP message.
const FALLBACK_BYTES_MAX: usize = 64 << 10;

/// The background task. It is safe to cancel between steps.
pub(super) struct Background {
    pub(super) name: NodeName,
    pub(super) list: Memberlist<Sockets, Delegate>,
    pub(super) config: GossipConfig,
    pub(super) shared: Arc<SharedState>,
    pub(super) peers: Arc<Peers>,
    pub(super) stop: CancellationToken,
}

impl Background {
    pub(super) async fn run(self) {
        let stop = self.stop.clone();
        let joiner = Joiner { list: &self.list, config: &self.config, shared: &self.shared };
        tokio::select! {
            () = stop.cancelled() => {}
            () = joiner.run() => {}
            () = self.tcp_fallback_loop() => {}
            () = self.key_rotation_loop() => {}
            () = self.prune_loop() => {}
        }
    }

    async fn tcp_fallback_loop(&self) {
        let mut ticks = tokio::time::interval(self.config.gossip_interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut lost, mut warned) = (false, false);
        loop {
            ticks.tick().await;
            let Some(outbox) = &self.shared.outbox else { return std::future::pending().await };
            let before = std::mem::replace(&mut lost, self.peers.packets_are_lost());
            if !lost {
                ticks.reset_after(self.peers.time_until_loss().max(self.config.gossip_interval));
                continue;
            }
            if !before {
                // Changes sent before the loss was detected reached no peer.
                outbox.add(&self.shared.snapshot());
            }
            let state = self.shared.snapshot();
            let Some(changes) = outbox.next(&state, FALLBACK_BYTES_MAX, self.peers.count(), self.shared.now_ms())
            else {
                continue;
            };
            let delivered = send_over_tcp(&self.list, &self.name, self.shared.message(&changes), FALLBACK_PEERS).await;
            if delivered > 0 && !warned && self.peers.packets_are_blocked() {
                warned = true;
                let port = self.list.advertise_address().port();
                tracing::warn!(
                    port,
                    "members answer over TCP and not over UDP: gossip goes over TCP, which costs more"
                );
            }
        }
    }

    async fn key_rotation_loop(&self) {
        if let (Some(encryption), Some(ring)) = (&self.config.encryption, self.list.keyring()) {
            let mut keys = encryption.keys.clone();
            while keys.changed().await.is_ok() {
                keys.borrow_and_update().install(ring);
            }
        }
        std::future::pending().await
    }

    async fn prune_loop(&self) {
        // A tenth of the timeout is prompt enough, and keeps tombstones from piling up.
        let mut ticks = tokio::time::interval((self.config.left_timeout / 10).max(Duration::from_millis(100)));
        loop {
            ticks.tick().await;
            self.shared.prune(self.config.left_timeout);
        }
    }
}
