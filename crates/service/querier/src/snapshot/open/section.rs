//! Sections of a view with their indexes.

use std::{borrow::Borrow, collections::HashMap, ops::Range, sync::Arc};

use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use skald_cache::PAGE_KIND;
use skald_logql::{MatchOp, Matcher, Reservation};
use skald_model::{DEMOTED_VALUE, SERVICE_NAME_LABEL, StreamRange, TimeRange, TimeSet, coverage::Mark};
use skald_planner::{Action, DeleteMatches, Slice, StreamTable};
use skald_segment::{Histogram, PartCache, SectionEntry, SectionIndex, Stream, StreamSet, Streams};
use skald_server::TimeSlice;
use skald_wire::pb;

use super::stream_blocks::{BlockLoad, StreamNeed, with_tests};
use crate::{
    caches::{CachedIndexPart, ContentHash, Decoded, SectionId},
    cost::{RowPath, TaskCost, Timer, add},
    error::Failure,
    fetcher::{FetchThresholds, IndexRead, Read, is_recent},
    snapshot::attempt::Attempt,
};

/// Number of index regions that one task fetches concurrently. Hides the bucket's latency but leaves connections for
/// other tasks.
const INDEXES_AT_ONCE: usize = 64;

/// Memory that the plans of a task take for each selected stream.
const PLANNED_STREAM_BYTES: u64 = 64;

/// A section with its decoded index, which has at least the streams that the read may select.
pub(crate) struct Section {
    pub(crate) object: Arc<str>,
    pub(crate) entry: SectionEntry,
    pub(crate) content: ContentHash,
    pub(crate) index: Arc<SectionIndex>,
    pub(crate) descriptions: Arc<dyn PartCache>,
    /// Whether its rows may have duplicates in other sections and in ingesters.
    pub(crate) unfolded: bool,
    pub(super) is_in_memory: bool,
    /// The outcome of searches for the delete requests of the snapshot, if there were any.
    pub(crate) delete_matches: Mutex<Option<Arc<DeleteMatches>>>,
    /// The memory of the parts that this task has decoded, and of its plans.
    reservation: Reservation,
    /// Lets other tasks find the parts of the index.
    _parts: Vec<Arc<CachedIndexPart>>,
}

impl Section {
    /// Describes a read of its pages, with the ranges of each as a part.
    pub(crate) fn read<'a>(&'a self, attempt: &'a Attempt, parts: Vec<&'a [Range<u64>]>) -> Read<'a> {
        Read { area: Some(self.entry.data.clone()), ..attempt.read(PAGE_KIND, &self.object, parts) }
    }

    /// Reserves memory for as long as the section is read.
    pub(crate) fn reserve(&self, bytes: u64) -> Result<(), Failure> {
        Ok(self.reservation.grow(bytes)?)
    }

    /// Records that a query reads `rows` of the section by `path`.
    pub(crate) fn record_rows(&self, cost: &TaskCost, path: RowPath, rows: u64) {
        if self.unfolded {
            add(&cost.unfolded_rows[path as usize], rows);
        }
        if self.is_in_memory && path != RowPath::Counted {
            add(&cost.memory_section_rows, rows);
        }
    }

    /// Returns `slice` without the times before the section's first row and after its last.
    pub(crate) fn clip(&self, slice: &Slice) -> Slice {
        slice.at(slice.times.intersection(&self.entry.times().into()))
    }

    /// Returns the writer that flushed the section, or `None` if it is folded.
    pub(crate) fn replica(&self) -> Option<String> {
        if !self.unfolded {
            return None;
        }
        Some(self.entry.sources.iter().next().map(|(writer, _)| writer.to_string()).unwrap_or_default())
    }
}

impl StreamTable for Section {
    fn streams(&self) -> &Streams {
        self.index.streams()
    }

    fn metadata_keys(&self) -> &[Arc<str>] {
        self.index.metadata_keys()
    }

