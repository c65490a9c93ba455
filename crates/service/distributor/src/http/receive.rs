//! Receives the bodies of HTTP pushes, within the limits on their number, their size and their memory.

use std::{sync::Arc, time::Duration};

use axum::{
    body::Body,
    extract::FromRef,
    http::{HeaderMap, HeaderName, header},
};
use bytes::Bytes;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use prometheus_client::metrics::gauge::Gauge;
use skald_http_formats::push::PushBodyError;
use skald_memory::{Owner, Part, Share, Shortage};
use tokio::{
    sync::{Semaphore, SemaphorePermit},
    time::{Instant, timeout_at},
};

use super::decode_limit::DecodeLimit;
use crate::{
    delivery::Prepared,
    pipeline::{Pipeline, Preparer},
    push::{Push, PushError, RejectionEvent, Sender},
    report::Reporter,
};

/// Maximum number of pushes that are being decoded or replicated. Further ones get a retryable error.
pub(crate) const INFLIGHT_PUSHES_MAX: usize = 1024;

/// Time that a push waits for memory: shorter than an agent's timeout, long enough for a query or a flush to finish.
const MEMORY_TIMEOUT: Duration = Duration::from_secs(4);

/// Limit on the room that the buffer of a body gets ahead of the received bytes, so that most need one allocation.
const READ_AHEAD_BYTES_MAX: usize = 4 << 20;

/// Usual memory of a decoded push for each byte of its compressed body.
const USUAL_EXPANSION: u64 = 12;

/// The entry point of all HTTP protocols.
pub(crate) struct Receiver {
    /// Maximum size of a body, before and after decompression.
    pub(crate) body_bytes_max: usize,
    permits: Semaphore,
    decode_limit: DecodeLimit,
    inflight: Gauge,
    pipeline: Arc<Pipeline>,
}

impl FromRef<Arc<Receiver>> for Reporter {
    fn from_ref(receiver: &Arc<Receiver>) -> Self {
        receiver.pipeline.reporter.clone()
    }
}

impl Receiver {
    pub(crate) fn new(body_bytes_max: usize, inflight: Gauge, pipeline: Arc<Pipeline>) -> Self {
        Self {
            body_bytes_max,
            permits: Semaphore::new(INFLIGHT_PUSHES_MAX),
            decode_limit: DecodeLimit::new(),
            inflight,
            pipeline,
        }
    }

    /// Reads the body and runs the push with `decode`, see [`Pipeline::run`]. Failures are counted and logged.
    pub(crate) async fn receive<T: Send + 'static>(
        &self,
        sender: Sender,
        headers: &HeaderMap,
        body: Body,
        decode: impl FnOnce(&Preparer, &mut Push) -> Result<(Prepared, T), PushError> + Send + 'static,
    ) -> Result<T, PushError> {
        let sender = Arc::new(sender);
        let mut bytes = content_length(headers).unwrap_or(0);
        let mut is_in_pipeline = false;
        let push = async {
            let owner = Owner::named(&sender.tenant);
            let received = self.pipeline.memory.share_for(Part::Requests, owner);
            let ahead = READ_AHEAD_BYTES_MAX.min(self.pipeline.advance_max / 32);
            let body = read_body(body, headers, self.body_bytes_max, ahead, &received).await?;
            bytes = body.len() as u64;
            let deadline = Instant::now() + MEMORY_TIMEOUT;
            let permit = self.decode_limit.acquire(&sender.tenant).await;
            // Counted only now, so that neither slow clients nor one tenant's queue can take all permits.
            let _in_flight = self.enter()?;
            let memory = self.pipeline.memory.share_for(Part::Pushes, owner);
            reserve(&memory, self.expected_bytes(bytes), deadline).await?;
            is_in_pipeline = true;
            let decoding = self.pipeline.run(Arc::clone(&sender), body, memory, move |preparer, push| {
                let _until_decoded = (permit, received);
                decode(preparer, push)
            });
            decoding.await
        };
        let outcome = push.await;
        // The pipeline reports its own failures.
        if !is_in_pipeline && let Err(error) = &outcome {
            self.pipeline.reporter.rejected(&sender, RejectionEvent::of_push(error, bytes));
        }
        outcome
    }

    /// The memory to wait for before decoding a body of `len` bytes. A decoder that needs more cannot wait.
    fn expected_bytes(&self, len: u64) -> u64 {
        (USUAL_EXPANSION * len).min(self.pipeline.advance_max as u64)
    }

    /// Counts one more push as in flight, unless there are already [`INFLIGHT_PUSHES_MAX`].
    pub(crate) fn enter(&self) -> Result<InFlight<'_>, PushError> {
        let Ok(permit) = self.permits.try_acquire() else {
            return Err(PushError::Busy("too many pushes at once, try again".to_owned()));
        };
        self.inflight.inc();
        Ok(InFlight { gauge: &self.inflight, _permit: permit })
    }
}

/// Guard of a push in flight. It also ends the count if the client disconnects and the future is dropped.
pub(crate) struct InFlight<'a> {
    gauge: &'a Gauge,
    _permit: SemaphorePermit<'a>,
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.gauge.dec();
    }
}

/// Value of a header, or the empty string.
pub(crate) fn text(headers: &HeaderMap, name: HeaderName) -> String {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default().to_owned()
}

/// Value of `Content-Length`, if present.
fn content_length(headers: &HeaderMap) -> Option<u64> {
    text(headers, header::CONTENT_LENGTH).parse().ok()
}

/// Reads the whole body, up to `max` bytes. Reserves `memory` as data arrives, `ahead` bytes early, and stops
/// reading while none is available.
async fn read_body(
    body: Body,
    headers: &HeaderMap,
    max: usize,
    ahead: usize,
    memory: &Share,
) -> Result<Bytes, PushError> {
    let content_length = content_length(headers);
    if content_length.is_some_and(|len| len > max as u64) {
        return Err(too_large(content_length, max));
    }
    let mut body = Limited::new(body, max);
    let mut bytes = Vec::new();
    while let Some(frame) = body.frame().await {
        let data = match frame {
            Ok(frame) => frame.into_data().unwrap_or_default(),
            Err(error) if error.is::<LengthLimitError>() => return Err(too_large(content_length, max)),
            Err(error) => return Err(PushError::Aborted(format!("cannot read the body: {error}"))),
        };
        let len = bytes.len() + data.len();
        if len > bytes.capacity() {
            // A declared length alone reserves little, because the client may never send that much.
            let capacity = (len + ahead.max(len / 4)).min(content_length.map_or(2 * len, |all| all as usize)).max(len);
            reserve(memory, capacity as u64, Instant::now() + MEMORY_TIMEOUT).await?;
            bytes.reserve_exact(capacity - bytes.len());
        }
        // Keeping the frame instead would keep the connection's whole read buffer.
        bytes.extend_from_slice(&data);
    }
    Ok(bytes.into())
}

/// Resizes `memory` to `bytes`, and waits for room until `deadline`.
pub(crate) async fn reserve(memory: &Share, bytes: u64, deadline: Instant) -> Result<(), PushError> {
    match memory.hold(bytes) {
        Err(shortage @ Shortage::Full { .. }) => {
            timeout_at(deadline, memory.wait_for(bytes)).await.map_err(|_| shortage.into())
        }
        held => Ok(held?),
    }
}

fn too_large(content_length: Option<u64>, max: usize) -> PushError {
    // Without `Content-Length` the size is only known to exceed the limit.
    let size = content_length.unwrap_or(max as u64 + 1);
    PushError::Body(PushBodyError::TooLarge { qualifier: "", size, max: max as u64 })
}
