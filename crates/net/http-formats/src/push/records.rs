//! Records from a source that has no client waiting for a response, such as a syslog listener or a Kafka partition.

use skald_limits::Limits;
use skald_model::Timestamp;

use super::{Allowance, PushBody};

/// A batch of undecoded records for one tenant. It is decoded again for each attempt to store it.
pub trait Records: Send + Sync + 'static {
    /// Size of the records in bytes, for the memory budget.
    fn bytes(&self) -> usize;

    /// Whether the source may deliver these records again, in other batches or to another process. They must then
    /// yield equal rows, so their timestamps are not incremented.
    fn is_replayable(&self) -> bool {
        false
    }

    /// Whether the timestamps come straight from a clock, so that one in 1970 shows an unset clock and never a wrong unit.
    fn has_certain_unit(&self) -> bool {
        false
    }

    /// Decodes the records and calls `consume` once with their streams. Undecodable records are counted in
    /// [`PushBody::unread`]. Runs on the blocking pool.
    ///
    /// Records that hold many entries reserve them in `allowance`. If that fails, so does the attempt.
    fn decode(&self, limits: &Limits, now: Timestamp, allowance: &Allowance, consume: &mut dyn FnMut(&PushBody<'_>));
}

/// Reason why a batch of [`Records`] must be submitted again.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum IngestError {
    /// A limit is exceeded, too few ingesters respond, or there is no capacity. Retry after a pause.
    #[error("{0}")]
    Retryable(String),
    /// The batch exceeds a limit on size or memory. Submit it in smaller parts.
    #[error("{0}")]
    TooLarge(String),
}
