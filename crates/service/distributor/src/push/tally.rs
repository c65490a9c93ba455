//! The lines of one push that are not stored, or are past their retention period.
//!
//! A sender that retries a push sends its dropped and invalid lines again, too. So they are reported only once the
//! outcome is known, and then count either as attempts or as lost.

use std::ops::Range;

use parking_lot::Mutex;
use skald_model::Labels;
use skald_usage::{Amount, Reason, Refusal};

use super::{error::PushError, event::RejectionEvent, rejection::Count};

/// The entries of a stream that admission has accepted.
#[derive(Debug)]
pub(crate) struct AcceptedStream {
    /// The labels under which they are stored.
    pub(crate) labels: Labels,
    /// The labels by which queries find them, if some are demoted.
    pub(crate) undemoted: Option<Labels>,
    pub(crate) lines: u64,
    pub(crate) line_bytes: u64,
    /// Bytes of lines and metadata.
    pub(crate) bytes: u64,
    /// The positions of their batches in the push.
    pub(crate) batches: Range<usize>,
    /// The lines that are already past their retention period.
    pub(crate) expired: Amount,
}

impl AcceptedStream {
    fn refusal(&self, reason: Reason) -> Refusal {
        Refusal::of_stream(reason, self.undemoted.as_ref().unwrap_or(&self.labels))
    }
}

/// What a source sends again.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Retry {
    /// The whole push, if any of its lines may be retried.
    Push,
    /// Only those lines, because the response has a result for each.
    Entries,
    /// Like `Push`, and in parts if it is too large.
    Parts,
}

/// The refusals of one push. It allocates nothing while there are none.
pub(crate) struct Tally {
    pub(crate) retry: Retry,
    body_bytes: u64,
    counted: Mutex<Counted>,
}

#[derive(Default)]
struct Counted {
    events: Vec<RejectionEvent>,
    /// Whether the events have the lines of a failure of the push.
    has_failure: bool,
    expired: Vec<(Refusal, Amount)>,
}

impl Tally {
    pub(super) fn new(body_bytes: u64) -> Self {
        Self { retry: Retry::Push, body_bytes, counted: Mutex::default() }
    }

    /// Adds lines whose loss does not fail the push.
    pub(crate) fn add(&self, event: RejectionEvent) {
        if !event.rows.is_empty() {
            self.counted.lock().events.push(event);
        }
    }

    /// Adds the lines that the failure of the push concerns.
    pub(crate) fn fail(&self, event: RejectionEvent) {
        let mut counted = self.counted.lock();
        counted.events.push(event);
        counted.has_failure = true;
    }

    /// Like [`Tally::fail`], for `streams` that admission has accepted.
    pub(crate) fn fail_streams<'s>(
        &self,
        reason: Reason,
        text: String,
        streams: impl IntoIterator<Item = &'s AcceptedStream>,
    ) {
        let (mut rows, mut total) = (Vec::new(), Count { reason, entries: 0, bytes: 0, example: text });
        for stream in streams {
            rows.push((stream.refusal(reason), Amount::of_lines(stream.lines, stream.line_bytes)));
            total.entries += stream.lines;
            total.bytes += stream.line_bytes;
        }
        self.fail(RejectionEvent { rows, total: Some(total) });
    }

    /// Adds the expired lines of `streams`, which are stored.
    pub(crate) fn stored(&self, streams: &[AcceptedStream]) {
        for stream in streams.iter().filter(|stream| stream.expired.lines > 0) {
            self.counted.lock().expired.push((stream.refusal(Reason::Expired), stream.expired));
        }
    }

    /// Returns the events to report, given the `error` of the push if it has failed.
    pub(crate) fn finish(self, error: Option<&PushError>) -> Vec<RejectionEvent> {
        if self.retry == Retry::Parts && matches!(error, Some(PushError::TooLarge(_) | PushError::Body(_))) {
            return Vec::new();
        }
        let Counted { mut events, has_failure, expired } = self.counted.into_inner();
        if !has_failure {
            events.extend(error.map(|error| RejectionEvent::of_push(error, self.body_bytes)));
        }
        let has_retryable = events.iter().flat_map(|event| &event.rows).any(|(refusal, _)| refusal.is_retryable());
        if error.is_some_and(PushError::is_retryable) || (self.retry != Retry::Entries && has_retryable) {
            for (refusal, _) in events.iter_mut().flat_map(|event| &mut event.rows) {
                *refusal = refusal.clone().retryable(true);
            }
        } else if !expired.is_empty() {
            // Expired lines are no attempts. They count once, with the push that does not come again.
            events.push(RejectionEvent { rows: expired, total: None });
        }
        events
    }
}
