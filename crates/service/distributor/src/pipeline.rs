//! The steps of a push, which all protocols share. Sources without responses enter through `ingest`.
//!
//! 1. On the blocking pool, the protocol's decoder parses the body. `age` gives the time by which lines are too old.
//! 2. The decoder calls the [`Preparer`] in `prepare`. That applies the rules which `tenant_rules` has compiled, admits
//!    the entries, charges the quota and encodes the rows. `expiry` counts those that are past their retention period.
//! 3. [`Delivery`] sends the rows to their replicas and waits for the quorum.
//! 4. The lines that are not stored, or have expired, are reported, see [`Reporter::rejected`].

mod age;
mod expiry;
mod ingest;
mod prepare;
mod tenant_rules;

use std::{
    mem::DropGuard,
    ops::RangeInclusive,
    sync::{Arc, OnceLock},
};

use bytes::Bytes;
use skald_config::LimitsHandle;
use skald_http_formats::push::Allowance;
use skald_memory::{Memory, Part, Share};
use skald_model::Timestamp;
use skald_runtime::{Clock, blocking};
use skald_server::Workers;

use self::age::AgeClock;
pub use self::age::TimeWitness;
pub(crate) use self::{
    expiry::Expiry,
    ingest::{Progress, ingest, ingest_all},
    prepare::Preparer,
    tenant_rules::TenantRules,
};
use crate::{
    delivery::{Delivery, Prepared},
    push::{Push, PushError, RejectionEvent, Sender},
    report::Reporter,
};

/// Returns the earliest and the latest time that the clocks of the cluster read while this process's reads the given one.
pub type ClockReadings = Box<dyn Fn(Timestamp) -> RangeInclusive<Timestamp> + Send + Sync>;

/// Runs pushes from their bodies to the ingesters.
pub(crate) struct Pipeline {
    pub(crate) limits: LimitsHandle,
    pub(crate) memory: Memory,
    pub(crate) clock: Clock,
    pub(crate) age_clock: AgeClock,
    pub(crate) clock_readings: OnceLock<ClockReadings>,
    /// Limit on the bytes that one push reserves before it knows that it needs them.
    pub(crate) advance_max: usize,
    pub(crate) reporter: Reporter,
    workers: Workers,
    preparer: Preparer,
    delivery: Delivery,
}

impl Pipeline {
    pub(crate) fn new(
        limits: LimitsHandle,
        memory: Memory,
        workers: Workers,
        clock: Clock,
        preparer: Preparer,
        delivery: Delivery,
        reporter: Reporter,
    ) -> Self {
        let advance_max = (memory.part_max(Part::Pushes) / 8) as usize;
        let age_clock = AgeClock::new(Timestamp(clock.now_ns()));
        let clock_readings = OnceLock::new();
        Self { limits, memory, clock, age_clock, clock_readings, advance_max, reporter, workers, preparer, delivery }
    }

    /// The times that it may be when the clock reads `now`. A timestamp is accepted if any of them allows it.
    pub(crate) fn possible_times(&self, now: Timestamp) -> RangeInclusive<Timestamp> {
        self.clock_readings.get().map_or(now..=now, |readings| readings(now))
    }

    /// Runs one push. `decode` parses the body, calls [`Preparer::prepare`], and returns the rows and the response that
    /// is due once they are stored. It makes that call itself because the parsed entries borrow from its buffers.
    pub(crate) async fn run<T: Send + 'static>(
        self: &Arc<Self>,
        sender: Arc<Sender>,
        body: Bytes,
        memory: Share,
        decode: impl FnOnce(&Preparer, &mut Push) -> Result<(Prepared, T), PushError> + Send + 'static,
    ) -> Result<T, PushError> {
        let limits = self.limits.for_tenant(&sender.tenant);
        let (this, pushing, bytes) = (Arc::clone(self), Arc::clone(&sender), body.len() as u64);
        let memory = Arc::new(Allowance::new(memory));
        // The decoder stops if the client disconnects.
        let _cancel = DropGuard::new(Arc::clone(&memory), |memory| memory.cancel());
        let decoding = blocking(move || {
            let _core = this.workers.begin_push();
            let now = Timestamp(this.clock.now_ns());
            let (trusted, possible) = (this.age_clock.trusted(now), this.possible_times(now));
            let mut push = Push::new(pushing, limits, now, trusted, &possible, body, memory);
            let decoded = decode(&this.preparer, &mut push).map_err(|error| push.error_without_secrets(error));
            (push, decoded)
        });
        let Ok((push, decoded)) = decoding.await else {
            let error = PushError::Unavailable("the push could not be decoded".into());
            self.reporter.rejected(&sender, RejectionEvent::of_push(&error, bytes));
            return Err(error);
        };
        let outcome = match decoded {
            Ok((prepared, response)) => self.store(&push, prepared).await.map(|()| response),
            Err(error) => Err(error),
        };
        for event in push.tally.finish(outcome.as_ref().err()) {
            self.reporter.rejected(&sender, event);
        }
        outcome
    }

    async fn store(&self, push: &Push, prepared: Prepared) -> Result<(), PushError> {
        // Only the rows remain in memory. An ingester in the same process makes its own reservation.
        push.memory.settle(prepared.batches.iter().map(|placed| placed.batch.bytes().len()).sum());
        if prepared.batches.is_empty() { Ok(()) } else { self.delivery.deliver(push, prepared).await }
    }

    /// Waits for the requests to ingesters that have outlived their pushes.
    pub(crate) async fn drain(&self) {
        self.delivery.drain().await;
    }
}
