//! Narrows the read of a page to the columns that a query needs, and adds columns that are fetched later.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use skald_model::{FieldReader, TimeSet, Timestamp};

use super::PageRead;
use crate::page::{Column, PAGE_SHAPES};

/// Maximum number of ranges per page, because each becomes a cache entry.
const RANGES_MAX: usize = 8;

impl PageRead {
    /// Returns whether each column may lie elsewhere, next to the same column of other pages.
    pub fn is_in_lanes(&self) -> bool {
        self.encoding == PAGE_SHAPES
    }

    /// Returns whether the index has the shapes of a page in lanes, so that [`PageRead::missing`] names all ranges at once.
    pub fn has_shapes_at_hand(&self) -> bool {
        self.shapes.as_ref().is_some_and(|shapes| shapes.payload().is_none())
    }

    /// Returns the bytes of the object from the first planned chunk to the last.
    pub fn extent(&self) -> Range<u64> {
        let start = self.chunks.iter().map(|planned| planned.offset).min().unwrap_or(0);
        start..self.chunks.iter().map(|planned| planned.offset + planned.chunk.stored_len).max().unwrap_or(start)
    }

    /// Begins a staged read: empties [`PageRead::ranges`]. [`PageRead::missing`] then says what to fetch.
    pub fn defer(&mut self) {
        self.ranges.clear();
    }

    /// Adds `more` ranges to [`PageRead::ranges`], and their bytes to `fetched`. Two ranges must be disjoint, or one must
    /// contain the other.
    pub fn supply(&mut self, fetched: &mut Vec<Bytes>, mut more: Vec<(Range<u64>, Bytes)>) {
        if more.is_empty() {
            return;
        }
        more.extend(self.ranges.drain(..).zip(fetched.drain(..)));
        more.sort_unstable_by_key(|(range, _)| (range.start, std::cmp::Reverse(range.end)));
        more.dedup_by(|(inner, _), (outer, _)| inner.end <= outer.end);
        (self.ranges, *fetched) = more.into_iter().unzip();
    }

    /// Forgets the shapes that earlier calls have decoded, if they take more than `bytes_max`. Returns the bytes that remain.
    pub fn trim_shapes(&mut self, bytes_max: usize) -> usize {
        self.shapes.as_mut().map_or(0, |shapes| shapes.trim(bytes_max))
    }

    /// Like [`PageRead::missing`], for [`PageRead::timestamps`].
    pub fn missing_for_timestamps(&self) -> Vec<Range<u64>> {
        let tested = self.chunks.iter().filter(|planned| planned.key.as_deref().is_some_and(|key| self.is_tested(key)));
        let read = tested.chain(self.time_chunk());
        let mut missing: Vec<_> =
            read.map(|planned| planned.offset..planned.offset + planned.chunk.stored_len).collect();
        missing.retain(|range| !self.ranges.iter().any(|have| have.start <= range.start && range.end <= have.end));
        missing.sort_unstable_by_key(|range| (range.start, range.end));
        missing
    }

    /// Selects the rows of all times, so that a staged read can test them without their timestamps. They all get the
    /// first time of [`PageRead::span`]. The read must not count by minutes.
    pub fn ignore_times(&mut self) {
        let Some(at) = self.chunks.iter().position(|planned| planned.chunk.column == Column::Timestamps) else {
            return;
        };
        self.other_times = Some(self.chunks.remove(at));
        self.times = Arc::new(TimeSet::from((Timestamp::MIN, Timestamp::MAX)));
    }

    /// Returns whether [`PageRead::ignore_times`] has been called.
    pub fn ignores_times(&self) -> bool {
        self.counts_by_minutes() && self.time_chunk().is_none()
    }

    /// Narrows [`PageRead::ranges`] to the columns that `readers` read, if these are at most half of the page.
    ///
    /// Each column is a separate range, so that queries share it in the caches. Afterwards the page supports only
    /// [`groups`](super::ColumnPage::groups) with these readers.
    pub fn narrow_to_fields<R: FieldReader>(&mut self, readers: &mut [R]) {
        let Some(mut ranges) = self.ranges_read(readers) else { return };
        ranges.sort_unstable_by_key(|range| (range.start, range.end));
        ranges.dedup();
        let bytes: u64 = ranges.iter().map(|range| range.end - range.start).sum();
        if (1..=RANGES_MAX).contains(&ranges.len()) && bytes * 2 <= self.bytes() {
            self.ranges = ranges;
        }
    }

    fn ranges_read<R: FieldReader>(&self, readers: &mut [R]) -> Option<Vec<Range<u64>>> {
        let fields = self.fields.as_ref()?;
        let chunk = self.chunk(Column::Fields)?;
        let mut ranges = Vec::new();
        let names = self.names();
        for reader in readers {
            reader.begin_page(&names);
            let payloads = fields.page().payloads_read(chunk.chunk.stored_len as usize, reader)?;
            ranges.extend(
                payloads.iter().map(|range| chunk.offset + range.start as u64..chunk.offset + range.end as u64),
            );
            for planned in &self.chunks {
                let is_read = planned.key.as_deref().is_some_and(|key| reader.reads_label(key) || self.is_tested(key));
                if is_read || planned.chunk.column == Column::Timestamps {
                    ranges.push(planned.offset..planned.offset + planned.chunk.stored_len);
                }
            }
        }
        Some(ranges)
    }

    /// Returns the names of the selected streams' labels and of the planned metadata, sorted and distinct.
    pub(super) fn names(&self) -> Vec<&str> {
        let mut names: Vec<&str> = self.chunks.iter().filter_map(|planned| planned.key.as_deref()).collect();
        names.extend(self.selection.names());
        names.sort_unstable();
        names.dedup();
        names
    }
}
