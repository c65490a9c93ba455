//! Settings of a lifecycler.

use crate::Roster;
use skald_model::Writer;
use skald_ring::{AutoForget, Health, HealthCheck, Incarnation};
use std::{path::PathBuf, sync::Arc, time::Duration};
use tokio_util::sync::CancellationToken;

/// Identity and lifecycle settings of an instance.
#[derive(Clone)]
pub struct LifecyclerConfig {
    /// The ring's name, e.g. [`skald_ring::INGESTER_RING`].
    pub ring: String,
    /// The stable id.
    pub id: String,
    /// This run of the process.
    pub incarnation: Option<Incarnation>,
    /// Its gRPC address, `host:port`.
    pub addr: String,
    /// Its HTTP address, `host:port`.
    pub http_addr: String,
    /// See [`skald_ring::Instance::login`].
    pub login: Option<[u8; 32]>,
    /// Its health, which every heartbeat publishes.
    pub health: HealthCheck,
    /// The availability zone, empty for none.
    pub zone: String,
    /// The software version.
    pub version: String,
    /// The log it writes, if it writes one.
    pub writer: Option<Writer>,
    /// True if its volume has no unflushed rows. Unless the ring knows it with such rows, it is then new.
    pub starts_empty: bool,
    /// Interval between heartbeats. Must be well below the ring's heartbeat timeout.
    pub heartbeat_period: Duration,
    /// File that stores the token. If `None`, the token is derived from the id.
    pub tokens_file: Option<PathBuf>,
    /// Maximum wait for a peer, counted from the start of gossip. The instance needs its old record before replacing
    /// it.
    pub join_wait: Duration,
    /// If true, a stopping instance leaves the ring and its streams move at once. If false, it stays LEAVING until it
    /// returns, and its streams stay in place with one replica fewer.
    pub unregister_on_shutdown: bool,
    /// Rule for forgetting members that have long been silent; `None` to keep them.
    pub auto_forget: Option<AutoForget>,
    /// Keeps the record in the bucket. Only for ingesters.
    pub roster: Option<Roster>,
    /// Cancelled when an instance with a log has given up its id to an older process. It must then stop.
    pub displaced: CancellationToken,
}

impl LifecyclerConfig {
    /// Loki's defaults for the given instance.
    pub fn new(ring: &str, id: &str, addr: &str) -> Self {
        Self {
            ring: ring.to_owned(),
            id: id.to_owned(),
            incarnation: None,
            addr: addr.to_owned(),
            http_addr: String::new(),
            login: None,
            health: Arc::new(|| Health::Unknown),
            zone: String::new(),
            version: String::new(),
            writer: None,
            starts_empty: false,
            heartbeat_period: Duration::from_secs(5),
            tokens_file: None,
            join_wait: Duration::from_secs(2),
            unregister_on_shutdown: true,
            auto_forget: None,
            roster: None,
            displaced: CancellationToken::new(),
        }
    }
}
