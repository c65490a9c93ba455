//! Staged reads: the chunks that an operation on a page will read, and that have not been fetched yet.

use std::ops::Range;

use bytes::Bytes;
use skald_model::{FieldReader, LineCondition};

use super::{PageRead, PlannedChunk};
use crate::{error::SegmentError, page::Column};

/// The operation for which a page is fetched.
pub enum Need<'a> {
    /// [`PageRead::decode`], or [`ColumnPage::rows`](super::ColumnPage::rows).
    Lines,
    /// [`ColumnPage::search`](super::ColumnPage::search) with this condition. Restoring its hits needs [`Need::Lines`].
    Search(&'a LineCondition),
    /// [`ColumnPage::groups`](super::ColumnPage::groups) with this condition and reader.
    Groups(&'a LineCondition, &'a mut dyn FieldReader),
}

impl PageRead {
    /// Returns the byte ranges that `need` will read and that [`PageRead::ranges`] lacks, ascending and disjoint.
    /// `fetched` holds the bytes of those ranges. The caller fetches the result and asks again, until it is empty.
    ///
    /// # Errors
    /// As [`PageRead::decode`].
    pub fn missing(&self, fetched: &[Bytes], mut need: Need<'_>) -> Result<Vec<Range<u64>>, SegmentError> {
        self.check_encoding()?;
        let mut needed = match self.read_shapes() {
            Some(shapes) => {
                let payloads = self.needed_payloads(shapes, fetched, &mut need)?;
                let others = self.chunks.iter().filter(|planned| self.needs_beside_lines(planned, &need));
                others.chain(payloads).map(place).collect()
            }
            None => self.needed_fields(need).unwrap_or_else(|| self.chunks.iter().map(place).collect()),
        };
        needed.retain(|range| !range.is_empty() && !self.has(range));
        needed.sort_unstable_by_key(|range| (range.start, range.end));
        needed.dedup();
        Ok(needed)
    }

    /// Returns the ranges that a page of format 1 needs, or `None` for all its chunks.
    fn needed_fields(&self, need: Need<'_>) -> Option<Vec<Range<u64>>> {
        let Need::Groups(_, reader) = need else { return None };
        let fields = self.fields.as_ref()?;
        let chunk = self.chunk(Column::Fields)?;
        reader.begin_page(&self.names());
        let payloads = fields.page().payloads_read(chunk.chunk.stored_len as usize, reader)?;
        let payloads = payloads.iter().map(|range| chunk.offset + range.start as u64..chunk.offset + range.end as u64);
        let others = self.chunks.iter().filter(|planned| self.is_grouped_by(planned, reader));
        Some(others.map(place).chain(payloads).collect())
    }

    /// Returns whether `need` reads a chunk that is no part of the lines of a page of format 2.
    fn needs_beside_lines(&self, planned: &PlannedChunk, need: &Need<'_>) -> bool {
        match (planned.chunk.column, need) {
            (Column::Payload(_), _) | (Column::Arrivals, Need::Search(_)) => false,
            (_, Need::Lines) => true,
            (_, Need::Search(_)) => planned.key.as_deref().is_none_or(|key| self.is_tested(key)),
            (_, Need::Groups(_, reader)) => self.is_grouped_by(planned, *reader),
        }
    }

    /// Returns whether grouping reads a chunk that is no part of the lines.
    fn is_grouped_by(&self, planned: &PlannedChunk, reader: &dyn FieldReader) -> bool {
        match planned.chunk.column {
            Column::Fields | Column::Payload(_) | Column::Arrivals => false,
            _ => planned.key.as_deref().is_none_or(|key| reader.reads_label(key) || self.is_tested(key)),
        }
    }

    /// Returns whether one fetched range contains all of `range`.
    fn has(&self, range: &Range<u64>) -> bool {
        self.ranges.iter().any(|have| have.start <= range.start && range.end <= have.end)
    }
}

fn place(planned: &PlannedChunk) -> Range<u64> {
    planned.offset..planned.offset + planned.chunk.stored_len
}
