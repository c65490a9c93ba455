//! Drops input rows that other sections already hold: late rows against the run of their window, and pushed rows
//! against those imported from Loki.
//!
//! Copies share stream and timestamp, and a new row seldom has the same nanosecond as another row of its stream. So
//! only the timestamps of the stored pages are read at first, a small part of their bytes. Full rows are read only from
//! pages with a colliding timestamp.

use std::{collections::HashSet, sync::Arc};

use bytes::Bytes;
use skald_model::{Labels, Rows, Stretch, imported};
use skald_runtime::blocking;
use skald_segment::{Columns, LineSelection, MetadataSelection, PageRead, SectionEntry, SegmentError, plan_read};

use super::{damage::Damage, group::Input, pages::read_indexes, reader::Reader};
use crate::error::CompactError;

/// Pages decoded per batch. Their bytes are in memory together.
const PAGES_PER_BATCH: usize = 64;

/// The rule by which an input row counts as the copy of a stored one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Likeness {
    /// They are equal in stream, timestamp, line and metadata.
    Exact,
    /// It was pushed, the stored one was imported, and they differ only in what the servers add.
    Imported,
}

impl Likeness {
    /// Hashes of the stored streams that may hold the rows of an input stream.
    fn input_streams(self, labels: &Labels) -> Vec<u64> {
        let unnamed = if self == Self::Imported { imported::unnamed_stream_hash(labels) } else { None };
        unnamed.into_iter().chain([self.stored_stream(labels)]).collect()
    }

    fn stored_stream(self, labels: &Labels) -> u64 {
        match self {
            Self::Exact => labels.hash64(),
            Self::Imported => imported::stream_hash(labels),
        }
    }

    fn applies_to_input(self, rows: &Rows, row: usize) -> bool {
        self == Self::Exact || imported::is_pushed(rows.arrivals[row])
    }

    fn applies_to_stored(self, rows: &Rows, row: usize) -> bool {
        self == Self::Exact || !imported::is_pushed(rows.arrivals[row])
    }

    fn content(self, rows: &Rows, row: usize) -> u64 {
        match self {
            Self::Exact => rows.row_hash(row),
            Self::Imported => imported::row_hash(rows, row),
        }
    }
}

/// Returns `rows` without those that the `stored` sections hold, in the same order.
pub(super) async fn without_stored(
    reader: &Reader,
    stored: &[Input],
    likeness: Likeness,
    rows: Vec<Rows>,
) -> Result<Vec<Rows>, CompactError> {
    if stored.is_empty() {
        return Ok(rows);
    }
    let begin = move || (Wanted::of(&rows, likeness).map(Arc::new), rows);
    let (wanted, rows) = blocking(begin).await.map_err(CompactError::from_blocking)?;
    let Some(wanted) = wanted else { return Ok(rows) };
    let mut found = HashSet::new();
    for input in stored.iter().filter(|input| wanted.may_be_in(&input.section)) {
        for page in colliding_pages(reader, input, &wanted).await? {
            // One page at a time, because full pages are large and few.
            found.extend(read(reader, input, vec![page], &wanted, Wanted::identities).await?.concat());
        }
    }
    let finish = move || rows.into_iter().map(|rows| without(rows, likeness, &found)).collect();
    blocking(finish).await.map_err(CompactError::from_blocking)
}

/// Hash of the stream, timestamp, and hash of the content.
type RowId = (u64, i64, u64);

/// The streams and timestamps of the input rows, to search for in stored sections.
struct Wanted {
    likeness: Likeness,
    times: Stretch,
    /// The first and the last input stream.
    bounds: (Labels, Labels),
    streams: HashSet<u64>,
    /// Pairs of stream hash and timestamp.
    instants: HashSet<(u64, i64)>,
}

