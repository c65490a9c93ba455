//! The labels and the metadata of a page, for a search that must not skip it on its lines alone.

use std::sync::Arc;

use skald_model::{DEMOTED_VALUE, Findings, Labels, Lacking, Searcher, TermProfile};

use super::{PageRead, ranges_of};
use crate::object::page::Column;

impl PageRead {
    /// Builds the labels of the selected streams, as they are stored. The read does not keep them.
    pub fn stream_labels(&self) -> impl Iterator<Item = Labels> {
        (0..self.selection.len()).map(|position| self.selection.labels(position))
    }

    /// Returns the metadata keys that are read.
    pub fn metadata_keys(&self) -> impl Iterator<Item = &str> {
        self.chunks.iter().filter_map(|planned| planned.key.as_deref())
    }

    /// Notes that the lines of the page lack a part of the term with this [text](skald_model::TermProfile::text).
    pub fn rule_out(&mut self, term: Arc<str>, lacking: Lacking) {
        self.lacking.push((term, lacking));
    }

    /// Returns the most that [`PageRead::rule_out`] has noted for a `term`.
    pub(crate) fn lacking(&self, term: &TermProfile) -> Option<Lacking> {
        self.lacking.iter().filter(|(text, _)| *text == term.text).map(|(_, lacking)| *lacking).max()
    }

    /// Returns whether a label of a selected stream has a term, or the page has metadata that may.
    pub(crate) fn may_have_beside_lines(&self, term: usize, searcher: &mut dyn Searcher) -> bool {
        self.metadata_keys().any(|key| searcher.reads(term, key))
            || self.in_streams(term, searcher).any(|found| found != Findings::NONE)
    }

    /// Returns what a term finds in the labels of each selected stream.
    pub(crate) fn in_streams(&self, term: usize, searcher: &mut dyn Searcher) -> impl Iterator<Item = Findings> {
        self.stream_labels().map(move |labels| {
            // The metadata has the values of demoted labels.
            let pairs = labels.iter().filter(|(_, value)| *value != DEMOTED_VALUE);
            pairs.fold(Findings::NONE, |found, (name, value)| found | searcher.in_pair(term, name, value.as_bytes()))
        })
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
