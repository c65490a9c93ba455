//! memberlist's callbacks.

use super::{MESSAGE_BYTES_MAX, NodeName};
use crate::state::SharedState;
use bytes::Bytes;
use memberlist::{
    delegate::{EventDelegate, NodeDelegate, PingDelegate},
    proto::NodeState,
};
use parking_lot::Mutex;
use skald_ring::{SENDER_BYTES_MAX, Sender};
use std::{
    borrow::Cow,
    cell::Cell,
    future::Future,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

/// Time without an acknowledged ping after which packets count as lost. One peer is pinged every second.
const ACK_TIMEOUT: Duration = Duration::from_secs(5);

/// Time without an acknowledged ping after which the network is to blame. Each ping to a frozen peer holds up the next
/// one for up to 10 seconds, until that peer is declared dead.
const BLOCKED_TIMEOUT: Duration = Duration::from_secs(45);

tokio::task_local! {
    /// Exists during a join by this process, and receives the peer's identity. memberlist's callback does not say which
    /// side began an exchange.
    pub(super) static JOINED_PEER: Cell<Option<Sender>>;
}

/// Number of nodes, and whether packets reach them.
pub(super) struct Peers {
    /// Includes this process.
    count: AtomicUsize,
    /// Time of the last acknowledged ping, or of the first peer's arrival.
    last_ack: Mutex<Instant>,
}

impl Default for Peers {
    fn default() -> Self {
        Self { count: AtomicUsize::new(0), last_ack: Mutex::new(Instant::now()) }
    }
}

impl Peers {
    pub(super) fn count(&self) -> usize {
        self.count.load(Ordering::Relaxed)
    }

    /// Whether all packets are being lost. Many networks allow only TCP.
    pub(super) fn packets_are_lost(&self) -> bool {
        self.count() > 1 && self.last_ack.lock().elapsed() > ACK_TIMEOUT
    }

    /// The time for which packets will not count as lost, even if no ping is acknowledged.
    pub(super) fn time_until_loss(&self) -> Duration {
        ACK_TIMEOUT.saturating_sub(self.last_ack.lock().elapsed())
    }

    /// Whether packets have been lost for longer than a frozen peer can explain.
    pub(super) fn packets_are_blocked(&self) -> bool {
        self.count() > 1 && self.last_ack.lock().elapsed() > BLOCKED_TIMEOUT
    }

    fn record_ack(&self) {
        *self.last_ack.lock() = Instant::now();
    }
}

/// Sends and receives messages and full states.
pub(super) struct Exchange {
    shared: Arc<SharedState>,
    peers: Arc<Peers>,
    /// The most room that memberlist has offered, which is that of an empty packet.
    empty_packet_bytes: AtomicUsize,
}

impl Exchange {
    pub(super) const fn new(shared: Arc<SharedState>, peers: Arc<Peers>) -> Self {
        Self { shared, peers, empty_packet_bytes: AtomicUsize::new(0) }
    }
}

impl NodeDelegate for Exchange {
    fn notify_message(&self, msg: Cow<'_, [u8]>) -> impl Future<Output = ()> + Send {
        self.shared.receive(&msg, false);
        std::future::ready(())
    }

    async fn broadcast_messages<F>(&self, limit: usize, encoded_len: F) -> impl Iterator<Item = Bytes> + Send
    where
        F: Fn(Bytes) -> (usize, Bytes) + Send + Sync + 'static,
    {
        // Framing takes at most that of an empty message, plus 8 bytes for a long length.
        let (framing, _) = encoded_len(Bytes::new());
        let room = limit.saturating_sub(framing + 8).min(MESSAGE_BYTES_MAX).saturating_sub(SENDER_BYTES_MAX);
        // Changes that would be lost must not count as sent.
        let outbox = if self.peers.packets_are_lost() { None } else { self.shared.outbox.as_ref() };
        let is_sent_anyway = limit < self.empty_packet_bytes.fetch_max(limit, Ordering::Relaxed);
        let now_ms = self.shared.now_ms();
        let outbox = outbox.filter(|outbox| is_sent_anyway || outbox.is_due(now_ms));
        let size = self.peers.count();
        let changes = outbox.and_then(|outbox| outbox.next(&self.shared.snapshot(), room, size, now_ms));
        changes.map(|changes| self.shared.message(&changes)).into_iter()
    }

    async fn local_state(&self, _join: bool) -> Bytes {
        self.shared.message(&self.shared.snapshot())
    }

    fn merge_remote_state(&self, buf: &[u8], join: bool) -> impl Future<Output = ()> + Send {
        if JOINED_PEER.try_with(|peer| peer.set(self.shared.receive(buf, true))).is_err() {
            let sender = self.shared.receive(buf, join);
            if let (true, Some(Sender::Of(Some(cluster)))) = (join, sender) {
                *self.shared.joined_by.lock() = Some(cluster);
            }
        }
        std::future::ready(())
    }
}

/// Counts the nodes.
pub(super) struct Counter(pub(super) Arc<Peers>);

impl EventDelegate for Counter {
    type Id = NodeName;
    type Address = SocketAddr;

    async fn notify_join(&self, _node: Arc<NodeState<NodeName, SocketAddr>>) {
        if self.0.count.fetch_add(1, Ordering::Relaxed) <= 1 {
            // There was no peer to acknowledge pings until now.
            self.0.record_ack();
        }
    }

    async fn notify_leave(&self, _node: Arc<NodeState<NodeName, SocketAddr>>) {
        // Saturating is enough: a wrong count only affects the number of retransmissions.
        let _ = self.0.count.try_update(Ordering::Relaxed, Ordering::Relaxed, |n| Some(n.saturating_sub(1)));
    }

    async fn notify_update(&self, _node: Arc<NodeState<NodeName, SocketAddr>>) {}
}

/// Records acknowledged pings.
pub(super) struct Acks(pub(super) Arc<Peers>);

impl PingDelegate for Acks {
    type Id = NodeName;
    type Address = SocketAddr;

    async fn ack_payload(&self) -> Bytes {
        Bytes::new()
    }

    async fn notify_ping_complete(&self, _: Arc<NodeState<NodeName, SocketAddr>>, _: Duration, _: Bytes) {
        self.0.record_ack();
    }
}
