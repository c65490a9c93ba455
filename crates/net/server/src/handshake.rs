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
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio_rustls::{TlsAcceptor, server::TlsStream};
use tokio_util::sync::CancellationToken;

use crate::linger::Lingering;

/// Timeout from accepting a connection to completing its handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// Limit on pending handshakes per port. Above it the oldest is dropped, so that stalled clients cannot lock others
/// out.
const HANDSHAKES_MAX: usize = 2048;

/// Size of the socket read buffer. Without it, `rustls` makes a system call for every 4 KB.
pub(crate) const READ_BYTES: usize = 32 << 10;

/// Minimum interval between warnings per port, since any client can cause failures.
const WARNING_PAUSE: Duration = Duration::from_secs(10);

/// First byte of every TLS connection: the type of a handshake record.
const TLS_BEGIN: u8 = 0x16;

const REFUSAL: &str = "this port speaks TLS: use https://\n";

/// Failed handshakes by port and reason.
pub(crate) type Failures = Family<[(&'static str, &'static str); 2], Counter>;

/// A connection that may be served.
pub(crate) enum Admitted {
    Tls(Box<TlsStream<BufReader<Lingering>>>),
    Clear(BufReader<Lingering>),
}

/// The TLS acceptor of one port, with its timeout, limit and metrics.
pub(crate) struct Handshakes {
    /// The port's name in logs and metrics.
    port: &'static str,
    acceptor: TlsAcceptor,
    /// Whether clear-text clients are served too.
    takes_clear_text: bool,
    failures: Failures,
    waiting: Waiting,
    warned: Mutex<Option<Instant>>,
}

impl Handshakes {
    pub(crate) fn new(port: &'static str, acceptor: TlsAcceptor, takes_clear_text: bool, failures: Failures) -> Self {
        Self { port, acceptor, takes_clear_text, failures, waiting: Waiting::default(), warned: Mutex::new(None) }
    }

    /// Performs the handshake. Returns `None` if the connection was rejected or closed.
    pub(crate) async fn admit(&self, stream: Lingering, peer: SocketAddr) -> Option<Admitted> {
        let place = self.waiting.enter();
        let (reason, error) = tokio::select! {
            outcome = self.shake(stream) => match outcome {
                Ok(admitted) => return admitted,
                Err(failure) => failure,
            },
            () = tokio::time::sleep(HANDSHAKE_TIMEOUT) => ("timeout", io::ErrorKind::TimedOut.into()),
            () = place.evicted.cancelled() => ("too_many", io::Error::other("too many handshakes are under way")),
        };
        self.failures.get_or_create(&[("port", self.port), ("reason", reason)]).inc();
        let mut warned = self.warned.lock();
        if warned.is_none_or(|at| at.elapsed() >= WARNING_PAUSE) {
            *warned = Some(Instant::now());
            drop(warned);
            tracing::warn!(port = self.port, %peer, %error, "TLS handshake failed");
        }
        None
    }

    async fn shake(&self, stream: Lingering) -> Result<Option<Admitted>, (&'static str, io::Error)> {
        let mut stream = BufReader::with_capacity(READ_BYTES, stream);
        // A probe that connects and disconnects is not a failure.
        let Ok(begin @ [first, ..]) = stream.fill_buf().await else { return Ok(None) };
        if *first == TLS_BEGIN {
            return match self.acceptor.accept(stream).await {
                Ok(stream) => Ok(Some(Admitted::Tls(Box::new(stream)))),
                Err(error) => Err((reason(&error), error)),
            };
        }
        if self.takes_clear_text {
            return Ok(Some(Admitted::Clear(stream)));
        }
        let refusal = if begin.starts_with(b"PRI ") { http2_refusal() } else { http1_refusal() };
        // A write error means that the client has disconnected and needs no response.
        let _ = stream.write_all(&refusal).await;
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

fn http1_refusal() -> Vec<u8> {
    let head = "HTTP/1.1 400 Bad Request\r\ncontent-type: text/plain; charset=utf-8\r\nconnection: close";
    format!("{head}\r\ncontent-length: {}\r\n\r\n{REFUSAL}", REFUSAL.len()).into_bytes()
}

/// An empty SETTINGS frame, then a GOAWAY frame with INADEQUATE_SECURITY and the message (RFC 9113, section 6.8).
fn http2_refusal() -> Vec<u8> {
    let settings = [0, 0, 0, 4, 0, 0, 0, 0, 0];
    let go_away = [0, 0, 8 + REFUSAL.len() as u8, 7, 0, 0, 0, 0, 0];
    [&settings[..], &go_away, &0_u32.to_be_bytes(), &0xc_u32.to_be_bytes(), REFUSAL.as_bytes()].concat()
}

/// Pending handshakes in order of arrival.
#[derive(Clone, Default)]
struct Waiting(Arc<Mutex<BTreeMap<u64, CancellationToken>>>);

/// A pending handshake's entry, removed on drop.
struct Place {
    waiting: Waiting,
    number: u64,
    evicted: CancellationToken,
}

impl Waiting {
    fn enter(&self) -> Place {
        let (mut all, evicted) = (self.0.lock(), CancellationToken::new());
        let number = all.last_key_value().map_or(0, |(last, _)| last + 1);
        all.insert(number, evicted.clone());
        if all.len() > HANDSHAKES_MAX
            && let Some((_, oldest)) = all.pop_first()
        {
            oldest.cancel();
        }
        Place { waiting: self.clone(), number, evicted }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut all = self.waiting.0.lock();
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
    fn the_oldest_handshake_makes_room() {
        let waiting = Waiting::default();
        let places: Vec<Place> = (0..HANDSHAKES_MAX + 2).map(|_| waiting.enter()).collect();
        let evicted: Vec<usize> = (0..places.len()).filter(|&at| places[at].evicted.is_cancelled()).collect();
        assert_eq!(evicted, [0, 1]);
        drop(places);
        assert!(waiting.0.lock().is_empty());
    }
}
