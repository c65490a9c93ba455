//! `common`: settings shared by several components, including the ring.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use skald_limits::{ByteSize, Period};

use super::KvStoreConfig;

/// Settings shared by several components. Loki's `common.storage` is an alias of `storage_config`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct CommonConfig {
    /// Default `data`. This directory holds all data without a configured path: the write-ahead log in `wal`, the
    /// filesystem object store in `objects`, and the disk cache of a single process in `cache`.
    pub path_prefix: PathBuf,
    /// Default `3`. Each line is written to this many ingesters: 1, 3 or 5. For high availability, 3 tolerates the loss
    /// of one ingester, and 5 the loss of two. The default is `1` if there is no configuration file, or neither
    /// `memberlist.join_members` nor a ring store is set.
    pub replication_factor: u32,
    /// Default `0`. The process may use this much [memory](memory.md), at least `128MB`. `0` uses the limit of the
    /// container or machine. When memory runs short, pushes wait and the tenant that holds the most loses a query,
    /// to avoid an OOM kill.
    pub memory_limit: ByteSize,
    /// Default empty. Other processes reach this one at this IP address, for gRPC and gossip. If empty, it is detected
    /// from the network interfaces. A process without peers ignores a host name, and a member of a cluster refuses it.
    pub instance_addr: String,
    /// Default none. If `instance_addr` is empty, it is taken from the first of these network interfaces that has an
    /// address. If none is listed, the interface with the route to `memberlist.join_members` is used, or the one with
    /// the default route.
    pub instance_interface_names: Vec<String>,
    /// Default `false`. If true, the process advertises an IPv6 address if its interface has one, and listens on IPv6
    /// too. Machines with only IPv6 addresses do not need this setting.
    pub instance_enable_ipv6: bool,
    /// The single ring that all components share.
    pub ring: RingConfig,
}

impl Default for CommonConfig {
    fn default() -> Self {
        Self {
            path_prefix: PathBuf::from("data"),
            replication_factor: 3,
            memory_limit: ByteSize(0),
            instance_addr: String::new(),
            instance_interface_names: Vec::new(),
            instance_enable_ipv6: false,
            ring: RingConfig::default(),
        }
    }
}

/// Membership of services and placement of streams.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RingConfig {
    /// Default empty. The process has this name in the ring. It must be unique and stable across restarts. If empty,
    /// the host name is used.
    pub instance_id: String,
    /// Default `1m`. A member counts as failed after this long without a heartbeat. Twelve heartbeats are sent per
    /// timeout. A shorter timeout detects failures sooner but causes more gossip.
    pub heartbeat_timeout: Period,
    /// Default `false`. If true, the replicas of a stream go to different zones. Every ingester then needs
    /// `ingester.lifecycler.availability_zone`.
    pub zone_awareness_enabled: bool,
    /// The ring in Consul or etcd instead of gossip, see [The ring](ring.md).
    pub kvstore: KvStoreConfig,
}

impl Default for RingConfig {
    fn default() -> Self {
        Self {
            instance_id: String::new(),
            heartbeat_timeout: Period::minutes(1),
            zone_awareness_enabled: false,
            kvstore: KvStoreConfig::default(),
        }
    }
}
