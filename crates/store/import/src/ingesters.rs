//! Skald's ingesters, whose unflushed rows an import cannot compare with Loki's.

use std::time::Duration;

use futures::future::LocalBoxFuture;
use skald_limits::Limits;
use skald_model::Timestamp;

/// Longest time for which a row is assumed to stay in an ingester's memory, retried uploads included.
const HOLD_TIME_MAX: Duration = Duration::from_hours(1);

/// Access to the flushes of Skald's ingesters.
pub trait Ingesters: Send + Sync {
    /// Waits until the rows that the ingesters accepted before `time` are in the bucket.
    ///
    /// # Errors
    /// If they do not get there. The text is for the user.
    fn wait_for_flush(&self, time: Timestamp) -> LocalBoxFuture<'_, Result<(), String>>;
}

/// Returns true if ingesters may hold rows before `end` of a tenant with these limits.
pub(crate) fn may_hold_rows(limits: &Limits, end: Timestamp, now: Timestamp) -> bool {
    let age_max = limits.reject_old_samples_max_age;
    !limits.reject_old_samples || age_max.is_zero() || end.later_by(age_max.0).later_by(HOLD_TIME_MAX) > now
}
