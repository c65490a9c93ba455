//! `memberlist`: gossip between the processes of a cluster.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// Gossip. It is on as soon as `join_members` names anybody; a single process needs none.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberlistConfig {
    /// Default none: that of the HTTP port. The address of the gossip port, as a list of one. Several, or one that cannot
    /// serve (see `server.grpc_listen_address`), are a warning and not used.
    pub bind_addr: Vec<String>,
    /// Default `7946`. The port of gossip, TCP. `0`: any free port.
    pub bind_port: u16,
    /// Default none. Addresses, host names, or `dns+name:port`; with `dnssrv+name` the SRV records of a name say where
    /// members are. Names are resolved again on every rejoin.
    pub join_members: Vec<String>,
    /// Default empty. Only members with the same label talk to one another: set it where two clusters
    /// share a network.
    pub cluster_label: String,
    /// Default empty: gossip is clear text. A file of AES keys, one a line, as `openssl rand -base64 32` prints them. The
    /// first encrypts, all decrypt, and clear text is dropped. Read again when it changes.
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
