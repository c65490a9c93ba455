//! One listening port: accepts connections, serves HTTP/1.1 or HTTP/2 with or without TLS, and shuts down gracefully.
//!
//! The routes of an open port can be replaced ([`Switch`]), so that a process serves `/ready` while its services are
//! still starting.
//!
//! Connections use `TCP_NODELAY`. Without it, a unary call of 100 KB waits for the peer's delayed ACK and takes 14 ms
//! instead of 0.4 ms.

use std::{convert::Infallible, io, net::SocketAddr, sync::Arc, time::Duration};

use arc_swap::ArcSwap;
use axum::{Router, extract::ConnectInfo};
use hyper::body::Incoming;
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::conn::auto,
};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpListener,
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use tower::ServiceExt;

use crate::{
    grpc_pool::{KEEPALIVE_INTERVAL, KEEPALIVE_TIMEOUT},
    handshake::{Admitted, Handshakes},
    head,
    inbound::{Inbound, Rejection},
    linger::Lingering,
};

/// Timeout between two requests, which closes HTTP/1.1 connections abandoned by a proxy. A partly received request has
/// a shorter timeout, see `stall`.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);

/// Limit on concurrent calls per HTTP/2 connection. A peer sends all its calls over one connection.
const HTTP2_STREAMS_MAX: u32 = 1024;

/// Receive window per HTTP/2 stream: enough for a push batch without waiting for window updates.
const HTTP2_STREAM_WINDOW: u32 = 4 << 20;

/// Receive window per HTTP/2 connection.
const HTTP2_CONNECTION_WINDOW: u32 = 16 << 20;

/// Delay before retrying a failed `accept`, as when file descriptors run out.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// The replaceable router of a port. Requests in flight keep the router that they started with.
#[derive(Clone)]
pub(crate) struct Switch(Arc<ArcSwap<Router>>);

impl Switch {
    pub(crate) fn new(router: Router) -> Self {
        Self(Arc::new(ArcSwap::from_pointee(router)))
    }

    pub(crate) fn set(&self, router: Router) {
        self.0.store(Arc::new(router));
    }

    fn current(&self) -> Router {
        Router::clone(&self.0.load())
    }
}

/// An open port.
pub(crate) struct Port {
    pub(crate) addr: SocketAddr,
    /// Stops accepting and lets connections finish their requests.
    stop: CancellationToken,
    /// Drops connections that did not finish in time.
    kill: CancellationToken,
    tasks: TaskTracker,
}

impl Port {
    /// Listens on `addr` and serves the routes in `switch`, over TLS if `tls` is given.
    pub(crate) async fn open(addr: SocketAddr, switch: Switch, tls: Option<Arc<Handshakes>>) -> io::Result<Self> {
        Self::serve(TcpListener::bind(addr).await?, switch, tls)
    }

    /// Apart from [`Port::open`], because an `async fn` is compiled in each crate that awaits it, with all of hyper.
    fn serve(listener: TcpListener, switch: Switch, tls: Option<Arc<Handshakes>>) -> io::Result<Self> {
        let port = Self {
            addr: listener.local_addr()?,
            stop: CancellationToken::new(),
            kill: CancellationToken::new(),
            tasks: TaskTracker::new(),
        };
        port.tasks.spawn(accept(listener, switch, tls, port.stop.clone(), port.kill.clone(), port.tasks.clone()));
        Ok(port)
    }

    /// Stops accepting, waits up to `timeout` for requests in flight, then drops the remaining connections. Returns
    /// whether all requests finished.
    pub(crate) async fn close(&self, timeout: Duration) -> bool {
        self.stop.cancel();
        self.tasks.close();
        if tokio::time::timeout(timeout, self.tasks.wait()).await.is_ok() {
            return true;
        }
        self.kill.cancel();
        self.tasks.wait().await;
        false
    }
}

