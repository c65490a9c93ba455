//! The read side of a connection. It passes complete, normalized heads to hyper (see `head`) and all other bytes
//! unchanged.
//!
//! A rejected request is replaced by a placeholder request, so that hyper writes its response in the usual way and
//! order. The error is handed to the service through a [`Rejection`].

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
    ApiError, body_timeout,
    framing::Framing,
    head::{self, HEAD_BYTES_MAX},
    stall::StallTimeout,
};

/// The error for the next request on a connection, if that request was rejected.
#[derive(Clone, Default)]
pub struct Rejection(Arc<Mutex<Option<ApiError>>>);

impl Rejection {
    /// Takes the error. The service calls this for each request, and gets `Some` for the placeholder.
    pub fn take(&self) -> Option<ApiError> {
        self.0.lock().take()
    }
}

/// The placeholder for a rejected request. Nothing after it is read.
const PLACEHOLDER: &[u8] = b"GET /refused HTTP/1.1\r\nhost: refused\r\nconnection: close\r\n\r\n";

/// Start of the HTTP/2 connection preface.
const HTTP2: &[u8] = b"PRI * HTTP/2.0\r\n";

/// Size of one read while receiving a head.
const READ_BYTES: usize = 8 << 10;

/// Limit on the bytes of an oversized head that are read and discarded. Responding while the client is still sending
/// may reset the connection and lose the response.
const DROPPED_BYTES_MAX: usize = 64 << 20;

/// A connection whose request heads are normalized as they are read.
pub struct Inbound<S> {
    io: S,
    /// Remainder of the current body. When none is left, a head follows.
    body: Framing,
    /// Unprocessed input: an incomplete head, or bytes past the end of a body.
    input: BytesMut,
    /// Length of the input already searched for the end of the head.
    searched: usize,
    /// Bytes of an oversized head that were discarded.
    dropped: usize,
    /// Processed bytes for hyper to read.
    output: BytesMut,
    /// Stall timeout for heads. Waiting for bodies and between requests is left to hyper.
    timeout: StallTimeout,
    /// Whether at least one head has been received.
    has_request: bool,
    rejected: bool,
    rejection: Rejection,
}

impl<S: AsyncRead + Unpin> Inbound<S> {
    /// Wraps a new connection. It must be read within the runtime, which times stalled heads.
    pub fn new(io: S, rejection: Rejection) -> Self {
        Self {
            io,
            body: Framing::NONE,
            input: BytesMut::new(),
            searched: 0,
            dropped: 0,
            output: BytesMut::new(),
            // No shutdown token: a closing port immediately drops connections that lack a complete head.
            timeout: StallTimeout::new(CancellationToken::new()),
            has_request: false,
            rejected: false,
            rejection,
        }
    }

    /// Processes the buffered part of a head. Returns `false` if more input is needed.
    fn process_head(&mut self) -> bool {
        if self.dropped == 0 {
            // Some clients send an extra line break after a body.
            let blank = self.input.iter().take_while(|byte| matches!(byte, b'\r' | b'\n')).count();
            self.input.advance(blank);
        }
        if self.input.starts_with(HTTP2) {
            self.body = Framing::Rest;
            return true;
        }
        let end = head_end(&self.input, self.searched);
        // Input that does not start like a request may never contain an empty line.
        let is_not_http = self.dropped == 0 && self.input.first().is_some_and(|byte| !byte.is_ascii_alphabetic());
        match end {
            Some(end) if self.dropped > 0 => {
                self.reject(head::url_too_long(self.dropped + end, HEAD_BYTES_MAX));
            }
            Some(end) => {
                let bytes = self.input.split_to(end);
                match head::read(&bytes) {
                    Ok(head) => {
                        self.output = head.rewritten.map_or(bytes, |rewritten| BytesMut::from(&rewritten[..]));
                        self.body = head.body;
                        self.has_request = true;
                        self.timeout.reset();
                    }
                    Err(error) => self.reject(error),
                }
            }
            None if is_not_http => match head::read(&self.input) {
                Ok(_) => return false,
                Err(error) => self.reject(error),
            },
            None if self.dropped > DROPPED_BYTES_MAX => {
                self.reject(head::url_too_long(self.dropped, HEAD_BYTES_MAX));
            }
            None => {
                if self.input.len() > HEAD_BYTES_MAX {
                    self.dropped += self.input.len();
                    self.input = BytesMut::from(&self.input[self.input.len() - END_BYTES_MAX..]);
                    self.dropped -= self.input.len();
                }
                self.searched = self.input.len();
                return false;
            }
        }
        self.searched = 0;
        true
    }

