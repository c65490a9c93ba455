//! Background work: joining, TCP fallback for lost packets, key rotation, pruning of tombstones, and the replacement of
//! memberlist.

use super::{joining::Joiner, node::LocalNode, send_over_tcp};
use skald_runtime::{panic_count, report_failed_task};
use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::time::{Instant, MissedTickBehavior, sleep};

/// Number of peers that receive each change over TCP, the same as for packets.
const FALLBACK_PEERS: usize = 3;
/// Maximum size of a TCP message.
const FALLBACK_BYTES_MAX: usize = 64 << 10;
/// Maximum interval between two looks for dead members and panics.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Number of intervals that pass after a replacement, so that a repeated panic does not keep gossip busy.
const CHECKS_SKIPPED: u32 = 5;

/// The background task. It is safe to cancel between steps.
pub(super) struct Background {
    node: Arc<LocalNode>,
    /// The panics of the process when the current memberlist was created.
    known_panics: AtomicU64,
}

impl Background {
    pub(super) fn new(node: Arc<LocalNode>) -> Self {
        Self { node, known_panics: AtomicU64::new(panic_count()) }
    }

    pub(super) async fn run(&self) {
        let joiner = Joiner { node: &self.node, config: &self.node.config, shared: &self.node.shared };
        tokio::select! {
            () = joiner.run() => {}
            () = self.tcp_fallback_loop() => {}
            () = self.key_rotation_loop() => {}
            () = self.prune_loop() => {}
            () = self.replacement_loop() => report_failed_task("gossip sockets"),
        }
    }

    /// Replaces the memberlist when it has had dead members for long enough, and after a panic. Returns if nothing reads
    /// the sockets any more.
    async fn replacement_loop(&self) {
        let node = &self.node;
        // All members see a departure at once. They should not all ask each other for the members at once.
        let timeout = node.config.dead_member_timeout.mul_f64(rand::random_range(1.0..1.3));
        let interval = CHECK_INTERVAL.min(timeout);
        let mut has_dead_since = None;
        while node.sockets.are_read() {
            sleep(interval).await;
            has_dead_since = node.has_dead_members().await.then(|| has_dead_since.unwrap_or_else(Instant::now));
            // memberlist does not say whether its tasks are running, so any panic may have ended one.
            let panics = panic_count();
            let has_panicked = self.known_panics.swap(panics, Relaxed) < panics;
            if !has_panicked && has_dead_since.is_none_or(|since| since.elapsed() < timeout) {
                continue;
            }
            match node.replace_list().await {
                Ok(()) => _ = node.shared.restarts.fetch_add(1, Relaxed),
                Err(error) => tracing::error!(
                    %error,
                    "cannot restart memberlist gossip; if the ring is out of date, restart this process"
                ),
            }
            has_dead_since = None;
            sleep(interval * CHECKS_SKIPPED).await;
        }
    }

    async fn tcp_fallback_loop(&self) {
        let mut ticks = tokio::time::interval(self.node.config.gossip_interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut lost, mut warned) = (false, false);
        loop {
            ticks.tick().await;
            let Some(outbox) = &self.node.shared.outbox else { return std::future::pending().await };
            let peers = self.node.peers();
            let before = std::mem::replace(&mut lost, peers.packets_are_lost());
            if !lost {
                ticks.reset_after(peers.time_until_loss().max(self.node.config.gossip_interval));
                continue;
            }
            if !before {
                // Changes sent before the loss was detected reached no peer.
                outbox.add(&self.node.shared.snapshot());
            }
            let state = self.node.shared.snapshot();
            let Some(changes) = outbox.next(&state, FALLBACK_BYTES_MAX, peers.count(), self.node.shared.now_ms())
            else {
                continue;
            };
            let delivered = send_over_tcp(&self.node, self.node.shared.message(&changes), FALLBACK_PEERS).await;
            if delivered > 0 && !warned && peers.packets_are_blocked() {
                warned = true;
                let port = self.node.list().advertise_address().port();
                tracing::warn!(
                    port,
                    "members answer over TCP and not over UDP: gossip goes over TCP, which costs more; allow UDP on \
                     memberlist.bind_port"
                );
            }
        }
    }

    async fn key_rotation_loop(&self) {
        if let Some(encryption) = &self.node.config.encryption {
            let mut keys = encryption.keys.clone();
            while keys.changed().await.is_ok() {
                self.node.install_keys();
            }
        }
        std::future::pending().await
    }

    async fn prune_loop(&self) {
        // A tenth of the timeout is prompt enough, and keeps tombstones from piling up.
        let mut ticks = tokio::time::interval((self.node.config.left_timeout / 10).max(Duration::from_millis(100)));
        loop {
            ticks.tick().await;
            self.node.shared.prune(self.node.config.left_timeout);
        }
    }
}
