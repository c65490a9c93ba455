//! The lines of one push that are not stored, or are past their retention period.
//!
//! A sender that retries a push sends its dropped and invalid lines again, too. So they enter the record only once the
//! outcome is known, and then count either as attempts or as lost.

use std::ops::Range;

use parking_lot::Mutex;
use skald_model::Labels;
use skald_usage::{Amount, Reason, Refusal};

use super::error::PushError;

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
    rows: Vec<(Refusal, Amount)>,
    /// Whether the rows have the lines of a failure of the push.
    has_failure: bool,
    expired: Vec<(Refusal, Amount)>,
}

impl Tally {
    pub(super) fn new(body_bytes: u64) -> Self {
        Self { retry: Retry::Push, body_bytes, counted: Mutex::default() }
    }

    /// Adds lines whose loss does not fail the push.
    pub(crate) fn add(&self, rows: impl IntoIterator<Item = (Refusal, Amount)>) {
        self.counted.lock().rows.extend(rows);
    }

    /// Adds the lines that the failure of the push concerns.
    pub(crate) fn fail(&self, rows: impl IntoIterator<Item = (Refusal, Amount)>) {
        self.add(rows);
        self.counted.lock().has_failure = true;
    }

    /// Like [`Tally::fail`], for `streams` that admission has accepted.
    pub(crate) fn fail_streams<'s>(&self, reason: Reason, streams: impl IntoIterator<Item = &'s AcceptedStream>) {
        let streams = streams.into_iter();
        self.fail(streams.map(|stream| (stream.refusal(reason), Amount::of_lines(stream.lines, stream.line_bytes))));
    }

    /// Adds the expired lines of `streams`, which are stored.
    pub(crate) fn stored(&self, streams: &[AcceptedStream]) {
        for stream in streams.iter().filter(|stream| stream.expired.lines > 0) {
            self.counted.lock().expired.push((stream.refusal(Reason::Expired), stream.expired));
        }
    }

    /// Passes the rows to `record`, given the `error` of the push if it has failed.
    pub(crate) fn finish(self, error: Option<&PushError>, mut record: impl FnMut(Refusal, Amount)) {
        if self.retry == Retry::Parts && matches!(error, Some(PushError::TooLarge(_) | PushError::Body(_))) {
            return;
        }
        let Counted { mut rows, has_failure, expired } = self.counted.into_inner();
        if !has_failure {
            rows.extend(error.map(|error| error.unread(self.body_bytes)));
        }
        let comes_again = error.is_some_and(PushError::is_retryable)
            || (self.retry != Retry::Entries && rows.iter().any(|(refusal, _)| refusal.is_retryable()));
        // Expired lines are no attempts. They count once, with the push that does not come again.
        if !comes_again {
            rows.extend(expired);
        }
        for (refusal, amount) in rows {
            record(if comes_again { refusal.retryable(true) } else { refusal }, amount);
        }
    }
}
