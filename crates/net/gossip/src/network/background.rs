//! Background work: joining, TCP fallback for lost packets, key rotation and pruning of tombstones.

use super::{Delegate, NodeName, Peers, Sockets, send_over_tcp};
use crate::{GossipConfig, resolve, state::SharedState};
use bytes::Bytes;
use memberlist::{Memberlist, proto::MaybeResolvedAddress};
use skald_runtime::Backoff;
use std::{collections::BTreeSet, net::SocketAddr, sync::Arc, time::Duration};
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

/// Initial delay between join attempts.
const JOIN_BACKOFF_MIN: Duration = Duration::from_millis(100);
/// Maximum delay between join attempts. It bounds how late a process notices that its peers have started.
const JOIN_BACKOFF_MAX: Duration = Duration::from_secs(2);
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
        tokio::select! {
            () = stop.cancelled() => {}
            () = self.join_loop() => {}
            () = self.tcp_fallback_loop() => {}
            () = self.key_rotation_loop() => {}
            () = self.prune_loop() => {}
        }
    }

    async fn join_loop(&self) {
        if self.config.join_members.is_empty() {
            self.shared.mark_joined();
            return std::future::pending().await;
        }
        let mut backoff = Backoff::new(JOIN_BACKOFF_MIN, JOIN_BACKOFF_MAX);
        let mut unresolved = BTreeSet::new();
        loop {
            let delay = if self.join(&mut unresolved).await {
                backoff.reset();
                self.shared.mark_joined();
                if self.config.rejoin_interval.is_zero() {
                    return std::future::pending().await;
                }
                self.config.rejoin_interval
            } else {
                backoff.next_delay()
            };
            tokio::time::sleep(delay).await;
        }
    }

    /// Exchanges states with every address of every join member, and returns whether any responded. An unresolvable
    /// member causes one warning, until it resolves again.
    async fn join<'a>(&'a self, unresolved: &mut BTreeSet<&'a str>) -> bool {
        let own = *self.list.advertise_address();
        let mut peers: Vec<SocketAddr> = Vec::new();
        for member in &self.config.join_members {
            match resolve::resolve(member).await {
                Ok(addrs) => {
                    unresolved.remove(member.as_str());
                    peers.extend(addrs.into_iter().filter(|addr| *addr != own));
                }
                Err(error) if unresolved.insert(member) => {
                    tracing::warn!(%member, %error, "join member does not resolve, it is tried again");
                }
                Err(error) => tracing::debug!(%member, %error, "join member does not resolve"),
            }
        }
        peers.sort_unstable();
        peers.dedup();
        // Not `join_many`, whose future is not `Send`.
        let joins = peers.into_iter().map(|peer| async move {
            let joined = self.list.join(MaybeResolvedAddress::resolved(peer)).await;
            if let Err(error) = &joined {
                tracing::debug!(%peer, %error, "join member does not answer");
            }
            joined.is_ok()
        });
        futures::future::join_all(joins).await.contains(&true)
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
                continue;
            }
            if !before {
                // Changes sent before the loss was detected reached no peer.
                outbox.add(&self.shared.snapshot());
            }
            let Some(changes) = outbox.next(&self.shared.snapshot(), FALLBACK_BYTES_MAX, self.peers.count()) else {
                continue;
            };
            let delivered = send_over_tcp(&self.list, &self.name, Bytes::from(changes), FALLBACK_PEERS).await;
            if delivered > 0 && !warned {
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
