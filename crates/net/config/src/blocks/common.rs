//! `common`: settings shared by several components, including the ring.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use skald_limits::{ByteSize, Period};

use super::KvStoreConfig;

/// Settings shared by several components. Loki's `common.storage` is an alias of `storage_config`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct CommonConfig {
    /// Default `data`. Base directory for all data without a configured path: the write-ahead log in `wal`, and the
    /// filesystem object store in `objects`.
    pub path_prefix: PathBuf,
    /// Default `3`. Number of ingesters that store each line: 1, 3 or 5. With 3, one ingester may be lost, and with 5,
    /// two. The default is `1` if there is no configuration file, or neither `memberlist.join_members` nor a ring store
    /// is set.
    pub replication_factor: u32,
    /// Default `0`. Memory that the process may use, at least `128MB`. `0` uses the limit of the container or machine.
    /// When memory runs short, pushes wait and the largest query is cancelled.
    pub memory_limit: ByteSize,
    /// Default empty. Address advertised to other processes for gRPC and gossip. If empty, it is detected from the
    /// network interfaces.
    pub instance_addr: String,
    /// Default none. Interfaces to take the advertised address from. The first one with an address is used. If unset,
    /// the interface with the route to `memberlist.join_members` is used, or the one with the default route.
    pub instance_interface_names: Vec<String>,
    /// Default `false`. Advertises an IPv6 address if the interface has one, and listens on IPv6 too. Machines with
    /// only IPv6 addresses do not need this setting.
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
    /// Default empty. Name of this instance in the ring. It must be unique and stable across restarts. If empty, the
    /// host name is used.
    pub instance_id: String,
    /// Default `1m`. Time without a heartbeat after which a member counts as failed. Twelve heartbeats are sent per
    /// timeout. A shorter timeout detects failures sooner but causes more gossip.
    pub heartbeat_timeout: Period,
    /// Default `false`. Places the replicas of a stream in different availability zones.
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
