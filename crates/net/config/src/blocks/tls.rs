//! `cluster_tls`, and the TLS of each port below `server`.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use skald_limits::Secret;

/// TLS between the processes of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClusterTlsConfig {
    /// Default `false`. On: calls to other processes use TLS, and the gRPC port takes only callers with a certificate that
    /// `ca_file` has signed, unless `server.grpc_tls_config` has a certificate and rules of its own.
    pub enabled: bool,
    /// Default empty. The certificate of this process with its chain, PEM; for use as a server and as a client. Like every
    /// file of certificates or keys, it is read again when it changes.
    pub cert_file: PathBuf,
    /// Default empty. Its private key, PEM.
    pub key_file: PathBuf,
    /// Default empty: those of the system. The CA certificates that sign those of the processes, PEM; old and new ones may
    /// stand side by side.
    pub ca_file: PathBuf,
    /// Default empty: the address that is dialled, which is an IP address for members of a ring. The name that the
    /// certificates of all processes have.
    pub server_name: String,
}

/// The TLS of one port.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct PortTlsConfig {
    /// Default empty. The port's certificate with its chain, PEM. With one, the port speaks only TLS.
    pub cert_file: PathBuf,
    /// Default empty. Its private key, PEM.
    pub key_file: PathBuf,
    /// Default empty: `NoClientCert`. `RequireAndVerifyClientCert` takes only clients with a certificate that
    /// `client_ca_file` has signed, `VerifyClientCertIfGiven` also those without one. `RequestClientCert` and
    /// `RequireAnyClientCert` verify nothing.
    pub client_auth_type: ClientAuthType,
    /// Default empty. The CA certificates that sign those of clients, PEM.
    pub client_ca_file: PathBuf,
    /// Default empty. The text of `cert_file`, in its place.
    pub cert: String,
    /// Default empty. The text of `key_file`, in its place.
    pub key: Secret,
    /// Default empty. The text of `client_ca_file`, in its place.
    pub client_ca: String,
}

impl PortTlsConfig {
    /// True if the port has a certificate of its own.
    pub fn has_cert(&self) -> bool {
        !self.cert_file.as_os_str().is_empty() || !self.cert.is_empty()
    }
}

/// The certificates that a port asks of its clients, under the names of Go's library.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClientAuthType {
    /// Not set: none.
    #[default]
    #[serde(rename = "")]
    Unset,
    /// None.
    NoClientCert,
    /// Any, or none.
    RequestClientCert,
    /// Any.
    #[serde(alias = "RequireClientCert")]
    RequireAnyClientCert,
    /// One of a known signer, or none.
    VerifyClientCertIfGiven,
    /// One of a known signer.
    RequireAndVerifyClientCert,
}

impl ClientAuthType {
    /// True if a client must show a certificate.
    pub fn requires(self) -> bool {
        matches!(self, Self::RequireAnyClientCert | Self::RequireAndVerifyClientCert)
    }

    /// True if a certificate's signer is checked.
    pub fn verifies(self) -> bool {
        matches!(self, Self::VerifyClientCertIfGiven | Self::RequireAndVerifyClientCert)
    }

    /// True if a client is asked for a certificate.
    pub fn asks(self) -> bool {
        !matches!(self, Self::Unset | Self::NoClientCert)
    }
}

/// The step of a running cluster on its way from clear text to TLS.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TlsTransition {
    /// Ports with certificates or keys refuse clear text.
    #[default]
    None,
    /// Ports take both, and this process calls and gossips in clear text.
    Accept,
    /// Ports take both, and this process calls and gossips encrypted.
    Send,
}
