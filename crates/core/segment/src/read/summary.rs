//! Reads the shapes, fields and values of a page instead of its lines.

use std::collections::HashSet;

use skald_model::{Labels, StreamRun, ValueSink};
use xxhash_rust::xxh3::xxh3_64;

use super::{ColumnPage, PageRead, ranges_of};
use crate::{
    chunk_encoding::MetadataValues,
    columns::{Destination, HeadSummary, PageFields},
    error::SegmentError,
    page::Column,
    sketch::SketchKey,
};

/// Maximum number of features that a [subsample](ColumnPage::subsample) remembers. Further ones count as seen.
const FEATURES_MAX: usize = 1 << 15;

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

    fn begin_page(&self, sink: &mut dyn ValueSink) {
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
    pub(super) fn selects_all_times(&self) -> bool {
        self.times.contains((self.span.0, self.span.1.next()))
    }
}

impl ColumnPage<'_> {
    /// Subsamples the selection to about one row in `stride`. Always keeps unusual lines, and the first row with each
    /// feature that is not `seen` yet. Returns the number of rows that each remaining one stands for.
    ///
    /// # Errors
    /// As [`PageRead::decode`].
    pub fn subsample(&mut self, stride: u64, seen: &mut HashSet<u64>) -> Result<f64, SegmentError> {
        let selected = self.selection.len();
        if stride <= 1 || selected == 0 {
            return Ok(1.0);
        }
        self.locate_rows()?;
        let is_new = &mut |feature| seen.len() < FEATURES_MAX && seen.insert(feature);
        let novel = self.fields.novel(&self.selection, is_new).map_err(|fault| self.fail(fault))?;
        // Sample by hash, because programs write their lines in cycles.
        let bound = u64::MAX / stride;
        self.selection
            .retain(|index, timestamp| novel[index] || xxh3_64(&(timestamp ^ index as i64).to_le_bytes()) <= bound);
        Ok(selected as f64 / self.selection.len().max(1) as f64)
    }

    /// Returns the streams of the selected rows.
    pub fn streams(&self) -> Vec<StreamRun> {
        self.read.runs(self.selection.rows())
    }

    /// Feeds the fields and metadata of the selected rows to `sink`. Only the rows whose lines it needs stay selected.
    ///
    /// # Errors
    /// As [`PageRead::decode`].
    pub fn values(&mut self, sink: &mut dyn ValueSink) -> Result<(), SegmentError> {
        self.locate_rows()?;
        let rows = self.selection.rows().to_vec();
        // The sink already has the rest from the head and the sketches.
        if self.read.is_summarised {
            self.selection.retain(|index, _| self.fields.is_whole(rows[index]));
            return Ok(());
        }
        self.read.begin_page(sink);
        let index_of = |bound: usize| rows.partition_point(|&row| (row as usize) < bound) as u32;
        let metadata = self.read.metadata(self.fetched, |_| true)?;
        let mut whole = vec![false; self.read.rows];
        // The name of a field depends on the stream's label names, so streams that share them are read together.
        for (labels, ranges) in &self.read.selection.by_names() {
            let indexes: Vec<u32> =
                ranges.iter().flat_map(|range| index_of(range.start)..index_of(range.end)).collect();
            if indexes.is_empty() {
                continue;
            }
            let selection = self.selection.gather(&indexes);
            self.fields.values(&selection, labels, sink, &mut whole).map_err(|fault| self.fail(fault))?;
            for (planned, values) in &metadata {
                let Some(key) = planned.key.as_deref() else { continue };
                // The sink is asked at the first value, so that a key without values makes no field.
                let mut field = None;
                let emit = |value: &[u8], rows: u64| {
                    if !value.is_empty()
                        && let Some(field) = *field.get_or_insert_with(|| sink.metadata(labels, key))
                    {
                        sink.value(field, value, rows);
                    }
                };
                each_distinct(values, selection.rows(), emit);
            }
        }
        self.selection.retain(|index, _| whole[rows[index] as usize]);
        Ok(())
    }
}

/// Calls `visit` with the values of `rows`, each with the number of rows that it stands for.
fn each_distinct(values: &MetadataValues, rows: &[u32], mut visit: impl FnMut(&[u8], u64)) {
    match values {
        MetadataValues::Plain(values) => rows.iter().for_each(|&row| visit(values.get(row as usize), 1)),
        MetadataValues::Coded(coded) => {
            let mut counts = vec![0; coded.len()];
            rows.iter().for_each(|&row| counts[usize::from(coded.code(row as usize))] += 1);
            coded.values().zip(counts).filter(|(_, rows)| *rows > 0).for_each(|(value, rows)| visit(value, rows));
        }
    }
}
