//! `server`: ports, TLS and logging.

use serde::{Deserialize, Serialize};
use skald_limits::Period;

use super::{PortTlsConfig, TlsTransition};

/// The minimum severity that is logged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogLevel {
    /// Everything, down to single steps.
    Trace,
    /// Details for developers.
    Debug,
    /// Information for operators.
    #[default]
    Info,
    /// Conditions that an operator should check.
    Warn,
    /// Failures.
    Error,
}

impl LogLevel {
    /// The name of the level, as written in the configuration.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Trace => "trace",
            Self::Debug => "debug",
            Self::Info => "info",
            Self::Warn => "warn",
            Self::Error => "error",
        }
    }
}

impl std::str::FromStr for LogLevel {
    type Err = UnknownLogLevel;

    fn from_str(text: &str) -> Result<Self, UnknownLogLevel> {
        let all = [Self::Trace, Self::Debug, Self::Info, Self::Warn, Self::Error];
        all.into_iter().find(|level| level.name() == text).ok_or_else(|| UnknownLogLevel(text.to_owned()))
    }
}

/// Error for an unknown log level.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unrecognized log level \"{0}\"")]
pub struct UnknownLogLevel(String);

/// The format of log lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// `level=info ts=... msg="..." key=value`.
    #[default]
    Logfmt,
    /// One JSON object per line.
    Json,
}

/// Ports, TLS and logging.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ServerConfig {
    /// Default empty. The HTTP port listens on this address, as do other ports without their own. If empty, they listen
    /// on all interfaces, including IPv6 if the cluster uses it. A server without users or peers listens on `127.0.0.1`
    /// instead, unless its file has Loki's `schema_config`, or `SKALD_ALL_ADDRESSES=true` is in its environment, as in
    /// the image.
    pub http_listen_address: String,
    /// Default none. If set, the server [answers only to local names](users.md#browsers) and to these, such as the
    /// `logs.example.com` of a proxy. A port on loopback without users or TLS always does. Pushes of agents and `/ready` may have any name.
    pub allowed_hosts: Vec<String>,
    /// Default `3100`. This port serves pushes, queries and status pages. `0` picks a free port.
    pub http_listen_port: u16,
    /// Default empty. The gRPC port listens on this address. If empty, the HTTP port's address is used. An address that
    /// this machine lacks, or that other members could not reach, is ignored with a warning.
    pub grpc_listen_address: String,
    /// Default `9095`. This port accepts OpenTelemetry (OTLP) logs. In a process with peers, it also serves their calls.
    /// `0` picks a free port.
    pub grpc_listen_port: u16,
    /// TLS of the HTTP port.
    pub http_tls_config: PortTlsConfig,
    /// TLS of the gRPC port. Takes precedence over `cluster_tls` for that port.
    pub grpc_tls_config: PortTlsConfig,
    /// Default empty. Clients need at least this version of TLS: `VersionTLS12` or `VersionTLS13`. Empty means TLS 1.2.
    pub tls_min_version: String,
    /// Default `none`. This setting moves a running cluster to TLS in three rollouts: `accept`, `send`, then `none`.
    /// With `accept`, ports and gossip accept both clear text and encrypted traffic, and this process still sends clear
    /// text. With `send`, they accept both, and it sends encrypted traffic.
    pub tls_transition: TlsTransition,
    /// Default `0`. This port serves `/metrics`, the status pages and the operator endpoints instead of the HTTP port,
    /// with the same TLS settings and users. Both serve `/ready`. With `0`, there is no such port.
    pub admin_listen_port: u16,
    /// Default empty. The admin port listens on this IP address, such as `127.0.0.1`. If empty, the HTTP port's address
    /// is used.
    pub admin_listen_address: String,
    /// Default `0`. On this port, usually `4317`, a distributor accepts only OTLP logs over gRPC. It has the address,
    /// TLS settings and users of the HTTP port. `0` disables it.
    pub otlp_listen_port: u16,
    /// Default empty. Every HTTP route is served below this path, such as `/logs`.
    pub http_path_prefix: String,
    /// Default `2m`. An HTTP/1.1 connection is closed after this long without a request. Set it above the idle timeout
    /// of a load balancer in front, such as `620s` for Google's. `0s` means no timeout.
    pub http_server_idle_timeout: Period,
    /// Default `30s`. At shutdown, running requests get this long to finish.
    pub graceful_shutdown_timeout: Period,
    /// Default `50000`. This limit bounds the cardinality of `/metrics`: at most this many series name a tenant. The
    /// series of further tenants are added up under the name `__other__`. `0` means no limit.
    pub max_tenant_series: u32,
    /// Default `info`. The process logs messages of this level and above: `trace`, `debug`, `info`, `warn` or `error`.
    /// `/log_level` changes it at run time.
    pub log_level: LogLevel,
    /// Default `logfmt`. The process writes its own log as `logfmt` or as `json`.
    pub log_format: LogFormat,
    /// Default `true`. With `false`, the log, the audit log and traces show `<hidden>` for the text of queries, delete
    /// requests and rules, and for the errors that may quote them. Set it in all processes.
    pub log_query_text: bool,
}

impl Default for ServerConfig {
    fn default() -> Self {
        Self {
            http_listen_address: String::new(),
            allowed_hosts: Vec::new(),
            http_listen_port: 3100,
            grpc_listen_address: String::new(),
            grpc_listen_port: 9095,
            http_tls_config: PortTlsConfig::default(),
            grpc_tls_config: PortTlsConfig::default(),
            tls_min_version: String::new(),
            tls_transition: TlsTransition::None,
            admin_listen_port: 0,
            admin_listen_address: String::new(),
            otlp_listen_port: 0,
            http_path_prefix: String::new(),
            http_server_idle_timeout: Period::minutes(2),
            graceful_shutdown_timeout: Period::secs(30),
            max_tenant_series: 50_000,
            log_level: LogLevel::Info,
            log_format: LogFormat::Logfmt,
            log_query_text: true,
        }
    }
}
