//! A TCP connection that closes without losing the sender's last messages.
//!
//! When it is idle or its listener stops, only the write side is closed at first. Most senders check for that before
//! they write, and reconnect. The messages that are already in transit are still read.

use std::{io, time::Duration};

use skald_server::SyslogTlsStream;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::{Instant, timeout},
};
use tokio_util::sync::CancellationToken;

/// Time for which a connection is still read at shutdown, if the sender does not close its side.
pub(super) const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Silence after which a closing connection has no more bytes in transit.
const QUIET_TIMEOUT: Duration = Duration::from_millis(500);

/// A socket with or without TLS.
pub(super) enum Stream {
    Plain(TcpStream),
    Tls(SyslogTlsStream),
}

impl Stream {
    async fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Self::Plain(stream) => stream.read(buffer).await,
            Self::Tls(stream) => match stream.read(buffer).await {
                // Many senders close the socket without ending the TLS session first.
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(0),
                read => read,
            },
        }
    }

    async fn close_write_side(&mut self) -> io::Result<()> {
        match self {
            Self::Plain(stream) => stream.shutdown().await,
            // This sends no `close_notify`. Senders would not read it, and a socket that is closed with unread input
            // discards its unsent output.
            Self::Tls(stream) => stream.get_mut().0.shutdown().await,
        }
    }
}

/// A stream with its timeouts.
pub(super) struct Connection<'l> {
    stream: Stream,
    idle_timeout: Duration,
    stop: &'l CancellationToken,
    /// Whether the write side is closed.
    is_closing: bool,
    /// The end of reading, once the listener has stopped.
    deadline: Option<Instant>,
}

impl<'l> Connection<'l> {
    pub(super) fn new(stream: Stream, idle_timeout: Duration, stop: &'l CancellationToken) -> Self {
        Self { stream, idle_timeout, stop, is_closing: false, deadline: None }
    }

    /// Reads bytes, or returns 0 if the sender has finished.
    pub(super) async fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if !self.is_closing {
            // `read` is cancel safe.
            let read = timeout(self.idle_timeout, self.stream.read(buffer));
            if let Some(Ok(read)) = self.stop.run_until_cancelled(read).await {
                return read;
            }
            // This fails only if the connection is reset. The bytes received before that can still be read.
            let _ = self.stream.close_write_side().await;
            self.is_closing = true;
        }
        if self.stop.is_cancelled() {
            self.deadline.get_or_insert_with(|| Instant::now() + CLOSE_TIMEOUT);
        }
        if self.is_past_deadline() {
            return Err(io::ErrorKind::TimedOut.into());
        }
        timeout(QUIET_TIMEOUT, self.stream.read(buffer)).await.unwrap_or(Ok(0))
    }

    /// Returns true if the time for reading at shutdown is over.
    pub(super) fn is_past_deadline(&self) -> bool {
        self.deadline.is_some_and(|deadline| Instant::now() >= deadline)
    }
}