impl Wanted {
    /// `None` if no row can have a copy.
    fn of(batches: &[Rows], likeness: Likeness) -> Option<Self> {
        let (mut streams, mut instants) = (HashSet::new(), HashSet::new());
        for rows in batches {
            for (labels, range) in rows.streams() {
                for stream in likeness.input_streams(labels) {
                    for row in range.clone().filter(|&row| likeness.applies_to_input(rows, row)) {
                        instants.insert((stream, rows.timestamps[row]));
                    }
                    streams.insert(stream);
                }
            }
        }
        let (from, last) = batches.iter().filter_map(Rows::time_range).reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)))?;
        let all = batches.iter().flat_map(|rows| &rows.runs).map(|run| &run.labels);
        let bounds = (all.clone().next()?.clone(), all.clone().next_back()?.clone());
        (!instants.is_empty()).then(|| Self {
            likeness,
            times: (from, last.saturating_add(1)),
            bounds,
            streams,
            instants,
        })
    }

    fn may_be_in(&self, section: &SectionEntry) -> bool {
        section.overlaps(self.times.0, self.times.1)
            && imported::may_share_lines((&section.first, &section.last), (&self.bounds.0, &self.bounds.1))
    }

    /// The stored rows at one of the instants, each with the hash of its stream.
    fn colliding<'a>(&'a self, rows: &'a Rows) -> impl Iterator<Item = (u64, usize)> {
        let all = rows.streams().flat_map(|(labels, range)| {
            let stream = self.likeness.stored_stream(labels);
            range.map(move |row| (stream, row))
        });
        all.filter(|&(stream, row)| {
            self.likeness.applies_to_stored(rows, row) && self.instants.contains(&(stream, rows.timestamps[row]))
        })
    }

    fn collides(&self, rows: &Rows) -> bool {
        self.colliding(rows).next().is_some()
    }

    fn identities(&self, rows: &Rows) -> Vec<RowId> {
        let identity = |(stream, row): (u64, usize)| (stream, rows.timestamps[row], self.likeness.content(rows, row));
        self.colliding(rows).map(identity).collect()
    }
}

/// Plans reading in full those pages of `input` that have a row at one of the wanted instants.
async fn colliding_pages(reader: &Reader, input: &Input, wanted: &Arc<Wanted>) -> Result<Vec<PageRead>, CompactError> {
    let (_, mut indexes) = read_indexes(reader, std::slice::from_ref(input)).await?;
    let Some(index) = indexes.pop() else { return Ok(Vec::new()) };
    let plan = |columns: &Columns| {
        let is_selected = |labels: &Labels| wanted.streams.contains(&wanted.likeness.stored_stream(labels));
        plan_read(&index, &is_selected, wanted.times.0, wanted.times.1, columns).pages
    };
    let arrivals = wanted.likeness == Likeness::Imported;
    let times = plan(&Columns { lines: LineSelection::None, metadata: MetadataSelection::None, arrivals });
    let mut colliding: HashSet<u32> = HashSet::new();
    for pages in times.chunks(PAGES_PER_BATCH) {
        let collides = read(reader, input, pages.to_vec(), wanted, Wanted::collides).await?;
        colliding.extend(pages.iter().zip(collides).filter(|(_, collides)| *collides).map(|(page, _)| page.page));
    }
    Ok(plan(&Columns::ALL).into_iter().filter(|page| colliding.contains(&page.page)).collect())
}

/// Returns the result of `examine` for the rows of each of `pages`.
async fn read<T: Send + 'static>(
    reader: &Reader,
    input: &Input,
    pages: Vec<PageRead>,
    wanted: &Arc<Wanted>,
    examine: fn(&Wanted, &Rows) -> T,
) -> Result<Vec<T>, CompactError> {
    let ranges: Vec<_> = pages.iter().flat_map(|page| page.ranges.iter().cloned()).collect();
    let fetched = reader.pages(&input.object, &ranges).await?;
    let (object, damage, wanted) = (input.object.clone(), reader.damage.clone(), wanted.clone());
    let examined = blocking(move || decode(&pages, &fetched, &object, &damage, |rows| examine(&wanted, rows))).await;
    examined.map_err(CompactError::from_blocking)?.map_err(CompactError::damaged(&input.object))
}

/// Decodes and examines `pages`. `fetched` holds the bytes of all their ranges in order.
fn decode<T>(
    pages: &[PageRead],
    mut fetched: &[Bytes],
    object: &str,
    damage: &Damage,
    examine: impl Fn(&Rows) -> T,
) -> Result<Vec<T>, SegmentError> {
    let mut examined = Vec::with_capacity(pages.len());
    for page in pages {
        let own;
        (own, fetched) = fetched.split_at(page.ranges.len());
        examined.push(examine(&damage.part(object, &page.ranges, page.decode(own))?.unwrap_or_default()));
    }
    Ok(examined)
}

/// Returns `rows` without the `found` ones.
fn without(rows: Rows, likeness: Likeness, found: &HashSet<RowId>) -> Rows {
    if found.is_empty() {
        return rows;
    }
    let mut new: Vec<u32> = Vec::with_capacity(rows.len());
    for (labels, range) in rows.streams() {
        let streams = likeness.input_streams(labels);
        let is_stored = |row: usize| {
            let (time, content) = (rows.timestamps[row], likeness.content(&rows, row));
            streams.iter().any(|&stream| found.contains(&(stream, time, content)))
        };
        new.extend(
            range.filter(|&row| !(likeness.applies_to_input(&rows, row) && is_stored(row))).map(|row| row as u32),
        );
    }
    if new.len() == rows.len() { rows } else { rows.gather(&new) }
}
