//! Builds the TLS setup of the ports and of outgoing calls from the configuration.
//!
//! `handshake` runs the handshakes of incoming connections, and `syslog` provides the same for syslog listeners.

mod handshake;
mod syslog;

use std::{path::Path, sync::Arc};

use rustls::{ClientConfig, pki_types::ServerName};
use skald_config::{BackendTlsConfig, Config, PortTlsConfig, TlsTransition};
use skald_tls::{
    Authorities, ClientAuth, ClientTls, Identity, Live, MinVersion, Reloader, ServerTls, Source, TlsError,
};

pub(crate) use self::handshake::{Admitted, Handshakes};
use self::handshake::{ClearText, Failures};
pub use self::syslog::{SyslogAcceptor, SyslogTls, SyslogTlsStream};
use crate::{
    peers::{Connector, Dialer, GrpcPool},
    telemetry::{MetricRegistry, Metrics},
};

const CLUSTER_CA: &str = "cluster_tls.ca_file";

/// The TLS setup of a process. Empty if TLS is not configured.
pub struct Tls {
    http: Option<ServerTls>,
    grpc: Option<ServerTls>,
    /// The client side, from `cluster_tls`.
    cluster: Option<ClientTls>,
    dialer: Dialer,
    transition: TlsTransition,
    min_version: MinVersion,
    reloader: Reloader,
    failures: Failures,
}

impl Tls {
    /// Loads the files named in `config` and starts watching them.
    ///
    /// # Errors
    /// If a file is unreadable or invalid.
    pub async fn load(config: &Config, metrics: &Metrics) -> Result<Self, TlsError> {
        let reloader = Reloader::default();
        let failures = metrics.register(|registry| {
            reloader.register(registry);
            registry.metric("skald_tls_handshake_failures", "Connections that were dropped before or in the handshake")
        });
        let server = &config.server;
        let min_version = if server.tls_min_version == "VersionTLS13" { MinVersion::Tls13 } else { MinVersion::Tls12 };
        let loader = Loader { reloader: &reloader, min_version };
        let http = loader.port("server.http_tls_config", &server.http_tls_config).await?;
        let cluster = loader.cluster(config).await?;
        let grpc = loader.port("server.grpc_tls_config", &server.grpc_tls_config).await?.or_else(|| {
            let ClientTls { identity, authorities, .. } = cluster.clone()?;
            // Without a CA, any certificate would pass. Validation has ensured that there is one.
            let clients = ClientAuth { required: true, authorities: Some(authorities?) };
            Some(ServerTls { identity: identity?, clients: Some(clients), min_version })
        });
        let own = http.as_ref().map(|http| http.identity.clone());
        let is_https = own.is_some() && server.tls_transition != TlsTransition::Accept;
        let dialer = match cluster.clone() {
            Some(tls) => Dialer::new(&ClientTls { identity: tls.identity.or(own.clone()), own, ..tls }, is_https),
            None if own.is_some() => {
                let authorities = reloader.system_authorities().await;
                let tls =
                    ClientTls { identity: own.clone(), authorities, own, ..ClientTls::new(CLUSTER_CA, min_version) };
                Dialer::new(&tls, is_https)
            }
            None => Dialer::default(),
        };
        Ok(Self { http, grpc, cluster, dialer, transition: server.tls_transition, min_version, reloader, failures })
    }

    /// Warnings about certificates that loaded but will fail in handshakes.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for (name, port) in [("HTTP", &self.http), ("gRPC", &self.grpc)] {
            if let Some(end) = port.as_ref().and_then(ServerTls::expiry).filter(|end| *end < jiff::Timestamp::now()) {
                warnings.push(format!(
                    "the certificate of the {name} port has expired at {end}; clients reject it until it is renewed"
                ));
            }
        }
        if let (Some(cluster), Some(grpc)) = (&self.cluster, &self.grpc) {
            let problems = cluster.problems(grpc).into_iter();
            warnings.extend(
                problems.map(|problem| format!("cluster_tls does not fit this process's gRPC port: {problem}")),
            );
        }
        warnings
    }

    pub(crate) fn reloader(&self) -> &Reloader {
        &self.reloader
    }

    /// Returns a dialer for the HTTP ports of other processes.
    pub fn dialer(&self) -> Dialer {
        self.dialer.clone()
    }

    /// Creates a pool of connections to the gRPC ports of other processes.
    pub fn grpc_pool(&self) -> GrpcPool {
        let tls = self.cluster.as_ref().filter(|_| self.transition != TlsTransition::Accept);
        tls.map_or_else(GrpcPool::new, |tls| GrpcPool::with_tls(Connector::new(tls, "h2")))
    }

    /// Returns the loader for the certificates of syslog listeners. Only distributors need those files.
    pub fn syslog(&self) -> SyslogTls {
        SyslogTls { reloader: self.reloader.clone(), min_version: self.min_version, failures: self.failures.clone() }
    }

    /// Returns the client side of TLS for an external server, without ALPN. `block` is the path of `settings`. The
    /// files are reloaded when they change.
    ///
    /// # Errors
    /// If a file is unreadable or invalid.
    pub async fn backend(&self, block: &str, settings: &BackendTlsConfig) -> Result<ClientConfig, TlsError> {
        let loader = Loader { reloader: &self.reloader, min_version: MinVersion::Tls12 };
        let file = |name: &str, path: &Path| Source::file(&format!("{block}.tls_{name}_path"), path);
        let server_name = server_name(&format!("{block}.tls_server_name"), &settings.tls_server_name)?;
        let (cert, key) = (file("cert", &settings.tls_cert_path), file("key", &settings.tls_key_path));
        let tls = loader.client(cert, key, &format!("{block}.tls_ca_path"), &settings.tls_ca_path, server_name).await?;
        Ok(tls.config(&[]))
    }

    /// Parses the file at `path` and reloads it like a certificate. `setting` is the key that names the file.
    ///
    /// # Errors
    /// If the file cannot be read, or `parse` rejects it.
    pub async fn watch<T: Send + Sync + 'static>(
        &self,
        setting: &str,
        path: &Path,
        parse: fn(&[u8]) -> Result<T, String>,
    ) -> Result<Live<T>, TlsError> {
        self.reloader.other(Source::File(setting.to_owned(), path.to_owned()), parse).await
    }

    /// Prefers HTTP/1.1, which clients also get without TLS, because only its URLs are normalized (see `port::preamble`).
    pub(crate) fn http_handshakes(&self) -> Option<Arc<Handshakes>> {
        Some(self.handshakes("http", self.http.as_ref()?, &["http/1.1", "h2"]))
    }

    /// Uses the HTTP port's certificate and rules, because the clients are external. They must not need a certificate
    /// of the cluster, which would admit them to the gRPC port.
    pub(crate) fn otlp_handshakes(&self) -> Option<Arc<Handshakes>> {
        Some(self.handshakes("otlp", self.http.as_ref()?, &["h2", "http/1.1"]))
    }

    pub(crate) fn grpc_handshakes(&self) -> Option<Arc<Handshakes>> {
        Some(self.handshakes("grpc", self.grpc.as_ref()?, &["h2", "http/1.1"]))
    }

    fn handshakes(&self, port: &'static str, tls: &ServerTls, protocols: &[&str]) -> Arc<Handshakes> {
        let clear_text = if self.transition == TlsTransition::None { ClearText::Reject } else { ClearText::Serve };
        Arc::new(Handshakes::new(port, tls.acceptor(protocols), clear_text, self.failures.clone()))
    }
}

