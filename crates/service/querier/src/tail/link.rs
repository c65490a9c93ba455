//! One connection to one ingester's stream of new rows.

use std::{sync::Arc, time::Duration};

use futures::StreamExt;
use skald_memory::{Memory, Share};
use skald_model::Rows;
use skald_server::query_text;
use skald_wire::{RpcError, api::IngesterApi, pb};
use tokio::{sync::mpsc, time::timeout};
use tokio_stream::wrappers::ReceiverStream;

use super::span::RowSpan;

/// Timeout for opening the stream. A tail's start waits this long for a hanging ingester that its quorum needs.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Number of queued events. Under backpressure the ingester drops rows, and the tail reads them from storage.
const EVENTS_MAX: usize = 1;

/// Size up to which a part is kept even while memory is short. Reading its rows from storage would take more.
const SMALL_PART_BYTES: usize = 16 << 10;

/// News from a connection. The last event is always `Ended`.
pub(super) enum Event {
    Connected,
    Part(Box<TailRows>),
    Ended,
}

/// A decoded message from an ingester.
pub(super) struct TailRows {
    pub(super) rows: Rows,
    /// Rows that the ingester has dropped from its queue, or for which the querier has no memory.
    pub(super) dropped: Option<RowSpan>,
    /// Rows stored before this time are in this part or an earlier one, or reported as dropped.
    pub(super) through_ns: Option<i64>,
    _memory: Share,
}

/// Connects in the background. Dropping the result disconnects.
pub(super) fn open(
    api: Arc<dyn IngesterApi>,
    request: pb::TailRequest,
    memory: Memory,
    now_ns: i64,
) -> ReceiverStream<Event> {
    let (events, receiver) = mpsc::channel(EVENTS_MAX);
    // A call that nobody polls while the client is slow could keep a query worker of this process reserved.
    tokio::spawn(async move {
        let outcome = tokio::select! {
            outcome = forward(&*api, request, &memory, now_ns, &events) => outcome,
            () = events.closed() => return,
        };
        if let Err(error) = outcome {
            tracing::debug!(error = query_text(&error), "a live tail has no connection to an ingester");
        }
        let _ = events.send(Event::Ended).await;
    });
    ReceiverStream::new(receiver)
}

async fn forward(
    api: &dyn IngesterApi,
    request: pb::TailRequest,
    memory: &Memory,
    opened_ns: i64,
    events: &mpsc::Sender<Event>,
) -> Result<(), RpcError> {
    let opening = timeout(CONNECT_TIMEOUT, api.tail(request)).await;
    let mut parts = opening.map_err(|_| RpcError::Deadline(format!("no answer within {CONNECT_TIMEOUT:?}")))??;
    events.send(Event::Connected).await.or(Err(RpcError::Cancelled))?;
    while let Some(part) = parts.next().await {
        let part = decode(part?, memory, opened_ns)?;
        events.send(Event::Part(Box::new(part))).await.or(Err(RpcError::Cancelled))?;
    }
    Ok(())
}

fn decode(part: pb::TailPart, memory: &Memory, opened_ns: i64) -> Result<TailRows, RpcError> {
    let mut rows = match part.rows.is_empty() {
        true => Rows::default(),
        false => Rows::decode(&part.rows).map_err(|error| RpcError::Internal(error.to_string()))?,
    };
    let mut dropped = part.dropped_span.map(|pb::RowSpan { first_arrival, last_arrival, oldest_ns, newest_ns }| {
        RowSpan { first_arrival, last_arrival, oldest_ns, newest_ns }
    });
    let through_ns = (part.progress_ns > 0).then(|| opened_ns.saturating_add_unsigned(part.progress_ns));
    let share = memory.share(skald_memory::Part::Tails);
    if part.rows.len() > SMALL_PART_BYTES && !share.hold_if_free(rows.heap_bytes() as u64) {
        dropped = dropped.into_iter().chain(RowSpan::of_rows(&rows)).reduce(RowSpan::union);
        rows = Rows::default();
    }
    Ok(TailRows { rows, dropped, through_ns, _memory: share })
}
