//! Row queries: streams the response to a querier in parts.

use std::{mem::take, sync::Arc};

use futures::{StreamExt, stream};
use skald_logql::demoted;
use skald_model::{Direction, Rows, TimeSet, Timestamp};
use skald_pace::{Caller, Class};
use skald_segment::{Merge, RowSource};
use skald_server::{Jobs, TimeSlice, Workers};
use skald_wire::{RpcError, api::RpcStream, pack_rows, pb};
use tokio::sync::{
    OwnedSemaphorePermit,
    mpsc::{self, error::TrySendError},
};
use tokio_stream::wrappers::ReceiverStream;

use super::{
    RowSelector, Selected, Source,
    filter::Filter,
    limited::limited,
    on_worker,
    rows::{CACHED_BYTES, EncodedParts, select_rows},
    select,
};
use crate::{
    flush_file::FileError,
    replication::StandbyRead,
    sections::{Offer, SentRows, Spent},
    shared::Shared,
};

/// Parts buffered ahead of a slow caller. Every stalled query holds this many in memory, and their number is unbounded.
const PARTS_AHEAD: usize = 4;
/// Maximum number of time ranges in a response, and the largest gap that is merged. This is precise enough to tell late
/// rows from recent ones.
const RANGES_MAX: usize = 64;
const GAP_NS: u64 = 60_000_000_000;
/// Up to this many bytes of batches are answered at once, which saves changes of threads.
const SMALL_BYTES: usize = 1 << 20;

type PartResult = Result<pb::QueryRowsPart, RpcError>;

/// Runs a query. The first part has no rows: it carries the commit vector, the memory sections, and the time ranges
/// of the other rows.
pub(crate) async fn query(
    shared: &Arc<Shared>,
    workers: &Workers,
    request: pb::QueryRows,
) -> Result<RpcStream<pb::QueryRowsPart>, RpcError> {
    let permit = shared.query_permit().await?;
    let standby = StandbyRead::begin(&shared.replication, selection_of(&request)?)?;
    let workers = &workers.for_jobs(Jobs::of(Caller::new(Class::Query, &selection_of(&request)?.tenant, "")));
    let for_job = shared.clone();
    let (first, begun) = if standby.needs_frames() {
        let job = on_worker(workers, move |time_slice| {
            let opened = Opened::new(&for_job, standby, &request)?;
            Response::begin(&for_job, opened, request, time_slice)
        });
        job.await?
    } else {
        let opened = Opened::new(shared, standby, &request)?;
        if !opened.offer.has_rows() {
            return Ok(stream::iter([Ok(opened.first)]).boxed());
        }
        on_worker(workers, move |time_slice| Response::begin(&for_job, opened, request, time_slice)).await?
    };
    let first = stream::iter([Ok(first)]);
    let response = match begun {
        Begun::Complete(parts) => return Ok(first.chain(stream::iter(parts).map(Ok)).boxed()),
        Begun::Large(response) => *response,
    };
    let (parts, receiver) = mpsc::channel::<PartResult>(PARTS_AHEAD);
    let (shared, workers) = (shared.clone(), workers.clone());
    tokio::spawn(async move {
        if let Err(error) = produce(&shared, &workers, response, permit, &parts).await {
            // Sending fails only if the caller has disconnected.
            let _ = parts.send(Err(error)).await;
        }
    });
    Ok(first.chain(ReceiverStream::new(receiver)).boxed())
}

fn selection_of(request: &pb::QueryRows) -> Result<&pb::Selection, RpcError> {
    request.selection.as_ref().ok_or_else(|| RpcError::Invalid("a query without a selection".into()))
}

/// A query that has taken its snapshot.
struct Opened {
    /// The first part, still without times.
    first: pb::QueryRowsPart,
    offer: Offer,
}

impl Opened {
    fn new(shared: &Shared, standby: StandbyRead, request: &pb::QueryRows) -> Result<Self, RpcError> {
        let selection = selection_of(request)?;
        let snapshot = standby.snapshot(&shared.replication, selection)?;
        let mut offer =
            if request.sections { shared.sections.offer(&snapshot, selection) } else { Offer::of_rows(&snapshot) };
        let first = pb::QueryRowsPart {
            need: Some((&snapshot.need).into()),
            reliance: Some((&snapshot.reliance).into()),
            sections: take(&mut offer.sections),
            ..Default::default()
        };
        Ok(Self { first, offer })
    }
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
    parts: &mpsc::Sender<PartResult>,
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
    sender: mpsc::Sender<PartResult>,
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
    filter: Filter,
    request: pb::QueryRows,
    remaining: Remaining,
    /// `None` if the rows stay in this process, or no memory section could take their place.
    sent: Option<SentRows>,
}

/// The work that remains for a response.
enum Remaining {
    All(Selected),
    /// Sending the parts that are ready, and then the rows of the source.
    Sorted(EncodedParts, Option<Box<Merge<Source>>>),
}

/// A response after its first job.
enum Begun {
    /// All its rows.
    Complete(Vec<pb::QueryRowsPart>),
    Large(Box<Response>),
}

