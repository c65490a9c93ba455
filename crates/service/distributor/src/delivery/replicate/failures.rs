//! Tracks the ingesters whose calls are failing, which the ring shows only after a heartbeat timeout, or never.
//!
//! Such an ingester still gets its frames, but as a standby. A change of owner spreads a stream over two memtables, so
//! neither one failure nor one success causes it. A stream that would lack its quorum has nothing to lose, so one failure
//! is enough to replace an ingester there. Only a call can show its return, so it later gets empty pushes.
//!
//! With spare replicas, late calls are tracked too, so that a slow ingester does not make every push wait for its spare.

use std::{collections::HashMap, time::Duration};

use parking_lot::Mutex;
use skald_replica::ReplicaId;
use skald_wire::RpcError;
use tokio::time::Instant;

/// Failed calls in a row after which an ingester is failing, and late ones after which it is slow.
const FAILURES_MIN: u32 = 2;
/// Time without a failure after which a successful call ends that.
const RECOVERY_TIME: Duration = Duration::from_secs(5);
/// Time without a failure after which an entry is dropped, because its ingester may have left the ring.
const ENTRY_AGE_MAX: Duration = Duration::from_mins(10);

/// The recent failures of calls, by ingester.
#[derive(Default)]
pub(super) struct Failures {
    failed: Mutex<Entries>,
    late: Mutex<Entries>,
}

type Entries = HashMap<ReplicaId, Entry>;

struct Entry {
    count: u32,
    last_at: Instant,
}

fn count(entries: &mut Entries, ingester: ReplicaId) {
    let count = entries.get(&ingester).map_or(1, |entry| entry.count.saturating_add(1));
    entries.retain(|_, entry| entry.last_at.elapsed() < ENTRY_AGE_MAX);
    entries.insert(ingester, Entry { count, last_at: Instant::now() });
}

impl Failures {
    /// Notes the end of a call.
    pub(super) fn record(&self, ingester: ReplicaId, error: Option<&RpcError>) {
        let mut entries = self.failed.lock();
        let known = entries.get(&ingester);
        // An invalid request is no fault of the ingester.
        if error.is_some_and(|error| !matches!(error, RpcError::Invalid(_))) {
            count(&mut entries, ingester);
        } else if known.is_some_and(|entry| entry.count < FAILURES_MIN || entry.last_at.elapsed() >= RECOVERY_TIME) {
            entries.remove(&ingester);
        }
    }

    /// Notes whether a call took so long that a spare was due.
    pub(super) fn record_lateness(&self, ingester: ReplicaId, is_late: bool) {
        let mut entries = self.late.lock();
        if is_late {
            count(&mut entries, ingester);
        } else {
            entries.remove(&ingester);
        }
    }

    /// The ingesters with recent failures or late calls.
    pub(super) fn suspects(&self) -> Suspects {
        let (failed, late) = (self.failed.lock(), self.late.lock());
        let those = |entries: &Entries, test: fn(&Entry) -> bool| -> Vec<ReplicaId> {
            entries.iter().filter(|(_, entry)| test(entry)).map(|(&ingester, _)| ingester).collect()
        };
        Suspects {
            failing: those(&failed, |entry| entry.count >= FAILURES_MIN),
            all: those(&failed, |_| true),
            to_probe: those(&failed, |entry| entry.last_at.elapsed() >= RECOVERY_TIME),
            slow: those(&late, |entry| entry.count >= FAILURES_MIN),
        }
    }
}

/// A snapshot of [`Failures`].
#[derive(Default)]
pub(super) struct Suspects {
    /// The ingesters that should own no frames.
    pub(super) failing: Vec<ReplicaId>,
    /// These, and the ingesters whose last call has failed.
    pub(super) all: Vec<ReplicaId>,
    /// Those of them that have not failed for some time, perhaps for lack of calls.
    pub(super) to_probe: Vec<ReplicaId>,
    /// The ingesters whose last calls were late.
    pub(super) slow: Vec<ReplicaId>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn neither_one_failure_nor_one_success_changes_the_owner() {
        // One call a second: `x` fails, `i` is invalid, `.` succeeds.
        for (calls, is_failing) in
            [("x", false), ("x.x.x", false), ("ii", false), ("xx", true), ("xx...x....", true), ("xx.....", false)]
        {
            let failures = Failures::default();
            for call in calls.chars() {
                let error = match call {
                    'x' => Some(RpcError::Unavailable(String::new())),
                    'i' => Some(RpcError::Invalid(String::new())),
                    _ => None,
                };
                failures.record(ReplicaId(1), error.as_ref());
                tokio::time::advance(Duration::from_secs(1)).await;
            }
            assert_eq!(failures.suspects().failing.contains(&ReplicaId(1)), is_failing, "{calls}");
        }
    }
}
