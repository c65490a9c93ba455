//! A relay in front of the bucket that delays, limits and counts its requests.
//!
//! A client sends a request only after the last response on its connection, so the relay need not parse them: a request
//! begins with the first bytes that follow a response.

use std::{
    net::{Ipv4Addr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use anyhow::Result;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::{Notify, watch},
    task::JoinSet,
};

use super::limits::{Limits, Usage};

const BUFFER_BYTES: usize = 128 << 10;
/// Connections take turns on a slow link with this many bytes.
const TURN_BYTES: usize = 8 << 10;
const SLOW_DOWN: &[u8] = b"HTTP/1.1 503 Slow Down\r\ncontent-length: 36\r\n\r\n<Error><Code>SlowDown</Code></Error>";
/// Interval at which the relay looks whether a wave is complete, and the number of times that it must seem so.
const LOOK_INTERVAL: Duration = Duration::from_millis(8);
const QUIET_LOOKS: u32 = 3;

/// The treatment of a request.
#[derive(Clone, Copy)]
pub(super) enum Mode {
    /// It waits this long.
    Delay(Duration),
    /// It waits for the next wave: see [`Relay::count_waves`].
    Hold,
}

/// Totals of requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Traffic {
    pub(super) requests: u64,
    /// Bytes of the responses.
    pub(super) bytes: u64,
}

/// A running relay. Dropping it closes all connections.
pub(super) struct Relay {
    pub(super) address: SocketAddr,
    state: Arc<State>,
    _accepting: JoinSet<()>,
}

struct State {
    mode: watch::Sender<Mode>,
    limits: watch::Sender<Limits>,
    usage: Usage,
    wave: Notify,
    requests: AtomicU64,
    bytes: AtomicU64,
    /// Requests that wait for a wave, and those that the bucket has not begun to answer.
    held: AtomicU64,
    unanswered: AtomicU64,
}

impl Relay {
    /// Starts a relay to `bucket`, without a delay.
    pub(super) async fn start(bucket: SocketAddr) -> Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let address = listener.local_addr()?;
        let [requests, bytes, held, unanswered] = Default::default();
        let mode = watch::Sender::new(Mode::Delay(Duration::ZERO));
        let (limits, usage) = (watch::Sender::default(), Usage::new());
        let state = Arc::new(State { mode, limits, usage, wave: Notify::new(), requests, bytes, held, unanswered });
        let mut accepting = JoinSet::new();
        accepting.spawn(accept(listener, bucket, state.clone()));
        Ok(Self { address, state, _accepting: accepting })
    }

    pub(super) fn set_mode(&self, mode: Mode) {
        self.state.mode.send_replace(mode);
        self.state.release();
    }

    pub(super) fn set_limits(&self, limits: Limits) {
        self.state.limits.send_replace(limits);
    }

    /// Returns the traffic since the last call.
    pub(super) fn take_traffic(&self) -> Traffic {
        Traffic { requests: self.state.requests.swap(0, Relaxed), bytes: self.state.bytes.swap(0, Relaxed) }
    }

    /// Runs `work`, and holds all requests back until their sender is no longer `busy`. Returns the number of such waves:
    /// the round trips that wait for each other, however fast the machine is.
    pub(super) async fn count_waves<T>(&self, busy: impl Fn() -> bool, work: impl Future<Output = T>) -> (T, u64) {
        self.set_mode(Mode::Hold);
        let State { requests, bytes, held, unanswered, .. } = &*self.state;
        let mut work = std::pin::pin!(work);
        let (mut waves, mut quiet_looks, mut seen) = (0, 0, (0, 0));
        let output = loop {
            if let Ok(output) = tokio::time::timeout(LOOK_INTERVAL, &mut work).await {
                break output;
            }
            let before = std::mem::replace(&mut seen, (requests.load(Relaxed), bytes.load(Relaxed)));
            let is_quiet = held.load(Relaxed) > 0 && unanswered.load(Relaxed) == 0 && before == seen && !busy();
            quiet_looks = if is_quiet { quiet_looks + 1 } else { 0 };
            if quiet_looks == QUIET_LOOKS {
                waves += 1;
                quiet_looks = 0;
                self.state.release();
            }
        };
        self.set_mode(Mode::Delay(Duration::ZERO));
        (output, waves)
    }
}

