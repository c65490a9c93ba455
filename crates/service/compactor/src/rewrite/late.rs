//! Deduplicates late rows against the existing run of their window.
//!
//! Duplicates share stream and timestamp, and a late row seldom has the same nanosecond as another row of its stream.
//! So only the timestamps of the run's pages are read at first, a small part of their bytes. Full rows are read only
//! from pages with a colliding timestamp.

use std::collections::HashSet;

use bytes::Bytes;
use skald_model::{Labels, Rows};
use skald_runtime::blocking;
use skald_segment::{Columns, LineSelection, MetadataSelection, PageRead, SegmentError, plan_read};

use super::{damage::Damage, group::Input, pack::PackWriter, pages::read_indexes, reader::Reader, rows::RowCounts};
use crate::error::CompactError;

/// Selects only the timestamp column.
const TIMESTAMPS: Columns = Columns { lines: LineSelection::None, metadata: MetadataSelection::None, arrivals: false };

/// Pages decoded per batch. Their bytes are in memory together.
const PAGES_PER_BATCH: usize = 64;

/// Rows of the existing run, as stream hash, timestamp and content hash.
#[derive(Debug, Default)]
pub(super) struct ExistingRows(HashSet<(u64, i64, u64)>);

impl ExistingRows {
    /// Returns `rows` without the existing ones, in the same order.
    pub(super) fn without(&self, rows: Rows) -> Rows {
        if self.0.is_empty() {
            return rows;
        }
        let mut new: Vec<u32> = Vec::with_capacity(rows.len());
        for (labels, range) in rows.streams() {
            let stream = labels.hash64();
            let is_new = |&i: &usize| !self.0.contains(&(stream, rows.timestamps[i], rows.row_hash(i)));
            new.extend(range.filter(is_new).map(|i| i as u32));
        }
        if new.len() == rows.len() { rows } else { rows.gather(&new) }
    }
}

/// Finds the rows of `existing` that may equal a row of `late`.
pub(super) async fn find_existing(
    reader: &Reader,
    existing: &[Input],
    late: &[Rows],
) -> Result<ExistingRows, CompactError> {
    let mut found = ExistingRows::default();
    let time_range = late.iter().filter_map(Rows::time_range).reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)));
    let Some((from, last)) = time_range else { return Ok(found) };
    let to = last.saturating_add(1);
    let mut instants: HashSet<(u64, i64)> = HashSet::new();
    let mut streams: HashSet<&Labels> = HashSet::new();
    for rows in late {
        for (labels, range) in rows.streams() {
            streams.insert(labels);
            instants.extend(rows.timestamps[range].iter().map(|&time| (labels.hash64(), time)));
        }
    }
    let overlapping: Vec<&Input> = existing.iter().filter(|input| input.section.overlaps(from, to)).collect();
    for input in overlapping {
        let (_, mut indexes) = read_indexes(reader, std::slice::from_ref(input)).await?;
        let Some(index) = indexes.pop() else { continue };
        let is_selected = |labels: &Labels| streams.contains(labels);
        let times = plan_read(&index, &is_selected, from, to, &TIMESTAMPS).pages;
        let mut colliding: HashSet<u32> = HashSet::new();
        for pages in times.chunks(PAGES_PER_BATCH) {
            let decoded = read(reader, input, pages).await?;
            colliding.extend(
                pages.iter().zip(&decoded).filter(|(_, rows)| collides(rows, &instants)).map(|(page, _)| page.page),
            );
        }
        let whole = plan_read(&index, &is_selected, from, to, &Columns::ALL).pages;
        let whole: Vec<PageRead> = whole.into_iter().filter(|page| colliding.contains(&page.page)).collect();
        // One page at a time, because full pages are large and few.
        for page in &whole {
            for rows in read(reader, input, std::slice::from_ref(page)).await? {
                for (labels, range) in rows.streams() {
                    let stream = labels.hash64();
                    let colliding = range.filter(|&i| instants.contains(&(stream, rows.timestamps[i])));
                    found.0.extend(colliding.map(|i| (stream, rows.timestamps[i], rows.row_hash(i))));
                }
            }
        }
    }
    Ok(found)
}

/// Whether any of `rows` has one of the `instants`, which are pairs of stream hash and timestamp.
fn collides(rows: &Rows, instants: &HashSet<(u64, i64)>) -> bool {
    rows.streams().any(|(labels, range)| {
        let stream = labels.hash64();
        rows.timestamps[range].iter().any(|&time| instants.contains(&(stream, time)))
    })
}

/// Writes the rows of `late` that are not in `existing`.
pub(super) fn write_new(
    late: Vec<Rows>,
    existing: &ExistingRows,
    mut writer: PackWriter,
    mut counts: RowCounts,
) -> Result<(PackWriter, RowCounts), CompactError> {
    for rows in late {
        let before = rows.len();
        let new = existing.without(rows);
        counts.duplicates += (before - new.len()) as u64;
        writer.push(&new)?;
    }
    Ok((writer, counts))
}

async fn read(reader: &Reader, input: &Input, pages: &[PageRead]) -> Result<Vec<Rows>, CompactError> {
    let ranges: Vec<_> = pages.iter().flat_map(|page| page.ranges.iter().cloned()).collect();
    let fetched = reader.pages(&input.object, &ranges).await?;
    let (pages, object, damage) = (pages.to_vec(), input.object.clone(), reader.damage.clone());
    let decoded = blocking(move || decode(&pages, &fetched, &object, &damage)).await;
    decoded.map_err(CompactError::from_blocking)?.map_err(CompactError::damaged(&input.object))
}

/// Decodes `pages` from `fetched`, which holds the bytes of all their ranges in order.
fn decode(pages: &[PageRead], fetched: &[Bytes], object: &str, damage: &Damage) -> Result<Vec<Rows>, SegmentError> {
    let mut decoded = Vec::with_capacity(pages.len());
    let mut start = 0;
    for page in pages {
        let end = start + page.ranges.len();
        let rows = page.decode(&fetched[start..end]);
        decoded.push(damage.part(object, &page.ranges, rows)?.unwrap_or_default());
        start = end;
    }
    Ok(decoded)
}
