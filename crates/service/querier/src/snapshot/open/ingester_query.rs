//! The queries that a snapshot can send to the ingesters.

use futures::StreamExt;
use skald_logql_engine::RangeNeed;
use skald_model::{Direction, RowSums, Rows, TimeRange, TimeSet, Timestamp};
use skald_retention::{Deletion, Visible};
use skald_wire::{
    pb, slots_of,
    task::{Listing, LogTask},
};

use super::ingesters::{self, ByIngester, IngesterRows, OfferedSection, Responses, decode_message};
use crate::{
    error::Failure,
    snapshot::{attempt::Attempt, scope::Scope},
};

/// Content of the rows in a merge. It must be equal for all feeds, or duplicates would not be recognised.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Content {
    /// The requested columns.
    #[default]
    Whole,
    /// Stubs instead of lines, see [`Rows::stubs`]. Ingesters send them on request.
    Stubs {
        /// Whether metadata is kept, besides the values of demoted labels.
        metadata: bool,
    },
}

/// The steps of [`Snapshot::open`](crate::snapshot::Snapshot::open) that depend on the kind of query. The trait is not exported,
/// so nothing else can call them.
pub(crate) trait IngesterQuery: Send + Sync {
    /// The first response of one ingester.
    type Response: Send;
    /// The answer of all ingesters.
    type Answer: Send;
    /// Whether the snapshot yields rows.
    const READS_ROWS: bool;

    /// Adds to the query whatever `visible` needs to decide about the answer. Returns whether that changes it.
    fn adapt_to_visibility(&mut self, _scope: &Scope, _visible: &Visible) -> bool {
        false
    }

    /// Makes the query ask for whole lines in place of stubs. Returns whether that changes it.
    fn require_lines(&mut self) -> bool {
        false
    }

    /// Returns whether the snapshot compares rows to drop their copies.
    fn drops_copies(&self) -> bool {
        Self::READS_ROWS
    }

    /// Returns whether delete requests apply.
    fn hides_deleted(&self) -> bool {
        Self::READS_ROWS
    }

    /// Sends the query and waits for a quorum of first responses.
    fn send(
        &self,
        attempt: &Attempt,
        scope: &Scope,
    ) -> impl Future<Output = Result<Responses<Self::Response>, Failure>> + Send;

    /// Takes the memory sections that a response offers.
    fn take_sections(_response: &mut Self::Response) -> Vec<OfferedSection> {
        Vec::new()
    }

    /// Returns the answer, and times that contain all rows in it.
    fn receive(
        attempt: &Attempt,
        responses: ByIngester<Self::Response>,
    ) -> impl Future<Output = Result<(Self::Answer, TimeSet), Failure>> + Send;
}

/// Asks for all rows of the scope. They may be many, so they are received while the snapshot is read.
pub(crate) struct AllRows {
    lines: bool,
    metadata: bool,
    drops_copies: bool,
}

impl AllRows {
    /// Whole rows, each of them once.
    pub(crate) const WHOLE: Self = Self { lines: true, metadata: true, drops_copies: true };
    /// Whole rows, for a consumer whose result is the same with duplicates. Saves the merges.
    pub(crate) const WITH_DUPLICATES: Self = Self { drops_copies: false, ..Self::WHOLE };
    /// The size of each row, once.
    pub(crate) const SIZES: Self = Self { lines: false, metadata: false, drops_copies: true };

    /// Asks only for the columns that a range selector needs.
    pub(crate) fn for_range(need: &RangeNeed) -> Self {
        Self { lines: need.needs_lines && !need.only_lengths, metadata: need.needs_metadata, ..Self::WHOLE }
    }

    /// Returns the content of the ingesters' rows. Stored rows must have the same to be merged with them.
    pub(crate) fn content(&self) -> Content {
        if self.lines { Content::Whole } else { Content::Stubs { metadata: self.metadata } }
    }
}

impl IngesterQuery for AllRows {
    type Response = IngesterRows;
    /// The ingesters that have rows.
    type Answer = ByIngester<IngesterRows>;
    const READS_ROWS: bool = true;

