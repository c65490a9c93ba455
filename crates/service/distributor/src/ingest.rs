//! The entry point for sources that retry by themselves: syslog listeners and Kafka consumers.

use std::sync::Arc;

use bytes::Bytes;
use skald_http_formats::push::{IngestError, Records};
use skald_memory::Part;

use crate::{
    Distributor,
    push::{Prepared, Push, PushError},
    rejection::{Reason, Rejections},
    sender::Sender,
};

impl Distributor {
    /// Stores `records` with the same checks, limits and quorum as any push. On success each line has either reached
    /// its quorum or was rejected permanently, which is counted and logged.
    pub async fn ingest(self: &Arc<Self>, sender: Arc<Sender>, records: Arc<dyn Records>) -> Result<(), IngestError> {
        let decode = move |distributor: &Self, push: &mut Push| {
            push.reserve(2 * records.bytes())?;
            push.is_replayable = records.is_replayable();
            let mut result = Ok((Prepared::default(), Rejections::default()));
            records.decode(&push.limits, push.now, &mut |body| result = distributor.prepare(push, body));
            result
        };
        match self.push(sender, Bytes::new(), self.memory.share(Part::Pushes), decode).await {
            Ok(rejections) if has(&rejections, Reason::StreamBurst) => Err(IngestError::TooLarge(rejections.text())),
            Ok(rejections) if has(&rejections, Reason::PerStreamRateLimit) => {
                Err(IngestError::Retryable(rejections.text()))
            }
            Ok(_) | Err(PushError::Blocked(_)) => Ok(()),
            Err(PushError::OverBurst(text)) => Err(IngestError::TooLarge(text)),
            Err(PushError::Body(error)) => Err(IngestError::TooLarge(error.to_string())),
            // An ingester's rejection leaves the outcome of the other streams unknown.
            Err(PushError::Rejected(rejected)) => Err(IngestError::Retryable(rejected.text)),
            Err(
                PushError::Limited(text)
                | PushError::Busy(text)
                | PushError::Unavailable(text)
                | PushError::Aborted(text),
            ) => Err(IngestError::Retryable(text)),
        }
    }
}

fn has(rejections: &Rejections, reason: Reason) -> bool {
    rejections.counts().iter().any(|count| count.reason == reason)
}