impl State {
    /// Waits until a new request may go on.
    async fn admit(&self) {
        self.requests.fetch_add(1, Relaxed);
        let wave = self.wave.notified();
        let mode = *self.mode.borrow();
        match mode {
            Mode::Delay(Duration::ZERO) => {}
            Mode::Delay(delay) => tokio::time::sleep(delay).await,
            Mode::Hold => {
                let _held = Counted::new(&self.held);
                wave.await;
            }
        }
    }

    /// Returns whether `request` is a whole read that exceeds the rate.
    async fn refuses(&self, request: &[u8]) -> bool {
        let limits = *self.limits.borrow();
        request.starts_with(b"GET ") && request.ends_with(b"\r\n\r\n") && !self.usage.accepts(limits).await
    }

    /// Sends a part of a response over the link.
    async fn respond(&self, client: &mut TcpStream, bytes: &[u8]) -> std::io::Result<()> {
        let limits = *self.limits.borrow();
        let is_slow = limits.megabits_per_second.is_some();
        for turn in bytes.chunks(if is_slow { TURN_BYTES } else { BUFFER_BYTES }) {
            if is_slow {
                self.usage.transfer(limits, turn.len()).await;
            }
            self.bytes.fetch_add(turn.len() as u64, Relaxed);
            client.write_all(turn).await?;
        }
        Ok(())
    }

    fn release(&self) {
        self.wave.notify_waiters();
    }
}

/// Adds one to a counter while it exists.
struct Counted<'a>(&'a AtomicU64);

impl<'a> Counted<'a> {
    fn new(counter: &'a AtomicU64) -> Self {
        counter.fetch_add(1, Relaxed);
        Self(counter)
    }
}

impl Drop for Counted<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}

async fn accept(listener: TcpListener, bucket: SocketAddr, state: Arc<State>) {
    let mut connections = JoinSet::new();
    while let Ok((client, _)) = listener.accept().await {
        // A broken connection is the client's to report.
        connections.spawn(forward(client, bucket, state.clone()));
        while connections.try_join_next().is_some() {}
    }
}

async fn forward(mut client: TcpStream, bucket: SocketAddr, state: Arc<State>) -> std::io::Result<()> {
    let mut bucket = TcpStream::connect(bucket).await?;
    client.set_nodelay(true)?;
    bucket.set_nodelay(true)?;
    let (mut request, mut response) = (vec![0; BUFFER_BYTES], vec![0; BUFFER_BYTES]);
    let mut unanswered = None;
    loop {
        // Neither read has taken any bytes when the other wins.
        tokio::select! {
            count = client.read(&mut request) => {
                let count @ 1.. = count? else { return Ok(()) };
                if unanswered.is_none() {
                    state.admit().await;
                    if state.refuses(&request[..count]).await {
                        state.respond(&mut client, SLOW_DOWN).await?;
                        continue;
                    }
                    unanswered = Some(Counted::new(&state.unanswered));
                }
                bucket.write_all(&request[..count]).await?;
            }
            count = bucket.read(&mut response) => {
                let count @ 1.. = count? else { return Ok(()) };
                drop(unanswered.take());
                state.respond(&mut client, &response[..count]).await?;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;
    use skald_testkit::s3::S3Server;

    use super::*;

    #[tokio::test]
    async fn requests_that_wait_for_each_other_are_round_trips() {
        let bucket = S3Server::start((Ipv4Addr::LOCALHOST, 0).into()).await.unwrap();
        let relay = Relay::start(bucket.address()).await.unwrap();
        let exchange = async |connection: &mut TcpStream| {
            connection.write_all(b"HEAD /bucket/key HTTP/1.1\r\nhost: localhost\r\n\r\n").await.unwrap();
            let mut response = Vec::new();
            while !response.ends_with(b"\r\n\r\n") {
                response.push(connection.read_u8().await.unwrap());
            }
            response.len() as u64
        };
        let twice = async |_| {
            let mut connection = TcpStream::connect(relay.address).await.unwrap();
            exchange(&mut connection).await + exchange(&mut connection).await
        };
        let is_sending = || !relay.state.requests.load(Relaxed).is_multiple_of(5);
        let (bytes, waves) = relay.count_waves(is_sending, join_all((0..5).map(twice))).await;
        assert_eq!((relay.take_traffic(), waves), (Traffic { requests: 10, bytes: bytes.iter().sum() }, 2));
    }
}
