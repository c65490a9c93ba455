//! The connections to Redis, behind a circuit breaker.
//!
//! While the link is up, requests use one of a few multiplexed connections. It goes down after [`FAILURES_MAX`]
//! consecutive failures or one broken connection. Requests then return `None` at once, and a background task reconnects
//! until a PING succeeds. Only that task connects. A server that rejects requests, for example because it is full,
//! counts as up, since its values can still be read.
//!
//! After a failover, the old primary keeps its connections and rejects writes with `READONLY`. The task then replaces
//! the connections, so that they reach the new primary. The link stays up meanwhile, because the address may name a
//! replica for good.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering};
use std::time::Duration;

use futures::future::join_all;
use skald_runtime::{Backoff, restarting};

use redis::{Cmd, ErrorKind, FromRedisValue, Pipeline, RedisError, RedisResult, RetryMethod, ServerErrorKind};
use tokio::sync::{Notify, watch};
use tokio::task::AbortHandle;

use super::RedisConfig;
use super::connection::Connection;
use super::connector::Connector;
use super::dialer::CONNECT_TIMEOUT;
use crate::counters::Counters;
use crate::health::{FAILURES_MAX, Health, Purpose, reconnect_backoff};

/// Delays between the connections to a replica. The address of a managed service moves within seconds or minutes.
const REPLICA_BACKOFF_MIN: Duration = Duration::from_millis(50);
const REPLICA_BACKOFF_MAX: Duration = Duration::from_secs(10);

pub(super) struct Link {
    /// The connections, or `None` while down. Only the reconnect task sets them.
    state: watch::Sender<Option<Arc<Connections>>>,
    reconnect_task: std::sync::OnceLock<AbortHandle>,
    health: Arc<Health>,
}

struct Connections {
    pool: Vec<Connection>,
    next: AtomicUsize,
    failures: AtomicU32,
    has_written: AtomicBool,
    /// Notified by each `READONLY`.
    read_only: Notify,
}

impl Link {
    /// Starts the task that connects in the background.
    pub(super) fn start(config: &RedisConfig, counters: Arc<Counters>) -> RedisResult<Arc<Link>> {
        let connector = Connector::new(config)?;
        let (state, watched) = watch::channel(None);
        let health = Arc::new(Health::new("redis".to_owned()));
        let link = Arc::new(Link { state, reconnect_task: std::sync::OnceLock::new(), health: Arc::clone(&health) });
        let weak = Arc::downgrade(&link);
        let parts = (connector, counters, health, weak, watched);
        // Cancellation at any await leaves at most an unused connection, which is then closed.
        let reconnect_task =
            tokio::spawn(restarting("redis link", parts, |(connector, counters, health, weak, watched)| {
                Box::pin(async move {
                    let mut backoff = Backoff::new(REPLICA_BACKOFF_MIN, REPLICA_BACKOFF_MAX);
                    loop {
                        let mut next = Some(connect_with_retries(connector, counters, health).await);
                        health.connected();
                        while let Some(connections) = next.map(Arc::new) {
                            let Some(link) = weak.upgrade() else { return };
                            link.state.send_replace(Some(Arc::clone(&connections)));
                            drop(link);
                            next = tokio::select! {
                                _ = watched.wait_for(Option::is_none) => None,
                                new = connections.replace_when_read_only(connector, &mut backoff) => Some(new),
                            };
                        }
                        health.lost();
                    }
                })
            }));
        link.reconnect_task.set(reconnect_task.abort_handle()).expect("it is set only here");
        Ok(link)
    }

    pub(super) fn problem(&self) -> Option<String> {
        self.health.text()
    }

    pub(super) fn is_up(&self) -> bool {
        self.state.borrow().is_some()
    }

    pub(super) async fn wait_up(&self) {
        // Cannot fail, because `self` owns the sender.
        let _ = self.state.subscribe().wait_for(Option::is_some).await;
    }

    /// Runs a read command, for at most `timeout`. Returns `None` while the link is down.
    pub(super) async fn query<T: FromRedisValue>(&self, command: &Cmd, timeout: Duration) -> Option<RedisResult<T>> {
        let connections = self.state.borrow().clone()?;
        let mut connection = connections.pick();
        let result = with_timeout(timeout, command.query_async(&mut connection)).await;
        Some(self.record_outcome(&connections, Purpose::Read, result))
    }

