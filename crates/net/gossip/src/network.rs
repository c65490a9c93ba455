//! The memberlist layer: packets to peers, full state exchanges on joining and periodically, and departure.
//!
//! - `node`: the current memberlist, and its replacement.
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
//! - Dead members are dropped by replacing the memberlist, because it panics after it has removed one.
//!
//! memberlist's view of liveness is only shown on a page.

mod background;
mod exchange;
mod joining;
mod node;
mod transport;

use self::{
    background::Background,
    exchange::{Acks, Counter, Exchange},
    node::LocalNode,
    transport::Sockets,
};
use crate::{ClearText, GossipConfig, GossipError, resolve, state::SharedState};
use bytes::Bytes;
use futures::future::BoxFuture;
use memberlist::{
    Memberlist,
    delegate::{CompositeDelegate, VoidDelegate},
    net::NetTransportOptions,
    proto::NodeState,
    tokio::{TokioSocketAddrResolver, TokioTcp},
};
use rand::seq::IteratorRandom;
use skald_runtime::{catch_panic, restarting};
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
type List = Memberlist<Sockets, Delegate>;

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
    node: Arc<LocalNode>,
    stop: CancellationToken,
    task: parking_lot::Mutex<Option<JoinHandle<Option<()>>>>,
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
        let sockets = Sockets::bind(transport.maybe_advertise_address(advertise), sends_clear_text)
            .await
            .map_err(|error| GossipError::Start { bind_addr: bind, reason: error.to_string() })?;
        let node = Arc::new(LocalNode::start(config, shared, sockets).await?);
        let stop = CancellationToken::new();
        let background = restarting("gossip", Background::new(node.clone()), |background| Box::pin(background.run()));
        let task = tokio::spawn(stop.clone().run_until_cancelled_owned(background));
        Ok(Self { name, node, stop, task: parking_lot::Mutex::new(Some(task)) })
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    pub(crate) fn peer_count(&self) -> usize {
        self.node.peers().count()
    }

    pub(crate) fn advertise_addr(&self) -> SocketAddr {
        *self.node.list().advertise_address()
    }

    pub(crate) async fn members(&self) -> Vec<Node> {
        let describe = |node: &Arc<NodeState<NodeName, SocketAddr>>| Node {
            name: node.id().to_string(),
            addr: node.address().to_string(),
            state: format!("{:?}", node.state()).to_lowercase(),
        };
        let mut nodes: Vec<Node> = self.node.list().members().await.iter().map(describe).collect();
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
        // Cannot fail, because the task restarts after a panic.
        let _ = task.await;
        // Peers notice a departure without being told, so a panic here is no failure of the shutdown.
        let _ = catch_panic(self.announce()).await;
        // Cannot fail, because it leaves the sockets open.
        let _ = self.node.list().shutdown().await;
        if let Err(error) = self.node.sockets.close().await {
            tracing::debug!(%error, "gossip did not shut down cleanly");
        }
    }

    async fn announce(&self) {
        let shared = &self.node.shared;
        let changes = shared.outbox.as_ref().map(|outbox| outbox.pending(&shared.snapshot())).unwrap_or_default();
        if !changes.is_empty() {
            send_over_tcp(&self.node, shared.message(&changes), LEAVE_PEERS).await;
        }
        if let Err(error) = self.node.list().leave(TCP_SEND_TIMEOUT).await {
            tracing::debug!(%error, "peers were not told that this process left gossip");
        }
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

/// Sends a message over TCP to at most `peers_max` random peers. Returns the number of deliveries.
async fn send_over_tcp(node: &LocalNode, message: Bytes, peers_max: usize) -> usize {
    let list = &node.list();
    let others = list.online_members().await.into_iter().filter(|peer| peer.id() != list.local_id());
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