impl Response {
    /// Selects the rows of `offer`. Returns the first part, with times that contain them.
    fn begin(
        shared: &Shared,
        Opened { mut first, offer }: Opened,
        mut request: pb::QueryRows,
        time_slice: &TimeSlice,
    ) -> Result<(pb::QueryRowsPart, Begun), RpcError> {
        let selector = RowSelector::parse(selection_of(&request)?)?.within(request.streams.as_ref())?;
        let filter = Filter::compile(&mut request, Timestamp(shared.clock.now_ns()))?;
        let mut sent = None;
        let selected = select(&offer, &selector, &|labels| selector.matches(labels), |memtable, offset, streams| {
            if request.sections {
                let spent = Spent { cost: filter.cost(streams, request.limit > 0), sent_bytes: 0 };
                shared.sections.charge(memtable, &selector.tenant, offset, spent);
                // The active memtable comes last, and only its rows become sections.
                sent = request.compress.then(|| SentRows::new(&shared.sections, memtable, offset, streams));
            }
        });
        let selected = selected.map_err(internal_error)?;
        first.times = times_of(&selected, &selector);
        first.has_altered_streams = Some(selected.has_altered());
        let is_small = selected.is_within(SMALL_BYTES);
        let mut response = Self { selector, filter, request, remaining: Remaining::All(selected), sent };
        if !is_small {
            return Ok((first, Begun::Large(Box::new(response))));
        }
        let mut parts = Vec::new();
        while let Some(part) = response.next_part(&|| time_slice.check().is_err())? {
            parts.push(part);
        }
        Ok((first, Begun::Complete(parts)))
    }

    /// Produces parts until the response is complete or the channel is full. In the latter case, returns the unsent
    /// part.
    fn advance(&mut self, parts: &PartSender<'_>) -> Result<Option<pb::QueryRowsPart>, RpcError> {
        while let Some(part) = self.next_part(&|| parts.is_cancelled())? {
            if let Some(unsent) = parts.send(part) {
                return Ok(Some(unsent));
            }
        }
        Ok(None)
    }

    fn next_part(&mut self, is_cancelled: &dyn Fn() -> bool) -> Result<Option<pb::QueryRowsPart>, RpcError> {
        while !is_cancelled() {
            if let Remaining::Sorted(ready, _) = &mut self.remaining
                && let Some(rows) = ready.next()
            {
                let (rows, plain_bytes) = pack_rows(rows, self.request.compress);
                if let Some(sent) = &mut self.sent {
                    sent.add(&self.selector.tenant, rows.len().max(plain_bytes as usize) as u64);
                }
                return Ok(Some(pb::QueryRowsPart { rows, plain_bytes, ..Default::default() }));
            }
            let done = Remaining::Sorted(EncodedParts::default(), None);
            self.remaining = match std::mem::replace(&mut self.remaining, done) {
                Remaining::All(selected) if self.request.limit > 0 => self.find_first(selected, is_cancelled)?,
                Remaining::All(mut selected) => {
                    self.filter.skip_batches(&mut selected.streams, is_cancelled);
                    Remaining::Sorted(EncodedParts::default(), Some(Box::new(selected.sorted(&self.selector))))
                }
                Remaining::Sorted(_, Some(source)) => self.read_on(source)?,
                Remaining::Sorted(_, None) => return Ok(None),
            };
        }
        Err(RpcError::Cancelled)
    }

    fn find_first(&mut self, selected: Selected, is_cancelled: &dyn Fn() -> bool) -> Result<Remaining, RpcError> {
        let direction = if self.request.backward { Direction::Backward } else { Direction::Forward };
        let limit = usize::try_from(self.request.limit).unwrap_or(usize::MAX);
        let rows = limited(selected, &self.selector, self.filter.pipeline.as_mut(), limit, direction, is_cancelled)?;
        Ok(Remaining::Sorted(EncodedParts::new(self.content(rows)), None))
    }

    /// Reads about [`SMALL_BYTES`] from `source`, or until [`CACHED_BYTES`] match, and joins the rows that do.
    fn read_on(&mut self, mut source: Box<Merge<Source>>) -> Result<Remaining, RpcError> {
        let mut scratch = Vec::new();
        let mut matching = Vec::new();
        let mut bytes = 0;
        let mut matching_bytes = 0;
        let mut has_more = true;
        while bytes < SMALL_BYTES && matching_bytes < CACHED_BYTES {
            let Some(rows) = source.next().map_err(internal_error)? else {
                has_more = false;
                break;
            };
            bytes += rows.raw_bytes() as usize + rows.len() * size_of::<Timestamp>();
            let rows = select_rows(rows, &self.selector.matchers, self.filter.pipeline.as_mut(), &mut scratch)?;
            let rows = self.content(rows);
            matching_bytes += rows.raw_bytes() as usize;
            matching.push(rows);
        }
        let ready = EncodedParts::new(matching.into_iter().collect());
        Ok(Remaining::Sorted(ready, has_more.then_some(source)))
    }

    /// Reduces `rows` to the requested columns.
    fn content(&self, rows: Rows) -> Rows {
        if self.request.lines { rows } else { demoted::stubs(&rows, self.request.metadata) }
    }
}

fn times_of(selected: &Selected, selector: &RowSelector) -> Vec<pb::TimeRange> {
    let times =
        selected.times().coarser(GAP_NS, RANGES_MAX).intersection(&TimeSet::union([(selector.from, selector.to)]));
    times.ranges().iter().map(|(from, to)| pb::TimeRange { from_ns: from.0, to_ns: to.0 }).collect()
}

fn internal_error(error: FileError) -> RpcError {
    RpcError::Internal(error.to_string())
}
