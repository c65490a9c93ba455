//! Validation of the TLS settings. No mistake may leave a port open that the operator believes to be protected.

use std::path::Path;

use super::hosts::is_loopback;
use crate::{ClientAuthType, Config, PortTlsConfig, TlsTransition};

/// The values of `server.tls_min_version`.
const VERSIONS: [&str; 5] = ["", "VersionTLS10", "VersionTLS11", "VersionTLS12", "VersionTLS13"];

fn is_set(path: &Path) -> bool {
    !path.as_os_str().is_empty()
}

impl Config {
    /// Whether any port or outgoing call of this process uses TLS.
    pub fn has_tls(&self) -> bool {
        self.cluster_tls.enabled || self.server.http_tls_config.has_cert() || self.server.grpc_tls_config.has_cert()
    }

    pub(super) fn validate_tls(&self, check: &mut impl FnMut(bool, &str)) {
        let (server, cluster) = (&self.server, &self.cluster_tls);
        validate_port("server.http_tls_config", &server.http_tls_config, check);
        validate_port("server.grpc_tls_config", &server.grpc_tls_config, check);
        check(
            !self.has_tls() || VERSIONS.contains(&server.tls_min_version.as_str()),
            "server.tls_min_version must be VersionTLS12 or VersionTLS13",
        );
        check(
            cluster.enabled
                || ![&cluster.cert_file, &cluster.key_file, &cluster.ca_file].into_iter().any(|f| is_set(f)),
            "cluster_tls.enabled must be true for the files of cluster_tls to be used",
        );
        check(
            is_set(&cluster.cert_file) == is_set(&cluster.key_file),
            "cluster_tls.cert_file and cluster_tls.key_file must be set together",
        );
        let has_own = server.grpc_tls_config.has_cert();
        check(
            !cluster.enabled || has_own || (is_set(&cluster.cert_file) && is_set(&cluster.ca_file)),
            "cluster_tls.enabled needs cluster_tls.cert_file, key_file and ca_file, or server.grpc_tls_config",
        );
        check(
            !has_own || cluster.enabled || self.is_standalone(),
            "server.grpc_tls_config needs cluster_tls.enabled, or other processes would call this port in clear text",
        );
        check(
            !self.frontend.tail_proxy_url.starts_with("https://")
                || cluster.enabled
                || server.http_tls_config.has_cert(),
            "frontend.tail_proxy_url with https:// needs cluster_tls.enabled or server.http_tls_config",
        );
    }

    /// Warnings about access that stays open although other access is protected.
    pub(crate) fn tls_hints(&self) -> Vec<&'static str> {
        let (server, is_closed) = (&self.server, self.cluster_tls.enabled);
        let (grpc, has_keys) = (&server.grpc_tls_config, is_set(&self.memberlist.keys_file));
        let is_strict = server.tls_transition == TlsTransition::None;
        let mut addresses = [&server.grpc_listen_address, &server.http_listen_address].into_iter();
        let address = addresses.find(|address| !address.is_empty());
        let is_local = address.is_some_and(|address| is_loopback(address));
        // Without peers, the gRPC port has no internal services.
        let has_peers = !self.is_standalone();
        let hints = [
            (
                has_peers && self.auth.has_users() && !is_closed && !grpc.has_cert() && !is_local,
                "auth guards only the HTTP port: anybody who reaches the gRPC port can read and write as every tenant; \
                 set cluster_tls",
            ),
            (
                !is_strict,
                "server.tls_transition is set: all ports still take clear text from anybody; remove it once every \
                 process and client uses TLS",
            ),
            (
                is_closed && !has_keys && self.gossips(),
                "cluster_tls.enabled does not cover gossip, which is open to anybody: set memberlist.keys_file",
            ),
            (
                has_peers && grpc.has_cert() && grpc.client_auth_type != ClientAuthType::RequireAndVerifyClientCert,
                "server.grpc_tls_config.client_auth_type is not RequireAndVerifyClientCert: anybody who reaches the \
                 gRPC port can read and write as every tenant",
            ),
            (
                is_strict && server.http_tls_config.has_cert() && self.frontend.tail_proxy_url.starts_with("http://"),
                "frontend.tail_proxy_url begins with http://, which queriers with server.http_tls_config reject, so \
                 live tails fail; use https://",
            ),
        ];
        hints.into_iter().filter(|(applies, _)| *applies).map(|(_, text)| text).collect()
    }
}

fn validate_port(block: &str, port: &PortTlsConfig, check: &mut impl FnMut(bool, &str)) {
    let mut is_given = |name: &str, file: &Path, is_inline: bool| {
        check(
            !(is_set(file) && is_inline),
            &format!("{block}.{name}_file and {block}.{name} exclude each other; set only one"),
        );
        is_set(file) || is_inline
    };
    let has_cert = is_given("cert", &port.cert_file, !port.cert.is_empty());
    let has_key = is_given("key", &port.key_file, !port.key.is_empty());
    let has_ca = is_given("client_ca", &port.client_ca_file, !port.client_ca.is_empty());
    let auth = port.client_auth_type;
    check(has_cert == has_key, &format!("{block}.cert_file and {block}.key_file must be set together"));
    check(has_cert || !auth.asks(), &format!("{block}.client_auth_type needs {block}.cert_file and key_file"));
    check(has_ca || !auth.verifies(), &format!("{block}.client_auth_type needs {block}.client_ca_file"));
    check(
        !has_ca || auth != ClientAuthType::Unset,
        &format!("{block}.client_ca_file needs {block}.client_auth_type, such as RequireAndVerifyClientCert"),
    );
}
