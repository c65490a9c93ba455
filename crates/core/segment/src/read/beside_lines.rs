//! The labels and the metadata of a page, for a search that must not skip it on its lines alone.

use skald_model::Labels;

use super::{PageRead, ranges_of};
use crate::page::Column;

impl PageRead {
    /// Builds the labels of the selected streams, as they are stored. The read does not keep them.
    pub fn stream_labels(&self) -> impl Iterator<Item = Labels> {
        (0..self.selection.len()).map(|position| self.selection.labels(position))
    }

    /// Returns the metadata keys that are read.
    pub fn metadata_keys(&self) -> impl Iterator<Item = &str> {
        self.chunks.iter().filter_map(|planned| planned.key.as_deref())
    }

    /// Returns a read of the same rows that has only their timestamps and metadata.
    #[must_use]
    pub fn without_lines(&self) -> Self {
        let mut read = Self { blank_lines: false, reads_lines: false, ..self.clone() };
        read.chunks.retain(|planned| matches!(planned.chunk.column, Column::Timestamps | Column::Metadata(_)));
        read.ranges = ranges_of(&read.chunks);
        read
    }
}