    fn histogram(&self) -> Option<Arc<Histogram>> {
        // Without the memory for it, the same rows are read from pages.
        self.reservation.grow(self.index.undecoded_histogram_bytes()).ok()?;
        self.index.histogram().unwrap_or_else(|fault| {
            tracing::warn!(
                object = %self.object, %fault,
                "damaged histogram of line counts; the query reads the pages instead, so it is slower but complete"
            );
            None
        })
    }

    fn maybe_deleted(&self, tested: &Slice) -> Vec<Slice> {
        let Some(matches) = self.delete_matches.lock().clone() else { return vec![tested.clone()] };
        let stored = self.clip(tested);
        let doubtful = matches.doubtful(&stored);
        Mark::DeleteSearch.hit_if(!stored.is_empty() && doubtful != [stored]);
        doubtful
    }
}

/// Some streams of a section at some times.
#[derive(Clone)]
pub(crate) struct SectionSlice {
    pub(crate) section: Arc<Section>,
    pub(crate) slice: Slice,
    /// See [`Action::asks_rows`].
    pub(crate) asks_rows: bool,
}

impl SectionSlice {
    pub(crate) fn new(section: &Arc<Section>, slice: Slice, action: &Action) -> Self {
        Self { section: section.clone(), slice, asks_rows: action.asks_rows() }
    }

    /// Returns the selected streams.
    pub(crate) fn streams(&self) -> impl Iterator<Item = Stream<'_>> {
        self.slice.streams_in(&*self.section)
    }

    /// Returns the number of chunks in the pages that have selected streams.
    pub(crate) fn chunk_count(&self) -> usize {
        let pages = self.section.index.pages();
        let selected = pages
            .iter()
            .filter(|page| self.slice.streams.overlaps(page.first_stream as usize..page.last_stream as usize + 1));
        selected.map(|page| page.chunks.len()).sum()
    }
}

/// Returns the number of rows in those `selected` streams that have demoted labels and overlap `range`.
pub(crate) fn demoted_rows(streams: &Streams, selected: &StreamSet, range: TimeRange) -> u64 {
    if streams.demoted().is_empty() {
        return 0;
    }
    let in_range = streams.of(selected).filter(|stream| stream.tmin < range.1 && stream.tmax >= range.0);
    in_range.filter(Stream::has_demoted).map(|stream| stream.rows).sum()
}

/// Returns the `times` of the sections' streams in `range` that match all matchers. Demoted labels are tested when
/// its pages are planned.
///
/// # Errors
/// If the task is cancelled, or the process has no memory to plan the streams.
pub(crate) fn select(
    sections: Vec<Section>,
    matchers: &[Matcher],
    range: &StreamRange,
    times: &TimeSet,
    time_slice: &TimeSlice,
) -> Result<Vec<SectionSlice>, Failure> {
    let mut selected = Vec::new();
    for section in sections {
        time_slice.check()?;
        let streams = select_streams(section.index.streams(), matchers, range);
        if !streams.is_empty() {
            section.reservation.grow(streams.len() as u64 * PLANNED_STREAM_BYTES)?;
            let slice = Slice { streams, times: times.clone() };
            selected.push(SectionSlice { section: Arc::new(section), slice, asks_rows: false });
        }
    }
    Ok(selected)
}

/// Returns those of `streams` that are in `range` and may match all matchers. CPU-bound.
pub(crate) fn select_streams(streams: &Streams, matchers: &[Matcher], range: &StreamRange) -> StreamSet {
    let selected = with_tests(matchers, |tests| streams.select(tests));
    selected.intersection(&streams.in_range(range).into())
}

/// A section of a view with its decoded catalog entry. Its index is not loaded yet.
pub(crate) type Listed = (pb::SectionRef, SectionEntry);

/// Decodes the entries of a view's sections.
pub(crate) fn entries(refs: Vec<pb::SectionRef>) -> Result<Vec<Listed>, Failure> {
    refs.into_iter()
        .map(|reference| {
            let entry = SectionEntry::decode(&reference.entry)?;
            Ok((reference, entry))
        })
        .collect()
}

