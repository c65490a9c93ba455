//! One push while it is decoded: its `sender`, limits, time, body and memory reservation.
//!
//! `error` has the failures of a whole push, and `rejection` those of single lines. `excerpt` bounds the input that they quote.
//! `tally` collects both as events (`event`), which are reported once the outcome of the push is known.

mod error;
mod event;
pub(crate) mod excerpt;
mod rejection;
mod sender;
mod tally;

use std::{ops::RangeInclusive, sync::Arc};

use bytes::Bytes;
use skald_http_formats::push::{AcceptedTimes, Allowance, PushBodyError};
use skald_limits::{Limits, RuleAction};
use skald_model::Timestamp;
pub(crate) use skald_usage::Reason;

use self::excerpt::without_quoted;
pub use self::sender::Sender;
pub(crate) use self::{
    error::{BLOCKED, PushError, RejectedLines},
    event::RejectionEvent,
    rejection::{Count, Rejection, Rejections},
    sender::client_and_agent,
    tally::{AcceptedStream, Retry, Tally},
};

/// A received push, as its decoder sees it.
pub(crate) struct Push {
    pub(crate) sender: Arc<Sender>,
    pub(crate) limits: Arc<Limits>,
    pub(crate) now: Timestamp,
    /// `now`, or an earlier time while the clock is in doubt. It decides the age of lines.
    pub(crate) trusted: Timestamp,
    pub(crate) accepted: AcceptedTimes,
    /// Whether the source may deliver the same lines again in other batches.
    pub(crate) is_replayable: bool,
    body: Bytes,
    /// Memory reservation for everything that is made from the body.
    pub(crate) memory: Arc<Allowance>,
    pub(crate) tally: Tally,
}

impl Push {
    pub(crate) fn new(
        sender: Arc<Sender>,
        limits: Arc<Limits>,
        now: Timestamp,
        trusted: Timestamp,
        possible: &RangeInclusive<Timestamp>,
        body: Bytes,
        memory: Arc<Allowance>,
    ) -> Self {
        let mut accepted = AcceptedTimes::new(&limits, now, trusted.min(*possible.start()));
        accepted.newest = possible.end().later_by(limits.creation_grace_period.0);
        let tally = Tally::new(body.len() as u64);
        Self { sender, limits, now, trusted, accepted, is_replayable: false, body, memory, tally }
    }

    /// Takes the body, so that a compressed one is freed after decompression.
    pub(crate) fn take_body(&mut self) -> Bytes {
        std::mem::take(&mut self.body)
    }

    /// Returns a parser's error text for the client. If the tenant has rules that replace secrets, the quoted input is
    /// removed: it is an excerpt of an unreadable entry, in which the rules might not recognise a secret.
    pub(crate) fn without_secrets(&self, text: String) -> String {
        let has_secrets = self.limits.ingestion_rules.iter().any(|rule| rule.action == RuleAction::Replace);
        if has_secrets { without_quoted(&text) } else { text }
    }

    /// Applies [`Push::without_secrets`] to the text of a parser's error.
    pub(crate) fn error_without_secrets(&self, mut error: PushError) -> PushError {
        if let PushError::Body(PushBodyError::Invalid(text) | PushBodyError::NothingFound(text)) = &mut error {
            *text = self.without_secrets(std::mem::take(text));
        }
        error
    }
}
