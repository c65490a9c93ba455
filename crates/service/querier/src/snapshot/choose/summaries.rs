//! The summaries of a view's large windows. `docs/decisions/summaries.md` has the reasons.
//!
//! A summary is used only if the view has all its sections in the range, and only for the times at which nothing else has
//! rows. Whatever it does not answer is read from the sections, so no result depends on it.

use std::{cell::OnceCell, collections::BTreeSet, ops::Range, sync::Arc};

use bytes::Bytes;
use futures::future::join_all;
use skald_blob::BlobError;

use skald_logql::Reservation;
use skald_model::{TimeRange, TimeSet, hull, time_range_ns};
use skald_planner::{Need, Piece, Slice, StreamTable, plan_counts};
use skald_segment::{Histogram, Resolution, SectionSpan, SegmentError, Stream, StreamSet, Streams, Summary};
use skald_wire::pb;

use crate::{
    cost::Timer,
    error::Failure,
    snapshot::{
        open::{
            context::ReadContext,
            section::{self, Listed},
            stream_blocks::with_tests,
        },
        scope::Scope,
    },
};

/// Number of summaries that are fetched together. They are decoded one at a time.
const SUMMARIES_AT_ONCE: usize = 32;

/// The large windows of a view.
#[derive(Default)]
pub(crate) struct LargeWindows {
    windows: Vec<pb::LargeWindow>,
    /// For each window, the times from its first to its last row.
    extents: Vec<TimeRange>,
    /// The times of all rows outside these windows.
    others: TimeSet,
    /// The sections of the view that may have selected streams.
    opened: BTreeSet<SectionSpan>,
    /// Whether the view omits the sections of the windows.
    pub(crate) is_abridged: bool,
}

/// A summary that is not checked yet.
pub(crate) struct Candidate {
    windows: Arc<LargeWindows>,
    number: usize,
    content: Content,
    /// The memory of the summaries that were fetched together, and of the largest when it is decoded.
    reservation: Arc<Reservation>,
}

enum Content {
    Fetched(Bytes),
    Decoded(Arc<Summary>),
}

/// A summary that is true in the range of a snapshot.
pub(crate) struct ValidSummary {
    object: String,
    pub(crate) summary: Arc<Summary>,
    /// At least its selected streams.
    pub(crate) table: Streams,
    pub(crate) selected: StreamSet,
    /// The times of the range at which it has all rows of the tenant.
    pub(crate) times: TimeSet,
    /// The times at which a delete request may match in the selected streams of one of its sections.
    maybe_deleted: TimeSet,
    _reservation: Arc<Reservation>,
}

impl LargeWindows {
    /// `listed` are the sections of the view and of ingesters.
    pub(crate) fn new(
        windows: Vec<pb::LargeWindow>,
        is_abridged: bool,
        scope: &Scope,
        listed: &[Listed],
        memory_times: &TimeSet,
    ) -> Self {
        if windows.is_empty() {
            return Self::default();
        }
        let inside: BTreeSet<SectionSpan> =
            if is_abridged { BTreeSet::new() } else { windows.iter().flat_map(spans).collect() };
        let outside = listed.iter().map(span_of).filter(|span| !inside.contains(span)).map(|span| span.times);
        let others = TimeSet::union(outside.chain(memory_times.ranges().iter().copied()));
        let extents = windows.iter().map(|window| extent(spans(window))).collect();
        let streams = scope.streams();
        let opened = listed.iter().filter(|(_, entry)| section::may_hold(entry, &scope.expr.matchers, &streams));
        Self { windows, extents, others, opened: opened.map(span_of).collect(), is_abridged }
    }

    /// Returns [`ValidSummary::maybe_deleted`].
    fn maybe_deleted(&self, context: &ReadContext, summary: &Summary) -> TimeSet {
        let range = context.scope.range;
        let Some(keys) = &context.delete_keys else { return TimeSet::from(range) };
        let selected = summary.sections().iter().filter(|span| self.is_abridged || self.opened.contains(span));
        TimeSet::union(selected.flat_map(|span| keys.doubtful_times(span, range)))
    }

