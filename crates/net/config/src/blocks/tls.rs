//! `cluster_tls`, and the TLS of each port below `server`.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use skald_limits::Secret;

/// TLS between the processes of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClusterTlsConfig {
    /// Default `false`. If true, calls to other processes use TLS. The gRPC port then accepts only clients with a
    /// certificate signed by `ca_file`, unless `server.grpc_tls_config` sets its own certificate and rules.
    pub enabled: bool,
    /// Default empty. This PEM file holds the certificate chain that the process presents, both as server and as
    /// client. Like the other files of this block, it is reloaded when it changes.
    pub cert_file: PathBuf,
    /// Default empty. This PEM file holds the private key of `cert_file`.
    pub key_file: PathBuf,
    /// Default empty. This PEM file holds the CA certificates that sign the processes' certificates. It may contain old
    /// and new CAs together. If empty, the system's are used.
    pub ca_file: PathBuf,
    /// Default empty. The certificates of all processes must have this name. If empty, the dialled address is checked,
    /// which is an IP address for ring members.
    pub server_name: String,
}

/// TLS settings of one port.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct PortTlsConfig {
    /// Default empty. This PEM file holds the port's certificate chain. If set, the port accepts only TLS.
    pub cert_file: PathBuf,
    /// Default empty. This PEM file holds the private key of `cert_file`.
    pub key_file: PathBuf,
    /// Default empty. This policy decides whether clients need a certificate. Empty means `NoClientCert`.
    /// `RequireAndVerifyClientCert` accepts only clients with a certificate signed by `client_ca_file`.
    /// `VerifyClientCertIfGiven` also accepts clients without a certificate. `RequestClientCert` and
    /// `RequireAnyClientCert` verify nothing.
    pub client_auth_type: ClientAuthType,
    /// Default empty. Client certificates are verified against the CA certificates in this PEM file.
    pub client_ca_file: PathBuf,
    /// Default empty. The certificate chain can be given here as PEM text, instead of in `cert_file`.
    pub cert: String,
    /// Default empty. The private key can be given here as PEM text, instead of in `key_file`.
    pub key: Secret,
    /// Default empty. The CA certificates can be given here as PEM text, instead of in `client_ca_file`.
    pub client_ca: String,
}

impl PortTlsConfig {
    /// Whether the port has its own certificate.
    pub fn has_cert(&self) -> bool {
        !self.cert_file.as_os_str().is_empty() || !self.cert.is_empty()
    }
}

/// A port's policy for client certificates. The names are those of Go's TLS library.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClientAuthType {
    /// Not set. Behaves like `NoClientCert`.
    #[default]
    #[serde(rename = "")]
    Unset,
    /// Requests no certificate.
    NoClientCert,
    /// Accepts any certificate, or none.
    RequestClientCert,
    /// Requires a certificate, but accepts any.
    #[serde(alias = "RequireClientCert")]
    RequireAnyClientCert,
    /// Accepts a certificate from a trusted CA, or none.
    VerifyClientCertIfGiven,
    /// Requires a certificate from a trusted CA.
    RequireAndVerifyClientCert,
}

impl ClientAuthType {
    /// Whether a client must send a certificate.
    pub fn requires(self) -> bool {
        matches!(self, Self::RequireAnyClientCert | Self::RequireAndVerifyClientCert)
    }

    /// Whether the issuer of a client certificate is verified.
    pub fn verifies(self) -> bool {
        matches!(self, Self::VerifyClientCertIfGiven | Self::RequireAndVerifyClientCert)
    }

    /// Whether a client certificate is requested.
    pub fn asks(self) -> bool {
        !matches!(self, Self::Unset | Self::NoClientCert)
    }
}

/// A step in the migration of a running cluster from clear text to TLS.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TlsTransition {
    /// Ports with certificates or keys reject clear text.
    #[default]
    None,
    /// Ports accept both. Outgoing calls and gossip use clear text.
    Accept,
    /// Ports accept both. Outgoing calls and gossip are encrypted.
    Send,
}
