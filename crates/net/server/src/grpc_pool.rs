//! Connections to other services: one per address, made when first used and kept.

use std::{collections::HashMap, sync::Arc, time::Duration};

use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tonic::transport::{Channel, Endpoint};

use crate::dialer::Connector;

/// A peer that does not accept a connection within this time counts as down for this call.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// How often an open connection is checked; a peer that was cut off is noticed after this and
/// [`KEEPALIVE_TIMEOUT`] instead of when TCP gives up, many minutes later.
pub(crate) const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(3);

/// How long such a check may take.
pub(crate) const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(5);

/// Bytes of one answer that are on their way before somebody reads them: a part of an ingester's rows without waiting for
/// a window update.
const STREAM_BYTES: u32 = 2 << 20;

/// The same for all answers of a peer together: as much as the protocol allows. What one answer takes would be missing to
/// others, and whoever reads it may be waiting for one of these.
const CONNECTION_BYTES: u32 = i32::MAX as u32;

/// More addresses than the processes of a cluster have in a long time: each restart of a pod may bring another one.
/// Beyond it the pool starts over, since connections come back by themselves.
const PEERS_MAX: usize = 4096;

/// Connections by address (`host:port`). Clones share them.
#[derive(Clone, Default)]
pub struct GrpcPool {
    channels: Arc<Mutex<HashMap<String, Channel>>>,
    tls: Option<Connector>,
}

/// An address that cannot be one.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("'{addr}' is not an address")]
pub struct BadAddress {
    /// The address as it came.
    pub addr: String,
}

impl GrpcPool {
    /// An empty pool of connections without TLS.
    pub fn new() -> Self {
        Self::default()
    }

    pub(crate) fn with_tls(tls: Connector) -> Self {
        Self { tls: Some(tls), ..Self::default() }
    }

    /// The connection to `addr`. Returns at once; connecting happens with the first call and again
    /// after a failure. Must be called inside a tokio runtime.
    ///
    /// # Errors
    /// If `addr` is not of the form `host:port`.
    pub fn get(&self, addr: &str) -> Result<Channel, BadAddress> {
        let mut channels = self.channels.lock();
        if let Some(channel) = channels.get(addr) {
            return Ok(channel.clone());
        }
        let endpoint = Endpoint::from_shared(format!("http://{addr}"));
        let endpoint = endpoint.map_err(|_| BadAddress { addr: addr.to_owned() })?;
        let endpoint = endpoint
            .connect_timeout(CONNECT_TIMEOUT)
            .tcp_nodelay(true)
            .http2_keep_alive_interval(KEEPALIVE_INTERVAL)
            .keep_alive_timeout(KEEPALIVE_TIMEOUT)
            .keep_alive_while_idle(true)
            .initial_stream_window_size(STREAM_BYTES)
            .initial_connection_window_size(CONNECTION_BYTES);
        let channel = match self.tls.clone() {
            // The scheme stays `http`: with `https` tonic would add a TLS of its own, which follows no files.
            Some(tls) => endpoint.connect_with_connector_lazy(tower::service_fn(move |url| {
                let tls = tls.clone();
                async move { tls.connect(&url).await.map(TokioIo::new) }
            })),
            None => endpoint.connect_lazy(),
        };
        if channels.len() >= PEERS_MAX {
            channels.clear();
        }
        channels.insert(addr.to_owned(), channel.clone());
        Ok(channel)
    }
}

#[cfg(test)]
mod tests {
    use super::GrpcPool;

    #[tokio::test]
    async fn one_connection_per_address() {
        let pool = GrpcPool::new();
        for addr in ["127.0.0.1:1", "127.0.0.1:1", "host.example:9095", "[::1]:9095"] {
            pool.get(addr).unwrap();
        }
        assert_eq!(pool.channels.lock().len(), 3);
        assert_eq!(pool.get("no spaces please").unwrap_err().to_string(), "'no spaces please' is not an address");
    }
}
