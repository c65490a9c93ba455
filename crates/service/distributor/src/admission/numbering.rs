//! Numbers of pushes: see `skald_model::BatchId`.

use std::sync::atomic::{AtomicU64, Ordering};

use skald_model::Timestamp;

/// Allocates increasing push numbers, with one arrival number per row. Numbers follow the clock while it moves forward,
/// so that rows from different distributors sort roughly in arrival order.
#[derive(Debug, Default)]
pub(crate) struct Numbering {
    next: AtomicU64,
}

impl Numbering {
    /// Returns the number of a push with `rows` rows. Row `i` gets the arrival number `number + i`.
    pub(crate) fn number(&self, now: Timestamp, rows: u64) -> u64 {
        let clock = u64::try_from(now.as_nanos()).unwrap_or(0).max(1);
        let update = |next: u64| Some(next.max(clock) + rows);
        let before = self.next.try_update(Ordering::Relaxed, Ordering::Relaxed, update);
        before.expect("the closure always returns Some").max(clock)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_never_share_a_number() {
        let numbering = Numbering::default();
        let cases = [(100, 5, 100), (100, 1, 105), (90, 2, 106), (200, 1, 200), (-5, 1, 201)];
        for (now, rows, expect) in cases {
            assert_eq!(numbering.number(Timestamp(now), rows), expect);
        }
    }
}
