//! Lingering close: the last bytes written reach the client even if it is still sending.
//!
//! Closing a socket with unread input resets the connection, which discards data that the client has not read yet.
//! That could be the response to a body rejected midway, or the last lines of a live tail whose client replies to
//! pings. So only the write side is closed at first, and further input is read and discarded for a short time.

use std::{
    io::{self, ErrorKind, IoSlice},
    net,
    os::fd::AsFd,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use tokio::{
    io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf},
    net::TcpStream,
    runtime::Handle,
    sync::{OwnedSemaphorePermit, Semaphore},
    time::timeout,
};
use tokio_util::task::TaskTracker;

/// Timeout for the client to close its side.
const LINGER_TIMEOUT: Duration = Duration::from_secs(1);

/// Limit on the connections of a port that linger at once. Further ones close immediately.
const LINGERING_MAX: usize = 128;

/// Runs the lingering closes of one port.
#[derive(Clone)]
pub(crate) struct Closer {
    tasks: TaskTracker,
    permits: Arc<Semaphore>,
}

impl Closer {
    pub(crate) fn new(tasks: TaskTracker) -> Self {
        Self { tasks, permits: Arc::new(Semaphore::new(LINGERING_MAX)) }
    }
}

/// A connection that closes gracefully on drop.
pub(crate) struct Lingering {
    stream: TcpStream,
    closer: Closer,
}

impl Lingering {
    pub(crate) fn new(stream: TcpStream, closer: Closer) -> Self {
        Self { stream, closer }
    }
}

impl Drop for Lingering {
    fn drop(&mut self) {
        let is_open = match self.stream.try_read(&mut [0]) {
            Ok(read) => read > 0,
            Err(error) => error.kind() == ErrorKind::WouldBlock,
        };
        // Without a runtime, the process is exiting.
        let Some(runtime) = Handle::try_current().ok() else { return };
        if !is_open {
            return;
        }
        let Ok(permit) = Arc::clone(&self.closer.permits).try_acquire_owned() else { return };
        // `drop` cannot move the stream out, so a duplicate descriptor keeps the socket open.
        let socket = self.stream.as_fd().try_clone_to_owned().map(net::TcpStream::from);
        if let Ok(stream) = socket.and_then(TcpStream::from_std) {
            self.closer.tasks.spawn_on(linger(stream, permit), &runtime);
        }
    }
}

async fn linger(mut stream: TcpStream, _permit: OwnedSemaphorePermit) {
    if stream.shutdown().await.is_ok() {
        let _ = timeout(LINGER_TIMEOUT, tokio::io::copy(&mut stream, &mut tokio::io::sink())).await;
    }
}

impl AsyncRead for Lingering {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for Lingering {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use tokio::{io::AsyncReadExt, net::TcpListener};

    use super::*;

    #[tokio::test]
    async fn the_last_bytes_reach_a_client_that_is_still_sending() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (stream, _) = listener.accept().await.unwrap();
        let tasks = TaskTracker::new();
        let mut server = Lingering::new(stream, Closer::new(tasks.clone()));
        client.write_all(b"a question").await.unwrap();
        server.stream.readable().await.unwrap();
        server.write_all(b"the last word").await.unwrap();
        drop(server);
        // Input that arrives after the drop must not reset the connection either.
        client.write_all(b"another question").await.unwrap();
        let mut received = String::new();
        client.read_to_string(&mut received).await.unwrap();
        assert_eq!(received, "the last word");

        tasks.close();
        drop(client);
        tasks.wait().await;
    }
}