    fn adapt_to_visibility(&mut self, scope: &Scope, visible: &Visible) -> bool {
        let before = [self.lines, self.metadata];
        self.lines |= visible.needs_lines(scope.range);
        self.metadata |= visible.needs_metadata(scope.range);
        before != [self.lines, self.metadata]
    }

    fn require_lines(&mut self) -> bool {
        !std::mem::replace(&mut self.lines, true)
    }

    fn drops_copies(&self) -> bool {
        self.drops_copies
    }

    async fn send(&self, attempt: &Attempt, scope: &Scope) -> Result<Responses<IngesterRows>, Failure> {
        let filters = scope.pushed_down().filter(|_| !scope.takes_every_row());
        let request = pb::QueryRows {
            selection: Some(scope.to_selection(attempt)),
            query: filters.map(ToString::to_string).unwrap_or_default(),
            limit: 0,
            backward: false,
            lines: self.lines,
            metadata: self.metadata,
            streams: scope.shard.as_ref().map(Into::into),
            sections: attempt.storage.takes_sections,
            ..Default::default()
        };
        ingesters::rows(attempt, scope, request).await
    }

    fn take_sections(response: &mut IngesterRows) -> Vec<OfferedSection> {
        response.take_sections()
    }

    async fn receive(_: &Attempt, responses: ByIngester<IngesterRows>) -> Result<(Self::Answer, TimeSet), Failure> {
        let mut with_rows = Vec::new();
        let mut times = Vec::new();
        for (instance, mut rows) in responses {
            if rows.is_empty().await.map_err(|error| Failure::ingester_lost(&instance.id, error))? {
                continue;
            }
            times.extend_from_slice(rows.times.ranges());
            with_rows.push((instance, rows));
        }
        Ok((with_rows, TimeSet::union(times)))
    }
}

/// Asks for the first rows that match a log query. The limit bounds their number, so they are received at once.
pub(crate) struct FirstRows {
    query: String,
    /// 0: no limit.
    pub(crate) limit: u64,
    direction: Direction,
}

impl FirstRows {
    pub(crate) fn of(task: LogTask, scope: &Scope) -> Self {
        // An ingester that does not filter cannot tell which rows fill the limit.
        let (query, limit) = if scope.pushed_down().is_some() { (task.query, task.limit) } else { (String::new(), 0) };
        Self { query, limit, direction: task.direction }
    }
}

impl IngesterQuery for FirstRows {
    type Response = IngesterRows;
    /// The messages of each ingester.
    type Answer = Vec<Vec<Rows>>;
    const READS_ROWS: bool = true;

    async fn send(&self, attempt: &Attempt, scope: &Scope) -> Result<Responses<IngesterRows>, Failure> {
        let request = pb::QueryRows {
            selection: Some(scope.to_selection(attempt)),
            query: self.query.clone(),
            limit: self.limit,
            backward: self.direction == Direction::Backward,
            lines: true,
            metadata: true,
            sections: attempt.storage.takes_sections,
            ..Default::default()
        };
        ingesters::rows(attempt, scope, request).await
    }

    fn take_sections(response: &mut IngesterRows) -> Vec<OfferedSection> {
        response.take_sections()
    }

    async fn receive(
        attempt: &Attempt,
        responses: ByIngester<IngesterRows>,
    ) -> Result<(Self::Answer, TimeSet), Failure> {
        let mut answer = Vec::with_capacity(responses.len());
        for (instance, rows) in responses {
            let mut received = Vec::new();
            let mut messages = rows.into_messages();
            while let Some(message) = messages.next().await {
                let rows = decode_message(&attempt.cost, &instance.id, message)?;
                attempt.budget.charge(rows.heap_bytes())?;
                received.push(rows);
            }
            answer.push(received);
        }
        let times = times_of(answer.iter().flatten());
        Ok((answer, times))
    }
}

/// Asks for the streams of the scope, or for their labels.
#[derive(Clone)]
pub(crate) struct StreamList {
    pub(crate) listing: Listing,
    /// The requested range, including expired times.
    pub(crate) range: TimeRange,
    /// Streams with a row from this time on are visible whatever their labels, so these suffice.
    visible_since: Timestamp,
}

impl StreamList {
    pub(crate) fn new(listing: Listing, range: TimeRange) -> Self {
        Self { listing, range, visible_since: Timestamp::MIN }
    }
}

