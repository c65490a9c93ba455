//! Row queries: streams the response to a querier in parts.

use std::sync::Arc;

use bytes::Bytes;
use futures::StreamExt;
use skald_logql::{Pipeline, demoted, parse_log_selector_allow_empty};
use skald_model::{Direction, Rows, TimeSet, Timestamp};
use skald_segment::{Merge, RowSource};
use skald_server::{TimeSlice, Workers};
use skald_wire::{RpcError, api::RpcStream, pb};
use tokio::sync::{
    OwnedSemaphorePermit,
    mpsc::{self, error::TrySendError},
};
use tokio_stream::wrappers::ReceiverStream;

use super::{
    RowSelector, Selected, Source,
    limited::limited,
    on_worker,
    rows::{EncodedParts, select_rows},
    select,
};
use crate::{flush_file::FileError, shared::Shared, tables::Snapshot};

/// Parts buffered ahead of a slow caller. Every stalled query holds this many in memory, and their number is unbounded.
const PARTS_AHEAD: usize = 2;
/// Maximum number of time ranges in a response, and the largest gap that is merged. This is precise enough to tell late
/// rows from recent ones.
const STRETCHES_MAX: usize = 64;
const GAP_NS: u64 = 60_000_000_000;

type Part = Result<pb::QueryRowsPart, RpcError>;

/// Runs a query. The first part has no rows: it carries the commit vector and the time ranges of the rows.
pub(crate) async fn query(
    shared: &Arc<Shared>,
    workers: &Workers,
    request: pb::QueryRows,
) -> Result<RpcStream<pb::QueryRowsPart>, RpcError> {
    let permit = shared.query_permit().await?;
    let now = Timestamp(shared.clock.now_ns());
    let begin = move |_: &TimeSlice| {
        let selection =
            request.selection.as_ref().ok_or_else(|| RpcError::Invalid("a query without a selection".into()))?;
        let selector = RowSelector::parse(selection)?.within(request.streams.as_ref())?;
        Ok((selector, compile_filter(&request.query, now)?, request))
    };
    let (selector, filter, request) = on_worker(workers, begin).await?;
    let response = Response { selector, filter, request, remaining: Remaining::All(shared.tables.snapshot()) };
    let (parts, receiver) = mpsc::channel::<Part>(PARTS_AHEAD);
    let (shared, workers) = (shared.clone(), workers.clone());
    tokio::spawn(async move {
        if let Err(error) = produce(&shared, &workers, response, permit, &parts).await {
            // Sending fails only if the caller has disconnected.
            let _ = parts.send(Err(error)).await;
        }
    });
    Ok(ReceiverStream::new(receiver).boxed())
}

/// Produces all parts of a response.
///
/// While it waits for a slow caller, the query holds neither a worker nor a permit. Holding one could deadlock: the
/// caller may be waiting for another ingester, whose last permit belongs to a query that is waiting for a permit here.
async fn produce(
    shared: &Shared,
    workers: &Workers,
    mut response: Response,
    permit: OwnedSemaphorePermit,
    parts: &mpsc::Sender<Part>,
) -> Result<(), RpcError> {
    let mut permit = Some(permit);
    loop {
        let sender = parts.clone();
        let work = move |time_slice: &TimeSlice| {
            let unsent = response.advance(&PartSender { sender, time_slice })?;
            Ok((response, unsent))
        };
        let unsent;
        (response, unsent) = on_worker(workers, work).await?;
        drop(permit);
        let Some(part) = unsent else { return Ok(()) };
        if parts.send(Ok(part)).await.is_err() {
            return Ok(());
        }
        // During shutdown new queries are rejected, but running ones finish without a permit.
        permit = shared.query_permit().await.ok();
    }
}

/// Channel to the caller, and the worker's cancellation check.
struct PartSender<'a> {
    sender: mpsc::Sender<Part>,
    time_slice: &'a TimeSlice,
}

impl PartSender<'_> {
    /// Sends a part, or returns it if the channel is full.
    fn send(&self, part: pb::QueryRowsPart) -> Option<pb::QueryRowsPart> {
        match self.sender.try_send(Ok(part)) {
            Err(TrySendError::Full(Ok(part))) => Some(part),
            // A closed channel is detected by the next cancellation check.
            _ => None,
        }
    }

    /// Returns true if the caller has disconnected. Call it between batches, even if they produce no rows: it also lets
    /// other work run.
    fn is_cancelled(&self) -> bool {
        self.time_slice.check().is_err() || self.sender.is_closed()
    }
}

