//! The steps of a push.
//!
//! 1. Decompress and parse the body, check every entry, and encode, all on the blocking pool.
//! 2. Check for a blocked tenant and the tenant's rate limit. Both apply to the whole push.
//! 3. Find the replicas in the ring, send the requests and wait for the quorum.
//! 4. Return success, or a text that describes the rejected lines.

use std::sync::Arc;

use bytes::Bytes;
use skald_http_formats::push::{Payload, PayloadLimits, PushApi, PushBodyError};
use skald_limits::{IngestionRateStrategy, Limits};
use skald_memory::Share;
use skald_model::{StreamBatch, Timestamp};
use skald_runtime::blocking;

use crate::{
    Distributor,
    admission::{self, Admitted},
    excerpt::{shorten, without_quoted},
    rejection::{Count, Reason},
    replicate::ReplicateError,
    sender::Sender,
};

/// Maximum number of pushes in flight; further ones get a retryable error. Each holds its body and its encoded rows, so
/// this and the body size limit bound the memory.
pub(crate) const INFLIGHT_PUSHES_MAX: usize = 1024;

/// Loki's status for blocked tenants. It is a non-standard 2xx code, after which most agents drop the lines.
pub(crate) const BLOCKED: u16 = 260;

/// A push as received.
pub(crate) struct PushRequest {
    pub(crate) sender: Arc<Sender>,
    pub(crate) api: PushApi,
    pub(crate) content_type: String,
    pub(crate) content_encoding: String,
    pub(crate) body: Bytes,
    /// Memory reservation of the push, which already covers the body.
    pub(crate) memory: Share,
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

/// Output of the blocking part of a push.
struct Prepared {
    number: u64,
    batches: Vec<StreamBatch>,
    /// Memory reservation for these rows. An ingester in the same process makes its own.
    memory: Share,
    /// If lines were rejected: whether some of them can be retried, and the details.
    rejected: Option<(bool, RejectedLines)>,
}

impl Distributor {
    /// Runs one push.
    pub(crate) async fn push(self: &Arc<Self>, request: PushRequest) -> Result<(), PushError> {
        let limits = self.limits.for_tenant(&request.sender.tenant);
        let view = self.ingesters(&request.sender.tenant, &limits);
        let sender = Arc::clone(&request.sender);
        let this = Arc::clone(self);
        let prepared = blocking(move || this.prepare(request, &limits))
            .await
            .map_err(|_| PushError::Unavailable("the push could not be decoded".into()))??;
        let Prepared { number, batches, memory, rejected } = prepared;
        if !batches.is_empty() {
            let stored = self.replicator.replicate(&view, &sender.tenant, number, batches).await;
            stored.map_err(|error| self.replicate_error(&sender, error))?;
        }
        drop(memory);
        match rejected {
            None => Ok(()),
            Some((true, rejection)) => Err(PushError::Limited(rejection.text)),
            Some((false, rejection)) => Err(PushError::Rejected(rejection)),
        }
    }

    /// All steps before replication: decoding, validation, limits and encoding.
    fn prepare(&self, request: PushRequest, limits: &Limits) -> Result<Prepared, PushError> {
        let PushRequest { sender, api, content_type, content_encoding, body, memory } = request;
        let body_len = body.len() as u64;
        let now = Timestamp(self.clock.now_ns());
        let bounds = PayloadLimits { body_bytes_max: self.body_bytes_max, decompressed_bytes_max: self.body_bytes_max };
        let payload = Payload::open(api, &content_type, &content_encoding, body, bounds).map_err(PushError::Body)?;
        // The decompressed size is not known until here.
        let bytes = 2 * body_len.max(payload.len() as u64);
        memory.hold(bytes).map_err(|shortage| PushError::Busy(shortage.to_string()))?;
        let body = payload.parse(limits, now).map_err(PushError::Body)?;
        let admitted = admission::admit(&body, &sender.tenant, limits, &self.stream_rates, now);
        self.check_blocked(&sender, limits, now, &admitted)?;
        self.check_rate(&sender, limits, now, &admitted)?;
        self.metrics.admitted(&sender.tenant, &admitted);
        for Count { reason, entries, bytes, example } in admitted.rejections.counts() {
            // Parser errors quote their input, which may be a log line.
            let example = match reason {
                Reason::Unreadable => format!("cannot parse {}", shorten(without_quoted(example))),
                _ => example.clone(),
            };
            self.metrics.discarded(&sender.tenant, reason.label(), *entries, *bytes);
            self.log_rejection(&sender, reason.log_label(), *entries, *bytes, &example);
        }
        let rejected = (!admitted.rejections.is_empty()).then(|| {
            // Rate-limited lines must be retried. After a 400 agents would drop them with the rest.
            let limited = admitted.rejections.counts().iter().any(|count| count.reason == Reason::PerStreamRateLimit);
            let (lines, text) = (admitted.rejections.lines(), admitted.rejections.text());
            (limited, RejectedLines { partial: !admitted.is_empty(), lines, text })
        });
        if admitted.is_empty() {
            return Ok(Prepared { number: 0, batches: Vec::new(), memory, rejected });
        }
        let (number, batches) = admitted.encode(&self.numbering, now);
        memory.force_hold(batches.iter().map(|batch| batch.bytes().len() as u64).sum());
        Ok(Prepared { number, batches, memory, rejected })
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
