//! Key-value stores for the ring: a real etcd, and a mock of Consul's HTTP interface.

mod consul;
mod etcd;

use std::{collections::BTreeMap, net::SocketAddr};

use anyhow::Result;
use async_trait::async_trait;

pub use consul::Consul;
pub use etcd::Etcd;

/// A store's server, as an operator or another program uses it.
#[async_trait]
pub trait KeyValueServer: Send + Sync {
    /// The value of `common.ring.kvstore.store`.
    fn name(&self) -> &'static str;

    /// The address of the client port.
    fn address(&self) -> SocketAddr;

    /// Stops the server abruptly.
    async fn kill(&mut self);

    /// Starts the server again, without its data.
    async fn restart_empty(&mut self) -> Result<()>;

    /// Writes a key.
    async fn put(&self, key: &str, value: &[u8]) -> Result<()>;

    /// All keys with their values.
    async fn entries(&self) -> Result<BTreeMap<String, Vec<u8>>>;
}
