//! Rows for a querier, in parts.

use std::sync::Arc;

use bytes::Bytes;
use futures::StreamExt;
use skald_logql::{Pipeline, parse_log_selector_allow_empty};
use skald_model::{Direction, Rows, TimeSet, Timestamp};
use skald_segment::{Merge, RowSource};
use skald_server::{Turn, Workers};
use skald_wire::{RpcError, api::RpcStream, pb};
use tokio::sync::{
    OwnedSemaphorePermit,
    mpsc::{self, error::TrySendError},
};
use tokio_stream::wrappers::ReceiverStream;

use super::{
    Selected, Source, Wanted,
    limited::limited,
    on_thread,
    rows::{EncodedParts, select_rows},
    select,
};
use crate::{flush_file::FileError, shared::Shared, tables::Snapshot};

/// Parts made ahead of a slow caller: memory of each query that waits, however many do.
const PARTS_AHEAD: usize = 2;
/// Stretches of time that an answer names, and gaps that it fills: enough to tell late rows from new ones.
const STRETCHES_MAX: usize = 64;
const GAP_NS: u64 = 60_000_000_000;

type Part = Result<pb::QueryRowsPart, RpcError>;

/// Answers a query; the first part carries the commit vector, where in time the rows lie, and no rows.
pub(crate) async fn query(
    shared: &Arc<Shared>,
    workers: &Workers,
    request: pb::QueryRows,
) -> Result<RpcStream<pb::QueryRowsPart>, RpcError> {
    let room = shared.query_room().await?;
    let now = Timestamp(shared.clock.now_ns());
    let begin = move |_: &Turn| {
        let selection =
            request.selection.as_ref().ok_or_else(|| RpcError::Invalid("a query without a selection".into()))?;
        let wanted = Wanted::parse(selection)?.within(request.streams.as_ref())?;
        Ok((wanted, filter_of(&request.query, now)?, request))
    };
    let (wanted, filter, request) = on_thread(workers, begin).await?;
    let answer = Answer { wanted, filter, request, left: Left::All(shared.tables.snapshot()) };
    let (parts, receiver) = mpsc::channel::<Part>(PARTS_AHEAD);
    let (shared, workers) = (shared.clone(), workers.clone());
    tokio::spawn(async move {
        if let Err(error) = produce(&shared, &workers, answer, room, &parts).await {
            // An error here means that the caller has gone away: nothing is left to do.
            let _ = parts.send(Err(error)).await;
        }
    });
    Ok(ReceiverStream::new(receiver).boxed())
}

/// Makes all parts of an answer. While the caller takes his time it has neither a thread nor a place among the queries:
/// he may be waiting for another ingester, where somebody who waits for a place here has the last one.
async fn produce(
    shared: &Shared,
    workers: &Workers,
    mut answer: Answer,
    room: OwnedSemaphorePermit,
    parts: &mpsc::Sender<Part>,
) -> Result<(), RpcError> {
    let mut room = Some(room);
    loop {
        let sender = parts.clone();
        let work = move |turn: &Turn| {
            let waiting = answer.go_on(&Parts { sender, turn })?;
            Ok((answer, waiting))
        };
        let waiting;
        (answer, waiting) = on_thread(workers, work).await?;
        drop(room);
        let Some(part) = waiting else { return Ok(()) };
        if parts.send(Ok(part)).await.is_err() {
            return Ok(());
        }
        // An ingester that stops takes no new queries, and ends those that have begun.
        room = shared.query_room().await.ok();
    }
}

/// The way to the caller, for work that goes on while it is there.
struct Parts<'a> {
    sender: mpsc::Sender<Part>,
    turn: &'a Turn,
}

impl Parts<'_> {
    /// Hands a part over, or gives it back where the caller has enough to read.
    fn send(&self, part: pb::QueryRowsPart) -> Option<pb::QueryRowsPart> {
        match self.sender.try_send(Ok(part)) {
            Err(TrySendError::Full(Ok(part))) => Some(part),
            // Whether the caller has gone away is asked before there is more work.
            _ => None,
        }
    }

    /// True when the caller has gone away. Asked between batches, also where none of them has rows to send; other work
    /// may have its turn then.
    fn gone(&self) -> bool {
        self.turn.check().is_err() || self.sender.is_closed()
    }
}

