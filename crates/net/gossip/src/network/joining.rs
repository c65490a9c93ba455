//! Joining, and how a process without access to the bucket learns the id of its cluster.
//!
//! Another cluster keeps sending to an address that one of its members had, so a message alone proves nothing. A
//! process takes the id that most of its join members have. If none has one, it takes that of a process that has joined
//! it.

use super::{exchange::JOINED_PEER, node::LocalNode};
use crate::{GossipConfig, resolve, state::SharedState};
use futures::{StreamExt, stream::FuturesUnordered};
use memberlist::proto::MaybeResolvedAddress;
use skald_ring::{ClusterTag, Sender};
use skald_runtime::Backoff;
use std::{
    cell::Cell,
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    time::Duration,
};
use tokio::time::sleep;

/// Initial delay between join attempts.
const BACKOFF_MIN: Duration = Duration::from_millis(100);
/// Maximum delay between join attempts. It bounds how late a process notices that its peers have started.
const BACKOFF_MAX: Duration = Duration::from_secs(2);
/// Time to wait for a further join member once an id is on offer. Dead addresses take many seconds to fail.
const VOTE_WAIT: Duration = Duration::from_millis(300);

pub(super) struct Joiner<'a> {
    pub(super) node: &'a LocalNode,
    pub(super) config: &'a GossipConfig,
    pub(super) shared: &'a SharedState,
}

impl Joiner<'_> {
    /// Joins, and starts over when the cluster's id changes, since peers admit only messages with their own id.
    pub(super) async fn run(&self) {
        let mut cluster = self.shared.cluster.subscribe();
        loop {
            // A cancelled join leaves nothing behind.
            tokio::select! {
                () = self.join_loop() => {}
                _ = cluster.changed() => {}
            }
        }
    }

    async fn join_loop(&self) {
        if self.config.join_members.is_empty() {
            self.shared.mark_joined();
        }
        let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
        let mut unresolved = BTreeSet::new();
        loop {
            let peers = self.resolve(&mut unresolved).await;
            let joined = self.join(peers).await;
            backoff.sleep().await;
            if joined {
                tokio::select! {
                    () = sleep(self.config.rejoin_interval), if !self.config.rejoin_interval.is_zero() => backoff.reset(),
                    () = self.shared.id_seen.notified() => {}
                }
            }
        }
    }

    /// Returns the addresses of the join members. An unresolvable member causes one warning, until it resolves again.
    async fn resolve(&self, unresolved: &mut BTreeSet<String>) -> BTreeSet<SocketAddr> {
        let mut peers = BTreeSet::new();
        for member in &self.config.join_members {
            match resolve::resolve(member).await {
                Ok(addrs) => {
                    unresolved.remove(member);
                    peers.extend(addrs);
                }
                Err(error) if unresolved.insert(member.clone()) => {
                    tracing::warn!(%member, %error, "an address in memberlist.join_members does not resolve; retrying");
                }
                Err(error) => tracing::debug!(%member, %error, "join member does not resolve"),
            }
        }
        peers.remove(self.node.list().advertise_address());
        peers
    }

    /// Exchanges states with all `peers`, and returns whether one of this cluster responded.
    async fn join(&self, peers: BTreeSet<SocketAddr>) -> bool {
        let own = *self.shared.cluster.borrow();
        // Not `join_many`, whose future is not `Send`.
        let mut joins: FuturesUnordered<_> = peers.into_iter().map(|peer| self.join_one(peer)).collect();
        let mut votes: BTreeMap<ClusterTag, usize> = BTreeMap::new();
        let mut joined = false;
        loop {
            let next = tokio::select! {
                next = joins.next() => next,
                () = sleep(VOTE_WAIT), if own.is_none() && !votes.is_empty() => None,
            };
            let Some(sender) = next else { break };
            joined |= sender.is_some_and(|sender| sender.is_admitted_by(own));
            if let Some(Sender::Of(Some(cluster))) = sender {
                self.shared.joined_clusters.lock().insert(cluster);
                *votes.entry(cluster).or_default() += 1;
            }
        }
        let elected = votes.into_iter().max_by_key(|(_, count)| *count).map(|(cluster, _)| cluster);
        let joined_by = *self.shared.joined_by.lock();
        if let Some(cluster) = elected.or(joined_by) {
            self.shared.learn_cluster(cluster);
        }
        joined
    }

    async fn join_one(&self, peer: SocketAddr) -> Option<Sender> {
        let join = async {
            if let Err(error) = self.node.list().join(MaybeResolvedAddress::resolved(peer)).await {
                tracing::debug!(%peer, %error, "join member does not answer");
            }
            JOINED_PEER.with(Cell::get)
        };
        JOINED_PEER.scope(Cell::new(None), join).await
    }
}
