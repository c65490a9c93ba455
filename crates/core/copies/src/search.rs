//! The search for a batch of rows in stored sections.
//!
//! Copies share stream and timestamp, and a new row seldom has the same nanosecond as another row of its stream. So
//! only the timestamps of the stored pages are read at first, a small part of their bytes. Whole rows are read only from
//! pages with a colliding timestamp.
//!
//! A pushed row may also lie a few nanoseconds after its imported copy: see [`crate::shifts`].

use std::{
    collections::{HashMap, HashSet, VecDeque},
    ops::Range,
};

use bytes::Bytes;
use skald_logql::demoted;
use skald_model::{Labels, Rows, SERVICE_NAME_LABEL, TimeRange, TimeSet, imported};
use skald_segment::{Columns, LineSelection, MetadataSelection, PageRead, SectionEntry, SectionIndex, plan_streams};

use crate::{
    identity::{Candidate, Form, Identity},
    shifts::{PushedRow, SHIFT_NS_MAX, unshifted},
    variants::{Variant, family},
};

/// Pages in one read, whose stored bytes are in memory together: of timestamps, and of whole rows.
const TIMESTAMP_PAGES_MAX: usize = 64;
const WHOLE_PAGES_MAX: usize = 16;

/// The origin of the searched rows, which determines the stored rows that count as their copies.
#[derive(Clone, Debug)]
pub enum Origin {
    /// Any. A copy is equal in stream, timestamp, line and metadata, or is a retry in another variant of the stream.
    Any,
    /// The searched sections themselves. A copy is a retry in a variant that sorts first, so one of them remains.
    Same,
    /// Agents. A copy is an imported row of the same line. Imported rows in the batch are left alone.
    Pushed(Identity),
    /// Loki's bucket. A copy is an equal imported row, or a pushed row of the same line.
    Imported(Identity),
}

/// A form, and the rows that are hashed in it: the pushed ones, the imported ones, or all (`None`).
type Side = &'static [(Form, Option<bool>)];

/// A search in progress. Methods other than [`Search::may_be_in`] and [`Search::ranges`] take CPU time.
///
/// For each section that [`Search::may_be_in`] accepts, call [`Search::open`], then fetch [`Search::ranges`] and pass
/// them to [`Search::read`] until there are none. [`Search::finish`] returns the rows without a copy.
#[derive(Debug)]
pub struct Search {
    rows: Vec<Rows>,
    identity: Identity,
    searched: Side,
    stored: Side,
    times: Option<TimeRange>,
    /// The least and the greatest service name of the rows.
    services: (String, String),
    streams: HashSet<u64>,
    /// Whether the rows are themselves in the sections.
    finds_itself: bool,
    /// Stream hash and timestamp of each row, with the greatest [`bound`] of the rows there.
    instants: HashMap<(u64, i64), Variant>,
    /// Stream hash, timestamp and content hash of the stored rows at those instants, with their first variant.
    found: HashMap<(u64, i64, u64), Variant>,
    /// The keys of `instants` in ascending order, if the stored rows may be shifted. Otherwise empty.
    imported_instants: Vec<(u64, i64)>,
    /// The stored, pushed rows at or shortly after those instants.
    followers: Vec<PushedRow<Variant>>,
    /// Unread pages of the open section: the read of their timestamps, and that of their whole rows.
    unread: VecDeque<(PageRead, PageRead)>,
    /// Reads of whole rows that are due.
    colliding: VecDeque<PageRead>,
}