/// An answer, made as far as the caller reads it.
struct Answer {
    wanted: Wanted,
    filter: Option<Pipeline>,
    request: pb::QueryRows,
    left: Left,
}

/// What of an answer is still to be made.
enum Left {
    All(Snapshot),
    /// The first rows in one direction.
    Limited(Selected),
    /// Every row: those that are ready, and where the others come from.
    Sorted(EncodedParts, Option<Box<Merge<Source>>>),
}

impl Answer {
    /// Makes parts until the answer is complete, or until the caller has enough to read: then one is left to send.
    fn go_on(&mut self, parts: &Parts<'_>) -> Result<Option<pb::QueryRowsPart>, RpcError> {
        let failed = |e: FileError| RpcError::Internal(e.to_string());
        let mut scratch = Vec::new();
        while !parts.gone() {
            let content = |rows: Rows| if self.request.lines { rows } else { rows.stubs(self.request.metadata) };
            let nothing = Left::Sorted(EncodedParts::default(), None);
            let (left, part) = match std::mem::replace(&mut self.left, nothing) {
                Left::All(snapshot) => {
                    let selected = select(&snapshot, &self.wanted).map_err(failed)?;
                    let first = first_part(&snapshot, &self.wanted, &selected);
                    let left = match self.request.limit {
                        0 => Left::Sorted(EncodedParts::default(), Some(Box::new(selected.sorted(&self.wanted)))),
                        _ => Left::Limited(selected),
                    };
                    (left, Some(first))
                }
                Left::Limited(selected) => {
                    let direction = if self.request.backward { Direction::Backward } else { Direction::Forward };
                    let limit = usize::try_from(self.request.limit).unwrap_or(usize::MAX);
                    let filter = self.filter.as_mut();
                    let rows = limited(selected, &self.wanted, filter, limit, direction, &|| parts.gone())?;
                    (Left::Sorted(EncodedParts::new(content(rows)), None), None)
                }
                Left::Sorted(mut ready, source) => match (ready.next(), source) {
                    (Some(rows), source) => {
                        (Left::Sorted(ready, source), Some(pb::QueryRowsPart { rows, ..Default::default() }))
                    }
                    (None, None) => return Ok(None),
                    (None, Some(mut source)) => match source.next().map_err(failed)? {
                        None => return Ok(None),
                        Some(rows) => {
                            let rows = select_rows(rows, self.filter.as_mut(), &mut scratch)?;
                            (Left::Sorted(EncodedParts::new(content(rows)), Some(source)), None)
                        }
                    },
                },
            };
            self.left = left;
            if let Some(waiting) = part.and_then(|part| parts.send(part)) {
                return Ok(Some(waiting));
            }
        }
        Ok(None)
    }
}

fn first_part(snapshot: &Snapshot, wanted: &Wanted, selected: &Selected) -> pb::QueryRowsPart {
    let times =
        selected.times().coarser(GAP_NS, STRETCHES_MAX).intersection(&TimeSet::union([(wanted.from, wanted.to)]));
    let stretch = |(from, to): &(Timestamp, Timestamp)| pb::TimeStretch { from_ns: from.0, to_ns: to.0 };
    pb::QueryRowsPart {
        need: Some((&snapshot.need).into()),
        rows: Bytes::new(),
        times: times.stretches().iter().map(stretch).collect(),
    }
}

/// The stages that rows must pass; `None` when all do.
fn filter_of(query: &str, now: Timestamp) -> Result<Option<Pipeline>, RpcError> {
    if query.is_empty() {
        return Ok(None);
    }
    let log = parse_log_selector_allow_empty(query).map_err(|e| RpcError::Invalid(e.to_string()))?;
    Pipeline::compile(&log, now).map(Some).map_err(|e| RpcError::Invalid(e.to_string()))
}
