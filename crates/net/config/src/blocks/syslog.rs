//! `syslog`: listeners for syslog messages.

use std::{
    collections::BTreeMap,
    fmt,
    net::{Ipv4Addr, SocketAddr},
    path::PathBuf,
};

use jiff::tz::TimeZone;
use serde::{Deserialize, Serialize};
use skald_limits::{ByteSize, Period};

/// Listeners for syslog messages.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct SyslogConfig {
    /// Default none. Every distributor receives syslog messages on the ports in this list.
    pub listeners: Vec<SyslogListener>,
}

/// Each entry opens one port for syslog messages.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SyslogListener {
    /// Required. The listener opens this IP address and port, such as `0.0.0.0:1514` or `[::]:1514`.
    pub listen_address: String,
    /// Default `tcp`. The listener receives messages over `tcp` or over `udp`.
    pub listen_protocol: SyslogProtocol,
    /// Default empty. All messages belong to this tenant. It is required if `auth_enabled` is true, and is `fake`
    /// otherwise.
    pub tenant: String,
    /// Default `{job: syslog}`. All messages get these labels. A value for `hostname`, `app_name` or `facility`
    /// replaces the one in the message. An empty value turns that label into structured metadata.
    pub labels: BTreeMap<String, String>,
    /// Default `UTC`. Timestamps without a time zone are read in this one, such as `Europe/Berlin`.
    pub timezone: String,
    /// Default `true`. If true, a message keeps its own timestamp where that is plausible. If false, it always gets the
    /// time of receipt. A timestamp beyond `retention_period` is replaced too, but by a period that was shortened while the
    /// process runs, or is below a day, only after 24 hours. Until then, such a message is hidden.
    pub use_incoming_timestamp: bool,
    /// Default `false`. If true, the syslog header moves from the line to the structured metadata `syslog_header`, so
    /// that parsers such as `json` can read the line.
    pub strip_header: bool,
    /// Default `64KB`. Longer messages are truncated to this size, which must be between `480B` and `1MB`.
    pub max_message_length: ByteSize,
    /// Default `1000`. At most this many TCP connections are open at once, and further ones wait. It cannot be `0`.
    pub max_connections: u32,
    /// Default `1h`. A TCP connection that sends nothing for this long is closed. `0s` means no timeout.
    pub idle_timeout: Period,
    /// Default `false`. If true, a PROXY protocol header (version 1 or 2) at the start of a connection or datagram gives
    /// the sender's address. Every client can send one, so only the load balancer should reach the port.
    pub proxy_protocol: bool,
    /// TLS of a TCP listener.
    pub tls_config: SyslogTlsConfig,
}

impl Default for SyslogListener {
    fn default() -> Self {
        Self {
            listen_address: String::new(),
            listen_protocol: SyslogProtocol::Tcp,
            tenant: String::new(),
            labels: BTreeMap::from([("job".to_owned(), "syslog".to_owned())]),
            timezone: "UTC".to_owned(),
            use_incoming_timestamp: true,
            strip_header: false,
            max_message_length: ByteSize::kib(64),
            max_connections: 1000,
            idle_timeout: Period::hours(1),
            proxy_protocol: false,
            tls_config: SyslogTlsConfig::default(),
        }
    }
}

impl SyslogListener {
    /// The parsed `listen_address`, or `None` if it is invalid. As in Go, an empty host means all interfaces.
    pub fn socket_address(&self) -> Option<SocketAddr> {
        match self.listen_address.split_once(':')? {
            ("", port) => Some((Ipv4Addr::UNSPECIFIED, port.parse().ok()?).into()),
            ("localhost", port) => Some((Ipv4Addr::LOCALHOST, port.parse().ok()?).into()),
            _ => self.listen_address.parse().ok(),
        }
    }

    /// The rules of `timezone`, or `None` if the name is unknown.
    pub fn time_zone(&self) -> Option<TimeZone> {
        TimeZone::get(&self.timezone).ok()
    }
}

/// The transport of a syslog listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SyslogProtocol {
    /// TCP, with or without TLS.
    #[serde(alias = "TCP")]
    Tcp,
    /// UDP.
    #[serde(alias = "UDP")]
    Udp,
}

impl fmt::Display for SyslogProtocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
        })
    }
}

/// TLS of a syslog listener.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SyslogTlsConfig {
    /// Default empty. This PEM file holds the listener's certificate chain. If set, the listener accepts only TLS.
    pub cert_file: PathBuf,
    /// Default empty. This PEM file holds the private key of `cert_file`.
    pub key_file: PathBuf,
    /// Default empty. If set, every client needs a certificate signed by one of the CAs in this PEM file.
    pub ca_file: PathBuf,
}
