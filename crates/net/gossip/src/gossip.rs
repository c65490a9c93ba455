//! The handle on this process's copy of all rings.
//!
//! The whole process shares one handle. A read takes a snapshot, an `Arc` that holds no lock. A write merges a delta,
//! wakes the subscribers and queues the delta for peers. Without a network (all-in-one, tests) there is no queue.
//! A key-value store exchanges the same state through [`Gossip::subscribe`] and [`Gossip::merge`].

use crate::{
    GossipConfig, GossipError,
    network::{Network, Node},
    outbox::Outbox,
    state::SharedState,
};
use skald_model::Writer;
use skald_ring::{ClusterTag, Instance, Item, RingConfig, RingView, Rings};
use skald_runtime::Clock;
use std::{
    collections::HashSet,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::sync::watch;

/// A handle on the cluster's rings. Clones are cheap and share the state.
#[derive(Clone)]
pub struct Gossip {
    shared: Arc<SharedState>,
    network: Option<Arc<Network>>,
}

impl Gossip {
    /// Starts gossip: binds the port, and tries the join members in the background until one responds. Must be called
    /// inside a tokio runtime.
    ///
    /// # Errors
    /// If the port cannot be bound or a setting is invalid. Unreachable members are not an error.
    pub async fn start(config: GossipConfig, clock: Clock) -> Result<Self, GossipError> {
        let shared = Arc::new(SharedState::new(clock, Some(Outbox::new(config.heartbeat_timeout))));
        let network = Network::start(config, shared.clone()).await?;
        Ok(Self { shared, network: Some(Arc::new(network)) })
    }

    /// Rings local to this process, without a port or peers.
    pub fn in_process(clock: Clock) -> Self {
        Self { shared: Arc::new(SharedState::new(clock, None)), network: None }
    }

    /// The current state.
    pub fn snapshot(&self) -> Arc<Rings> {
        self.shared.snapshot()
    }

    /// Subscribes to the state. A slow subscriber sees only the newest state.
    pub fn subscribe(&self) -> watch::Receiver<Arc<Rings>> {
        self.shared.state.subscribe()
    }

    /// The current view of a ring.
    pub fn view(&self, ring: &str, config: &RingConfig) -> RingView {
        RingView::new(&self.snapshot(), ring, self.now_ms(), config)
    }

    /// The ring's clock, in ms since the epoch.
    pub fn now_ms(&self) -> u64 {
        self.shared.now_ms()
    }

    /// Waits until this process has joined a peer or a peer has joined it, and returns whether that happened.
    ///
    /// `timeout` counts from the start of gossip, so a process with many roles waits only once. After it, the first
    /// process of a cluster continues alone. Returns true at once without a network or without members to join.
    pub async fn joined(&self, timeout: Duration) -> bool {
        self.shared.joined(timeout).await
    }

    /// Like [`Gossip::joined`], but waits however long it takes.
    pub async fn until_joined(&self) {
        self.shared.until_joined().await;
    }

    /// Writes the caller's own record, and sets its stamp and heartbeat time.
    ///
    /// # Errors
    /// If the record is too large for a packet.
    pub fn update(&self, ring: &str, instance: Instance) -> Result<(), GossipError> {
        instance.validate(ring)?;
        self.shared
            .change(|state, now_ms| state.update(ring, instance, now_ms).expect("the record was validated above"));
        Ok(())
    }

    /// Reports that object `seq` of a log exists.
    pub fn raise_watermark(&self, writer: &Writer, seq: u64) {
        self.shared.change(|state, now_ms| state.raise_watermark(writer, seq, now_ms));
    }

    /// Reports that root `generation` exists. `name` is that of a shard, or a [`skald_ring::floor_name`].
    pub fn raise_generation(&self, name: &str, generation: u64) {
        self.shared.change(|state, now_ms| state.raise_generation(name, generation, now_ms));
    }

    /// Removes a member from a ring. A live member returns with its next heartbeat. Returns false if there is no such
    /// member.
    pub fn forget(&self, ring: &str, id: &str) -> bool {
        let mut existed = false;
        self.shared.change(|state, now_ms| {
            let delta = state.forget(ring, id, now_ms);
            existed = !delta.is_empty();
            delta
        });
        existed
    }

    /// See [`Rings::forget_former_name`].
    pub(crate) fn forget_former_name(&self, ring: &str, id: &str) {
        self.shared.change(|state, now_ms| state.forget_former_name(ring, id, now_ms));
    }

    /// Records that the log of a forgotten member was sealed in its absence; see [`Rings::mark_sealed`].
    pub fn mark_sealed(&self, ring: &str, id: &str, stamp: u64) {
        self.shared.change(|state, now_ms| state.mark_sealed(ring, id, stamp, now_ms));
    }

    /// Merges changes that arrived by other means than gossip, and passes them on to peers.
    pub fn merge(&self, theirs: &Rings) {
        if !theirs.is_empty() {
            self.shared.merge(theirs);
        }
    }

    /// The id of this process's cluster, once the bucket or its peers have told it.
    pub fn cluster(&self) -> Option<ClusterTag> {
        *self.shared.cluster.borrow()
    }

    /// Returns whether a join member belongs to another cluster than `own`.
    pub(crate) fn has_joined_other_than(&self, own: ClusterTag) -> bool {
        self.shared.joined_clusters.lock().iter().any(|cluster| *cluster != own)
    }

    /// Subscribes to [`Gossip::cluster`].
    pub fn subscribe_cluster(&self) -> watch::Receiver<Option<ClusterTag>> {
        self.shared.cluster.subscribe()
    }

    /// Sets the id that the bucket has. Messages from other clusters are dropped.
    pub(crate) fn set_cluster(&self, cluster: ClusterTag) {
        self.shared.set_cluster(cluster);
    }

    /// See [`Rings::restore`].
    pub(crate) fn restore(&self, ring: &str, stored: Instance) {
        self.merge(&Rings::new().restore(ring, stored, self.now_ms()));
    }

    /// See [`Rings::awaits_restore`].
    pub(crate) fn set_awaits_restore(&self, awaits: bool) {
        self.shared.state.send_modify(|state| Arc::make_mut(state).set_awaits_restore(awaits));
    }

    /// The items that this process has changed last.
    pub fn authored(&self) -> HashSet<Item> {
        self.shared.authored.lock().clone()
    }

    /// Takes `silence` off the silence of every member; see [`Rings::excuse_silence`].
    pub fn excuse_silence(&self, silence: Duration) {
        let (silence_ms, now_ms) = (silence.as_millis() as u64, self.now_ms());
        self.shared.state.send_modify(|state| Arc::make_mut(state).excuse_silence(silence_ms, now_ms));
    }

    /// Drops tombstones older than `left_timeout`. A network does so by itself.
    pub fn prune(&self, left_timeout: Duration) {
        self.shared.prune(left_timeout);
    }

    /// The nodes in gossip, including this one. Empty without a network.
    pub async fn members(&self) -> Vec<Node> {
        match &self.network {
            Some(network) => network.members().await,
            None => Vec::new(),
        }
    }

    /// Number of nodes in gossip, including this one. 0 without a network.
    pub(crate) fn peer_count(&self) -> usize {
        self.network.as_ref().map_or(0, |network| network.peer_count())
    }

    /// Number of undecodable messages since the start.
    pub(crate) fn invalid_messages(&self) -> u64 {
        self.shared.invalid_messages.load(Ordering::Relaxed)
    }

    /// Number of messages from other clusters since the start.
    pub(crate) fn foreign_messages(&self) -> u64 {
        self.shared.foreign_messages.load(Ordering::Relaxed)
    }

    /// Number of times that the memberlist was replaced since the start.
    pub(crate) fn gossip_restarts(&self) -> u64 {
        self.shared.restarts.load(Ordering::Relaxed)
    }

    /// This process's name among its peers; `None` without a network.
    pub fn name(&self) -> Option<&str> {
        self.network.as_ref().map(|network| network.name())
    }

    /// This process's advertised address; `None` without a network.
    pub fn advertise_addr(&self) -> Option<std::net::SocketAddr> {
        self.network.as_ref().map(|network| network.advertise_addr())
    }

    /// Sends queued changes to a few peers over TCP, announces the departure and stops. Call it last, since later
    /// changes stay in this process.
    pub async fn leave(&self) {
        if let Some(network) = &self.network {
            network.leave().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::Instant;

    #[tokio::test(start_paused = true)]
    async fn roles_of_a_process_share_one_join_wait() {
        let shared = Arc::new(SharedState::new(Clock::fixed(0), Some(Outbox::default())));
        let gossip = Gossip { shared: shared.clone(), network: None };
        let (wait, begin) = (Duration::from_secs(2), Instant::now());
        for _part in 0..6 {
            assert!(!gossip.joined(wait).await);
        }
        assert!(begin.elapsed() < 2 * wait, "{:?}", begin.elapsed());
        shared.mark_joined();
        assert!(gossip.joined(wait).await);
    }
}
