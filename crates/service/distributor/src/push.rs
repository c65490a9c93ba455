//! The steps of a push.
//!
//! 1. Decompress and parse the body, apply the tenant's rules, check every entry, and encode, all on the blocking pool.
//! 2. Check for a blocked tenant and the tenant's rate limits. Both apply to the whole push.
//! 3. If the push is backlog, wait for its turn.
//! 4. Find the replicas in the ring, send the requests and wait for the quorum.
//! 5. Return success, or a text that describes the rejected lines.

use std::sync::Arc;

use bytes::Bytes;
use skald_http_formats::push::{Payload, PayloadLimits, PushApi, PushBodyError};
use skald_limits::{Limits, RuleAction};
use skald_memory::Share;
use skald_model::{StreamBatch, Timestamp};
use skald_runtime::blocking;

use crate::{
    Distributor,
    catch_up::Ticket,
    excerpt::{shorten, without_quoted},
    rejection::Reason,
    replicate::ReplicateError,
    sender::Sender,
};

/// Maximum number of pushes in flight; further ones get a retryable error. Each holds its body and its encoded rows, so
/// this and the body size limit bound the memory.
pub(crate) const INFLIGHT_PUSHES_MAX: usize = 1024;

/// Loki's status for blocked tenants. It is a non-standard 2xx code, after which most agents drop the lines.
pub(crate) const BLOCKED: u16 = 260;

/// A received push, as its decoder sees it.
pub(crate) struct Push {
    pub(crate) sender: Arc<Sender>,
    pub(crate) limits: Arc<Limits>,
    pub(crate) now: Timestamp,
    /// Whether the source may deliver the same lines again in other batches.
    pub(crate) is_replayable: bool,
    body: Bytes,
    /// Memory reservation of the push, which already covers the body.
    memory: Share,
}

impl Push {
    /// Takes the body, so that a compressed one is freed after decompression.
    pub(crate) fn take_body(&mut self) -> Bytes {
        std::mem::take(&mut self.body)
    }

    /// Sets the memory reservation to `bytes`.
    pub(crate) fn reserve(&self, bytes: usize) -> Result<(), PushError> {
        self.memory.hold(bytes as u64).map_err(|shortage| PushError::Busy(shortage.to_string()))
    }

    /// Adds `bytes` to the memory reservation.
    pub(crate) fn reserve_more(&self, bytes: usize) -> Result<(), PushError> {
        self.reserve(self.memory.reserved() as usize + bytes)
    }

    /// Returns a parser's error text for the client. If the tenant has rules that replace secrets, the quoted input is
    /// removed: it is an excerpt of an unreadable entry, in which the rules might not recognise a secret.
    pub(crate) fn without_secrets(&self, text: String) -> String {
        let has_secrets = self.limits.ingestion_rules.iter().any(|rule| rule.action == RuleAction::Replace);
        if has_secrets { without_quoted(&text) } else { text }
    }

    fn error_without_secrets(&self, mut error: PushError) -> PushError {
        if let PushError::Body(PushBodyError::Invalid(text) | PushBodyError::NothingFound(text)) = &mut error {
            *text = self.without_secrets(std::mem::take(text));
        }
        error
    }
}

/// Reason why a push was not fully accepted.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum PushError {
    /// 413, 422 or 400.
    Body(PushBodyError),
    /// 400, if the client is still connected: the body was not received completely.
    Aborted(String),
    /// 413: the push exceeds the tenant's burst, or rules enlarge it too much, so a retry cannot succeed.
    OverBurst(String),
    /// 400: some lines were rejected permanently, and the others are stored.
    Rejected(RejectedLines),
    /// 429: a rate or stream limit is exceeded. The rejected lines can be retried, and the others may be stored.
    Limited(String),
    /// The tenant is blocked: [`BLOCKED`].
    Blocked(RejectedLines),
    /// 503: the distributor is at capacity. Retryable.
    Busy(String),
    /// 500: a stream did not reach its quorum. Retryable.
    Unavailable(String),
}

/// Lines that were rejected and should not be retried.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct RejectedLines {
    /// Whether other lines of the push are stored.
    pub(crate) partial: bool,
    /// Number of rejected lines.
    pub(crate) lines: u64,
    /// Explanation for the client.
    pub(crate) text: String,
}

/// The encoded rows of a push.
#[derive(Default)]
pub(crate) struct Prepared {
    pub(crate) number: u64,
    pub(crate) batches: Vec<StreamBatch>,
    /// The push's place in the queue, if it is backlog.
    pub(crate) ticket: Option<Ticket>,
}

