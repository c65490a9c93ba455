//! The connections to Redis, behind a circuit breaker.
//!
//! While the link is up, requests use one of a few multiplexed connections. It goes down after [`FAILURES_MAX`]
//! consecutive failures or one broken connection. Requests then return `None` at once, and a background task reconnects
//! until a PING succeeds. Only that task connects. A server that rejects requests, for example because it is full,
//! counts as up, since its values can still be read.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};
use std::time::Duration;

use futures::future::join_all;
use skald_runtime::restarting;

use redis::{Cmd, ErrorKind, FromRedisValue, Pipeline, RedisError, RedisResult, RetryMethod};
use tokio::sync::watch;
use tokio::task::AbortHandle;

use super::RedisConfig;
use super::connection::Connection;
use super::connector::Connector;
use super::dialer::CONNECT_TIMEOUT;
use crate::counters::Counters;
use crate::health::{FAILURES_MAX, Health, Purpose, reconnect_backoff};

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
                    loop {
                        let connections = connect_with_retries(connector, counters, health).await;
                        let Some(link) = weak.upgrade() else { return };
                        health.connected();
                        link.state.send_replace(Some(Arc::new(connections)));
                        drop(link);
                        if watched.wait_for(Option::is_none).await.is_err() {
                            return;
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
                self.health.accepted(purpose);
            }
            Err(e) if is_rejection(e) => {
                connections.failures.store(0, Ordering::Relaxed);
                self.health.rejected(purpose, e);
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
/// demoted, slots moved) may be fixed by reconnecting.
fn is_rejection(error: &RedisError) -> bool {
    matches!(error.kind(), ErrorKind::Server(_) | ErrorKind::Extension)
        && matches!(error.retry_method(), RetryMethod::NoRetry)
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
        // This timeout also covers name resolution and requests to sentinels.
        match with_timeout(CONNECT_TIMEOUT * 2, connector.connect()).await {
            Ok(pool) => return Connections { pool, next: AtomicUsize::new(0), failures: AtomicU32::new(0) },
            Err(e) => {
                counters.connect_failed();
                health.connect_failed(&e, is_login(&e));
            }
        }
        backoff.sleep().await;
    }
}
