//! The results of the probes, as the health of the roles that depend on them.

use std::{pin::pin, time::Duration};

use parking_lot::Mutex;
use skald_blob::BlobError;
use tokio::time::{Instant, timeout};

/// A probe that takes longer counts as failed. It needs two requests.
pub(super) const PROBE_TIME_MAX: Duration = Duration::from_secs(5);

/// This process's access to the bucket.
#[derive(Default)]
pub(crate) struct StoreHealth {
    pub(crate) reads: Access,
    pub(crate) writes: Access,
}

/// The state of one kind of requests.
#[derive(Default)]
pub(crate) struct Access(Mutex<Probed>);

#[derive(Clone, Copy, Default)]
enum Probed {
    #[default]
    NeverPassed,
    Passed,
    FailingSince(Instant),
}

impl Access {
    /// Whether the last probe has passed.
    pub(crate) fn works(&self) -> bool {
        self.worked_within(Duration::ZERO)
    }

    /// Like [`Access::works`], but also true during the first `grace` of an outage.
    pub(crate) fn worked_within(&self, grace: Duration) -> bool {
        match *self.0.lock() {
            Probed::NeverPassed => false,
            Probed::Passed => true,
            Probed::FailingSince(since) => since.elapsed() < grace,
        }
    }

    /// Runs `probe` to its end, and records whether it passes in time. A full store passes: it is equally full for all
    /// processes, and they must go on to free it. The probe gets more time while the process `is_held_back`.
    pub(super) async fn judge<T>(
        &self,
        probe: impl Future<Output = T>,
        error_of: fn(&T) -> Option<&BlobError>,
        is_held_back: impl Fn() -> bool,
    ) -> T {
        let mut probe = pin!(probe);
        let result = loop {
            if let Ok(result) = timeout(PROBE_TIME_MAX, &mut probe).await {
                break result;
            }
            if !is_held_back() {
                self.record(false);
                return probe.await;
            }
        };
        self.record(matches!(error_of(&result), None | Some(BlobError::Full { .. })));
        result
    }

    fn record(&self, has_passed: bool) {
        let mut probed = self.0.lock();
        match (*probed, has_passed) {
            (_, true) => *probed = Probed::Passed,
            (Probed::Passed, false) => {
                tracing::warn!(
                    "the object store fails or is slow; peers that can use it take over this process's work"
                );
                *probed = Probed::FailingSince(Instant::now());
            }
            (_, false) => {}
        }
    }
}
