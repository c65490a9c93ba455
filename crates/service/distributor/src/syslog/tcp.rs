//! Syslog over TCP and TLS.
//!
//! The protocol has no acknowledgements, so a sender treats written bytes as delivered. While the queue is full, a
//! connection therefore stops reading instead of dropping messages.

use std::{io, net::SocketAddr, pin::pin, sync::Arc, time::Duration};

use skald_config::SyslogListener;
use skald_memory::{Owner, Part, Share};
use skald_server::{SyslogAcceptor, TLS_CONNECTION_BYTES};
use skald_syslog::Decoder;
use tokio::{
    net::{TcpListener, TcpSocket, TcpStream},
    sync::{OwnedSemaphorePermit, Semaphore},
    time::{Interval, MissedTickBehavior, interval, sleep, timeout},
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use super::{
    connection::{Connection, Stream},
    listener::{Listener, Source},
    proxy,
    queue::Queue,
};

/// Size of a listener's queue. It is small, because a crash loses its messages, and senders can wait.
pub(super) const QUEUE_BYTES: usize = 4 << 20;

/// Limit on connections that the kernel has established and the listener has not yet accepted.
const BACKLOG: u32 = 1024;

/// Size of a connection's read buffer.
const READ_BYTES: usize = 8 << 10;

/// Memory of a connection: its task, its read buffer, and a decoder with one read after a message of that size.
const CONNECTION_BYTES: usize = 4 * READ_BYTES;

/// Delay before retrying a failed `accept`, as when file descriptors run out.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Time that a handshake may still take at shutdown. The client finishes first, and may already have sent messages.
const HANDSHAKE_GRACE: Duration = Duration::from_secs(1);

/// The first bytes of every TLS connection: a handshake record and the major version.
const TLS_START: [u8; 2] = [0x16, 3];

/// A browser writes its request line at once, so the first read has all of it, or at least a TCP segment of this size.
const SEGMENT_BYTES_MIN: usize = 512;

pub(super) fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    // Connections inherit this. Without an idle timeout, nothing else detects a device that has lost power.
    socket.set_keepalive(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// The permit and the memory to keep one connection open.
struct ConnectionPermit {
    _permit: OwnedSemaphorePermit,
    _memory: Share,
}

/// The state that the connections of a listener share.
pub(super) struct Port {
    listener: Arc<Listener>,
    queue: Queue,
    tls: Option<SyslogAcceptor>,
    /// One permit for each connection that may be opened.
    permits: Arc<Semaphore>,
    idle_timeout: Duration,
    /// Cancelled once the listening socket is closed, so that senders cannot reconnect to it.
    closed: CancellationToken,
}

impl Port {
    pub(super) fn new(
        config: &SyslogListener,
        listener: Arc<Listener>,
        queue: Queue,
        tls: Option<SyslogAcceptor>,
    ) -> Arc<Self> {
        let permits = Arc::new(Semaphore::new(config.max_connections as usize));
        let idle_timeout = if config.idle_timeout.is_zero() { Duration::MAX } else { config.idle_timeout.duration() };
        Arc::new(Self { listener, queue, tls, permits, idle_timeout, closed: CancellationToken::new() })
    }

    /// Accepts connections until `stop` is cancelled.
    pub(super) async fn run(self: Arc<Self>, socket: TcpListener, stop: CancellationToken, tasks: TaskTracker) {
        // `accept` is cancel safe.
        while let Some(accepted) = stop.run_until_cancelled(self.accept(&socket)).await {
            match accepted {
                Ok((stream, peer, permit)) => {
                    tasks.spawn(Arc::clone(&self).serve(stream, peer, Some(permit)));
                }
                Err(error) => {
                    self.listener.warn("accept", &format!("cannot accept a connection: {error}"));
                    sleep(ACCEPT_RETRY_DELAY).await;
                }
            }
        }
        // The connections in the backlog may already have sent messages.
        for (stream, peer) in close(socket) {
            tasks.spawn(Arc::clone(&self).serve(stream, peer, None));
        }
        self.closed.cancel();
    }

    async fn accept(&self, socket: &TcpListener) -> io::Result<(TcpStream, SocketAddr, ConnectionPermit)> {
        if self.permits.available_permits() == 0 {
            self.listener.warn("connection_limit", "max_connections is reached: further connections must wait");
        }
        let permit = Arc::clone(&self.permits).acquire_owned().await.map_err(io::Error::other)?;
        let tls_bytes = if self.tls.is_some() { TLS_CONNECTION_BYTES } else { 0 };
        let memory = self.reserve(Part::Requests, CONNECTION_BYTES + tls_bytes).await;
        let (stream, peer) = socket.accept().await?;
        Ok((stream, peer, ConnectionPermit { _permit: permit, _memory: memory }))
    }

    /// Waits for `bytes` of `part`. Closing a connection instead would lose the messages that its sender has written.
    async fn reserve(&self, part: Part, bytes: usize) -> Share {
        let share = self.listener.pipeline.memory.share_for(part, Owner::named(&self.listener.sender.client));
        if let Err(shortage) = share.hold(bytes as u64) {
            self.listener.warn("memory", &format!("a connection waits for memory: {shortage}"));
            // At shutdown, the remaining messages matter more than the limit.
            self.closed.run_until_cancelled(share.wait_for(bytes as u64)).await;
        }
        share
    }

    async fn serve(self: Arc<Self>, stream: TcpStream, peer: SocketAddr, _permit: Option<ConnectionPermit>) {
        self.listener.metrics.connections.inc();
        let opened = tokio::select! {
            biased;
            opened = self.handshake(stream, peer) => opened,
            () = async { self.closed.cancelled().await; sleep(HANDSHAKE_GRACE).await } => None,
        };
        if let Some((stream, sender)) = opened {
            self.read_messages(Connection::new(stream, self.idle_timeout, &self.closed), sender).await;
        }
        self.listener.metrics.connections.dec();
    }

    /// Reads the PROXY header and starts TLS, as far as the listener has them. Also returns the sender's address.
    async fn handshake(&self, mut stream: TcpStream, mut peer: SocketAddr) -> Option<(Stream, SocketAddr)> {
        if self.listener.proxy_protocol {
            match timeout(self.idle_timeout, proxy::read(&mut stream)).await.ok()? {
                Ok(sender) => peer = sender.unwrap_or(peer),
                // Health checks end like this.
                Err(error) if error.kind() == io::ErrorKind::ConnectionReset => return None,
                Err(error) => {
                    self.listener.warn(
                        "proxy_protocol",
                        &format!("closing the connection of {peer}: cannot read its PROXY header: {error}"),
                    );
                    return None;
                }
            }
        }
        match &self.tls {
            Some(tls) => Some((Stream::Tls(tls.accept(stream, peer).await?), peer)),
            None => Some((Stream::Plain(stream), peer)),
        }
    }

    /// Reads until the sender has finished. Returns `None` if it stops before that.
    async fn read_messages(&self, mut connection: Connection<'_>, peer: SocketAddr) -> Option<()> {
        let listener = &self.listener;
        let mut buffer = vec![0; READ_BYTES];
        let mut read = connection.read(&mut buffer).await;
        if buffer.starts_with(&TLS_START) {
            listener.warn("unexpected_tls", &format!("{peer} uses TLS, but the listener has no tls_config"));
            return None;
        }
        // A page of any site can make its browser send lines here, as an HTTP request.
        if read.as_ref().is_ok_and(|&len| is_http(&buffer[..len])) {
            listener.warn("unexpected_http", &format!("{peer} sends an HTTP request, which is not syslog"));
            return None;
        }
        if proxy::split(&buffer).is_ok() {
            listener.warn("proxy_protocol", &format!("{peer} sends a PROXY header: set the listener's proxy_protocol"));
        }
        let mut reader = Reader::new(self, peer);
        while let Ok(len @ 1..) = read {
            reader.decoder.push(&buffer[..len]);
            reader.queue_messages().await?;
            read = reader.tick_during(connection.read(&mut buffer)).await?;
        }
        if connection.is_past_deadline() {
            listener.warn("unread", &format!("the connection of {peer} was closed before all messages were read"));
        }
        reader.decoder.close(read.is_err());
        reader.queue_messages().await
    }
}

/// Turns the bytes of one connection into queued messages. Its methods return `None` once the queue is closed.
struct Reader<'p> {
    port: &'p Port,
    source: Arc<Source>,
    decoder: Decoder,
    ticks: Interval,
    /// Memory for unfinished messages that are longer than one read.
    long_message: Option<Share>,
}

impl<'p> Reader<'p> {
    fn new(port: &'p Port, peer: SocketAddr) -> Self {
        let mut ticks = interval(Decoder::TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let decoder = Decoder::new(port.listener.message_bytes_max);
        Self { port, source: Source::new(peer), decoder, ticks, long_message: None }
    }

    async fn queue_messages(&mut self) -> Option<()> {
        let Port { listener, queue, .. } = self.port;
        while let Some(raw) = self.decoder.next_message() {
            queue.push(listener.receive(raw, &self.source)).await.then_some(())?;
        }
        if self.decoder.compact(2 * READ_BYTES) <= READ_BYTES {
            self.long_message = None;
        } else if self.long_message.is_none() {
            // With room for two whole messages and a message, connections cannot wait for one another in a circle.
            self.long_message = Some(self.port.reserve(Part::Pushes, 3 * listener.message_bytes_max).await);
        }
        Some(())
    }

    /// Waits for `read`, and meanwhile queues the messages that silence completes.
    async fn tick_during<T>(&mut self, read: impl Future<Output = T>) -> Option<T> {
        let mut read = pin!(read);
        loop {
            tokio::select! {
                // Input that has waited for a full queue is no silence.
                biased;
                outcome = &mut read => return Some(outcome),
                _ = self.ticks.tick(), if self.decoder.needs_ticks() => self.decoder.tick(),
            }
            self.queue_messages().await?;
        }
    }
}

/// Whether the first bytes of a connection are a browser's request line, or the start of a long one.
fn is_http(start: &[u8]) -> bool {
    let mut words = start.splitn(2, |&byte| byte == b' ');
    let has_path = !start.starts_with(b"<") && words.nth(1).is_some_and(|rest| rest.starts_with(b"/"));
    match start.iter().position(|&byte| byte == b'\n') {
        Some(end) => has_path && start[..end].ends_with(b" HTTP/1.1\r"),
        None => has_path && start.len() >= SEGMENT_BYTES_MIN,
    }
}

/// Closes `socket` and returns the connections in its backlog.
fn close(socket: TcpListener) -> Vec<(TcpStream, SocketAddr)> {
    let Ok(socket) = socket.into_std() else { return Vec::new() };
    let register = |(stream, peer): (std::net::TcpStream, _)| {
        stream.set_nonblocking(true).and_then(|()| TcpStream::from_std(stream)).ok().map(|stream| (stream, peer))
    };
    (0..=BACKLOG).map_while(|_| socket.accept().ok()).filter_map(register).collect()
}

#[cfg(test)]
mod tests {
    use super::is_http;

    #[test]
    fn a_request_is_told_from_a_message_about_one() {
        for (start, expect) in [
            ("POST / HTTP/1.1\r\nHost: logs\r\n\r\n<13>text\n", true),
            (&format!("ANY /{}", "long".repeat(200)), true),
            ("cp /a /b", false),
            ("GET /cart HTTP/1.1 200 12ms\n", false),
            ("<13>GET / HTTP/1.1\r\n", false),
            ("", false),
        ] {
            assert_eq!(is_http(start.as_bytes()), expect, "{start}");
        }
    }
}