impl IngesterQuery for StreamList {
    type Response = pb::StreamsResponse;
    type Answer = ByIngester<pb::StreamsResponse>;
    const READS_ROWS: bool = false;

    fn adapt_to_visibility(&mut self, scope: &Scope, visible: &Visible) -> bool {
        let (_, to) = scope.range;
        let deleted = visible.deletions().iter().map(Deletion::times).filter(|(from, _)| *from < to);
        let since = deleted.map(|(_, end)| end.min(to)).fold(visible.all_retained_since(), Timestamp::max);
        let is_later = since > self.visible_since && self.listing.label_name().is_some();
        self.visible_since = self.visible_since.max(since);
        is_later
    }

    fn hides_deleted(&self) -> bool {
        true
    }

    async fn send(&self, attempt: &Attempt, scope: &Scope) -> Result<Responses<Self::Response>, Failure> {
        let Timestamp(seen_from_ns) = self.visible_since;
        let labels = self.listing.label_name().map(|name| pb::LabelsRequest { name: name.to_owned(), seen_from_ns });
        let selection = pb::Selection { from_ns: self.range.0.0, labels, ..scope.to_selection(attempt) };
        ingesters::streams(attempt, scope, &selection).await
    }

    async fn receive(_: &Attempt, responses: Self::Answer) -> Result<(Self::Answer, TimeSet), Failure> {
        Ok((responses, TimeSet::new()))
    }
}

/// Asks for the times of the tenant's rows in memory, and for their arrivals.
pub(crate) struct MemoryTimes;

/// The answer to [`MemoryTimes`].
pub(crate) struct Unflushed {
    /// Contains all rows in memory.
    pub(crate) times: TimeSet,
    /// `None` unless every ingester has reported. A row could otherwise reach its quorum unnoticed.
    pub(crate) arrivals: Option<ByIngester<pb::Arrivals>>,
    pub(crate) sums: Vec<RowSums>,
    /// Contains the rows in memory that are in none of the `sums`.
    pub(crate) unsummed: TimeSet,
}

impl IngesterQuery for MemoryTimes {
    type Response = pb::BoundsResponse;
    type Answer = Unflushed;
    const READS_ROWS: bool = false;

    async fn send(&self, attempt: &Attempt, scope: &Scope) -> Result<Responses<Self::Response>, Failure> {
        ingesters::bounds(attempt, scope).await
    }

    async fn receive(_: &Attempt, responses: ByIngester<Self::Response>) -> Result<(Unflushed, TimeSet), Failure> {
        let with_rows = responses.iter().map(|(_, bounds)| bounds).filter(|bounds| bounds.any);
        let times =
            TimeSet::union(with_rows.map(|bounds| slots_of(Timestamp(bounds.min_ns), Timestamp(bounds.max_ns))));
        let (sums, unsummed) = sums_of(&responses).unwrap_or_else(|| (Vec::new(), times.clone()));
        let arrivals = responses.into_iter().map(|(instance, bounds)| Some((instance, bounds.arrivals?))).collect();
        Ok((Unflushed { times, arrivals, sums, unsummed }, TimeSet::new()))
    }
}

/// Returns the sums of all ingesters and the times that they leave out, if every one has reported them.
fn sums_of(responses: &ByIngester<pb::BoundsResponse>) -> Option<(Vec<RowSums>, TimeSet)> {
    let reports = responses.iter().map(|(_, bounds)| bounds.sums.as_ref().filter(|_| bounds.arrivals.is_some()));
    let reports: Vec<_> = reports.collect::<Option<_>>()?;
    let sums = reports.iter().flat_map(|report| &report.sums).map(|bytes| RowSums::decode(bytes));
    let unsummed = reports.iter().flat_map(|report| &report.unsummed);
    let unsummed = unsummed.map(|times| (Timestamp(times.from_ns), Timestamp(times.to_ns)));
    Some((sums.collect::<Option<_>>()?, TimeSet::union(unsummed)))
}

/// Returns the times from the first to the last row of each batch.
pub(crate) fn times_of<'a>(batches: impl IntoIterator<Item = &'a Rows>) -> TimeSet {
    TimeSet::union(batches.into_iter().filter_map(Rows::time_range).map(|(first, last)| (first, last.next())))
}
