//! Policy for the time between samples of memory usage.
//!
//! A sample at every tick would be most of the CPU time of an idle process. Samples become rarer while the process does
//! not grow, as long as it cannot reach its limit in between.

use std::time::Duration;

/// The shortest time between samples. Every allowed limit has room for what two cores can fill in it.
pub(super) const TICK: Duration = Duration::from_millis(10);
const TICKS_MAX: u32 = 32;
/// The time between samples while no work is under way, at any limit. New work ends it early.
pub(super) const TICKS_AT_REST: u32 = 200;

/// The memory that one core can fill in a tick.
const FILLED_BYTES: u64 = 25 << 20;
/// Growth between two samples after which the next comes at once, so that freed memory is returned in time.
const GROWTH_BYTES: u64 = 2 << 20;

pub(super) struct Pace {
    cores: u64,
    ticks: u32,
    resident: u64,
    has_grown: bool,
}

impl Pace {
    pub(super) fn new(cores: usize) -> Self {
        Self { cores: cores as u64, ticks: 1, resident: 0, has_grown: true }
    }

    /// True if the last sample was hardly larger than the one before.
    pub(super) fn is_steady(&self) -> bool {
        !self.has_grown
    }

    /// Returns the ticks to wait after a sample of `resident` bytes. `has_room_for` tells whether a size is safe.
    pub(super) fn ticks_after(&mut self, resident: u64, has_room_for: impl Fn(u64) -> bool) -> u32 {
        self.has_grown = resident > self.resident + GROWTH_BYTES;
        self.ticks = if self.has_grown { 1 } else { TICKS_MAX.min(2 * self.ticks) };
        self.resident = resident;
        while self.ticks > 1 && !has_room_for(resident + u64::from(self.ticks) * self.cores * FILLED_BYTES) {
            self.ticks /= 2;
        }
        self.ticks
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_steady_process_far_from_its_limit_is_sampled_rarely() {
        let sizes: [u64; 9] = [50, 50, 51, 40, 40, 40, 40, 60, 60];
        // (cores, limit in MiB, ticks after each size)
        let cases = [
            (2, 4000_u64, [1, 2, 4, 8, 16, 32, 32, 1, 2]),
            (16, 4000, [1, 2, 4, 8, 8, 8, 8, 1, 2]),
            (2, 300, [1, 2, 4, 4, 4, 4, 4, 1, 2]),
            (2, 128, [1; 9]),
        ];
        for (cores, limit, expected) in cases {
            let mut pace = Pace::new(cores);
            assert_eq!(sizes.map(|size| pace.ticks_after(size << 20, |bytes| bytes <= limit << 20)), expected);
        }
    }
}
