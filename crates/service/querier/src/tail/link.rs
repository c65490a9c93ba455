//! One connection to one ingester's stream of new rows.

use std::{sync::Arc, time::Duration};

use futures::StreamExt;
use skald_memory::Memory;
use skald_model::Rows;
use skald_server::query_text;
use skald_wire::{RpcError, api::IngesterApi, pb};
use tokio::{
    sync::mpsc,
    time::{Instant, timeout},
};
use tokio_stream::wrappers::ReceiverStream;

use super::{
    backlog::{Backlog, TailRows},
    span::RowSpan,
};

/// Timeout for opening the stream. A tail's start waits this long for a hanging ingester that its quorum needs.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Number of queued events. Further rows wait in the [`Backlog`].
const EVENTS_MAX: usize = 1;

/// News from a connection. The last event is always `Ended`.
pub(super) enum Event {
    Connected,
    Part(Box<TailRows>),
    Ended,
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
    let mut backlog = Backlog::new(memory);
    // A stream that is not read fills its receive window, which no budget counts. Both branches are cancel safe.
    let outcome = loop {
        tokio::select! {
            biased;
            permit = events.reserve(), if !backlog.is_empty() => {
                let permit = permit.or(Err(RpcError::Cancelled))?;
                if let Some(part) = backlog.pop() {
                    permit.send(Event::Part(Box::new(part)));
                }
            }
            part = parts.next() => match part.map(|part| decode(part?, opened_ns)) {
                Some(Ok(part)) => backlog.push(part, Instant::now()),
                Some(Err(error)) => break Err(error),
                None => break Ok(()),
            },
        }
    };
    drop(parts);
    while let Some(part) = backlog.pop() {
        events.send(Event::Part(Box::new(part))).await.or(Err(RpcError::Cancelled))?;
    }
    outcome
}

fn decode(part: pb::TailPart, opened_ns: i64) -> Result<TailRows, RpcError> {
    let rows = match part.rows.is_empty() {
        true => Rows::default(),
        false => Rows::decode(&part.rows).map_err(|error| RpcError::Internal(error.to_string()))?,
    };
    let dropped = part.dropped_span.map(|pb::RowSpan { first_arrival, last_arrival, oldest_ns, newest_ns }| RowSpan {
        first_arrival,
        last_arrival,
        oldest_ns,
        newest_ns,
    });
    let through_ns = (part.progress_ns > 0).then(|| opened_ns.saturating_add_unsigned(part.progress_ns));
    Ok(TailRows { rows, dropped, through_ns })
}