    /// Estimates the bytes of lines in the omitted sections that have rows at `times`.
    pub(crate) fn omitted_bytes(&self, times: &TimeSet) -> u64 {
        let mut bytes = 0;
        for window in self.windows.iter().filter(|_| self.is_abridged) {
            let needed = spans(window).filter(|span| times.overlaps(span.times));
            bytes += (window.raw_bytes / window.sections.len().max(1) as u64).max(1) * needed.count() as u64;
        }
        bytes
    }

    /// Returns the numbers of the windows to fetch together.
    pub(crate) fn groups(&self) -> Vec<Range<usize>> {
        let count = self.windows.len();
        (0..count).step_by(SUMMARIES_AT_ONCE).map(|start| start..count.min(start + SUMMARIES_AT_ONCE)).collect()
    }

    /// Returns the summaries that exist for a group of windows.
    ///
    /// # Errors
    /// If the process has no memory to decode them.
    pub(crate) async fn fetch(
        self: &Arc<Self>,
        context: &ReadContext,
        group: Range<usize>,
    ) -> Result<Vec<Candidate>, Failure> {
        let _timer = Timer::start(&context.attempt.cost.times.indexes);
        let fetches: Vec<_> = self.windows[group.clone()].iter().map(|window| fetch(context, window)).collect();
        let fetched = join_all(fetches).await;
        let undecoded = fetched.iter().filter_map(|content| match content {
            Some(Content::Fetched(bytes)) => Some(bytes),
            _ => None,
        });
        let largest = undecoded.clone().map(|bytes| Summary::decoded_bytes(bytes)).max().unwrap_or(0);
        let reservation = Arc::new(context.attempt.budget.reservation());
        reservation.grow(undecoded.map(|bytes| bytes.len() as u64).sum::<u64>().saturating_add(largest))?;
        let candidate =
            |number, content| Candidate { windows: self.clone(), number, content, reservation: reservation.clone() };
        let found = group.zip(fetched);
        Ok(found.filter_map(|(number, content)| Some(candidate(number, content?))).collect())
    }
}

async fn fetch(context: &ReadContext, window: &pb::LargeWindow) -> Option<Content> {
    let attempt = &context.attempt;
    let fetcher = &attempt.storage.fetcher;
    let cached = fetcher.caches.summaries.get(&window.summary, attempt.now, |summary| {
        unnamed_sections(summary, window, context.scope.range).is_some_and(|unnamed| unnamed.is_empty())
    });
    if let Some(summary) = cached {
        return summary.map(Content::Decoded);
    }
    match fetcher.bucket.get(&attempt.cost, &window.summary, None).await {
        Ok(bytes) => return Some(Content::Fetched(bytes)),
        Err(BlobError::NotFound { .. }) => {}
        Err(error) => tracing::warn!(
            object = window.summary, %error,
            "cannot fetch a summary of line counts from the object store; queries read its sections instead, which is \
             slower"
        ),
    }
    fetcher.caches.summaries.insert(&window.summary, attempt.now, None);
    None
}

impl Candidate {
    /// Returns `None` if the summary is damaged or out of date. CPU-bound.
    pub(crate) fn check(self, context: &ReadContext) -> Option<ValidSummary> {
        let ReadContext { attempt, scope, .. } = context;
        let LargeWindows { windows, extents, others, .. } = &*self.windows;
        let window = &windows[self.number];
        let object = window.summary.clone();
        let summary = match self.content {
            Content::Decoded(summary) => summary,
            Content::Fetched(bytes) => {
                let summary =
                    Arc::new(Summary::decode(&bytes).inspect_err(|error| discard(context, &object, error)).ok()?);
                attempt.storage.fetcher.caches.summaries.insert(&object, attempt.now, Some(summary.clone()));
                summary
            }
        };
        let mut foreign = unnamed_sections(&summary, window, scope.range)?;
        let (from, to) = extent(summary.sections().iter().copied());
        // A day overlaps the short windows of its late rows.
        let neighbours = extents.iter().enumerate().filter(|(number, _)| *number != self.number);
        foreign.extend(neighbours.map(|(_, times)| *times).filter(|times| times.0 < to && from < times.1));
        let in_range = TimeSet::from((from.max(scope.range.0), to.min(scope.range.1)));
        let times = in_range.without(others).without(&TimeSet::union(foreign));
        let table = with_tests(&scope.expr.matchers, |tests| summary.streams_for(tests));
        let table = table.inspect_err(|error| discard(context, &object, error)).ok()?;
        let selected = section::select_streams(&table, &scope.expr.matchers, &scope.streams());
        let maybe_deleted = self.windows.maybe_deleted(context, &summary);
        Some(ValidSummary { object, summary, table, selected, times, maybe_deleted, _reservation: self.reservation })
    }
}

