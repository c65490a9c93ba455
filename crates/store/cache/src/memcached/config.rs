//! Settings of the Memcached tier.

use std::{fmt, io, sync::Arc, time::Duration};

use futures::future::BoxFuture;

/// Looks up the servers that one configured address stands for.
pub type Discover = Arc<dyn Fn(String) -> BoxFuture<'static, io::Result<Vec<MemcachedServer>>> + Send + Sync>;

/// The address of one server. It also determines the server's share of the keys.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct MemcachedServer {
    /// An IP address, or a name that is resolved again after every failure.
    pub host: String,
    /// The TCP port.
    pub port: u16,
}

impl fmt::Display for MemcachedServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

/// Settings of a [`MemcachedCache`](crate::MemcachedCache).
#[derive(Clone)]
pub struct MemcachedConfig {
    /// Name of the tier in statistics.
    pub tier: &'static str,
    /// The addresses to pass to `discover`.
    pub addresses: Vec<String>,
    /// The lookup of servers.
    pub discover: Discover,
    /// Interval between lookups.
    pub discovery_interval: Duration,
    /// `None` connects in clear text.
    pub tls: Option<Arc<rustls::ClientConfig>>,
    /// Lifetime of an entry, at most 30 days.
    pub ttl: Duration,
    /// Timeout of a read, which then counts as a miss. It should not exceed the bucket's latency.
    pub get_timeout: Duration,
    /// Timeout of a write. Writes run in the background.
    pub put_timeout: Duration,
    /// Maximum size of an item, including its key and Memcached's header. At most 8 MiB are used.
    pub item_bytes_max: usize,
}

impl MemcachedConfig {
    /// The defaults for these addresses.
    pub fn new(addresses: Vec<String>, discover: Discover) -> Self {
        Self {
            tier: "memcached",
            addresses,
            discover,
            discovery_interval: Duration::from_secs(30),
            tls: None,
            ttl: Duration::from_hours(24),
            get_timeout: Duration::from_millis(100),
            put_timeout: Duration::from_millis(500),
            item_bytes_max: 2 << 20,
        }
    }
}