/// Returns whether a section may have matching streams in `range`, judging by its first and last stream. Streams are
/// sorted by `service_name`, so a query for one service opens few sections of a large tenant.
pub(crate) fn may_hold(entry: &SectionEntry, matchers: &[Matcher], range: &StreamRange) -> bool {
    let [first, last] = [&entry.first, &entry.last].map(|labels| labels.get(SERVICE_NAME_LABEL).unwrap_or_default());
    let mut of_service = matchers.iter().filter(|matcher| matcher.name() == SERVICE_NAME_LABEL);
    let may_be_demoted = (first..=last).contains(&DEMOTED_VALUE);
    range.overlaps(&entry.first, &entry.last)
        && (may_be_demoted || of_service.all(|matcher| may_match(matcher, first, last)))
}

/// Returns whether some value from `first` to `last` may satisfy `matcher`.
fn may_match(matcher: &Matcher, first: &str, last: &str) -> bool {
    /// Sections are chosen on the runtime, so a costlier test is left to [`select`].
    const OPERATIONS_MAX: usize = 16 << 10;
    match matcher.op() {
        MatchOp::Eq => (first..=last).contains(&matcher.value()),
        _ => first != last || matcher.weight() * first.len() > OPERATIONS_MAX || matcher.matches_value(first),
    }
}

/// Loads the indexes of the `listed` sections in order. Skips sections that certainly have no matching stream in
/// `range`.
pub(crate) async fn load(
    attempt: &Arc<Attempt>,
    listed: Vec<Listed>,
    need: &Arc<StreamNeed>,
    range: &StreamRange,
) -> Result<Vec<Section>, Failure> {
    let _timer = Timer::start(&attempt.cost.times.indexes);
    let listed: Vec<Listed> = listed.into_iter().filter(|(_, entry)| may_hold(entry, &need.matchers, range)).collect();
    let around = neighbours(&listed, &attempt.storage.fetcher.thresholds);
    let loads = listed.into_iter().zip(around).map(|(listed, around)| load_one(attempt, listed, around, need));
    stream::iter(loads).buffered(INDEXES_AT_ONCE).try_collect().await
}

async fn load_one(
    attempt: &Arc<Attempt>,
    (reference, entry): Listed,
    around: Range<u64>,
    need: &Arc<StreamNeed>,
) -> Result<Section, Failure> {
    // Guards against a gateway bug: another tenant's rows must never be exposed.
    if entry.key.tenant != attempt.tenant {
        return Err(Failure::internal("a view held a section of another tenant"));
    }
    let object: Arc<str> = reference.object.into();
    let located = attempt.locate(&object);
    let is_in_memory = located.ingester.is_some();
    if !is_in_memory {
        attempt.opened.lock().push((object.clone(), reference.entry));
    }
    let reservation = attempt.budget.reservation();
    let Attempt { cost, tenant, storage, .. } = &**attempt;
    let read = IndexRead { cost, tenant, object: &located, entry: &entry, around, reservation: &reservation };
    let head = storage.fetcher.index_head(read).await?;
    let Decoded::Head(ref of_head, content, ref loading) = head.decoded else {
        unreachable!("parts are cached by their kind")
    };
    // Fetching a section whole saves requests, but an ingester's cost is in the bytes, which may cross zones.
    let may_fetch_whole = !is_in_memory && is_recent(&entry, of_head, reference.unfolded, attempt.now);
    attempt.regions.lock().add(&object, &entry, content, may_fetch_whole);
    let section = SectionId::of(&object, &entry);
    let (index, mut held) = match of_head.parts() {
        None => (of_head.clone(), Vec::new()),
        Some(parts) => {
            let load = BlockLoad { attempt, object: &object, section, parts, loading, reservation: &reservation };
            Box::pin(load.run(of_head.clone(), need)).await?
        }
    };
    held.push(head);
    let descriptions = storage.fetcher.caches.descriptions.of(content);
    Ok(Section {
        object,
        entry,
        content,
        index,
        descriptions,
        unfolded: reference.unfolded,
        is_in_memory,
        delete_matches: Mutex::default(),
        reservation,
        _parts: held,
    })
}

