//! The memberlist layer: packets to peers, full state exchanges on joining and periodically, and departure.
//!
//! - `background`: broadcasts over TCP when packets are lost, and other upkeep.
//! - `joining`: joins, and the cluster's id.
//! - `exchange`: memberlist's callbacks.
//! - `transport`: sockets that support the transition to encryption.
//!
//! This module works around memberlist's quirks:
//!
//! - Every start uses a new node name, because peers permanently reject a known name at a new address.
//! - The advertise address is always set, because memberlist may choose an unreachable IPv6 one.
//! - A packet holds at most [`MESSAGE_BYTES_MAX`], because larger ones are silently dropped.
//!
//! memberlist's view of liveness is only shown on a page.

mod background;
mod exchange;
mod joining;
mod transport;

use self::{
    background::Background,
    exchange::{Acks, Counter, Exchange, Peers},
    transport::Sockets,
};
use crate::{ClearText, GossipConfig, GossipError, resolve, state::SharedState};
use bytes::Bytes;
use futures::future::BoxFuture;
use memberlist::{
    Memberlist, Options,
    delegate::{CompositeDelegate, VoidDelegate},
    net::NetTransportOptions,
    proto::{ChecksumAlgorithm, CompressAlgorithm, EncryptionAlgorithm, Label, NodeState},
    tokio::{TokioSocketAddrResolver, TokioTcp},
};
use rand::seq::IteratorRandom;
use std::{net::SocketAddr, sync::Arc, time::Duration};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

/// Maximum size of a message in a packet. memberlist limits packets to 1472 bytes, including its label, checksum and
/// encryption.
const MESSAGE_BYTES_MAX: usize = 1200;
const _: () = assert!(skald_ring::RECORD_BYTES_MAX + skald_ring::SENDER_BYTES_MAX + 100 < MESSAGE_BYTES_MAX);
/// Number of peers that receive the last changes over TCP on leaving. They spread them further.
const LEAVE_PEERS: usize = 5;
/// Timeout of a TCP message to one peer.
const TCP_SEND_TIMEOUT: Duration = Duration::from_secs(1);

type NodeName = Arc<str>;
type Void = VoidDelegate<NodeName, SocketAddr>;
type Delegate = CompositeDelegate<NodeName, SocketAddr, Void, Void, Counter, Void, Exchange, Acks>;

/// One process that takes part in gossip.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Node {
    /// Node name, which changes at every start.
    pub name: String,
    /// Its gossip address.
    pub addr: String,
    /// Its state according to memberlist: alive, suspect, dead or left.
    pub state: String,
}

/// The running network.
pub(crate) struct Network {
    name: NodeName,
    list: Memberlist<Sockets, Delegate>,
    shared: Arc<SharedState>,
    peers: Arc<Peers>,
    stop: CancellationToken,
    task: parking_lot::Mutex<Option<JoinHandle<()>>>,
}

