//! The decoder for Loki's formats and OTLP, whose responses describe all rejected lines together.

use skald_http_formats::push::{Payload, PayloadLimits, PushApi};

use super::partial_success;
use crate::{
    delivery::Prepared,
    pipeline::Preparer,
    push::{Push, PushError, Reason, RejectedLines, Rejections},
};

/// Decodes the body of one request.
pub(crate) struct Decoder {
    pub(crate) api: PushApi,
    pub(crate) content_type: String,
    pub(crate) content_encoding: String,
    /// Maximum size of the body, before and after decompression.
    pub(crate) body_bytes_max: usize,
    pub(crate) allows_partial_success: bool,
}

/// What the client is told of a push.
pub(crate) struct Receipt {
    pub(crate) outcome: Result<(), PushError>,
    /// The number of stored lines that are already past their retention period.
    pub(crate) expired_lines: u64,
}

impl Decoder {
    /// Returns the rows to store, and the receipt that the client gets once they are stored.
    pub(crate) fn decode(&self, preparer: &Preparer, push: &mut Push) -> Result<(Prepared, Receipt), PushError> {
        let body = push.take_body();
        let bounds = PayloadLimits { body_bytes_max: self.body_bytes_max, decompressed_bytes_max: self.body_bytes_max };
        let payload = Payload::open(self.api, &self.content_type, &self.content_encoding, body, bounds, &push.memory)?;
        let body = payload.parse(&push.limits, push.now, &push.memory)?;
        let (prepared, rejections) = preparer.prepare(push, &body)?;
        let is_success = self.allows_partial_success && partial_success::covers(&rejections);
        let outcome = if is_success { Ok(()) } else { outcome(&prepared, &rejections) };
        let expired_lines = prepared.expired_lines();
        Ok((prepared, Receipt { outcome, expired_lines }))
    }
}

fn outcome(prepared: &Prepared, rejections: &Rejections) -> Result<(), PushError> {
    if rejections.is_empty() {
        return Ok(());
    }
    if rejections.has(Reason::PerStreamRateLimit) {
        // Rate-limited lines must be retried. After a 400 agents would drop them with the rest.
        return Err(PushError::Limited(rejections.text()));
    }
    let partial = !prepared.batches.is_empty();
    Err(PushError::Rejected(RejectedLines { partial, lines: rejections.lines(), text: rejections.text() }))
}
