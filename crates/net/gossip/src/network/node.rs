//! This process's node in gossip, whose memberlist can be replaced while it runs.
//!
//! memberlist 0.8.5 corrupts its index of members when it removes a dead one, and later panics. So it is never allowed to
//! remove one. Instead, a new memberlist takes over the sockets and learns the live members from peers. It keeps the
//! node's name, so to peers nobody has left. The same replacement brings back tasks that a panic has ended.

use super::{
    List, NodeName,
    exchange::{Acks, Counter, Exchange, Peers},
    transport::Sockets,
};
use crate::{ClearText, GossipConfig, GossipError, state::SharedState};
use futures::future::join_all;
use memberlist::{
    Options,
    delegate::CompositeDelegate,
    proto::{ChecksumAlgorithm, CompressAlgorithm, EncryptionAlgorithm, Label, MaybeResolvedAddress},
};
use parking_lot::Mutex;
use rand::seq::IteratorRandom;
use skald_runtime::Backoff;
use std::{collections::BTreeSet, net::SocketAddr, sync::Arc, time::Duration};
use tokio::time::timeout;

/// Number of former peers that a new memberlist joins at once. Usually one of them knows all others.
const REJOIN_PEERS: usize = 3;
/// Timeout of one such join.
const JOIN_TIMEOUT: Duration = Duration::from_secs(2);
/// Time after which former peers that do not answer are given up.
const REJOIN_TIMEOUT: Duration = Duration::from_secs(10);
/// Initial delay between two rounds of joins.
const REJOIN_DELAY: Duration = Duration::from_millis(100);

/// A memberlist, and what its callbacks have seen.
#[derive(Clone)]
struct Running {
    list: List,
    peers: Arc<Peers>,
}

pub(super) struct LocalNode {
    pub(super) config: GossipConfig,
    pub(super) shared: Arc<SharedState>,
    pub(super) sockets: Sockets,
    running: Mutex<Running>,
}

impl LocalNode {
    pub(super) async fn start(
        config: GossipConfig,
        shared: Arc<SharedState>,
        sockets: Sockets,
    ) -> Result<Self, GossipError> {
        let running = Mutex::new(Running::start(&config, &shared, sockets.clone()).await?);
        Ok(Self { config, shared, sockets, running })
    }

    /// The current memberlist. Callers keep it for one step only.
    pub(super) fn list(&self) -> List {
        self.running.lock().list.clone()
    }

    pub(super) fn peers(&self) -> Arc<Peers> {
        self.running.lock().peers.clone()
    }

    /// Addresses of the other members that are alive or suspected, by name.
    pub(super) async fn live_peers(&self) -> BTreeSet<(NodeName, SocketAddr)> {
        let list = self.list();
        let members = list.online_members().await;
        let others = members.iter().filter(|member| member.id() != list.local_id());
        others.map(|member| (member.id().clone(), *member.address())).collect()
    }

    pub(super) async fn has_dead_members(&self) -> bool {
        let list = self.list();
        list.num_members().await > list.num_online_members().await
    }

    /// Gives the current keys to the current memberlist.
    pub(super) fn install_keys(&self) {
        if let (Some(encryption), Some(ring)) = (&self.config.encryption, self.list().keyring()) {
            encryption.keys.borrow().install(ring);
        }
    }

    /// Replaces the memberlist with one that knows only the live members.
    pub(super) async fn replace_list(&self) -> Result<(), GossipError> {
        let peers = self.live_peers().await;
        let next = Running::start(&self.config, &self.shared, self.sockets.clone()).await?;
        let previous = std::mem::replace(&mut *self.running.lock(), next);
        self.install_keys();
        // Cannot fail, because it leaves the sockets open.
        let _ = previous.list.shutdown().await;
        // The periodic rejoin finds the peers that return later.
        let _ = timeout(REJOIN_TIMEOUT, self.rejoin(&peers)).await;
        Ok(())
    }

    /// Joins `peers` until all are known again. One join is not enough, since that peer's memberlist may be new too.
    async fn rejoin(&self, peers: &BTreeSet<(NodeName, SocketAddr)>) {
        let list = self.list();
        let mut backoff = Backoff::new(REJOIN_DELAY, JOIN_TIMEOUT);
        loop {
            let known = self.live_peers().await;
            let missing = peers.difference(&known).sample(&mut rand::rng(), REJOIN_PEERS);
            if missing.is_empty() {
                return;
            }
            let addrs: Vec<SocketAddr> = missing.into_iter().map(|(_, addr)| *addr).collect();
            join_all(addrs.into_iter().map(|addr| join(&list, addr))).await;
            backoff.sleep().await;
        }
    }
}

async fn join(list: &List, peer: SocketAddr) {
    if !matches!(timeout(JOIN_TIMEOUT, list.join(MaybeResolvedAddress::resolved(peer))).await, Ok(Ok(_))) {
        tracing::debug!(%peer, "a former peer does not answer");
    }
}

impl Running {
    async fn start(config: &GossipConfig, shared: &Arc<SharedState>, sockets: Sockets) -> Result<Self, GossipError> {
        let peers = Arc::new(Peers::default());
        let delegate = CompositeDelegate::new()
            .with_event_delegate(Counter(peers.clone()))
            .with_ping_delegate(Acks(peers.clone()))
            .with_node_delegate(Exchange::new(shared.clone(), peers.clone()));
        let list = List::with_delegate(delegate, sockets, options(config)?)
            .await
            .map_err(|error| GossipError::Start { bind_addr: config.bind_addr, reason: error.to_string() })?;
        Ok(Self { list, peers })
    }
}

fn options(config: &GossipConfig) -> Result<Options, GossipError> {
    let label = Label::try_from(config.cluster_label.as_str()).map_err(|_| GossipError::Label)?;
    let mut options = Options::lan()
        .with_label(label)
        .with_gossip_interval(config.gossip_interval)
        .with_push_pull_interval(config.pull_push_interval)
        // memberlist would remove a dead member after this time.
        .with_gossip_to_the_dead_time(Duration::MAX)
        .with_checksum_algo(ChecksumAlgorithm::Crc32)
        .with_compress_algo(CompressAlgorithm::Snappy);
    if let Some(encryption) = &config.encryption {
        let keys = encryption.keys.borrow().clone();
        options = options
            .with_primary_key(keys.primary)
            .with_secret_keys(keys.others.into_iter().collect())
            .with_encryption_algo(EncryptionAlgorithm::default())
            .with_gossip_verify_incoming(encryption.clear_text == ClearText::Dropped)
            .with_gossip_verify_outgoing(true);
    }
    Ok(options)
}
