//! `memberlist`: gossip between the processes of a cluster.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// Gossip. It is enabled if `join_members` is not empty. A single process does not need it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberlistConfig {
    /// Default none. Gossip listens on this address, given as a list with one entry. If unset, the HTTP port's address
    /// is used. Several addresses, or an unusable one (see `server.grpc_listen_address`), are ignored with a warning.
    pub bind_addr: Vec<String>,
    /// Default `7946`. Gossip listens on this port. `0` picks a free port.
    pub bind_port: u16,
    /// Default none. The process joins the cluster through these members: addresses, host names, `dns+name:port`, or
    /// `dnssrv+name` to look up SRV records. Names are resolved again on every rejoin. If none is listed, gossip is
    /// off.
    pub join_members: Vec<String>,
    /// Default empty. Only members with the same label gossip with each other. Set it if two clusters share a network.
    /// Without different labels, an ingester that starts while the bucket is down could mistake another cluster with
    /// the same bucket address for its own.
    pub cluster_label: String,
    /// Default empty. This file holds the AES keys for gossip, one per line, as printed by `openssl rand -base64 32`.
    /// The first key encrypts, all keys decrypt, and clear text is dropped. The file is reloaded when it changes. If
    /// empty, gossip is not encrypted.
    pub keys_file: PathBuf,
}

impl Default for MemberlistConfig {
    fn default() -> Self {
        Self {
            bind_addr: Vec::new(),
            bind_port: 7946,
            join_members: Vec::new(),
            cluster_label: String::new(),
            keys_file: PathBuf::new(),
        }
    }
}
