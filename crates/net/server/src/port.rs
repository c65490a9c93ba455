//! One listening port: accepts connections, serves HTTP/1.1 or HTTP/2 with or without TLS, and shuts down gracefully.
//!
//! 1. `connections` reserves a connection's memory, and evicts others at the limit. `cost` estimates that of a request.
//! 2. `inbound` reads requests before hyper does. It normalizes each `preamble`, finds the end of each body by its `framing`,
//!    and times out clients that `stall`. [`Inbound`] is public so that a fuzz target can compare it with hyper.
//! 3. hyper passes each request to the routes. These can be replaced ([`SharedRouter`]), so that a process serves `/ready` while
//!    its services are still starting.
//! 4. `linger` closes the connection without losing the last response.
//!
//! Connections use `TCP_NODELAY`. Without it, a unary call of 100 KB waits for the peer's delayed ACK and takes 14 ms
//! instead of 0.4 ms.

mod connections;
mod cost;
mod framing;
mod inbound;
mod linger;
mod preamble;
mod stall;

use std::{convert::Infallible, io, net::SocketAddr, sync::Arc, time::Duration};

use arc_swap::ArcSwap;
use axum::{Router, body::Body, extract::ConnectInfo, response::IntoResponse};
use futures::FutureExt;
use http::{Request, Response, header};
use hyper::body::Incoming;
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::conn::auto,
};
use skald_runtime::essential;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpListener,
    task::unconstrained,
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use tower::ServiceExt;

pub use self::{
    connections::TLS_CONNECTION_BYTES,
    inbound::{Inbound, Rejection},
};
use self::{
    connections::{CONNECTION_BYTES, RequestBody, response_body},
    cost::preamble_bytes,
    linger::{Closer, Lingering},
};
pub(crate) use self::{
    connections::{Connection, Connections},
    cost::{Cost, Messages},
    preamble::{LONG_URL, URL_BYTES_MAX, url_too_long},
    stall::{StallTimeout, stalled},
};
use crate::{
    peers::{KEEPALIVE_INTERVAL, KEEPALIVE_TIMEOUT},
    tls::{Admitted, Handshakes},
};

/// Limit on concurrent calls per HTTP/2 connection. A peer sends all its calls over one connection.
const HTTP2_STREAMS_MAX: u32 = 1024;

/// Number of HTTP/2 streams that can use their whole receive window at once.
const HTTP2_FULL_STREAMS: u32 = 4;

/// Largest HTTP/2 frame of a request. Each frame costs the client a write, and most compressed pushes fit into this
/// one.
const HTTP2_FRAME_BYTES: u32 = 64 << 10;

/// Memory of the encoder of a response that is compressed while the client reads it.
const ENCODER_BYTES: usize = 384 << 10;

/// Delay before retrying a failed `accept`, as when file descriptors run out.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// The replaceable router of a port. Requests in flight keep the router that they started with.
#[derive(Clone)]
pub(crate) struct SharedRouter(Arc<ArcSwap<Router>>);

impl SharedRouter {
    pub(crate) fn new(router: Router) -> Self {
        Self(Arc::new(ArcSwap::from_pointee(finished(router))))
    }

    pub(crate) fn set(&self, router: Router) {
        self.0.store(Arc::new(finished(router)));
    }

    fn current(&self) -> Router {
        Router::clone(&self.0.load())
    }
}