async fn accept(
    listener: TcpListener,
    switch: Switch,
    tls: Option<Arc<Handshakes>>,
    stop: CancellationToken,
    kill: CancellationToken,
    tasks: TaskTracker,
) {
    loop {
        // An accepted connection is spawned before the next await, so cancellation loses none.
        let accepted = tokio::select! {
            () = stop.cancelled() => return,
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok((stream, peer)) => {
                // This fails only if the connection is already closed.
                let _ = stream.set_nodelay(true);
                let stream = Lingering::new(stream, tasks.clone());
                let (switch, stop, kill) = (switch.clone(), stop.clone(), kill.clone());
                match tls.clone() {
                    Some(tls) => tasks.spawn(tls_connection(tls, stream, peer, switch, stop, kill)),
                    None => tasks.spawn(connection(stream, peer, switch, stop, kill)),
                };
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection");
                tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
            }
        }
    }
}

async fn tls_connection(
    tls: Arc<Handshakes>,
    stream: Lingering,
    peer: SocketAddr,
    switch: Switch,
    stop: CancellationToken,
    kill: CancellationToken,
) {
    // Shutdown need not wait for a handshake, because it carries no request yet.
    match stop.run_until_cancelled(tls.admit(stream, peer)).await.flatten() {
        Some(Admitted::Tls(stream)) => connection(stream, peer, switch, stop, kill).await,
        Some(Admitted::Clear(stream)) => connection(stream, peer, switch, stop, kill).await,
        None => {}
    }
}

async fn connection(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    peer: SocketAddr,
    switch: Switch,
    stop: CancellationToken,
    kill: CancellationToken,
) {
    let rejection = Rejection::default();
    let io = TokioIo::new(Inbound::new(stream, rejection.clone()));
    let service = hyper::service::service_fn(move |mut request: http::Request<Incoming>| {
        request.extensions_mut().insert(ConnectInfo(peer));
        let router = switch.current();
        if let Some(error) = rejection.take() {
            request.extensions_mut().insert(error);
        }
        async move {
            Ok::<_, Infallible>(router.oneshot(request.map(axum::body::Body::new)).await.unwrap_or_else(|e| match e {}))
        }
    });
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder.http1().timer(TokioTimer::new()).header_read_timeout(IDLE_TIMEOUT);
    builder
        .http2()
        .timer(TokioTimer::new())
        // Pings detect a peer whose node has died, so that another peer can take over its work.
        .keep_alive_interval(KEEPALIVE_INTERVAL)
        .keep_alive_timeout(KEEPALIVE_TIMEOUT)
        .max_concurrent_streams(HTTP2_STREAMS_MAX)
        .max_header_list_size(head::NORMALIZED_BYTES_MAX as u32)
        .initial_stream_window_size(HTTP2_STREAM_WINDOW)
        .initial_connection_window_size(HTTP2_CONNECTION_WINDOW);
    let connection = builder.serve_connection_with_upgrades(io, service);
    tokio::pin!(connection);
    let mut stopping = false;
    loop {
        // The connection is pinned outside the loop, so it keeps its state when another branch wins.
        tokio::select! {
            result = connection.as_mut() => {
                // Client disconnects are routine, and failed requests are logged by their handlers.
                if let Err(error) = result {
                    tracing::debug!(%error, "connection ended");
                }
                return;
            }
            () = stop.cancelled(), if !stopping => {
                stopping = true;
                connection.as_mut().graceful_shutdown();
            }
            () = kill.cancelled() => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpStream,
        time::Instant,
    };

    use super::*;

    /// A querier's tasks are reassigned when its connection ends, so a dead one must be dropped.
    #[tokio::test(start_paused = true)]
    async fn an_unresponsive_peer_is_dropped() {
        let port = Port::open("127.0.0.1:0".parse().unwrap(), Switch::new(Router::new()), None).await.unwrap();
        let mut peer = TcpStream::connect(port.addr).await.unwrap();
        let begin = Instant::now();
        // Open HTTP/2 with empty settings, then ignore all pings.
        peer.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0").await.unwrap();
        peer.read_to_end(&mut Vec::new()).await.unwrap();
        let (silent, timeout) = (begin.elapsed(), KEEPALIVE_INTERVAL + KEEPALIVE_TIMEOUT);
        assert!(silent >= KEEPALIVE_INTERVAL && silent <= timeout + Duration::from_secs(1), "dropped after {silent:?}");
    }
}
