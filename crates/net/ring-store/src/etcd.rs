//! etcd, through its gRPC interface.
//!
//! The JSON gateway is not used, because it may be disabled and it rejects logins by client certificate.
//!
//! - `messages`: the few messages that are needed.
//! - `session`: the connection and the login to one endpoint.
//! - `client`: retries, with another endpoint or a new token.

mod client;
mod messages;
mod session;

use std::time::Duration;

use async_trait::async_trait;
use tokio::time::timeout;

use self::{
    client::Client,
    messages::{KeyValue, RangeRequest, RangeResponse, TxnRequest, TxnResponse, WatchRequest, WatchResponse},
    session::Dialer,
};
use crate::{
    config::{quiet_max, request_timeout},
    keys,
    store::{Change, Entry, Listing, Revision, Store, StoreError},
};

/// Settings of an [`Etcd`] client.
pub struct EtcdConfig<'a> {
    /// `host:port` or URL of each member, in the order in which they are tried. A URL's scheme is ignored.
    pub endpoints: &'a [String],
    /// User name and password, if etcd requires a login.
    pub login: Option<(&'a str, &'a str)>,
    /// The configured key prefix.
    pub prefix: &'a str,
    /// `None` connects in clear text.
    pub tls: Option<rustls::ClientConfig>,
    /// Interval between heartbeats, from which the timeouts follow.
    pub heartbeat_period: Duration,
}

/// A client of etcd.
pub struct Etcd {
    client: Client,
    namespace: String,
    period: Duration,
}

impl Etcd {
    /// Creates a client without connecting.
    ///
    /// # Errors
    /// If there is no endpoint, or one is malformed.
    pub fn new(config: EtcdConfig<'_>) -> Result<Self, StoreError> {
        let (dialer, period) = (Dialer::new(config.tls, config.login), config.heartbeat_period);
        let client = Client::new(config.endpoints, dialer, request_timeout(period))?;
        Ok(Self { client, namespace: keys::namespace(config.prefix), period })
    }

    fn full_key(&self, key: &str) -> Vec<u8> {
        format!("{}{key}", self.namespace).into_bytes()
    }

    /// The first key of the namespace, and the first key after it.
    fn range(&self) -> (Vec<u8>, Vec<u8>) {
        // `0` follows `/`, with which the namespace ends.
        let end = format!("{}0", &self.namespace[..self.namespace.len() - 1]);
        (self.full_key(""), end.into_bytes())
    }

    fn entry(&self, pair: KeyValue) -> Option<(String, Entry)> {
        let key = str::from_utf8(&pair.key).ok()?.strip_prefix(&self.namespace)?.to_owned();
        Some((key, Entry { revision: Revision(pair.mod_revision), value: pair.value }))
    }

    async fn read(&self, request: RangeRequest) -> Result<Listing, StoreError> {
        let response: RangeResponse = self.client.unary("/etcdserverpb.KV/Range", request).await?;
        let entries = response.kvs.into_iter().filter_map(|pair| self.entry(pair)).collect();
        Ok(Listing { revision: Revision(response.header.unwrap_or_default().revision), entries })
    }

    /// Runs a transaction, and returns its revision unless its condition failed.
    async fn transact(&self, request: TxnRequest) -> Result<Option<Revision>, StoreError> {
        let response: TxnResponse = self.client.unary("/etcdserverpb.KV/Txn", request).await?;
        Ok(response.succeeded.then(|| Revision(response.header.unwrap_or_default().revision)))
    }

    fn changes(&self, response: WatchResponse) -> Vec<Change> {
        let changes = response.events.into_iter().filter_map(|event| {
            let (key, entry) = self.entry(event.kv?)?;
            Some(if event.is_delete { Change::Delete(key, entry.revision) } else { Change::Put(key, entry) })
        });
        changes.collect()
    }
}

#[async_trait]
impl Store for Etcd {
    fn name(&self) -> &'static str {
        "etcd"
    }

    fn endpoint(&self) -> String {
        self.client.endpoint().to_string()
    }

    async fn list(&self) -> Result<Listing, StoreError> {
        let (key, range_end) = self.range();
        self.read(RangeRequest { key, range_end }).await
    }

    async fn watch(&self, since: Listing, report: &(dyn Fn(Vec<Change>) + Sync)) -> Result<(), StoreError> {
        let request = WatchRequest::create(self.range(), since.revision.0 + 1);
        let (endpoint, mut responses) = self.client.watch(request).await?;
        // A silent watch may be on a dead connection. The next listing finds out.
        while let Ok(response) = timeout(quiet_max(self.period), responses.message()).await {
            match response.map_err(|status| endpoint.error(&status))? {
                None => break,
                Some(response) if response.compact_revision > 0 => break,
                Some(response) if response.canceled => {
                    return Err(StoreError::new(format!("{endpoint}: watch cancelled: {}", response.cancel_reason)));
                }
                Some(response) if response.events.is_empty() => {}
                Some(response) => report(self.changes(response)),
            }
        }
        Ok(())
    }

    async fn get(&self, key: &str) -> Result<Option<Entry>, StoreError> {
        Ok(self.read(RangeRequest { key: self.full_key(key), range_end: Vec::new() }).await?.entries.remove(key))
    }

    async fn put(&self, key: &str, value: &[u8], expected: Revision) -> Result<Option<Revision>, StoreError> {
        self.transact(TxnRequest::put(self.full_key(key), value.to_vec(), expected)).await
    }

    async fn delete(&self, key: &str, expected: Revision) -> Result<bool, StoreError> {
        Ok(self.transact(TxnRequest::delete(self.full_key(key), expected)).await?.is_some())
    }
}
