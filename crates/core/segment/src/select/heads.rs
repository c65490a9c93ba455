//! The features and values that the head of a page shows, which need no fetch.
//!
//! A *feature* is the hash of a shape, or of a key with one of its dictionary values. Features are comparable across
//! pages, so the heads show which pages contain something new.

use skald_model::{Labels, ValueSink};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::{
    PageRead,
    listed::{Destination, HeadSummary},
    ranges_of,
};
use crate::{
    columns::{PageFields, encoding::ColumnHead, page_head::PageHead},
    indexes::sketch::SketchKey,
    object::page::Column,
};

/// Hashes of a page's contents as visible in the index. They may come from unselected or deleted rows, so they serve
/// only to choose pages and never enter a result.
#[derive(Clone, Debug, Default)]
pub struct PageFeatures {
    /// Shapes of lines and metadata keys.
    pub shapes: Vec<u64>,
    /// Dictionary values, or the selected streams for a page of text.
    pub values: Vec<u64>,
}

impl PageRead {
    /// Returns the line bytes of all rows in the page, selected or not.
    pub fn line_bytes(&self) -> u64 {
        self.line_bytes
    }

    /// Returns the features of the page. Needs no fetch.
    pub fn features(&self) -> PageFeatures {
        let features = self.with_head(|fields, data_len| fields.features(data_len));
        let (mut shapes, values) =
            features.unwrap_or_else(|| (Vec::new(), self.stream_labels().map(|labels| labels.hash64()).collect()));
        shapes.extend(self.chunks.iter().filter_map(|planned| Some(xxh3_64(planned.key.as_ref()?.as_bytes()))));
        PageFeatures { shapes, values }
    }

    /// Feeds `sink` the values that the page's head lists, if all its rows are selected. Needs no fetch.
    pub fn listed_values(&self, sink: &mut dyn ValueSink) {
        if self.selects_every_row() {
            self.summarise_head(sink);
        }
    }

    /// Calls `read` with the shapes and heads, and the length of the chunk of format 1, if the index has them.
    fn with_head<T>(&self, read: impl FnOnce(PageFields<'_>, usize) -> Option<T>) -> Option<T> {
        match self.read_shapes() {
            Some(shapes) => read(shapes.in_head()?.page(), 0),
            None => read(self.fields.as_ref()?.page(), self.chunk(Column::Fields)?.chunk.stored_len as usize),
        }
    }

    /// Returns whether a [`crate::SketchPlan`] has left only the page's whole lines to be read.
    pub fn is_summarised(&self) -> bool {
        self.is_summarised
    }

    /// Feeds `sink` the values that the head lists. Returns the keys of the others, including all metadata.
    pub(crate) fn summarise_head(&self, sink: &mut dyn ValueSink) -> HeadSummary {
        self.begin_page(sink);
        // A label renames a field of the same name, and a demoted label also hides its metadata.
        let streams: Vec<Labels> = self.selection.by_names().into_iter().map(|(labels, _)| labels).collect();
        let mut summary =
            self.with_head(|fields, data_len| fields.summarise(data_len, &streams, sink)).unwrap_or_default();
        for planned in &self.chunks {
            let Column::Metadata(number) = planned.chunk.column else { continue };
            let Some(key) = &planned.key else { continue };
            let destinations = streams.iter().map(|labels| sink.metadata(labels, key).into());
            let destination = destinations.reduce(Destination::and).unwrap_or(Destination::Nowhere);
            summary.unlisted.push((SketchKey::Metadata(number), destination));
        }
        summary
    }

    pub(crate) fn begin_page(&self, sink: &mut dyn ValueSink) {
        sink.begin_page(&self.metadata_keys().collect::<Vec<_>>());
    }

    /// Drops the payloads of fields from `end` on.
    pub(crate) fn narrow_to_whole_lines(&mut self, end: usize) {
        if self.shapes.is_some() {
            self.chunks
                .retain(|planned| !matches!(planned.chunk.column, Column::Payload(number) if number as usize >= end));
            self.ranges = ranges_of(&self.chunks);
            self.is_summarised = true;
        }
        let Some(planned) = self.chunk(Column::Fields) else { return };
        let end = planned.offset + end as u64;
        let chunk_end = planned.offset + planned.chunk.stored_len;
        if let Some(last) = self.ranges.last_mut().filter(|last| last.end == chunk_end && last.start < end) {
            last.end = end;
        }
        self.is_summarised = true;
    }

    /// Returns whether no row of the page is left out, by stream, time or demoted label.
    pub(crate) fn selects_every_row(&self) -> bool {
        self.selection.rows().map(|rows| rows.len()).sum::<usize>() == self.rows
            && self.tests.is_empty()
            && self.selects_all_times()
    }

    /// Returns whether the time ranges leave out no row of the selected streams.
    pub(crate) fn selects_all_times(&self) -> bool {
        self.times.contains((self.span.0, self.span.1.next()))
    }
}

impl PageHead<'_> {
    pub(crate) fn shape_feature(&self, code: usize) -> Option<u64> {
        Some(xxh3_64(self.fields.shapes.shapes.written(self.shapes[code]?)))
    }

    /// Returns the features of each column: one per dictionary code, or one for the common prefix and suffix.
    pub(crate) fn value_features(&self) -> Vec<Vec<u64>> {
        let mut features = vec![Vec::new(); self.columns.len()];
        for (code, columns) in self.slot_columns.iter().enumerate() {
            for (slot, &column) in columns.iter().enumerate() {
                if !features[column].is_empty() {
                    continue;
                }
                let key = self.shape(code).map_or(0, |shape| xxh3_64(shape.before(slot)));
                let head = self.fields.head;
                features[column] = match &self.columns[column] {
                    ColumnHead::Dictionary { texts, .. } => {
                        texts.iter().map(|text| xxh3_64_with_seed(text.of(head), key)).collect()
                    }
                    other => {
                        let (prefix, suffix) = other.affixes();
                        vec![xxh3_64_with_seed(&[prefix.of(head), suffix.of(head)].concat(), key)]
                    }
                };
            }
        }
        features
    }
}

impl PageFields<'_> {
    /// Returns the features of the shapes and the features of the values. `data_len` is the length of the page's chunk.
    pub(crate) fn features(self, data_len: usize) -> Option<(Vec<u64>, Vec<u64>)> {
        let head = PageHead::read(self, data_len)?;
        let mut shapes: Vec<u64> = (0..head.shapes.len()).filter_map(|code| head.shape_feature(code)).collect();
        // Whole lines have rare shapes that the head does not list, so the page counts as unique.
        shapes.extend(head.has_whole_lines().then(|| xxh3_64(self.head)));
        Some((shapes, head.value_features().concat()))
    }
}