struct Loader<'a> {
    reloader: &'a Reloader,
    min_version: MinVersion,
}

impl Loader<'_> {
    async fn port(&self, block: &str, port: &PortTlsConfig) -> Result<Option<ServerTls>, TlsError> {
        let cert = source(block, "cert", &port.cert_file, &port.cert);
        let key = source(block, "key", &port.key_file, port.key.reveal());
        let Some(identity) = self.identity(cert, key).await? else { return Ok(None) };
        let kind = port.client_auth_type;
        let authorities = match source(block, "client_ca", &port.client_ca_file, &port.client_ca) {
            _ if !kind.verifies() => None,
            Some(bundle) => Some(self.reloader.authorities(bundle).await?),
            None => return Err(TlsError { location: format!("{block}.client_ca_file"), reason: "not set".to_owned() }),
        };
        let clients = kind.asks().then_some(ClientAuth { required: kind.requires(), authorities });
        Ok(Some(ServerTls { identity, clients, min_version: self.min_version }))
    }

    async fn cluster(&self, config: &Config) -> Result<Option<ClientTls>, TlsError> {
        let cluster = &config.cluster_tls;
        if !cluster.enabled {
            return Ok(None);
        }
        let file = |name: &str, path: &Path| source("cluster_tls", name, path, "");
        let server_name = server_name("cluster_tls.server_name", &cluster.server_name)?;
        let (cert, key) = (file("cert", &cluster.cert_file), file("key", &cluster.key_file));
        self.client(cert, key, CLUSTER_CA, &cluster.ca_file, server_name).await.map(Some)
    }

    async fn client(
        &self,
        cert: Option<Source>,
        key: Option<Source>,
        ca_setting: &str,
        ca_file: &Path,
        server_name: Option<ServerName<'static>>,
    ) -> Result<ClientTls, TlsError> {
        let identity = self.identity(cert, key).await?;
        let authorities: Option<Live<Authorities>> = match Source::file(ca_setting, ca_file) {
            Some(bundle) => Some(self.reloader.authorities(bundle).await?),
            None => self.reloader.system_authorities().await,
        };
        Ok(ClientTls { identity, authorities, server_name, ..ClientTls::new(ca_setting, self.min_version) })
    }

    async fn identity(&self, cert: Option<Source>, key: Option<Source>) -> Result<Option<Live<Identity>>, TlsError> {
        match cert.zip(key) {
            Some((cert, key)) => self.reloader.identity(cert, key).await.map(Some),
            None => Ok(None),
        }
    }
}

/// Parses `name`, the value of `setting`. Returns `None` if it is empty.
fn server_name(setting: &str, name: &str) -> Result<Option<ServerName<'static>>, TlsError> {
    let parsed = (!name.is_empty()).then(|| ServerName::try_from(name.to_owned())).transpose();
    parsed.map_err(|_| TlsError {
        location: setting.to_owned(),
        reason: format!("'{name}' is neither a host name nor an IP address"),
    })
}

/// The setting `<block>.<name>_file` or `<block>.<name>`, whichever is set.
fn source(block: &str, name: &str, file: &Path, text: &str) -> Option<Source> {
    if !file.as_os_str().is_empty() {
        return Some(Source::File(format!("{block}.{name}_file"), file.to_owned()));
    }
    (!text.is_empty()).then(|| Source::Text(format!("{block}.{name}"), text.to_owned()))
}
