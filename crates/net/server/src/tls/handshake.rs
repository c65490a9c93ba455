//! The TLS handshake of incoming connections. A clear-text client gets a rejection that it can read.
//!
//! A handshake runs in its connection's task, never in the accept loop.

use std::{
    collections::BTreeMap,
    io,
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use prometheus_client::metrics::{counter::Counter, family::Family};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio_rustls::{TlsAcceptor, server::TlsStream};
use tokio_util::sync::CancellationToken;

use crate::peers::TLS_READ_BYTES;

/// Timeout from accepting a connection to completing its handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// Limit on pending handshakes per port. Above it the oldest is dropped, so that stalled clients cannot lock others
/// out.
const HANDSHAKES_MAX: usize = 2048;

/// Minimum interval between warnings per port, since any client can cause failures.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

/// First byte of every TLS connection: the type of a handshake record.
const TLS_HANDSHAKE_RECORD: u8 = 0x16;

const REJECTION: &str = "this port speaks TLS: use https://\n";

/// Failed handshakes by port and reason.
pub(crate) type Failures = Family<[(&'static str, &'static str); 2], Counter>;

/// A connection that may be served.
pub(crate) enum Admitted<S> {
    Tls(Box<TlsStream<BufReader<S>>>),
    Clear(BufReader<S>),
}

/// A port's treatment of clients that do not speak TLS.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ClearText {
    Serve,
    /// Responds with an HTTP error.
    Reject,
    /// Closes the connection, on a port whose protocol has no responses.
    Close,
}

/// The TLS acceptor of one port, with its timeout, limit and metrics.
pub(crate) struct Handshakes {
    /// The port's name in logs and metrics.
    port: &'static str,
    acceptor: TlsAcceptor,
    clear_text: ClearText,
    failures: Failures,
    pending: Pending,
    last_warning: Mutex<Option<Instant>>,
}

impl Handshakes {
    pub(crate) fn new(port: &'static str, acceptor: TlsAcceptor, clear_text: ClearText, failures: Failures) -> Self {
        Self { port, acceptor, clear_text, failures, pending: Pending::default(), last_warning: Mutex::new(None) }
    }

    /// Performs the handshake. Returns `None` if the connection was rejected or closed.
    pub(crate) async fn admit<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        stream: S,
        peer: SocketAddr,
    ) -> Option<Admitted<S>> {
        let entry = self.pending.enter();
        let (reason, error) = tokio::select! {
            outcome = self.handshake(stream) => match outcome {
                Ok(admitted) => return admitted,
                Err(failure) => failure,
            },
            () = tokio::time::sleep(HANDSHAKE_TIMEOUT) => ("timeout", io::ErrorKind::TimedOut.into()),
            () = entry.evicted.cancelled() => ("too_many", io::Error::other("too many handshakes are under way")),
        };
        self.failures.get_or_create(&[("port", self.port), ("reason", reason)]).inc();
        let mut last_warning = self.last_warning.lock();
        if last_warning.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
            *last_warning = Some(Instant::now());
            drop(last_warning);
            tracing::warn!(
                port = self.port, %peer, %error,
                "TLS handshake failed; closing the connection: check the client's TLS settings and certificates"
            );
        }
        None
    }

    async fn handshake<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        stream: S,
    ) -> Result<Option<Admitted<S>>, (&'static str, io::Error)> {
        let mut stream = BufReader::with_capacity(TLS_READ_BYTES, stream);
        // A probe that connects and disconnects is not a failure.
        let Ok(start @ [first, ..]) = stream.fill_buf().await else { return Ok(None) };
        if *first == TLS_HANDSHAKE_RECORD {
            return match self.acceptor.accept(stream).await {
                Ok(stream) => Ok(Some(Admitted::Tls(Box::new(stream)))),
                Err(error) => Err((reason(&error), error)),
            };
        }
        match self.clear_text {
            ClearText::Serve => return Ok(Some(Admitted::Clear(stream))),
            ClearText::Reject => {
                let rejection = if start.starts_with(b"PRI ") { http2_rejection() } else { http1_rejection() };
                // A write error means that the client has disconnected and needs no response.
                let _ = stream.write_all(&rejection).await;
            }
            ClearText::Close => {}
        }
        Err(("clear_text", io::Error::other("the client speaks clear text")))
    }
}

fn reason(error: &io::Error) -> &'static str {
    match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(_) | rustls::Error::NoCertificatesPresented) => "client_certificate",
        Some(rustls::Error::AlertReceived(_)) => "refused_by_client",
        _ => "other",
    }
}

fn http1_rejection() -> Vec<u8> {
    let preamble = "HTTP/1.1 400 Bad Request\r\ncontent-type: text/plain; charset=utf-8\r\nconnection: close";
    format!("{preamble}\r\ncontent-length: {}\r\n\r\n{REJECTION}", REJECTION.len()).into_bytes()
}

/// An empty SETTINGS frame, then a GOAWAY frame with INADEQUATE_SECURITY and the message (RFC 9113, section 6.8).
fn http2_rejection() -> Vec<u8> {
    let settings = [0, 0, 0, 4, 0, 0, 0, 0, 0];
    let go_away = [0, 0, 8 + REJECTION.len() as u8, 7, 0, 0, 0, 0, 0];
    [&settings[..], &go_away, &0_u32.to_be_bytes(), &0xc_u32.to_be_bytes(), REJECTION.as_bytes()].concat()
}

/// Pending handshakes in order of arrival.
#[derive(Clone, Default)]
struct Pending(Arc<Mutex<BTreeMap<u64, CancellationToken>>>);

/// A pending handshake's entry, removed on drop.
struct PendingHandshake {
    pending: Pending,
    number: u64,
    evicted: CancellationToken,
}

impl Pending {
    fn enter(&self) -> PendingHandshake {
        let (mut all, evicted) = (self.0.lock(), CancellationToken::new());
        let number = all.last_key_value().map_or(0, |(last, _)| last + 1);
        all.insert(number, evicted.clone());
        if all.len() > HANDSHAKES_MAX
            && let Some((_, oldest)) = all.pop_first()
        {
            oldest.cancel();
        }
        PendingHandshake { pending: self.clone(), number, evicted }
    }
}

impl Drop for PendingHandshake {
    fn drop(&mut self) {
        let mut all = self.pending.0.lock();
        // After an eviction, the number may have been reused.
        if !self.evicted.is_cancelled() {
            all.remove(&self.number);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_handshake_is_evicted() {
        let pending = Pending::default();
        let entries: Vec<PendingHandshake> = (0..HANDSHAKES_MAX + 2).map(|_| pending.enter()).collect();
        let evicted: Vec<usize> = (0..entries.len()).filter(|&at| entries[at].evicted.is_cancelled()).collect();
        assert_eq!(evicted, [0, 1]);
        drop(entries);
        assert!(pending.0.lock().is_empty());
    }
}
