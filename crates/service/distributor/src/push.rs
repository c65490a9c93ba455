//! The steps of a push.
//!
//! 1. Decompress and parse the body, check every entry, and encode, all on the blocking pool.
//! 2. Check for a blocked tenant and the tenant's rate limit. Both apply to the whole push.
//! 3. Find the replicas in the ring, send the requests and wait for the quorum.
//! 4. Return success, or a text that describes the rejected lines.

use std::sync::Arc;

use bytes::Bytes;
use skald_http_formats::push::{Payload, PayloadLimits, PushApi, PushBody, PushBodyError};
use skald_limits::{IngestionRateStrategy, Limits};
use skald_memory::Share;
use skald_model::{StreamBatch, Timestamp};
use skald_runtime::blocking;

use crate::{
    Distributor,
    admission::{self, Admitted},
    excerpt::{shorten, without_quoted},
    rejection::{Count, Reason, Rejections},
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
    sender: Arc<Sender>,
    pub(crate) limits: Arc<Limits>,
    pub(crate) now: Timestamp,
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
}

/// Reason why a push was not fully accepted.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum PushError {
    /// 413, 422 or 400.
    Body(PushBodyError),
    /// 400, if the client is still connected: the body was not received completely.
    Aborted(String),
    /// 413: the push exceeds the tenant's burst, so a retry cannot succeed.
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
    number: u64,
    batches: Vec<StreamBatch>,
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
        let view = self.ingesters(&sender.tenant, &limits);
        let this = Arc::clone(self);
        let (Push { sender, memory, .. }, decoded) = blocking(move || {
            let mut push = Push { sender, limits, now: Timestamp(this.clock.now_ns()), body, memory };
            let decoded = decode(&this, &mut push);
            (push, decoded)
        })
        .await
        .map_err(|_| PushError::Unavailable("the push could not be decoded".into()))?;
        let (Prepared { number, batches }, response) = decoded?;
        // Only the rows remain in memory. An ingester in the same process makes its own reservation.
        memory.force_hold(batches.iter().map(|batch| batch.bytes().len() as u64).sum());
        if !batches.is_empty() {
            let stored = self.replicator.replicate(&view, &sender.tenant, number, batches).await;
            stored.map_err(|error| self.replicate_error(&sender, error))?;
        }
        Ok(response)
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

    /// The steps between parsing and replication, which all protocols share: validation, limits and encoding.
    pub(crate) fn prepare(&self, push: &Push, body: &PushBody<'_>) -> Result<(Prepared, Rejections), PushError> {
        let (sender, limits, now) = (&push.sender, &*push.limits, push.now);
        let mut admitted = admission::admit(body, &sender.tenant, limits, &self.stream_rates, now);
        self.check_blocked(sender, limits, now, &admitted)?;
        self.check_rate(sender, limits, now, &admitted)?;
        self.metrics.admitted(&sender.tenant, &admitted);
        for Count { reason, entries, bytes, example } in admitted.rejections.counts() {
            // Parser errors quote their input, which may be a log line.
            let example = match reason {
                Reason::Unreadable => format!("cannot parse {}", shorten(without_quoted(example))),
                _ => example.clone(),
            };
            self.metrics.discarded(&sender.tenant, reason.label(), *entries, *bytes);
            self.log_rejection(sender, reason.log_label(), *entries, *bytes, &example);
        }
        let rejections = std::mem::take(&mut admitted.rejections);
        if admitted.is_empty() {
            return Ok((Prepared::default(), rejections));
        }
        let (number, batches) = admitted.encode(&self.numbering, now);
        Ok((Prepared { number, batches }, rejections))
    }

    fn check_blocked(
        &self,
        sender: &Arc<Sender>,
        limits: &Limits,
        now: Timestamp,
        admitted: &Admitted,
    ) -> Result<(), PushError> {
        let until = match limits.block_ingestion_until.parse::<jiff::Timestamp>() {
            Ok(until) if until.as_nanosecond() > i128::from(now.as_nanos()) => until,
            _ => return Ok(()),
        };
        let tenant = &sender.tenant;
        let text = format!("ingestion blocked for user '{tenant}' until '{until}' with status code '{BLOCKED}'");
        self.discard(sender, Reason::Blocked.label(), admitted.lines, admitted.bytes, &text);
        let lines = admitted.lines + admitted.rejections.lines();
        Err(PushError::Blocked(RejectedLines { partial: false, lines, text }))
    }

    fn check_rate(
        &self,
        sender: &Arc<Sender>,
        limits: &Limits,
        now: Timestamp,
        admitted: &Admitted,
    ) -> Result<(), PushError> {
        let mut rate = limits.ingestion_rate_bytes();
        if limits.ingestion_rate_strategy == IngestionRateStrategy::Global {
            rate /= self.healthy_distributors().max(1) as f64;
        }
        let (tenant, burst) = (&sender.tenant, limits.ingestion_burst_bytes());
        if self.tenant_rates.allow(tenant, rate, burst, now, admitted.bytes) {
            return Ok(());
        }
        let (lines, bytes) = (admitted.lines, admitted.bytes);
        let error = if bytes as f64 > burst {
            PushError::OverBurst(format!(
                "ingestion rate limit exceeded for user {tenant} (burst: {} bytes, see limits_config.ingestion_burst_size_mb) while attempting to ingest '{lines}' lines totaling '{bytes}' bytes: so much at once is never taken, send smaller batches",
                burst as u64
            ))
        } else {
            PushError::Limited(format!(
                "ingestion rate limit exceeded for user {tenant} (limit: {} bytes/sec, see limits_config.ingestion_rate_mb) while attempting to ingest '{lines}' lines totaling '{bytes}' bytes, reduce log volume or contact your Skald administrator to see if the limit can be increased",
                rate as u64
            ))
        };
        if let PushError::OverBurst(text) | PushError::Limited(text) = &error {
            self.discard(sender, Reason::RateLimited.label(), lines, bytes, text);
        }
        Err(error)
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