/// Returns for each section the byte range that covers the first read of its index, and nearby ones of other sections.
pub(crate) fn neighbours(listed: &[impl Borrow<Listed>], thresholds: &FetchThresholds) -> Vec<Range<u64>> {
    let mut objects: HashMap<&str, Vec<Range<u64>>> = HashMap::new();
    for (reference, entry) in listed.iter().map(Borrow::borrow) {
        objects.entry(&reference.object).or_default().push(thresholds.first_read(entry));
    }
    for regions in objects.values_mut() {
        *regions = thresholds.store.requests(regions, 0);
    }
    let mut around = Vec::with_capacity(listed.len());
    for (reference, entry) in listed.iter().map(Borrow::borrow) {
        let index = &thresholds.first_read(entry);
        let regions = &objects[&*reference.object];
        let covering = regions.iter().find(|region| region.start <= index.start && index.end <= region.end);
        around.push(covering.unwrap_or(index).clone());
    }
    around
}

#[cfg(test)]
mod tests {
    use skald_logql::parse_matchers_allow_empty;
    use skald_model::{CommitVector, Labels, TenantId, Timestamp};
    use skald_segment::{LabelFilter, Level, SectionKey};

    use super::*;

    fn stream(service: &str) -> Labels {
        Labels::from_pairs([("service_name", service), ("app", "x")])
    }

    fn entry(first: &str, last: &str) -> SectionEntry {
        let tenant = TenantId::new("t").unwrap();
        SectionEntry {
            key: SectionKey { shard: 0, tenant, window_start: Timestamp(0), window_len: 9 },
            level: Level::FOLDED,
            run_id: 1,
            data: 0..1,
            index: 1..2,
            tmin: Timestamp(0),
            tmax: Timestamp(1),
            rows: 1,
            raw_bytes: 1,
            stored_bytes: 2,
            streams: 2,
            first: stream(first),
            last: stream(last),
            sources: CommitVector::new(),
            labels: LabelFilter::default(),
        }
    }

    #[test]
    fn indexes_that_lie_side_by_side_are_fetched_together() {
        const FAR: u64 = 1 << 20;
        let listed = |(object, index): (&str, Range<u64>)| {
            let reference = pb::SectionRef { object: object.into(), ..pb::SectionRef::default() };
            (reference, SectionEntry { index, ..entry("a", "b") })
        };
        let sections = [("o", 70..90), ("p", 90..95), ("o", 10..70), ("o", FAR..FAR + 5), ("o", 95..99)];
        let expect = [10..99, 90..95, 10..99, FAR..FAR + 5, 10..99];
        assert_eq!(
            neighbours(&sections.map(listed), &FetchThresholds::new(u64::MAX, skald_planner::StoreCost::BUCKET)),
            expect
        );
    }

    #[test]
    fn sections_are_skipped_by_their_first_and_last_stream() {
        // First and last service, matchers, and whether the section is opened.
        let cases = [
            ("b", "d", "{}", true),
            ("b", "d", "{service_name=\"b\"}", true),
            ("b", "d", "{service_name=\"c\"}", true),
            ("b", "d", "{service_name=\"a\"}", false),
            ("b", "d", "{service_name=\"e\", app=\"x\"}", false),
            ("", "d", "{service_name=\"\"}", true),
            ("b", "d", "{service_name=\"\"}", false),
            ("b", "d", "{service_name=~\"x.*\"}", true),
            ("b", "b", "{service_name=~\"x.*\"}", false),
            ("b", "b", "{service_name!=\"b\"}", false),
            ("A", "b", "{service_name=\"x\"}", true),
            ("__demoted__", "__demoted__", "{service_name=~\"x.*\"}", true),
        ];
        for (first, last, matchers, opened) in cases {
            let found = parse_matchers_allow_empty(matchers).unwrap();
            assert_eq!(may_hold(&entry(first, last), &found, &StreamRange::all()), opened, "{first} {last} {matchers}");
        }
        let behind = StreamRange { from: stream("e"), to: None };
        let before = StreamRange { from: Labels::empty(), to: Some(stream("b")) };
        assert!(!may_hold(&entry("b", "d"), &[], &behind) && !may_hold(&entry("b", "d"), &[], &before));
    }
}
