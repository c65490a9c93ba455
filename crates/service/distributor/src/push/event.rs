//! The event from which the record of refusals, the metrics and the log all learn of a rejection.

use skald_usage::{Amount, Reason, Refusal};

use super::{error::PushError, rejection::Count};

/// Lines of one push that are not stored, or a whole push that was not read.
pub(crate) struct RejectionEvent {
    /// The rows for the record, usually one for each stream.
    pub(crate) rows: Vec<(Refusal, Amount)>,
    /// The total for the metrics and the log. `None` if only the record has the lines, such as those that a rule drops.
    pub(crate) total: Option<Count>,
}

impl RejectionEvent {
    /// The rejection of lines whose streams are unknown.
    pub(crate) fn of_lines(reason: Reason, lines: u64, bytes: u64, text: String) -> Self {
        let rows = vec![(Refusal::new(reason), Amount::of_lines(lines, bytes))];
        Self { rows, total: Some(Count { reason, entries: lines, bytes, example: text }) }
    }

    /// The rejection of a push whose lines were not read. `bytes` is the size of its body, as far as it is known.
    pub(crate) fn of_push(error: &PushError, bytes: u64) -> Self {
        let (reason, bytes) = (error.reason(), error.body_bytes(bytes));
        let rows = vec![(Refusal::new(reason).retryable(error.is_retryable()), Amount::of_push(bytes))];
        // A body that is lost counts as one line.
        let entries = u64::from(!error.is_retryable());
        Self { rows, total: Some(Count { reason, entries, bytes, example: error.log_text() }) }
    }
}