impl Search {
    /// Begins the search for `rows`.
    pub fn new(origin: &Origin, rows: Vec<Rows>) -> Self {
        const PUSHED: Option<bool> = Some(true);
        const IMPORTED: Option<bool> = Some(false);
        const EQUAL_OR_RETRIED: Side = &[(Form::Exact, None), (Form::Original, PUSHED)];
        let (identity, searched, stored): (_, Side, Side) = match origin.clone() {
            Origin::Any => (Identity::default(), EQUAL_OR_RETRIED, EQUAL_OR_RETRIED),
            Origin::Same => (Identity::default(), &[(Form::Original, PUSHED)], &[(Form::Original, PUSHED)]),
            Origin::Pushed(identity) => (identity, &[(Form::Pushed, PUSHED)], &[(Form::Imported, IMPORTED)]),
            Origin::Imported(identity) => (
                identity,
                &[(Form::Exact, None), (Form::Imported, None)],
                &[(Form::Exact, IMPORTED), (Form::Pushed, PUSHED)],
            ),
        };
        let finds_itself = matches!(origin, Origin::Same);
        let mut streams = HashSet::new();
        let mut instants = HashMap::new();
        for rows in &rows {
            streams.extend(rows.runs.iter().map(|run| family(&run.labels)));
            visit(&identity, searched, rows, |Candidate { stream, row, variant, .. }| {
                let bound = bound(variant, finds_itself);
                if bound > Variant::UNALTERED {
                    streams.insert(stream);
                    let greatest = instants.entry((stream, rows.timestamps[row])).or_insert(bound);
                    *greatest = bound.max(*greatest);
                }
            });
        }
        let times = rows.iter().filter_map(Rows::time_range).reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)));
        let is_imported = matches!(origin, Origin::Imported(_));
        let reach = if is_imported { SHIFT_NS_MAX } else { 0 };
        let times =
            if instants.is_empty() { None } else { times.map(|(from, last)| (from, last.saturating_add(1 + reach))) };
        let mut imported_instants: Vec<_> = if is_imported { instants.keys().copied().collect() } else { Vec::new() };
        imported_instants.sort_unstable();
        let names = rows.iter().flat_map(|rows| &rows.runs).map(|run| service(&run.labels));
        let services = (names.clone().min().unwrap_or_default().into(), names.max().unwrap_or_default().into());
        let (found, followers, unread, colliding) = Default::default();
        Self {
            rows,
            identity,
            searched,
            stored,
            times,
            services,
            streams,
            finds_itself,
            instants,
            found,
            imported_instants,
            followers,
            unread,
            colliding,
        }
    }

    /// Returns false if the catalog's entry shows that a section has no copies.
    pub fn may_be_in(&self, section: &SectionEntry) -> bool {
        // Streams sort by service first, which is the only part of their order that shard labels cannot change. Skald
        // may have added any service name to a stream without one.
        let ((least, greatest), first, last) = (&self.services, service(&section.first), service(&section.last));
        let is_unknown = least.is_empty() || first.is_empty() || self.identity.may_rename_services();
        self.times.is_some_and(|(from, to)| section.overlaps(from, to))
            && (is_unknown || (first <= greatest.as_str() && last >= least.as_str()))
    }

    /// Plans the reads of the section with this `index`.
    #[must_use]
    pub fn open(mut self, index: &SectionIndex) -> Self {
        let times = TimeSet::union(self.times);
        let may_have_copies = |labels: &Labels| {
            self.stored.iter().any(|&(form, _)| {
                (form == Form::Pushed && demoted::is_in(labels))
                    || self.identity.streams(form, labels).iter().any(|stream| self.streams.contains(stream))
            })
        };
        let selected = index.streams().all().filter(|number| {
            let stream = index.streams().get(number);
            times.overlaps(stream.times()) && may_have_copies(&stream.labels())
        });
        let arrivals = self.stored.iter().any(|(_, is_pushed)| is_pushed.is_some());
        let timestamps = Columns { lines: LineSelection::None, metadata: MetadataSelection::None, arrivals };
        let plan = |columns: &Columns| plan_streams(index, &selected, &times, columns).pages;
        self.unread = plan(&timestamps).into_iter().zip(plan(&Columns::ALL)).collect();
        self
    }

    /// Returns the ascending ranges of the open section's object to fetch next, or `None` if it has been searched.
    pub fn ranges(&self) -> Option<Vec<Range<u64>>> {
        let pages: Vec<&PageRead> = match self.colliding.is_empty() {
            true => self.unread.iter().take(TIMESTAMP_PAGES_MAX).map(|(timestamps, _)| timestamps).collect(),
            false => self.colliding.iter().take(WHOLE_PAGES_MAX).collect(),
        };
        (!pages.is_empty()).then(|| pages.iter().flat_map(|page| page.ranges.iter().cloned()).collect())
    }

    /// Examines the bytes of the last [`Search::ranges`]. `decode` is [`PageRead::decode`] with the caller's handling of
    /// damage.
    ///
    /// # Errors
    /// Those of `decode`.
    pub fn read<E>(
        mut self,
        mut fetched: &[Bytes],
        decode: impl Fn(&PageRead, &[Bytes]) -> Result<Rows, E>,
    ) -> Result<Self, E> {
        let mut next = |page: &PageRead| {
            let own;
            (own, fetched) = fetched.split_at(page.ranges.len());
            decode(page, own)
        };
        if self.colliding.is_empty() {
            for (timestamps, whole) in self.unread.drain(..self.unread.len().min(TIMESTAMP_PAGES_MAX)) {
                let (rows, mut collides) = (next(&timestamps)?, false);
                visit(&self.identity, self.stored, &rows, |Candidate { stream, row, variant, .. }| {
                    let instant = (stream, rows.timestamps[row]);
                    collides = collides
                        || self.instants.get(&instant).is_some_and(|bound| variant < *bound)
                        || follows(&self.imported_instants, instant) && imported::is_pushed(rows.arrivals[row]);
                });
                self.colliding.extend(collides.then_some(whole));
            }
            return Ok(self);
        }
        for page in self.colliding.drain(..self.colliding.len().min(WHOLE_PAGES_MAX)) {
            let rows = next(&page)?;
            visit(&self.identity, self.stored, &rows, |Candidate { stream, row, variant, content }| {
                if self.instants.contains_key(&(stream, rows.timestamps[row])) {
                    let first = self.found.entry((stream, rows.timestamps[row], content(row))).or_insert(variant);
                    *first = variant.min(*first);
                }
                let timestamp = rows.timestamps[row];
                if follows(&self.imported_instants, (stream, timestamp)) && imported::is_pushed(rows.arrivals[row]) {
                    self.followers.push(PushedRow { stream, timestamp, content: content(row), reference: variant });
                }
            });
        }
        Ok(self)
    }

    /// Returns the batches without the rows whose copies were found, and the number of those rows.
    pub fn finish(mut self) -> (Vec<Rows>, u64) {
        for row in unshifted(std::mem::take(&mut self.followers)) {
            self.found.entry((row.stream, row.timestamp, row.content)).or_insert(row.reference);
        }
        if self.found.is_empty() {
            return (self.rows, 0);
        }
        let mut copies = 0;
        let shifted_copies = self.shifted_copies();
        for (rows, mut is_copy) in self.rows.iter_mut().zip(shifted_copies) {
            visit(&self.identity, self.searched, rows, |Candidate { stream, row, variant, content }| {
                let first = self.found.get(&(stream, rows.timestamps[row], content(row)));
                is_copy[row] |= first.is_some_and(|first| *first < bound(variant, self.finds_itself));
            });
            let new: Vec<u32> = (0..).zip(is_copy).filter_map(|(row, is_copy)| (!is_copy).then_some(row)).collect();
            if new.len() < rows.len() {
                copies += (rows.len() - new.len()) as u64;
                *rows = rows.gather(&new);
            }
        }
        (self.rows, copies)
    }

    /// Returns for each searched row whether it is a pushed one that was shifted away from its imported copy.
    fn shifted_copies(&self) -> Vec<Vec<bool>> {
        let mut is_copy: Vec<Vec<bool>> = self.rows.iter().map(|rows| vec![false; rows.len()]).collect();
        if !self.searched.iter().any(|(form, _)| *form == Form::Pushed) {
            return is_copy;
        }
        let mut pushed = Vec::new();
        for (batch, rows) in self.rows.iter().enumerate() {
            visit(&self.identity, self.searched, rows, |Candidate { stream, row, content, .. }| {
                let timestamp = rows.timestamps[row];
                let neighbours = [timestamp.saturating_sub(1), timestamp.saturating_add(1)];
                if neighbours.iter().any(|&at| self.instants.contains_key(&(stream, at))) {
                    pushed.push(PushedRow { stream, timestamp, content: content(row), reference: (batch, row) });
                }
            });
        }
        for PushedRow { stream, timestamp, content, reference: (batch, row) } in unshifted(pushed) {
            is_copy[batch][row] |= self.found.contains_key(&(stream, timestamp, content));
        }
        is_copy
    }
}

