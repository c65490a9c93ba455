//! The memory of series that operators create or enlarge. Nested operators can multiply the size of labels.

use skald_job::Reservation;

/// Copies of a new series: in the builder or in the next operator, in the result, and encoded.
const COPIES: usize = 3;

/// The growth of all operators of an expression.
#[derive(Debug, Default)]
pub(crate) struct Growth {
    bytes: usize,
    reservation: Reservation,
}

impl Growth {
    /// Reserves `bytes` more, or interrupts the current job.
    pub(crate) fn add(&mut self, bytes: usize) {
        self.bytes = self.bytes.saturating_add(bytes);
        self.reservation.grow_to(self.bytes.saturating_mul(COPIES));
        skald_job::spend(bytes);
    }
}
