//! The progress of one request.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until};

/// The bytes that a request has moved, and the time of the last. Clones share them.
#[derive(Clone)]
pub struct Progress(Arc<Shared>);

struct Shared {
    last_at: Mutex<Instant>,
    bytes: AtomicU64,
    total: Arc<AtomicU64>,
}

impl Progress {
    pub(crate) fn new() -> Self {
        Self::adding_to(Arc::default())
    }

    /// Begins a request whose bytes also count in `total`.
    pub(super) fn adding_to(total: Arc<AtomicU64>) -> Self {
        Self(Arc::new(Shared { last_at: Mutex::new(Instant::now()), bytes: AtomicU64::new(0), total }))
    }

    /// Records a step that has brought no bytes of an object.
    pub(crate) fn record(&self) {
        *self.0.last_at.lock() = Instant::now();
    }

    /// Records the arrival of `bytes`.
    pub fn receive(&self, bytes: usize) {
        self.record();
        self.0.bytes.fetch_add(bytes as u64, Relaxed);
        self.0.total.fetch_add(bytes as u64, Relaxed);
    }

    pub(super) fn bytes(&self) -> u64 {
        self.0.bytes.load(Relaxed)
    }

    /// Waits until there has been no progress for `duration`.
    pub(crate) async fn stalled(&self, duration: Duration) {
        until_passed(|| *self.0.last_at.lock() + duration).await;
    }

    /// Waits until the request is `grace` behind a speed of `bytes_per_second`, counted from now.
    pub(super) async fn slower_than(&self, bytes_per_second: u64, grace: Duration) {
        let began_at = Instant::now();
        until_passed(|| began_at + grace + Duration::from_secs(self.bytes() / bytes_per_second)).await;
    }
}

/// Waits for a `deadline` that may move on meanwhile.
async fn until_passed(deadline: impl Fn() -> Instant) {
    while Instant::now() < deadline() {
        sleep_until(deadline()).await;
    }
}
