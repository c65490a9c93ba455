//! Queues for backlog: pushes of old lines wait for their tenant's catch-up rate instead of being rejected.
//!
//! The queues are bounded in time, pushes and bytes. An agent whose push was just stored sends the next one at once,
//! while a deferred agent backs off. With equal chances, the first kind would keep a full queue to itself until the
//! second gives up. So a new push may fill only part of each bound, and every deferral raises its share.

use std::{collections::HashMap, time::Duration};

use skald_limits::RateLimiter;
use skald_model::{TenantId, Timestamp};

use crate::recent::Recent;

/// Share of each bound that a push may fill at its first attempt.
const FIRST_SHARE: f64 = 0.6;

/// Number of deferrals after which a push may fill the whole of each bound. Promtail gives up after ten attempts.
const DEFERRALS_MAX: u8 = 6;

/// Memory limit for counting deferrals, and the estimated memory of one push in it.
const DEFERRALS_BYTES_MAX: usize = 1 << 20;
const DEFERRAL_BYTES: usize = 32;

/// The backlog of one push.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Backlog {
    /// A hash that is the same in every retry of the push.
    pub id: u64,
    /// Bytes that count against the catch-up rate.
    pub bytes: u64,
    /// Bytes that the whole push holds while it waits.
    pub push_bytes: u64,
}

/// A place in a queue. Pass it to [`BacklogQueues::leave`].
#[derive(Debug)]
pub struct Reservation {
    /// The owner of the queue.
    pub tenant: TenantId,
    /// The backlog that waits.
    pub backlog: Backlog,
    /// Time until the push may be sent.
    pub wait: Duration,
}

/// Reason why a push cannot wait now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deferral {
    /// Too many other pushes are waiting.
    QueueFull,
    /// The tenant's queue is empty, but at its rate this push alone would wait too long.
    RateTooLow,
}

/// The queues of all tenants in one distributor. A tenant may use half of the pushes and bytes.
#[derive(Debug)]
pub struct BacklogQueues {
    tenants: HashMap<TenantId, Queue>,
    total: Load,
    total_max: Load,
    deferrals: Recent<u8>,
}

#[derive(Debug)]
struct Queue {
    limiter: RateLimiter,
    load: Load,
}

/// Waiting pushes and their bytes.
#[derive(Clone, Copy, Debug, Default)]
struct Load {
    pushes: u64,
    bytes: u64,
}

impl Load {
    fn is_below(self, max: Self, share: f64) -> bool {
        (self.pushes as f64) < max.pushes as f64 * share && (self.bytes as f64) < max.bytes as f64 * share
    }
}

impl BacklogQueues {
    /// Longest wait for the rate: half the default timeout of Promtail, Alloy and OpenTelemetry's exporters.
    pub const WAIT_MAX: Duration = Duration::from_secs(5);

    /// Creates queues that take no further push once they hold `pushes_max` pushes or `bytes_max` bytes.
    pub fn new(pushes_max: u64, bytes_max: u64) -> Self {
        Self {
            tenants: HashMap::new(),
            total: Load::default(),
            total_max: Load { pushes: pushes_max, bytes: bytes_max },
            deferrals: Recent::new(DEFERRALS_BYTES_MAX, |_| DEFERRAL_BYTES),
        }
    }

    /// Adds a push to its tenant's queue. `rate` (bytes per second) and `burst` (bytes) may change between calls.
    ///
    /// # Errors
    /// If the push cannot wait. Its retry then has a better chance.
    pub fn enter(
        &mut self,
        tenant: &TenantId,
        backlog: Backlog,
        rate: f64,
        burst: f64,
        now: Timestamp,
    ) -> Result<Reservation, Deferral> {
        let new = || Queue { limiter: RateLimiter::new(rate, burst, now), load: Load::default() };
        let queue = self.tenants.entry(tenant.clone()).or_insert_with(new);
        queue.limiter.set(rate, burst, now);
        let deferrals = self.deferrals.get(backlog.id).copied().unwrap_or(0);
        let share = FIRST_SHARE + (1.0 - FIRST_SHARE) * f64::from(deferrals) / f64::from(DEFERRALS_MAX);
        let has_room = self.total.is_below(self.total_max, share) && queue.load.is_below(self.total_max, share / 2.0);
        let wait = match (has_room, queue.load.pushes) {
            (false, _) => Err(Deferral::QueueFull),
            (true, 0) => queue.limiter.reserve(now, backlog.bytes, Self::WAIT_MAX).ok_or(Deferral::RateTooLow),
            _ => queue.limiter.reserve(now, backlog.bytes, Self::WAIT_MAX.mul_f64(share)).ok_or(Deferral::QueueFull),
        };
        if wait.is_err() {
            self.deferrals.update(backlog.id, |count| *count = (*count + 1).min(DEFERRALS_MAX));
        }
        let wait = wait?;
        for load in [&mut queue.load, &mut self.total] {
            *load = Load { pushes: load.pushes + 1, bytes: load.bytes + backlog.push_bytes };
        }
        Ok(Reservation { tenant: tenant.clone(), backlog, wait })
    }

    /// Removes a push from its queue. If it is not sent, its bytes do not count against the rate.
    pub fn leave(&mut self, reservation: &Reservation, is_sent: bool) {
        let Some(queue) = self.tenants.get_mut(&reservation.tenant) else { return };
        for load in [&mut queue.load, &mut self.total] {
            *load = Load { pushes: load.pushes - 1, bytes: load.bytes - reservation.backlog.push_bytes };
        }
        if !is_sent {
            queue.limiter.refund(reservation.backlog.bytes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Enters at 100 bytes per second with a burst of 1000.
    fn enter(queues: &mut BacklogQueues, tenant: &str, id: u64, bytes: u64) -> Result<Reservation, Deferral> {
        let backlog = Backlog { id, bytes, push_bytes: bytes };
        queues.enter(&TenantId::new(tenant).unwrap(), backlog, 100.0, 1000.0, Timestamp(0))
    }

    #[test]
    fn pushes_wait_in_turn_and_retries_may_wait_longer() {
        let mut queues = BacklogQueues::new(100, 1 << 20);
        let first = enter(&mut queues, "a", 0, 1000).unwrap();
        assert_eq!(first.wait, Duration::ZERO);
        queues.leave(&first, true);
        assert_eq!(enter(&mut queues, "a", 1, 501).unwrap_err(), Deferral::RateTooLow);
        let cancelled = enter(&mut queues, "a", 2, 500).unwrap();
        queues.leave(&cancelled, false);
        // (id, bytes, wait in ms)
        for (id, bytes, expect) in [
            (3, 100, Ok(1000)),
            (4, 150, Ok(2500)),
            (5, 100, Err(Deferral::QueueFull)),
            (5, 100, Err(Deferral::QueueFull)),
            (6, 100, Err(Deferral::QueueFull)),
            (5, 100, Ok(3500)),
        ] {
            assert_eq!(enter(&mut queues, "a", id, bytes).map(|place| place.wait.as_millis()), expect, "{id}");
        }
        assert_eq!(enter(&mut queues, "b", 7, 1000).unwrap().wait, Duration::ZERO);
    }

    #[test]
    fn pushes_and_bytes_are_bounded_and_shared_among_tenants() {
        for (pushes_max, bytes_max) in [(20, 1 << 20), (1000, 200)] {
            let mut queues = BacklogQueues::new(pushes_max, bytes_max);
            let waiting =
                ["a", "b", "c"].map(|tenant| (0..50).filter(|_| enter(&mut queues, tenant, 0, 10).is_ok()).count());
            assert_eq!(waiting, [10, 10, 0]);
        }
    }
}
