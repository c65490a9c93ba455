//! This process's copy of all rings, shared by the handle and the network.

use crate::outbox::{Change, Outbox, is_heartbeat};
use bytes::Bytes;
use parking_lot::Mutex;
use skald_ring::{ClusterTag, Item, Rings, Sender};
use skald_runtime::Clock;
use std::{
    collections::HashSet,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::{
    sync::{Notify, watch},
    time::{Instant, timeout_at},
};

/// State shared by the handle and the network's callbacks.
pub(crate) struct SharedState {
    pub(crate) clock: Clock,
    pub(crate) outbox: Option<Outbox>,
    pub(crate) state: watch::Sender<Arc<Rings>>,
    /// The items whose current value comes from this process. It changes only while `state` is locked.
    pub(crate) authored: Mutex<HashSet<Item>>,
    joined: watch::Sender<bool>,
    started: Instant,
    pub(crate) invalid_messages: AtomicU64,
    pub(crate) foreign_messages: AtomicU64,
    /// Number of times that the memberlist was replaced.
    pub(crate) restarts: AtomicU64,
    /// The id of this process's cluster, once it is known.
    pub(crate) cluster: watch::Sender<Option<ClusterTag>>,
    /// The cluster of the last process that has joined this one.
    pub(crate) joined_by: Mutex<Option<ClusterTag>>,
    /// The clusters of the join members that have answered.
    pub(crate) joined_clusters: Mutex<HashSet<ClusterTag>>,
    /// Notified if a message names a cluster while this process has none. Its join members may know the id by now.
    pub(crate) id_seen: Notify,
}

impl SharedState {
    pub(crate) fn now_ms(&self) -> u64 {
        u64::try_from(self.clock.now_ms()).unwrap_or(0)
    }

    pub(crate) fn new(clock: Clock, outbox: Option<Outbox>) -> Self {
        let joined = outbox.is_none();
        Self {
            clock,
            outbox,
            state: watch::Sender::new(Arc::default()),
            authored: Mutex::default(),
            joined: watch::Sender::new(joined),
            started: Instant::now(),
            invalid_messages: AtomicU64::new(0),
            foreign_messages: AtomicU64::new(0),
            restarts: AtomicU64::new(0),
            cluster: watch::Sender::new(None),
            joined_by: Mutex::default(),
            joined_clusters: Mutex::default(),
            id_seen: Notify::new(),
        }
    }

    pub(crate) fn snapshot(&self) -> Arc<Rings> {
        self.state.borrow().clone()
    }

    /// Applies a `change` made by this process.
    pub(crate) fn change(&self, change: impl FnOnce(&mut Rings, u64) -> Rings) {
        self.publish(|state, now_ms| {
            let before = state.clone();
            let delta = change(state, now_ms);
            self.queue(
                &delta,
                |item| if is_heartbeat(&before, &delta, item) { Change::OwnHeartbeat } else { Change::News },
            );
            self.authored.lock().extend(delta.items());
            delta
        });
    }

    /// Merges changes made by others.
    pub(crate) fn merge(&self, theirs: &Rings) {
        self.publish(|state, now_ms| {
            let heartbeats: HashSet<Item> =
                theirs.items().into_iter().filter(|item| is_heartbeat(state, theirs, item)).collect();
            let delta = state.merge(theirs, now_ms);
            self.queue(&delta, |item| if heartbeats.contains(item) { Change::Heartbeat } else { Change::News });
            let mut authored = self.authored.lock();
            delta.items().iter().for_each(|item| _ = authored.remove(item));
            delta
        });
    }

    /// Applies `change`, and wakes subscribers unless the delta that it returns is empty.
    fn publish(&self, change: impl FnOnce(&mut Rings, u64) -> Rings) {
        let now_ms = self.now_ms();
        self.state.send_if_modified(|state| !change(Arc::make_mut(state), now_ms).is_empty());
    }

    /// Queues `delta` for peers, if there can be any.
    fn queue(&self, delta: &Rings, change_of: impl Fn(&Item) -> Change) {
        if let Some(outbox) = &self.outbox {
            outbox.add_as(delta, change_of);
        }
    }

    /// Encodes `rings` as a message of this process.
    pub(crate) fn message(&self, rings: &Rings) -> Bytes {
        rings.encode_from(Sender::Of(*self.cluster.borrow())).into()
    }

    /// Merges a message from this cluster, and drops any other. Returns the sender, unless the message is invalid.
    pub(crate) fn receive(&self, bytes: &[u8], is_join: bool) -> Option<Sender> {
        let decoded = skald_ring::decode_message(bytes).inspect_err(|error| {
            self.invalid_messages.fetch_add(1, Ordering::Relaxed);
            tracing::warn!(
                %error, bytes = bytes.len(),
                "dropped a gossip message that cannot be decoded; if this repeats, check what else sends to \
                 memberlist.bind_port"
            );
        });
        let (sender, theirs) = decoded.ok()?;
        if let Sender::Of(Some(cluster)) = sender {
            self.notice_cluster(cluster, &theirs);
        }
        // The borrow keeps the cluster from changing between the check and the merge.
        let own = self.cluster.borrow();
        if sender.is_admitted_by(*own) {
            self.merge(&theirs);
            if is_join {
                self.mark_joined();
            }
        }
        Some(sender)
    }

    /// Takes note of a message from `cluster` with the content `theirs`.
    fn notice_cluster(&self, cluster: ClusterTag, theirs: &Rings) {
        let own = *self.cluster.borrow();
        match own {
            None if self.snapshot().shares_a_member_with(theirs) => self.learn_cluster(cluster),
            None => self.id_seen.notify_one(),
            Some(own) if own == cluster => {}
            Some(own) => {
                if self.foreign_messages.fetch_add(1, Ordering::Relaxed) == 0 {
                    tracing::warn!(
                        %own, other = %cluster,
                        "dropping gossip from a cluster with another bucket; give each cluster its own \
                         memberlist.cluster_label"
                    );
                }
            }
        }
    }

    /// Takes the cluster's id from peers, unless it is known.
    pub(crate) fn learn_cluster(&self, cluster: ClusterTag) {
        self.cluster.send_if_modified(|own| own.is_none() && self.enter(own, cluster));
    }

    /// Takes the cluster's id from the bucket, which overrules peers.
    pub(crate) fn set_cluster(&self, cluster: ClusterTag) {
        self.cluster.send_if_modified(|own| self.enter(own, cluster));
    }

    /// Moves this process from the cluster `own` to `cluster`. Returns whether that is a change.
    fn enter(&self, own: &mut Option<ClusterTag>, cluster: ClusterTag) -> bool {
        match own.replace(cluster) {
            Some(before) if before == cluster => return false,
            Some(before) => {
                tracing::error!(bucket = %cluster, members = %before, "memberlist.join_members and storage_config \
                    belong to different clusters; this process ignores those members: correct one of the two settings");
                // This process's own records return with their next heartbeats.
                let mut empty = Rings::new();
                empty.set_awaits_restore(true);
                self.state.send_replace(Arc::new(empty));
            }
            None => {}
        }
        if let Some(outbox) = &self.outbox {
            // This process and the members of that cluster have dropped each other's messages so far.
            outbox.add(&self.snapshot());
            self.joined.send_replace(false);
        }
        true
    }

    /// Waits for a peer until `timeout` after the start. Returns whether there is one.
    pub(crate) async fn joined(&self, timeout: Duration) -> bool {
        timeout_at(self.started + timeout, self.until_joined()).await.is_ok()
    }

    /// Waits for a peer.
    pub(crate) async fn until_joined(&self) {
        // Cannot fail: `self` holds the sender.
        let _ = self.joined.subscribe().wait_for(|&joined| joined).await;
    }

    pub(crate) fn mark_joined(&self) {
        self.joined.send_replace(true);
    }

    /// Drops old tombstones. Subscribers are not woken, because views do not contain instances that left.
    pub(crate) fn prune(&self, left_timeout: Duration) {
        let now_ms = self.now_ms();
        self.state.send_if_modified(|state| {
            if Arc::make_mut(state).prune(now_ms, left_timeout.as_millis() as u64) > 0 {
                let items: HashSet<Item> = state.items().into_iter().collect();
                self.authored.lock().retain(|item| items.contains(item));
            }
            false
        });
    }
}
