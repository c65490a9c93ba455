//! Gossip settings, with Loki's defaults.

use crate::GossipKeys;
use std::{net::SocketAddr, time::Duration};
use tokio::sync::watch;

/// Gossip settings of one process.
#[derive(Clone, Debug)]
pub struct GossipConfig {
    /// Stable part of this process's node name, e.g. the host name. Each start adds a random suffix, because a name
    /// must not reappear at another address.
    pub instance: String,
    /// Listen address, for TCP and UDP.
    pub bind_addr: SocketAddr,
    /// Address at which peers reach this process. Defaults to the bind address or, if that is unspecified (0.0.0.0), to
    /// the local address of the route to the first join member.
    pub advertise_addr: Option<SocketAddr>,
    /// Members to join: `host:port`, `host` (port 7946), `dns+host:port` or `dnssrv+name`. A name expands to all its
    /// addresses or SRV targets, and is resolved again for every attempt. If empty, this process waits to be joined.
    pub join_members: Vec<String>,
    /// Name of the cluster. Only processes with the same label, which may be empty, are admitted.
    pub cluster_label: String,
    /// Interval between broadcasts of changes. A shorter one spreads them faster and costs more packets.
    pub gossip_interval: Duration,
    /// Time after which a silent member counts as failed. A long one lets heartbeats spread with fewer packets.
    pub heartbeat_timeout: Duration,
    /// Interval between full state exchanges with a random peer, which repair lost packets.
    pub pull_push_interval: Duration,
    /// Lifetime of the tombstones of instances that left. It must exceed any partition from which a peer can return.
    pub left_timeout: Duration,
    /// Interval between rejoins of the join members, which heal a split cluster. Zero disables them.
    pub rejoin_interval: Duration,
    /// Time for which members that have died or left stay listed. Dead ones still get packets, in case they are alive.
    pub dead_member_timeout: Duration,
    /// `None`: all gossip is clear text.
    pub encryption: Option<Encryption>,
}

/// The encryption of gossip.
#[derive(Clone, Debug)]
pub struct Encryption {
    /// The current keys. Every process must have the primary key of every other.
    pub keys: watch::Receiver<GossipKeys>,
    /// Handling of unencrypted messages.
    pub clear_text: ClearText,
}

/// Handling of clear text by a process with keys. A running cluster enables encryption by passing through the variants
/// in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClearText {
    /// Clear text is accepted and sent.
    Sent,
    /// Clear text is accepted, but not sent.
    Accepted,
    /// Clear text is neither accepted nor sent.
    Dropped,
}

impl Default for GossipConfig {
    fn default() -> Self {
        Self {
            instance: "skald".to_owned(),
            bind_addr: SocketAddr::from(([0, 0, 0, 0], 7946)),
            advertise_addr: None,
            join_members: Vec::new(),
            cluster_label: String::new(),
            gossip_interval: Duration::from_millis(200),
            heartbeat_timeout: Duration::from_mins(1),
            // Loki uses 30 s. The state is small here, and a lost packet leaves it stale for this long.
            pull_push_interval: Duration::from_secs(10),
            left_timeout: Duration::from_mins(5),
            rejoin_interval: Duration::from_mins(1),
            dead_member_timeout: Duration::from_secs(30),
            encryption: None,
        }
    }
}

/// Failure to start gossip or to send an update.
#[derive(Debug, thiserror::Error)]
pub enum GossipError {
    /// The port cannot be bound, or memberlist rejects its options.
    #[error("gossip cannot start on {bind_addr}: {reason}")]
    Start {
        /// The configured listen address.
        bind_addr: SocketAddr,
        /// memberlist's error message.
        reason: String,
    },
    /// Labels have at most 253 bytes.
    #[error("the cluster label is longer than 253 bytes")]
    Label,
    /// The record exceeds its size limits.
    #[error(transparent)]
    Instance(#[from] skald_ring::InstanceError),
}
