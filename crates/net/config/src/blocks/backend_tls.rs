//! The `tls_*` settings of the clients for etcd and Memcached.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// TLS for connections to an external server.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct BackendTlsConfig {
    /// Default `false`. If true, connections to these servers use TLS.
    pub tls_enabled: bool,
    /// Default empty. Servers are verified against the CA certificates in this PEM file. If empty, the system's are
    /// used.
    pub tls_ca_path: PathBuf,
    /// Default empty. This PEM file holds the client certificate, for servers that request one.
    pub tls_cert_path: PathBuf,
    /// Default empty. This PEM file holds the private key of `tls_cert_path`.
    pub tls_key_path: PathBuf,
    /// Default empty. The servers' certificates must have this name. If empty, the dialled host is checked.
    pub tls_server_name: String,
}

impl BackendTlsConfig {
    /// The problem with these settings, if any. `block` is their path.
    pub(crate) fn problem(&self, block: &str) -> Option<String> {
        let is_incomplete = self.tls_cert_path.as_os_str().is_empty() != self.tls_key_path.as_os_str().is_empty();
        (self.tls_enabled && is_incomplete)
            .then(|| format!("{block}.tls_cert_path and {block}.tls_key_path must be set together"))
    }
}
