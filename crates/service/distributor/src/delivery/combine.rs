//! Combines the concurrent small pushes of a tenant.
//!
//! The streams of one push are spread over nearly all ingesters, and a call costs about as much as ten kilobytes of lines. In a
//! large ring, the calls of a small push would cost several times as much as its lines. So small pushes wait briefly for each
//! other, and share one call to each ingester. Each push keeps its own outcome.
//!
//! Waiting would only slow a client that sends one push after the other. So pushes wait only while their tenant has
//! recently had two at once.

use std::{collections::HashMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use skald_model::TenantId;
use skald_ring::RingView;
use tokio::{sync::oneshot, time::Instant};
use tokio_util::task::TaskTracker;

use super::replicate::{Outcome, Push, Replicator};
use crate::admission::PlacedBatch;

/// Longest time that a push waits for others.
const WAIT_MAX: Duration = Duration::from_millis(50);

/// Time after two concurrent pushes of a tenant for which further ones are expected.
const CONCURRENT_FOR: Duration = Duration::from_secs(1);

/// Pushes are sent once they have this many bytes for each ingester, or [`COMBINED_BYTES_MAX`].
const BYTES_PER_INGESTER: usize = 32 << 10;
const COMBINED_BYTES_MAX: usize = 4 << 20;

/// With at most this many ingesters, a push has few calls anyway.
const UNCOMBINED_INGESTERS_MAX: usize = 3;

/// Sends pushes through a [`Replicator`], alone or together.
pub(super) struct Combiner {
    replicator: Arc<Replicator>,
    tenants: Arc<Mutex<Tenants>>,
    tasks: TaskTracker,
}

struct Tenants {
    by_id: HashMap<TenantId, Tenant>,
    swept_at: Instant,
}

#[derive(Default)]
struct Tenant {
    /// Each push that awaits its outcome holds a clone.
    under_way: Arc<()>,
    concurrent_at: Option<Instant>,
    waiting: Option<Waiting>,
}

/// The pushes that will be sent together.
struct Waiting {
    pushes: Vec<Push>,
    bytes: usize,
    /// Hands the pushes to their task before its time is up.
    full: oneshot::Sender<Vec<Push>>,
}

impl Tenant {
    fn has_pushes(&self) -> bool {
        Arc::strong_count(&self.under_way) > 1
    }

    fn expects_more(&self) -> bool {
        self.concurrent_at.is_some_and(|at| at.elapsed() < CONCURRENT_FOR)
    }
}

impl Tenants {
    /// Returns the state of `tenant`. Now and then it forgets the idle tenants.
    fn of(&mut self, tenant: &TenantId) -> &mut Tenant {
        if self.swept_at.elapsed() >= CONCURRENT_FOR {
            self.by_id.retain(|_, it| it.has_pushes() || it.expects_more() || it.waiting.is_some());
            self.swept_at = Instant::now();
        }
        self.by_id.entry(tenant.clone()).or_default()
    }
}

impl Combiner {
    pub(super) fn new(replicator: Replicator) -> Self {
        let tenants = Tenants { by_id: HashMap::new(), swept_at: Instant::now() };
        Self { replicator: Arc::new(replicator), tenants: Arc::new(tenants.into()), tasks: TaskTracker::new() }
    }

    /// Like [`Replicator::replicate`].
    pub(super) async fn replicate(
        &self,
        view: &Arc<RingView>,
        tenant: &TenantId,
        number: u64,
        batches: Vec<PlacedBatch>,
    ) -> Outcome {
        let ingesters = view.placed_count();
        let bytes_max = (ingesters * BYTES_PER_INGESTER).min(COMBINED_BYTES_MAX);
        let bytes: usize = batches.iter().map(|placed| placed.batch.bytes().len()).sum();
        let has_many_sets = ingesters > UNCOMBINED_INGESTERS_MAX.max(view.config().replication_factor);
        if !has_many_sets || bytes >= bytes_max {
            return self.replicator.replicate(view, tenant, number, batches).await;
        }
        let (_under_way, expects_more) = self.begin(tenant);
        if !expects_more {
            return self.replicator.replicate(view, tenant, number, batches).await;
        }
        let (push, outcome) = Push::new(number, batches);
        {
            let mut tenants = self.tenants.lock();
            let state = tenants.of(tenant);
            let waiting = state.waiting.get_or_insert_with(|| self.start_waiting(view.clone(), tenant.clone()));
            waiting.pushes.push(push);
            waiting.bytes += bytes;
            if let Some(Waiting { pushes, full, .. }) = state.waiting.take_if(|waiting| waiting.bytes >= bytes_max) {
                // If the runtime has dropped the task, the pushes fail.
                let _ = full.send(pushes);
            }
        }
        outcome.await
    }

    /// Counts a push as under way for as long as the first result lives. The second tells whether others may follow soon.
    fn begin(&self, tenant: &TenantId) -> (Arc<()>, bool) {
        let mut tenants = self.tenants.lock();
        let state = tenants.of(tenant);
        if state.has_pushes() {
            state.concurrent_at = Some(Instant::now());
        }
        (state.under_way.clone(), state.expects_more())
    }

    /// Spawns the task that sends the pushes. No push sends them itself, because its client may disconnect.
    fn start_waiting(&self, view: Arc<RingView>, tenant: TenantId) -> Waiting {
        let (full, mut handed_over) = oneshot::channel();
        let (replicator, tenants) = (self.replicator.clone(), self.tenants.clone());
        self.tasks.spawn(skald_server::in_current_request(async move {
            let pushes = match tokio::time::timeout(WAIT_MAX, &mut handed_over).await {
                Ok(pushes) => pushes.ok(),
                Err(_) => {
                    // Pushes are handed over under the lock. If they were, those that wait now belong to a later task.
                    let mut tenants = tenants.lock();
                    handed_over.try_recv().ok().or_else(|| Some(tenants.of(&tenant).waiting.take()?.pushes))
                }
            };
            replicator.replicate_together(&view, &tenant, pushes.unwrap_or_default()).await;
        }));
        Waiting { pushes: Vec::new(), bytes: 0, full }
    }

    /// Sends the waiting pushes, and waits at most `bound` for all requests in flight to end.
    pub(super) async fn drain(&self, bound: Duration) {
        let deadline = Instant::now() + bound;
        self.tasks.close();
        // The replicator reports what is left.
        let _ = tokio::time::timeout_at(deadline, self.tasks.wait()).await;
        self.replicator.drain(deadline.saturating_duration_since(Instant::now())).await;
    }
}

#[cfg(test)]
mod tests;
