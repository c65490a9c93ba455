//! Stores the batches of a listener, one at a time and in order.

use std::{sync::Arc, time::Duration};

use skald_http_formats::push::IngestError;
use skald_runtime::{Backoff, blocking};

use super::{listener::Listener, mapping::Batch, metrics::Dropped, placement::Placement, queue::Batches};
use crate::ingest::ingest;

const RETRY_DELAY_MIN: Duration = Duration::from_millis(100);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(1);

/// Runs until the readers have ended and all of their messages are stored.
pub(super) async fn run(listener: Arc<Listener>, batches: &mut Batches) {
    let mut placement = Placement::default();
    while let Some(received) = batches.next().await {
        let listener = Arc::clone(&listener);
        let placed = blocking(move || {
            let limits = listener.pipeline.limits.for_tenant(&listener.sender.tenant);
            let range = 0..received.len();
            let messages = received.into_iter().map(|message| placement.place(&listener, &limits, message)).collect();
            (placement, Batch { listener, messages, range })
        });
        let batch;
        (placement, batch) = placed.await.expect("parsing does not panic");
        store(batch).await;
    }
}

/// Stores `batch`, in several parts if it exceeds a burst limit.
async fn store(batch: Batch) {
    let listener = &batch.listener;
    let mut parts = vec![batch.range.clone()];
    while let Some(range) = parts.pop() {
        if !store_part(Arc::new(Batch { range: range.clone(), ..batch.clone() })).await {
            if range.len() > 1 {
                let middle = range.start.midpoint(range.end);
                parts.extend([middle..range.end, range.start..middle]);
                continue;
            }
            listener.dropped(Dropped::TooLarge, 1);
        }
        listener.metrics.queued.dec_by(range.len() as i64);
    }
}

/// Retries until `part` is stored. Returns false if it is too large.
async fn store_part(part: Arc<Batch>) -> bool {
    let listener = &part.listener;
    let mut backoff = Backoff::new(RETRY_DELAY_MIN, RETRY_DELAY_MAX).with_jitter(rand::random());
    loop {
        match ingest(&listener.pipeline, Arc::clone(&listener.sender), part.clone()).await {
            Ok(()) => return true,
            Err(IngestError::TooLarge(_)) => return false,
            Err(IngestError::Retryable(error)) => {
                listener.metrics.retries.inc();
                listener.warn("retry", 0, &error);
                backoff.sleep().await;
            }
        }
    }
}