    fn reject(&mut self, error: ApiError) {
        *self.rejection.0.lock() = Some(error);
        self.output = BytesMut::from(PLACEHOLDER);
        self.rejected = true;
    }

    /// Reads more of a head. Returns `false` at the end of the input.
    fn poll_input(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<bool>> {
        let mut buffer = [0; READ_BYTES];
        let mut read = ReadBuf::new(&mut buffer);
        if let Poll::Ready(outcome) = Pin::new(&mut self.io).poll_read(cx, &mut read) {
            outcome?;
            self.timeout.progress(read.filled().len());
            self.input.extend_from_slice(read.filled());
            return Poll::Ready(Ok(!read.filled().is_empty()));
        }
        if self.has_request && self.input.is_empty() {
            return Poll::Pending;
        }
        ready!(self.timeout.poll_expired(cx));
        if self.input.is_empty() {
            return Poll::Ready(Ok(false));
        }
        self.reject(body_timeout::stalled());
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
            if !this.output.is_empty() {
                let len = this.output.len().min(buf.remaining());
                buf.put_slice(&this.output.split_to(len));
                return Poll::Ready(Ok(()));
            }
            if this.rejected {
                // Only the response may close the connection, so do not report the end of input.
                return Poll::Pending;
            }
            if this.body == Framing::NONE {
                if !this.process_head() && !ready!(this.poll_input(cx))? {
                    return Poll::Ready(Ok(()));
                }
            } else if this.input.is_empty() {
                let before = buf.filled().len();
                ready!(Pin::new(&mut this.io).poll_read(cx, buf))?;
                let end = before + this.body.take(&buf.filled()[before..]);
                this.input.extend_from_slice(&buf.filled()[end..]);
                buf.set_filled(end);
                return Poll::Ready(Ok(()));
            } else {
                let len = this.body.take(&this.input);
                this.output = this.input.split_to(len);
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
    async fn read_through(sent: &[u8], piece: usize) -> (String, Option<u16>) {
        let (mut client, server) = tokio::io::duplex(piece);
        let rejection = Rejection::default();
        let mut inbound = Inbound::new(server, rejection.clone());
        let mut read = Vec::new();
        let send = async move {
            // The write may fail, because a rejected client is not read to the end.
            let _ = client.write_all(sent).await;
        };
        let read_all = async {
            // An odd buffer size, to split heads across reads.
            let mut buffer = [0; 37];
            while !read.ends_with(PLACEHOLDER) {
                match inbound.read(&mut buffer).await.unwrap() {
                    0 => break,
                    len => read.extend_from_slice(&buffer[..len]),
                }
            }
            drop(inbound);
        };
        tokio::join!(send, read_all);
        let status = rejection.take().map(|error| error.status().as_u16());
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
            assert_eq!(read_through(before.as_bytes(), piece).await, (after.to_owned(), None), "{piece}");
        }
        let http2 = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\"{";
        assert_eq!(read_through(http2.as_bytes(), 5).await, (http2.to_owned(), None));
    }

    #[tokio::test]
    async fn rejections_end_the_connection() {
        let good = "GET / HTTP/1.1\r\n\r\n";
        let endless = format!("GET /?{}", "x".repeat(HEAD_BYTES_MAX + (1 << 20)));
        for (bad, status) in [
            ("GET / HTTP/3\r\n\r\nGET / HTTP/1.1\r\n\r\n", 400),
            ("\u{16}\u{3}\u{1} and no line end", 400),
            (&format!("{endless} HTTP/1.1\r\n\r\n"), 414),
        ] {
            let (read, rejected) = read_through(format!("{good}{bad}").as_bytes(), 100_000).await;
            let expect = good.to_owned() + std::str::from_utf8(PLACEHOLDER).unwrap();
            assert_eq!((read, rejected), (expect, Some(status)), "{}", &bad[..20]);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_stalled_head_is_rejected() {
        for (sent, expect) in [("", None), ("GET / HT", Some(503))] {
            let (mut client, server) = tokio::io::duplex(100);
            let rejection = Rejection::default();
            let mut inbound = Inbound::new(server, rejection.clone());
            client.write_all(sent.as_bytes()).await.unwrap();
            let mut read = [0; 200];
            let len = inbound.read(&mut read).await.unwrap();
            assert_eq!(&read[..len], if expect.is_some() { PLACEHOLDER } else { b"" });
            assert_eq!(rejection.take().map(|error| error.status().as_u16()), expect);
        }
    }
}