impl ValidSummary {
    /// Returns the selected streams.
    pub(crate) fn streams(&self) -> impl Iterator<Item = Stream<'_>> {
        self.table.of(&self.selected)
    }

    /// Returns the number of rows in the selected streams that have demoted labels and overlap `range`.
    pub(crate) fn demoted_rows(&self, range: TimeRange) -> u64 {
        section::demoted_rows(&self.table, &self.selected, range)
    }

    /// Returns the summary as a table with one of its histograms.
    pub(crate) fn table<'a>(&'a self, context: &'a ReadContext, resolution: Resolution) -> impl StreamTable {
        SummaryTable { valid: self, context, resolution, histogram: OnceCell::new() }
    }

    /// Returns the pieces that answer `need` for as much time as possible, and their times. CPU-bound.
    pub(crate) fn plan(&self, context: &ReadContext, need: Need<'_>) -> (Vec<Piece>, TimeSet) {
        let scope = Slice { streams: self.selected.clone(), times: self.times.without(self.summary.inexact()) };
        let plan = |resolution| plan_counts(&self.table(context, resolution), &scope, &context.visible(), need);
        let hours = plan(Resolution::StreamHours);
        if hours.1 == scope.times {
            return hours;
        }
        let minutes = plan(Resolution::ServiceMinutes);
        if minutes.1.without(&hours.1).is_empty() { hours } else { minutes }
    }
}

struct SummaryTable<'a> {
    valid: &'a ValidSummary,
    context: &'a ReadContext,
    resolution: Resolution,
    histogram: OnceCell<Option<Arc<Histogram>>>,
}

impl StreamTable for SummaryTable<'_> {
    fn streams(&self) -> &Streams {
        &self.valid.table
    }

    fn metadata_keys(&self) -> &[Arc<str>] {
        self.valid.summary.metadata_keys()
    }

    fn histogram(&self) -> Option<Arc<Histogram>> {
        let decoded = self.histogram.get_or_init(|| {
            let decoded = self.valid.summary.histogram(self.resolution);
            decoded.inspect_err(|error| discard(self.context, &self.valid.object, error)).ok()?.map(Arc::new)
        });
        decoded.clone()
    }

    fn resolution(&self) -> Resolution {
        self.resolution
    }

    fn maybe_deleted(&self, tested: &Slice) -> Vec<Slice> {
        vec![tested.at(tested.times.intersection(&self.valid.maybe_deleted))]
    }
}

/// Reports a summary that cannot be decoded, and has it fetched again later.
fn discard(context: &ReadContext, object: &str, error: &SegmentError) {
    tracing::warn!(
        object, %error,
        "cannot decode a summary of line counts; queries read its sections instead, which is slower"
    );
    context.attempt.storage.fetcher.caches.summaries.insert(object, context.attempt.now, None);
}

/// Returns the times of the sections that `window` has beyond those of `summary`. Returns `None` if it lacks one of these
/// in the range, or has none of them.
fn unnamed_sections(summary: &Summary, window: &pb::LargeWindow, (from, to): TimeRange) -> Option<Vec<TimeRange>> {
    let named = summary.sections();
    let in_range = named.iter().filter(|span| span.times.0 < to && from < span.times.1).count();
    let unnamed: Vec<TimeRange> =
        spans(window).filter(|span| named.binary_search(span).is_err()).map(|span| span.times).collect();
    (in_range > 0 && in_range + unnamed.len() == window.sections.len()).then_some(unnamed)
}

pub(crate) fn span_of((reference, entry): &Listed) -> SectionSpan {
    SectionSpan::of(&reference.object, entry)
}

fn spans(window: &pb::LargeWindow) -> impl Iterator<Item = SectionSpan> {
    window.sections.iter().map(|span| SectionSpan { id: span.id, times: time_range_ns(span.from_ns, span.to_ns) })
}

fn extent(spans: impl Iterator<Item = SectionSpan>) -> TimeRange {
    hull(spans.map(|span| span.times))
}