impl Distributor {
    /// Runs one push. `decode` runs on the blocking pool. It parses the body, calls [`Distributor::prepare`], and
    /// returns the rows and the response that is due once they are stored.
    pub(crate) async fn push<T: Send + 'static>(
        self: &Arc<Self>,
        sender: Arc<Sender>,
        body: Bytes,
        memory: Share,
        decode: impl FnOnce(&Self, &mut Push) -> Result<(Prepared, T), PushError> + Send + 'static,
    ) -> Result<T, PushError> {
        let limits = self.limits.for_tenant(&sender.tenant);
        let this = Arc::clone(self);
        let (Push { sender, limits, memory, .. }, decoded) = blocking(move || {
            let mut push =
                Push { sender, limits, now: Timestamp(this.clock.now_ns()), is_replayable: false, body, memory };
            let decoded = decode(&this, &mut push).map_err(|error| push.error_without_secrets(error));
            (push, decoded)
        })
        .await
        .map_err(|_| PushError::Unavailable("the push could not be decoded".into()))?;
        let (prepared, response) = decoded?;
        // Only the rows remain in memory. An ingester in the same process makes its own reservation.
        memory.force_hold(prepared.batches.iter().map(|batch| batch.bytes().len() as u64).sum());
        if !prepared.batches.is_empty() {
            self.store(&sender, &limits, prepared).await?;
        }
        Ok(response)
    }

    /// Sends the rows to their replicas. Backlog first waits for its turn.
    async fn store(&self, sender: &Arc<Sender>, limits: &Limits, prepared: Prepared) -> Result<(), PushError> {
        let overloaded = || PushError::Busy("the ingesters are too busy for more old lines, try again".to_owned());
        let permit = match prepared.ticket {
            Some(ticket) => Some(self.catch_up.wait(ticket).await.ok_or_else(overloaded)?),
            None => None,
        };
        let view = self.ingesters(&sender.tenant, limits);
        let stored = self.replicator.replicate(&view, &sender.tenant, prepared.number, prepared.batches).await;
        if let Some(permit) = permit {
            permit.finish(matches!(stored, Err(ReplicateError::Quorum(_) | ReplicateError::Busy)));
        }
        stored.map_err(|error| self.replicate_error(sender, error))
    }

    /// The decoder for Loki's formats and OTLP, whose responses describe all rejected lines together.
    pub(crate) fn decode(
        &self,
        push: &mut Push,
        api: PushApi,
        content_type: &str,
        content_encoding: &str,
    ) -> Result<(Prepared, Result<(), PushError>), PushError> {
        let body = push.take_body();
        let body_len = body.len();
        let bounds = PayloadLimits { body_bytes_max: self.body_bytes_max, decompressed_bytes_max: self.body_bytes_max };
        let payload = Payload::open(api, content_type, content_encoding, body, bounds).map_err(PushError::Body)?;
        // The decompressed size is not known until here.
        push.reserve(2 * body_len.max(payload.len()))?;
        let body = payload.parse(&push.limits, push.now).map_err(PushError::Body)?;
        let (prepared, rejections) = self.prepare(push, &body)?;
        let outcome = if rejections.is_empty() {
            Ok(())
        } else if rejections.counts().iter().any(|count| count.reason == Reason::PerStreamRateLimit) {
            // Rate-limited lines must be retried. After a 400 agents would drop them with the rest.
            Err(PushError::Limited(rejections.text()))
        } else {
            let partial = !prepared.batches.is_empty();
            Err(PushError::Rejected(RejectedLines { partial, lines: rejections.lines(), text: rejections.text() }))
        };
        Ok((prepared, outcome))
    }

    fn replicate_error(&self, sender: &Arc<Sender>, error: ReplicateError) -> PushError {
        match error {
            ReplicateError::Rejected { status, reason, text, lines, bytes } => {
                let text = shorten(text);
                self.discard(sender, &reason, lines, bytes, &text);
                match status {
                    429 => PushError::Limited(text),
                    // The outcome of the other streams is still unknown.
                    _ => PushError::Rejected(RejectedLines { partial: false, lines, text }),
                }
            }
            ReplicateError::Ring(error) => PushError::Unavailable(error.to_string()),
            ReplicateError::Quorum(text) => PushError::Unavailable(text),
            ReplicateError::Busy => PushError::Busy("too many bytes on their way to ingesters, try again".into()),
        }
    }
}
