//! The connections to one server, behind a circuit breaker.
//!
//! A connection serves one request at a time. The server goes down after [`FAILURES_MAX`] consecutive timeouts or one
//! broken connection. Its keys then miss at once, until [`Server::monitor`] reaches it again.

use std::{
    collections::{HashMap, VecDeque},
    io,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicU32, AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use bytes::Bytes;
use parking_lot::Mutex;
use rustls::pki_types::ServerName;
use tokio::{
    net::{TcpStream, ToSocketAddrs},
    sync::{Semaphore, watch},
    time::timeout,
};
use tokio_rustls::TlsConnector;

use super::{
    MemcachedConfig, MemcachedServer,
    connection::{Connection, Item, SetOutcome},
    key,
};
use crate::{
    VALUE_BYTES_MAX,
    counters::Counters,
    health::{FAILURES_MAX, Health, Purpose, reconnect_backoff},
};

/// Maximum number of connections. Memcached's default limit of 1024 then serves 64 processes.
const CONNECTIONS_MAX: usize = 16;

/// Timeout for resolving the name, connecting and receiving a first response.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);

/// Interval between checks of a server that is up. They notice a failure without traffic, and keep connections open.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);

/// Upper bound on the bytes that Memcached adds to the key and the value of an item.
const ITEM_HEADER_BYTES: usize = 64;

pub(super) struct Server {
    pub(super) address: MemcachedServer,
    pub(super) health: Health,
    config: Arc<MemcachedConfig>,
    counters: Arc<Counters>,
    /// The pool, or `None` while down. Only [`Server::monitor`] sets it.
    pool: watch::Sender<Option<Arc<Pool>>>,
}

/// The state of one period in which the server is up.
struct Pool {
    /// The resolved address, so that requests never wait for DNS.
    peer: SocketAddr,
    idle: Mutex<VecDeque<Connection>>,
    permits: Semaphore,
    timeouts: AtomicU32,
    /// Maximum bytes of key and value. It drops when the server rejects an item as too large.
    bytes_max: AtomicUsize,
}

impl Server {
    pub(super) fn new(address: MemcachedServer, config: Arc<MemcachedConfig>, counters: Arc<Counters>) -> Self {
        let health = Health::new(format!("memcached {address}"));
        Self { address, health, config, counters, pool: watch::Sender::new(None) }
    }

    pub(super) fn is_up(&self) -> bool {
        self.pool.borrow().is_some()
    }

    /// Returns whether the server is up, and may store `bytes` of key and value.
    pub(super) fn accepts(&self, bytes: usize) -> bool {
        self.pool.borrow().as_ref().is_some_and(|pool| bytes <= pool.bytes_max.load(Relaxed))
    }

    /// The values of those `keys` that were found in time.
    pub(super) async fn get(&self, keys: &[String]) -> HashMap<String, Bytes> {
        let get = |mut connection: Connection| async move { Ok((connection.get(keys).await?, connection)) };
        self.request(self.config.get_timeout, get).await.unwrap_or_default()
    }

    /// Writes `items`, and returns the number that were stored.
    pub(super) async fn set(&self, items: &[Item]) -> usize {
        let ttl = self.config.ttl;
        let set = |mut connection: Connection| async move { Ok((connection.set(items, ttl).await?, connection)) };
        let outcomes = self.request(self.config.put_timeout, set).await.unwrap_or_default();
        for (item, outcome) in items.iter().zip(&outcomes) {
            match outcome {
                SetOutcome::Stored => self.health.accepted(Purpose::Write),
                SetOutcome::TooLarge => {
                    if let Some(pool) = &*self.pool.borrow() {
                        pool.bytes_max.fetch_min(item.key.len() + item.value.len() - 1, Relaxed);
                    }
                }
                SetOutcome::Rejected(reason) => {
                    self.counters.failed();
                    self.health.rejected(Purpose::Write, reason);
                }
            }
        }
        outcomes.iter().filter(|outcome| **outcome == SetOutcome::Stored).count()
    }

    /// Connects whenever the server is down, and probes it while it is up. It can be cancelled at any point.
    pub(super) async fn monitor(self: Arc<Self>) {
        let mut pool = self.pool.subscribe();
        loop {
            let mut backoff = reconnect_backoff();
            while let Err(error) = within(CONNECT_TIMEOUT, self.open_pool()).await {
                self.counters.connect_failed();
                self.health.connect_failed(&error, false);
                backoff.sleep().await;
            }
            while timeout(PROBE_INTERVAL, pool.wait_for(Option::is_none)).await.is_err() {
                self.get(&[key::PROBE.to_owned()]).await;
            }
            self.health.lost();
        }
    }

    async fn open_pool(&self) -> io::Result<()> {
        let (peer, mut connection) = self.connect((self.address.host.as_str(), self.address.port)).await?;
        connection.get(&[key::PROBE.to_owned()]).await?;
        let bytes_max = self.config.item_bytes_max.min(VALUE_BYTES_MAX).saturating_sub(ITEM_HEADER_BYTES);
        self.pool.send_replace(Some(Arc::new(Pool {
            peer,
            idle: Mutex::new(VecDeque::from([connection])),
            permits: Semaphore::new(CONNECTIONS_MAX),
            timeouts: AtomicU32::new(0),
            bytes_max: AtomicUsize::new(bytes_max),
        })));
        self.health.connected();
        Ok(())
    }

    async fn connect(&self, address: impl ToSocketAddrs) -> io::Result<(SocketAddr, Connection)> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let peer = stream.peer_addr()?;
        let Some(tls) = self.config.tls.clone() else { return Ok((peer, Connection::new(stream))) };
        let name = ServerName::try_from(self.address.host.clone()).map_err(io::Error::other)?;
        Ok((peer, Connection::new(TlsConnector::from(tls).connect(name, stream).await?)))
    }

    /// Runs `exchange`, which returns the connection if it is still usable. Returns `None` if the server is down, busy
    /// or fails. Waiting for a free connection and the exchange may each take `limit`.
    async fn request<T, F>(&self, limit: Duration, exchange: impl FnOnce(Connection) -> F) -> Option<T>
    where
        F: Future<Output = io::Result<(T, Connection)>>,
    {
        let pool = self.pool.borrow().clone()?;
        // A long queue is this process's fault, so it does not count against the server.
        let _permit = timeout(limit, pool.permits.acquire()).await.ok()?.ok()?;
        let idle = pool.idle.lock().pop_front();
        let exchange = async {
            let connection = match idle {
                Some(connection) => connection,
                None => self.connect(pool.peer).await?.1,
            };
            exchange(connection).await
        };
        match within(limit, exchange).await {
            Ok((response, connection)) => {
                pool.timeouts.store(0, Relaxed);
                pool.idle.lock().push_back(connection);
                Some(response)
            }
            Err(error) => {
                self.counters.failed();
                tracing::debug!(server = %self.address, %error, "a request to memcached failed");
                if error.kind() != io::ErrorKind::TimedOut || pool.timeouts.fetch_add(1, Relaxed) + 1 >= FAILURES_MAX {
                    self.close(&pool);
                }
                None
            }
        }
    }

    /// Takes the server down, unless `pool` has been replaced since.
    fn close(&self, pool: &Arc<Pool>) {
        pool.permits.close();
        self.pool.send_if_modified(|current| current.take_if(|current| Arc::ptr_eq(current, pool)).is_some());
    }
}

async fn within<T>(limit: Duration, request: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout(limit, request).await?
}
