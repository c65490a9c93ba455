//! The grace period after a large query, in which the memory that it has released is still in use.
//!
//! Freeing its small blocks and returning them to the system takes several observations. The next query must not be
//! evicted for that memory.

/// Maximum number of observations in a grace period.
pub(crate) const OBSERVATIONS_MAX: u32 = 10;

/// Threshold for a grace period: the part of the budget that queries must release between two observations.
const BUDGET_DIVISOR: u64 = 16;

/// State of the grace period.
#[derive(Debug, Default)]
pub(crate) struct GracePeriod {
    /// Bytes released since the last observation.
    released: u64,
    /// Bytes of the largest release in the period.
    large_release: u64,
    /// Remaining observations of the period, or 0 outside one.
    observations: u32,
}

impl GracePeriod {
    /// Records that a query has released `bytes`.
    pub(crate) fn release(&mut self, bytes: u64) {
        self.released = self.released.saturating_add(bytes);
    }

    /// Records an observation, at which queries hold `held` of the `max` bytes of the budget.
    pub(crate) fn observe(&mut self, held: u64, max: u64) {
        let released = std::mem::take(&mut self.released);
        self.observations = self.observations.saturating_sub(1);
        if released > max / BUDGET_DIVISOR {
            self.large_release = if self.is_active() { self.large_release.max(released) } else { released };
            self.observations = OBSERVATIONS_MAX;
        }
        // Several large queries release memory all the time. Overlooking it would let them fill the whole process.
        if held > self.large_release / 2 {
            self.observations = 0;
        }
    }

    pub(crate) fn is_active(&self) -> bool {
        self.observations > 0
    }
}