/// Wraps all handlers in their middleware now. axum would otherwise do that for each request.
fn finished(router: Router) -> Router {
    router.with_state(())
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
    /// Listens on `addr` and serves `routes`, over TLS if `tls` is given.
    pub(crate) async fn open(
        addr: SocketAddr,
        routes: SharedRouter,
        tls: Option<Arc<Handshakes>>,
        connections: Connections,
        idle_timeout: Option<Duration>,
    ) -> io::Result<Self> {
        Self::serve(TcpListener::bind(addr).await?, routes, tls, connections, idle_timeout)
    }

    /// Apart from [`Port::open`], because an `async fn` is compiled in each crate that awaits it, with all of hyper.
    fn serve(
        listener: TcpListener,
        routes: SharedRouter,
        tls: Option<Arc<Handshakes>>,
        connections: Connections,
        idle_timeout: Option<Duration>,
    ) -> io::Result<Self> {
        let port = Self {
            addr: listener.local_addr()?,
            stop: CancellationToken::new(),
            kill: CancellationToken::new(),
            tasks: TaskTracker::new(),
        };
        let serving = Serving { routes, stop: port.stop.clone(), kill: port.kill.clone(), idle_timeout };
        port.tasks.spawn(essential("listener", accept(listener, serving, tls, connections, port.tasks.clone())));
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

/// The routes and the shutdown signals that a port shares with its connections.
#[derive(Clone)]
struct Serving {
    routes: SharedRouter,
    stop: CancellationToken,
    kill: CancellationToken,
    /// Timeout between two HTTP/1.1 requests. A partly received request has a shorter one, see `stall`.
    idle_timeout: Option<Duration>,
}

async fn accept(
    listener: TcpListener,
    serving: Serving,
    tls: Option<Arc<Handshakes>>,
    connections: Connections,
    tasks: TaskTracker,
) {
    let closer = Closer::new(tasks.clone());
    let idle_bytes = CONNECTION_BYTES + if tls.is_some() { TLS_CONNECTION_BYTES } else { 0 };
    // An accepted connection is spawned before the next await, so cancellation loses none.
    while let Some(accepted) = serving.stop.run_until_cancelled(listener.accept()).await {
        match accepted {
            Ok((stream, peer)) => {
                // This fails only if the connection is already closed.
                let _ = stream.set_nodelay(true);
                let stream = Lingering::new(stream, closer.clone());
                let account = connections.open(idle_bytes);
                match tls.clone() {
                    Some(tls) => tasks.spawn(tls_connection(tls, stream, peer, account, serving.clone())),
                    None => tasks.spawn(connection(stream, peer, account, serving.clone())),
                };
            }
            Err(error) => {
                tracing::warn!(
                    %error,
                    "cannot accept a connection; retrying: if there are too many open files, raise ulimit -n"
                );
                tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
            }
        }
    }
}

async fn tls_connection(
    tls: Arc<Handshakes>,
    stream: Lingering,
    peer: SocketAddr,
    account: Connection,
    serving: Serving,
) {
    let admitted = tokio::select! {
        admitted = tls.admit(stream, peer) => admitted,
        // Shutdown need not wait for a handshake, because it carries no request yet.
        () = serving.stop.cancelled() => None,
        () = account.evicted() => None,
    };
    match admitted {
        Some(Admitted::Tls(stream)) => connection(stream, peer, account, serving).await,
        Some(Admitted::Clear(stream)) => connection(stream, peer, account, serving).await,
        None => {}
    }
}

/// Answers `request`, or refuses it when its connection is evicted. The request counts from this call on.
fn respond(
    router: Router,
    mut request: Request<Incoming>,
    account: Connection,
) -> impl Future<Output = Result<Response<impl http_body::Body<Data = bytes::Bytes, Error = axum::Error>>, Infallible>> + Send
{
    let mut open = account.begin_request(preamble_bytes(request.uri(), request.headers()));
    request.extensions_mut().insert(account.clone());
    let request = request.map(|body| Body::new(RequestBody::new(body, account.clone())));
    async move {
        let response = tokio::select! {
            biased;
            () = account.evicted() => ([(header::CONNECTION, "close")], account.refusal()).into_response(),
            response = router.oneshot(request) => response?,
        };
        let has_length = http_body::Body::size_hint(response.body()).exact().is_some();
        if !has_length && response.headers().contains_key(header::CONTENT_ENCODING) {
            open.grow(ENCODER_BYTES);
        }
        Ok(response.map(|body| response_body(body, open)))
    }
}

async fn connection(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    peer: SocketAddr,
    account: Connection,
    serving: Serving,
) {
    let Serving { routes, stop, kill, idle_timeout } = serving;
    let rejection = Rejection::default();
    let io = TokioIo::new(Inbound::within(stream, rejection.clone(), account.clone()));
    let for_requests = account.clone();
    let service = hyper::service::service_fn(move |mut request: Request<Incoming>| {
        request.extensions_mut().insert(ConnectInfo(peer));
        if let Some(error) = rejection.take() {
            request.extensions_mut().insert(error);
        }
        respond(routes.current(), request, for_requests.clone())
    });
    let window = account.window_bytes() as u32;
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder.http1().timer(TokioTimer::new()).header_read_timeout(idle_timeout);
    builder
        .http2()
        .timer(TokioTimer::new())
        // Pings detect a peer whose node has died, so that another peer can take over its work.
        .keep_alive_interval(KEEPALIVE_INTERVAL)
        .keep_alive_timeout(KEEPALIVE_TIMEOUT)
        .max_concurrent_streams(HTTP2_STREAMS_MAX)
        .max_frame_size(HTTP2_FRAME_BYTES)
        .max_header_list_size(preamble::NORMALIZED_BYTES_MAX as u32)
        .initial_stream_window_size(window / HTTP2_FULL_STREAMS)
        .initial_connection_window_size(window);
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
            () = account.evicted() => {
                // One more poll writes the refusal, if the client is reading.
                let _ = unconstrained(connection.as_mut()).now_or_never();
                return;
            }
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

    #[tokio::test]
    async fn an_idle_connection_is_closed_after_the_configured_time() {
        let idle = Duration::from_millis(300);
        let address = "127.0.0.1:0".parse().unwrap();
        let port = Port::open(address, SharedRouter::new(Router::new()), None, Connections::unlimited(), Some(idle))
            .await
            .unwrap();
        let mut peer = TcpStream::connect(port.addr).await.unwrap();
        let begin = Instant::now();
        peer.write_all(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n").await.unwrap();
        peer.read_to_end(&mut Vec::new()).await.unwrap();
        assert!((idle..Duration::from_secs(60)).contains(&begin.elapsed()), "closed after {:?}", begin.elapsed());
    }

    /// A querier's tasks are reassigned when its connection ends, so a dead one must be dropped.
    #[tokio::test(start_paused = true)]
    async fn an_unresponsive_peer_is_dropped() {
        let port = Port::open(
            "127.0.0.1:0".parse().unwrap(),
            SharedRouter::new(Router::new()),
            None,
            Connections::unlimited(),
            None,
        )
        .await
        .unwrap();
        let mut peer = TcpStream::connect(port.addr).await.unwrap();
        let begin = Instant::now();
        // Open HTTP/2 with empty settings, then ignore all pings.
        peer.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0").await.unwrap();
        peer.read_to_end(&mut Vec::new()).await.unwrap();
        let (silent, timeout) = (begin.elapsed(), KEEPALIVE_INTERVAL + KEEPALIVE_TIMEOUT);
        assert!(silent >= KEEPALIVE_INTERVAL && silent <= timeout + Duration::from_secs(1), "dropped after {silent:?}");
    }
}
