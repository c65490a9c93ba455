//! Narrows the read of a columnar page to the columns that a query needs.

use std::ops::Range;

use skald_model::FieldReader;

use super::PageRead;
use crate::page::Column;

/// Maximum number of ranges per page, because each becomes a cache entry.
const RANGES_MAX: usize = 8;

impl PageRead {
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
