//! Stores the batches of a listener, one at a time and in order.

use std::sync::Arc;

use skald_runtime::blocking;

use super::{listener::Listener, mapping::Batch, metrics::Dropped, placement::Placement, queue::Batches};
use crate::pipeline::{Progress, ingest_all};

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

async fn store(batch: Batch) {
    let listener = &batch.listener;
    // The pipeline has reported the causes.
    let report = |progress: Progress<'_>| match progress {
        Progress::Retry(_) => {
            listener.metrics.retries.inc();
        }
        Progress::Done(messages) => {
            listener.metrics.queued.dec_by(messages as i64);
        }
        Progress::TooLarge => {
            listener.metrics.dropped(Dropped::TooLarge).inc();
            listener.metrics.queued.dec();
        }
    };
    let part = |range| Arc::new(Batch { range, ..batch.clone() }) as _;
    ingest_all(&listener.pipeline, &listener.sender, listener.at_stream_limit, batch.range.clone(), part, report).await;
}
