//! Receives the bodies of HTTP pushes, within the limits on their number, their size and their memory.

use std::{sync::Arc, time::Duration};

use axum::{
    body::Body,
    http::{HeaderMap, HeaderName, header},
};
use bytes::Bytes;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use prometheus_client::metrics::gauge::Gauge;
use skald_http_formats::push::PushBodyError;
use skald_memory::{Part, Share};
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::{
    error::PushError,
    pipeline::Pipeline,
    prepare::{Prepared, Preparer},
    push::Push,
    report::Reporter,
    sender::Sender,
};

/// Maximum number of pushes in flight; further ones get a retryable error. Each holds its body and its encoded rows, so
/// this and the body size limit bound the memory.
pub(crate) const INFLIGHT_PUSHES_MAX: usize = 1024;

/// Time that a push waits for memory: shorter than an agent's timeout, long enough for a query or a flush to finish.
const MEMORY_TIMEOUT: Duration = Duration::from_secs(4);

/// The entry point of all HTTP protocols.
pub(crate) struct Receiver {
    /// Maximum size of a body, before and after decompression.
    pub(crate) body_bytes_max: usize,
    permits: Semaphore,
    inflight: Gauge,
    pipeline: Arc<Pipeline>,
    reporter: Reporter,
}

impl Receiver {
    pub(crate) fn new(body_bytes_max: usize, inflight: Gauge, pipeline: Arc<Pipeline>, reporter: Reporter) -> Self {
        Self { body_bytes_max, permits: Semaphore::new(INFLIGHT_PUSHES_MAX), inflight, pipeline, reporter }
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
        let push = async {
            let _in_flight = self.enter()?;
            let memory = self.pipeline.memory.share(Part::Pushes);
            let body = read_body(body, headers, self.body_bytes_max, &memory).await?;
            bytes = body.len() as u64;
            self.pipeline.run(Arc::clone(&sender), body, memory, decode).await
        };
        push.await.inspect_err(|error| self.reporter.record_failure(&sender, bytes, error))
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

/// Reads the whole body, up to `max` bytes. Reserves `memory` as data arrives, and stops reading while none is
/// available.
async fn read_body(body: Body, headers: &HeaderMap, max: usize, memory: &Share) -> Result<Bytes, PushError> {
    let content_length = content_length(headers);
    if content_length.is_some_and(|len| len > max as u64) {
        return Err(too_large(content_length, max));
    }
    let mut body = Limited::new(body, max);
    let mut parts = Vec::new();
    let mut len = 0;
    while let Some(frame) = body.frame().await {
        match frame {
            Ok(frame) => {
                let data = frame.into_data().unwrap_or_default();
                len += data.len();
                parts.push(data);
            }
            Err(error) if error.is::<LengthLimitError>() => return Err(too_large(content_length, max)),
            Err(error) => return Err(PushError::Aborted(format!("cannot read the body: {error}"))),
        }
        reserve_memory(memory, len).await?;
    }
    Ok(if parts.len() == 1 { parts.remove(0) } else { parts.concat().into() })
}

/// Reserves memory for a body of `len` bytes and the same again for its encoded rows. Waits if none is available.
async fn reserve_memory(memory: &Share, len: usize) -> Result<(), PushError> {
    let bytes = 2 * len as u64;
    let Err(shortage) = memory.hold(bytes) else { return Ok(()) };
    let waited = tokio::time::timeout(MEMORY_TIMEOUT, memory.wait_for(bytes)).await;
    waited.map_err(|_| PushError::Busy(shortage.to_string()))
}

fn too_large(content_length: Option<u64>, max: usize) -> PushError {
    // Without `Content-Length` the size is only known to exceed the limit.
    let size = content_length.unwrap_or(max as u64 + 1);
    PushError::Body(PushBodyError::TooLarge { qualifier: "", size, max: max as u64 })
}
