//! The read side of a connection. It passes complete, normalized heads to hyper (see `head`) and all other bytes
//! unchanged.
//!
//! A rejected request is replaced by a placeholder request, so that hyper writes its response in the usual way and
//! order. The error is handed to the service through a [`Refusal`].

use std::{
    io::{self, IoSlice},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use bytes::{Buf, BytesMut};
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_util::sync::CancellationToken;

use crate::{
    ApiError, arrival,
    framing::Framing,
    head::{self, HEAD_BYTES_MAX},
    patience::Patience,
};

/// The error for the next request on a connection, if that request was rejected.
pub(crate) type Refusal = Arc<Mutex<Option<ApiError>>>;

/// The placeholder for a rejected request. Nothing after it is read.
const REFUSED: &[u8] = b"GET /refused HTTP/1.1\r\nhost: refused\r\nconnection: close\r\n\r\n";

/// Start of the HTTP/2 connection preface.
const HTTP2: &[u8] = b"PRI * HTTP/2.0\r\n";

/// Size of one read while receiving a head.
const READ_BYTES: usize = 8 << 10;

/// Limit on the bytes of an oversized head that are read and discarded. Responding while the client is still sending
/// may reset the connection and lose the response.
const DROPPED_BYTES_MAX: usize = 64 << 20;

/// A connection whose request heads are normalized as they are read.
pub(crate) struct Inbound<S> {
    io: S,
    /// Remainder of the current body. When none is left, a head follows.
    body: Framing,
    /// Unprocessed input: an incomplete head, or bytes past the end of a body.
    arrived: BytesMut,
    /// Length of the input already searched for the end of the head.
    searched: usize,
    /// Bytes of an oversized head that were discarded.
    dropped: usize,
    /// Processed bytes for hyper to read.
    sorted: BytesMut,
    /// Stall timeout for heads. Waiting for bodies and between requests is left to hyper.
    patience: Patience,
    /// Whether at least one head has been received.
    begun: bool,
    refused: bool,
    refusal: Refusal,
}

impl<S: AsyncRead + Unpin> Inbound<S> {
    pub(crate) fn new(io: S, refusal: Refusal) -> Self {
        Self {
            io,
            body: Framing::NONE,
            arrived: BytesMut::new(),
            searched: 0,
            dropped: 0,
            sorted: BytesMut::new(),
            // No shutdown token: a closing port immediately drops connections that lack a complete head.
            patience: Patience::new(CancellationToken::new()),
            begun: false,
            refused: false,
            refusal,
        }
    }

    /// Processes the buffered part of a head. Returns `false` if more input is needed.
    fn sort_head(&mut self) -> bool {
        if self.dropped == 0 {
            // Some clients send an extra line break after a body.
            let blank = self.arrived.iter().take_while(|byte| matches!(byte, b'\r' | b'\n')).count();
            self.arrived.advance(blank);
        }
        if self.arrived.starts_with(HTTP2) {
            self.body = Framing::Rest;
            return true;
        }
        let end = head_end(&self.arrived, self.searched);
        // Input that does not start like a request may never contain an empty line.
        let foreign = self.dropped == 0 && self.arrived.first().is_some_and(|byte| !byte.is_ascii_alphabetic());
        match end {
            Some(end) if self.dropped > 0 => {
                self.refuse(head::url_too_long(self.dropped + end, HEAD_BYTES_MAX));
            }
            Some(end) => {
                let bytes = self.arrived.split_to(end);
                match head::read(&bytes) {
                    Ok(head) => {
                        self.sorted = head.rewritten.map_or(bytes, |rewritten| BytesMut::from(&rewritten[..]));
                        self.body = head.body;
                        self.begun = true;
                        self.patience.renew();
                    }
                    Err(error) => self.refuse(error),
                }
            }
            None if foreign => match head::read(&self.arrived) {
                Ok(_) => return false,
                Err(error) => self.refuse(error),
            },
            None if self.dropped > DROPPED_BYTES_MAX => {
                self.refuse(head::url_too_long(self.dropped, HEAD_BYTES_MAX));
            }
            None => {
                if self.arrived.len() > HEAD_BYTES_MAX {
                    self.dropped += self.arrived.len();
                    self.arrived = BytesMut::from(&self.arrived[self.arrived.len() - END_BYTES_MAX..]);
                    self.dropped -= self.arrived.len();
                }
                self.searched = self.arrived.len();
                return false;
            }
        }
        self.searched = 0;
        true
    }

    fn refuse(&mut self, error: ApiError) {
        *self.refusal.lock() = Some(error);
        self.sorted = BytesMut::from(REFUSED);
        self.refused = true;
    }

    /// Reads more of a head. Returns `false` at the end of the input.
    fn poll_arrival(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<bool>> {
        let mut room = [0; READ_BYTES];
        let mut read = ReadBuf::new(&mut room);
        if let Poll::Ready(outcome) = Pin::new(&mut self.io).poll_read(cx, &mut read) {
            outcome?;
            self.patience.progress(read.filled().len());
            self.arrived.extend_from_slice(read.filled());
            return Poll::Ready(Ok(!read.filled().is_empty()));
        }
        if self.begun && self.arrived.is_empty() {
            return Poll::Pending;
        }
        ready!(self.patience.poll_end(cx));
        if self.arrived.is_empty() {
            return Poll::Ready(Ok(false));
        }
        self.refuse(arrival::stalled());
        Poll::Ready(Ok(true))
    }
}

/// Length of the longest byte sequence that ends a head.
const END_BYTES_MAX: usize = b"\n\r\n".len();

/// The offset after the first empty line in `bytes`. The first `searched` bytes are known to contain none.
fn head_end(bytes: &[u8], searched: usize) -> Option<usize> {
    let from = searched.saturating_sub(END_BYTES_MAX);
    let mut line_ends =
        bytes[from..].iter().enumerate().filter(|(_, byte)| **byte == b'\n').map(|(at, _)| from + at + 1);
    line_ends.find_map(|at| match &bytes[at..] {
        [b'\n', ..] => Some(at + 1),
        [b'\r', b'\n', ..] => Some(at + 2),
        _ => None,
    })
}

impl<S: AsyncRead + Unpin> AsyncRead for Inbound<S> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        loop {
            if !this.sorted.is_empty() {
                let some = this.sorted.len().min(buf.remaining());
                buf.put_slice(&this.sorted.split_to(some));
                return Poll::Ready(Ok(()));
            }
            if this.refused {
                // Only the response may close the connection, so do not report the end of input.
                return Poll::Pending;
            }
            if this.body == Framing::NONE {
                if !this.sort_head() && !ready!(this.poll_arrival(cx))? {
                    return Poll::Ready(Ok(()));
                }
            } else if this.arrived.is_empty() {
                let before = buf.filled().len();
                ready!(Pin::new(&mut this.io).poll_read(cx, buf))?;
                let end = before + this.body.take(&buf.filled()[before..]);
                this.arrived.extend_from_slice(&buf.filled()[end..]);
                buf.set_filled(end);
                return Poll::Ready(Ok(()));
            } else {
                let some = this.body.take(&this.arrived);
                this.sorted = this.arrived.split_to(some);
            }
        }
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Inbound<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    /// Sends `sent` in pieces of `piece` bytes. Returns the bytes that hyper would read and the rejection's status.
    async fn sorted(sent: &[u8], piece: usize) -> (String, Option<u16>) {
        let (mut client, server) = tokio::io::duplex(piece);
        let refusal = Refusal::default();
        let mut inbound = Inbound::new(server, refusal.clone());
        let mut read = Vec::new();
        let send = async move {
            // The write may fail, because a rejected client is not read to the end.
            let _ = client.write_all(sent).await;
        };
        let read_all = async {
            // An odd buffer size, to split heads across reads.
            let mut room = [0; 37];
            while !read.ends_with(REFUSED) {
                match inbound.read(&mut room).await.unwrap() {
                    0 => break,
                    some => read.extend_from_slice(&room[..some]),
                }
            }
            drop(inbound);
        };
        tokio::join!(send, read_all);
        let status = refusal.lock().take().map(|error| error.status().as_u16());
        (String::from_utf8(read).unwrap(), status)
    }

    #[tokio::test]
    async fn requests_follow_one_another() {
        let before = "\r\nPOST /a?\"x\" HTTP/1.1\r\ncontent-length: 9\r\n\r\nGET \"\r\n\r\n\r\n\
                      POST //b HTTP/1.1\r\ntransfer-encoding: chunked\r\n\r\n3\r\n//\"\r\n0\r\n\r\n\
                      GET /{c} HTTP/1.1\n\nGET /d HTTP/1.1\r\nupgrade: websocket\r\n\r\n\"any{thing\"\r\n\r\n";
        let after = "POST /a?%22x%22 HTTP/1.1\r\ncontent-length: 9\r\n\r\nGET \"\r\n\r\n\
                     POST /b HTTP/1.1\r\ntransfer-encoding: chunked\r\n\r\n3\r\n//\"\r\n0\r\n\r\n\
                     GET /%7Bc%7D HTTP/1.1\r\n\nGET /d HTTP/1.1\r\nupgrade: websocket\r\n\r\n\"any{thing\"\r\n\r\n";
        for piece in [1, 2, 7, 64, 10_000] {
            assert_eq!(sorted(before.as_bytes(), piece).await, (after.to_owned(), None), "{piece}");
        }
        let http2 = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\"{";
        assert_eq!(sorted(http2.as_bytes(), 5).await, (http2.to_owned(), None));
    }

    #[tokio::test]
    async fn refusals_end_the_connection() {
        let good = "GET / HTTP/1.1\r\n\r\n";
        let endless = format!("GET /?{}", "x".repeat(HEAD_BYTES_MAX + (1 << 20)));
        for (bad, status) in [
            ("GET / HTTP/3\r\n\r\nGET / HTTP/1.1\r\n\r\n", 400),
            ("\u{16}\u{3}\u{1} and no line end", 400),
            (&format!("{endless} HTTP/1.1\r\n\r\n"), 414),
        ] {
            let (read, refused) = sorted(format!("{good}{bad}").as_bytes(), 100_000).await;
            let expect = good.to_owned() + std::str::from_utf8(REFUSED).unwrap();
            assert_eq!((read, refused), (expect, Some(status)), "{}", &bad[..20]);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn who_sends_half_a_head_is_told() {
        for (sent, expect) in [("", None), ("GET / HT", Some(503))] {
            let (mut client, server) = tokio::io::duplex(100);
            let refusal = Refusal::default();
            let mut inbound = Inbound::new(server, refusal.clone());
            client.write_all(sent.as_bytes()).await.unwrap();
            let mut read = [0; 200];
            let some = inbound.read(&mut read).await.unwrap();
            assert_eq!(&read[..some], if expect.is_some() { REFUSED } else { b"" });
            assert_eq!(refusal.lock().take().map(|error| error.status().as_u16()), expect);
        }
    }
}