/// A response that is produced as the caller reads it.
struct Response {
    selector: RowSelector,
    filter: Option<Pipeline>,
    request: pb::QueryRows,
    remaining: Remaining,
}

/// The work that remains for a response.
enum Remaining {
    All(Snapshot),
    /// Finding the first rows in one direction.
    Limited(Selected),
    /// Sending all rows: the parts that are ready, and the source of further rows.
    Sorted(EncodedParts, Option<Box<Merge<Source>>>),
}

impl Response {
    /// Produces parts until the response is complete or the channel is full. In the latter case, returns the unsent
    /// part.
    fn advance(&mut self, parts: &PartSender<'_>) -> Result<Option<pb::QueryRowsPart>, RpcError> {
        let internal_error = |e: FileError| RpcError::Internal(e.to_string());
        let mut scratch = Vec::new();
        while !parts.is_cancelled() {
            let content =
                |rows: Rows| if self.request.lines { rows } else { demoted::stubs(&rows, self.request.metadata) };
            let empty = Remaining::Sorted(EncodedParts::default(), None);
            let (remaining, part) = match std::mem::replace(&mut self.remaining, empty) {
                Remaining::All(snapshot) => {
                    let selected = select(&snapshot, &self.selector).map_err(internal_error)?;
                    let first = first_part(&snapshot, &self.selector, &selected);
                    let remaining = match self.request.limit {
                        0 => {
                            Remaining::Sorted(EncodedParts::default(), Some(Box::new(selected.sorted(&self.selector))))
                        }
                        _ => Remaining::Limited(selected),
                    };
                    (remaining, Some(first))
                }
                Remaining::Limited(selected) => {
                    let direction = if self.request.backward { Direction::Backward } else { Direction::Forward };
                    let limit = usize::try_from(self.request.limit).unwrap_or(usize::MAX);
                    let filter = self.filter.as_mut();
                    let rows = limited(selected, &self.selector, filter, limit, direction, &|| parts.is_cancelled())?;
                    (Remaining::Sorted(EncodedParts::new(content(rows)), None), None)
                }
                Remaining::Sorted(mut ready, source) => match (ready.next(), source) {
                    (Some(rows), source) => {
                        (Remaining::Sorted(ready, source), Some(pb::QueryRowsPart { rows, ..Default::default() }))
                    }
                    (None, None) => return Ok(None),
                    (None, Some(mut source)) => match source.next().map_err(internal_error)? {
                        None => return Ok(None),
                        Some(rows) => {
                            let rows = select_rows(rows, &self.selector.matchers, self.filter.as_mut(), &mut scratch)?;
                            (Remaining::Sorted(EncodedParts::new(content(rows)), Some(source)), None)
                        }
                    },
                },
            };
            self.remaining = remaining;
            if let Some(unsent) = part.and_then(|part| parts.send(part)) {
                return Ok(Some(unsent));
            }
        }
        Ok(None)
    }
}

fn first_part(snapshot: &Snapshot, selector: &RowSelector, selected: &Selected) -> pb::QueryRowsPart {
    let times =
        selected.times().coarser(GAP_NS, STRETCHES_MAX).intersection(&TimeSet::union([(selector.from, selector.to)]));
    let stretch = |(from, to): &(Timestamp, Timestamp)| pb::TimeStretch { from_ns: from.0, to_ns: to.0 };
    pb::QueryRowsPart {
        need: Some((&snapshot.need).into()),
        rows: Bytes::new(),
        times: times.stretches().iter().map(stretch).collect(),
    }
}

/// Compiles the pipeline of `query`, or returns `None` if the query is empty.
fn compile_filter(query: &str, now: Timestamp) -> Result<Option<Pipeline>, RpcError> {
    if query.is_empty() {
        return Ok(None);
    }
    let log = parse_log_selector_allow_empty(query).map_err(|e| RpcError::Invalid(e.to_string()))?;
    Pipeline::compile(&log, now).map(Some).map_err(|e| RpcError::Invalid(e.to_string()))
}
