//! The entry point for sources that retry by themselves: syslog listeners, uploads of the journal and Kafka consumers.

use std::{ops::Range, sync::Arc, time::Duration};

use bytes::Bytes;
use skald_http_formats::push::{IngestError, Records};
use skald_memory::{Owner, Part};
use skald_runtime::Backoff;

use super::{Pipeline, prepare::Preparer};
use crate::{
    delivery::{AtStreamLimit, Prepared},
    push::{Push, PushError, Reason, RejectionEvent, Rejections, Retry, Sender},
};

const RETRY_DELAY_MIN: Duration = Duration::from_millis(100);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(1);

/// An event of [`ingest_all`].
pub(crate) enum Progress<'a> {
    /// An attempt has failed with this error, and is repeated.
    Retry(&'a str),
    /// This many records are stored, or rejected for good.
    Done(usize),
    /// One record alone exceeds a limit on size or memory, and is dropped.
    TooLarge,
}

/// Stores the records of `range` in order, with any number of retries, and in several parts if they are too large.
pub(crate) async fn ingest_all(
    pipeline: &Arc<Pipeline>,
    sender: &Arc<Sender>,
    at_stream_limit: AtStreamLimit,
    range: Range<usize>,
    records_of: impl Fn(Range<usize>) -> Arc<dyn Records>,
    mut report: impl FnMut(Progress<'_>),
) {
    let mut backoff = Backoff::new(RETRY_DELAY_MIN, RETRY_DELAY_MAX).with_jitter(rand::random());
    let mut parts = vec![range];
    while let Some(part) = parts.pop() {
        match ingest(pipeline, Arc::clone(sender), records_of(part.clone()), at_stream_limit).await {
            Ok(()) => {
                report(Progress::Done(part.len()));
                backoff.reset();
            }
            Err(IngestError::TooLarge(_)) if part.len() > 1 => {
                let middle = part.start.midpoint(part.end);
                parts.extend([middle..part.end, part.start..middle]);
            }
            Err(IngestError::TooLarge(text)) => {
                let bytes = records_of(part).bytes() as u64;
                pipeline.reporter.rejected(sender, RejectionEvent::of_lines(Reason::PushTooLarge, 1, bytes, text));
                report(Progress::TooLarge);
            }
            Err(IngestError::Retryable(error)) => {
                report(Progress::Retry(&error));
                parts.push(part);
                backoff.sleep().await;
            }
        }
    }
}

/// Stores `records` as one push, and reduces its outcome to whether the source should retry, split or go on.
pub(crate) async fn ingest(
    pipeline: &Arc<Pipeline>,
    sender: Arc<Sender>,
    records: Arc<dyn Records>,
    at_stream_limit: AtStreamLimit,
) -> Result<(), IngestError> {
    let memory = pipeline.memory.share_for(Part::Pushes, Owner::named(&sender.tenant));
    let storing = pipeline.run(sender, Bytes::new(), memory, move |preparer, push| {
        let (prepared, rejections) = decode(preparer, push, &*records)?;
        Ok((Prepared { at_stream_limit, ..prepared }, rejections))
    });
    match storing.await {
        Ok(rejections) if rejections.has(Reason::PerStreamRateLimit) => Err(IngestError::Retryable(rejections.text())),
        Ok(_) | Err(PushError::Blocked(_)) => Ok(()),
        Err(PushError::TooLarge(text)) => Err(IngestError::TooLarge(text)),
        Err(PushError::Body(error)) => Err(IngestError::TooLarge(error.to_string())),
        Err(PushError::Rejected(rejected)) => Err(IngestError::Retryable(rejected.text)),
        Err(
            PushError::Limited(text) | PushError::Busy(text) | PushError::Unavailable(text) | PushError::Aborted(text),
        ) => Err(IngestError::Retryable(text)),
    }
}

fn decode(preparer: &Preparer, push: &mut Push, records: &dyn Records) -> Result<(Prepared, Rejections), PushError> {
    push.tally.retry = Retry::Parts;
    push.memory.reserve(2 * records.bytes())?;
    push.is_replayable = records.is_replayable();
    if records.has_certain_unit() {
        push.accepted = push.accepted.with_certain_unit();
    }
    let mut result = Ok((Prepared::default(), Rejections::default()));
    records.decode(&push.limits, push.now, &push.memory, &mut |body| result = preparer.prepare(push, body));
    push.memory.check()?;
    result
}