/// Returns whether a row of a stream is at one of the sorted `instants`, or may have been shifted from there.
fn follows(instants: &[(u64, i64)], (stream, timestamp): (u64, i64)) -> bool {
    let earlier = &instants[..instants.partition_point(|instant| *instant <= (stream, timestamp))];
    earlier.last().is_some_and(|&(own, at)| own == stream && timestamp.saturating_sub(at) <= SHIFT_NS_MAX)
}

/// Returns the variant before which a stored row must sort to replace a searched row of `variant`.
fn bound(variant: Variant, finds_itself: bool) -> Variant {
    if finds_itself { variant } else { Variant::LAST }
}

/// Calls `each` with every hash that `side` gives to `rows`.
fn visit(identity: &Identity, side: Side, rows: &Rows, mut each: impl FnMut(Candidate<'_>)) {
    for &(form, is_pushed) in side {
        let applies = |row: usize| is_pushed.is_none_or(|pushed| pushed == imported::is_pushed(rows.arrivals[row]));
        for stream in rows.streams().filter(|(_, range)| range.clone().any(applies)) {
            identity.candidates(form, rows, stream, &mut |candidate| {
                if applies(candidate.row) {
                    each(candidate);
                }
            });
        }
    }
}

fn service(labels: &Labels) -> &str {
    labels.get(SERVICE_NAME_LABEL).unwrap_or_default()
}