    /// Like `query`, for several writes whose responses are ignored. A single server gets them as one pipeline. A
    /// cluster gets separate commands, since a pipeline cannot span nodes.
    pub(super) async fn execute(&self, commands: Vec<Cmd>, timeout: Duration) -> Option<RedisResult<()>> {
        let connections = self.state.borrow().clone()?;
        let sending = async {
            match connections.pick() {
                Connection::Server { connection: mut server, _driver } => {
                    let mut pipeline = Pipeline::with_capacity(commands.len());
                    commands.into_iter().for_each(|command| _ = pipeline.add_command(command).ignore());
                    pipeline.exec_async(&mut server).await
                }
                Connection::Cluster(cluster) => {
                    let sent = commands.iter().map(async |command| command.exec_async(&mut cluster.clone()).await);
                    join_all(sent).await.into_iter().collect()
                }
            }
        };
        let result = with_timeout(timeout, sending).await;
        Some(self.record_outcome(&connections, Purpose::Write, result))
    }

    fn record_outcome<T>(
        &self,
        connections: &Arc<Connections>,
        purpose: Purpose,
        result: RedisResult<T>,
    ) -> RedisResult<T> {
        match &result {
            Ok(_) => {
                connections.failures.store(0, Ordering::Relaxed);
                connections.has_written.fetch_or(purpose == Purpose::Write, Ordering::Relaxed);
                self.health.accepted(purpose);
            }
            Err(e) if is_rejection(e) || is_read_only(e) => {
                connections.failures.store(0, Ordering::Relaxed);
                self.health.rejected(purpose, e);
                if is_read_only(e) {
                    connections.read_only.notify_one();
                }
            }
            Err(e) => {
                let failures = connections.failures.fetch_add(1, Ordering::Relaxed) + 1;
                if failures >= FAILURES_MAX || e.is_connection_dropped() || e.is_connection_refusal() {
                    // Another request may already have taken the link down, and it may have reconnected since.
                    self.state.send_if_modified(|state| {
                        let ours = state.as_ref().is_some_and(|s| Arc::ptr_eq(s, connections));
                        if ours {
                            *state = None;
                        }
                        ours
                    });
                }
            }
        }
        result
    }
}

/// Whether a healthy server rejected only this request, as a full one rejects writes. Other server errors (loading,
/// slots moved) may be fixed by reconnecting.
fn is_rejection(error: &RedisError) -> bool {
    matches!(error.kind(), ErrorKind::Server(_) | ErrorKind::Extension)
        && matches!(error.retry_method(), RetryMethod::NoRetry)
}

fn is_read_only(error: &RedisError) -> bool {
    error.kind() == ErrorKind::Server(ServerErrorKind::ReadOnly)
}

/// Returns whether the server or the client library reports a wrong or missing login.
fn is_login(error: &RedisError) -> bool {
    error.kind() == ErrorKind::AuthenticationFailed || matches!(error.code(), Some("NOAUTH" | "WRONGPASS"))
}

impl Drop for Link {
    fn drop(&mut self) {
        if let Some(reconnect_task) = self.reconnect_task.get() {
            reconnect_task.abort();
        }
    }
}

impl Connections {
    async fn open(connector: &Connector) -> RedisResult<Self> {
        // This timeout also covers name resolution and requests to sentinels.
        let pool = with_timeout(CONNECT_TIMEOUT * 2, connector.connect()).await?;
        Ok(Self { pool, next: 0.into(), failures: 0.into(), has_written: false.into(), read_only: Notify::new() })
    }

    /// Waits until the server turns out to be a replica, and returns new connections.
    async fn replace_when_read_only(&self, connector: &Connector, backoff: &mut Backoff) -> Self {
        self.read_only.notified().await;
        if self.has_written.load(Ordering::Relaxed) {
            backoff.reset();
        }
        loop {
            backoff.sleep().await;
            if let Ok(connections) = Self::open(connector).await {
                return connections;
            }
        }
    }

    fn pick(&self) -> Connection {
        self.pool[self.next.fetch_add(1, Ordering::Relaxed) % self.pool.len()].clone()
    }
}

async fn with_timeout<T>(timeout: Duration, request: impl Future<Output = RedisResult<T>>) -> RedisResult<T> {
    let elapsed = |_| Err(std::io::Error::from(std::io::ErrorKind::TimedOut).into());
    tokio::time::timeout(timeout, request).await.unwrap_or_else(elapsed)
}

async fn connect_with_retries(connector: &Connector, counters: &Counters, health: &Health) -> Connections {
    let mut backoff = reconnect_backoff();
    loop {
        match Connections::open(connector).await {
            Ok(connections) => return connections,
            Err(e) => {
                counters.connect_failed();
                health.connect_failed(&e, is_login(&e));
            }
        }
        backoff.sleep().await;
    }
}