impl Network {
    /// Binds the port and joins in the background. An `async fn` is compiled in each crate that awaits it, so the box
    /// keeps memberlist's code in this one.
    pub(crate) fn start(
        config: GossipConfig,
        shared: Arc<SharedState>,
    ) -> BoxFuture<'static, Result<Self, GossipError>> {
        Box::pin(Self::bind_and_join(config, shared))
    }

    async fn bind_and_join(config: GossipConfig, shared: Arc<SharedState>) -> Result<Self, GossipError> {
        let name: NodeName = format!("{}-{:08x}", config.instance, rand::random::<u32>()).into();
        let bind = config.bind_addr;
        let mut transport = NetTransportOptions::<NodeName, TokioSocketAddrResolver, TokioTcp>::new(name.clone());
        transport.add_bind_address(bind);
        // With port 0 (tests) the port is known only after binding, so memberlist advertises the bound address.
        let advertise = match config.advertise_addr {
            Some(addr) => Some(addr),
            None if bind.port() == 0 => None,
            None => Some(SocketAddr::new(resolve::advertise_ip(bind.ip(), &config.join_members).await, bind.port())),
        };
        let sends_clear_text = config.encryption.as_ref().is_some_and(|it| it.clear_text == ClearText::Sent);
        let transport = (transport.maybe_advertise_address(advertise), sends_clear_text);
        let peers = Arc::new(Peers::default());
        let delegate = CompositeDelegate::new()
            .with_event_delegate(Counter(peers.clone()))
            .with_ping_delegate(Acks(peers.clone()))
            .with_node_delegate(Exchange::new(shared.clone(), peers.clone()));
        let list = Memberlist::with_delegate(delegate, transport, options(&config)?)
            .await
            .map_err(|e| GossipError::Start { bind_addr: bind, reason: e.to_string() })?;
        let stop = CancellationToken::new();
        let background = Background {
            name: name.clone(),
            list: list.clone(),
            config,
            shared: shared.clone(),
            peers: peers.clone(),
            stop: stop.clone(),
        };
        let task = parking_lot::Mutex::new(Some(tokio::spawn(background.run())));
        Ok(Self { name, list, shared, peers, stop, task })
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    pub(crate) fn peer_count(&self) -> usize {
        self.peers.count()
    }

    pub(crate) fn advertise_addr(&self) -> SocketAddr {
        *self.list.advertise_address()
    }

    pub(crate) async fn members(&self) -> Vec<Node> {
        let describe = |node: &Arc<NodeState<NodeName, SocketAddr>>| Node {
            name: node.id().to_string(),
            addr: node.address().to_string(),
            state: format!("{:?}", node.state()).to_lowercase(),
        };
        let mut nodes: Vec<Node> = self.list.members().await.iter().map(describe).collect();
        nodes.sort_unstable_by(|a, b| a.name.cmp(&b.name));
        nodes
    }

    /// Leaves gossip. Boxed like [`Network::start`].
    pub(crate) fn leave(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.announce_and_stop())
    }

    async fn announce_and_stop(&self) {
        self.stop.cancel();
        let Some(task) = self.task.lock().take() else { return };
        // An error is a panic of the task, which tokio has already reported.
        let _ = task.await;
        let outbox = self.shared.outbox.as_ref();
        let changes = outbox.map(|outbox| outbox.pending(&self.shared.snapshot())).unwrap_or_default();
        if !changes.is_empty() {
            send_over_tcp(&self.list, &self.name, self.shared.message(&changes), LEAVE_PEERS).await;
        }
        if let Err(error) = self.list.leave(TCP_SEND_TIMEOUT).await {
            tracing::debug!(%error, "peers were not told that this process left gossip");
        }
        if let Err(error) = self.list.shutdown().await {
            tracing::debug!(%error, "gossip did not shut down cleanly");
        }
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

/// Sends a message over TCP to at most `peers_max` random peers. Returns the number of deliveries.
async fn send_over_tcp(
    list: &Memberlist<Sockets, Delegate>,
    own: &NodeName,
    message: Bytes,
    peers_max: usize,
) -> usize {
    let others = list.online_members().await.into_iter().filter(|peer| peer.id() != own);
    let sends = others.sample(&mut rand::rng(), peers_max).into_iter().map(|peer| {
        let message = message.clone();
        async move {
            let sent = tokio::time::timeout(TCP_SEND_TIMEOUT, list.send_reliable(peer.address(), message)).await;
            match &sent {
                Ok(Ok(())) => {}
                Ok(Err(error)) => tracing::debug!(peer = %peer.id(), %error, "news not delivered"),
                Err(_) => tracing::debug!(peer = %peer.id(), "news not delivered in time"),
            }
            matches!(sent, Ok(Ok(())))
        }
    });
    futures::future::join_all(sends).await.into_iter().filter(|sent| *sent).count()
}

fn options(config: &GossipConfig) -> Result<Options, GossipError> {
    let label = Label::try_from(config.cluster_label.as_str()).map_err(|_| GossipError::Label)?;
    let mut options = Options::lan()
        .with_label(label)
        .with_gossip_interval(config.gossip_interval)
        .with_push_pull_interval(config.pull_push_interval)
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
