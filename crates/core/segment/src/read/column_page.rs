//! A page with all its columns at hand, for a survey or a table that may read any of them.

use std::collections::HashSet;

use skald_model::{FieldReader, GroupedRows, LineColumn, LineCondition, Rows, StreamRun, ValueSink};
use xxhash_rust::xxh3::xxh3_64;

use crate::{
    columns::WHOLE_LINE,
    encoding::chunk_encoding::MetadataValues,
    error::{Fault, SegmentError},
    execute::{self, OpenPage, Selection},
    plan,
    select::{FetchedPage, PageRead},
};

/// Maximum number of features that a [subsample](ColumnPage::subsample) remembers. Further ones count as seen.
const FEATURES_MAX: usize = 1 << 15;

/// An open columnar page.
pub struct ColumnPage<'a> {
    pub(super) read: &'a PageRead,
    pub(super) source: FetchedPage<'a>,
    pub(super) fields: OpenPage<'a>,
    /// The currently selected rows.
    pub selection: Selection,
}

impl ColumnPage<'_> {
    /// Groups the selected rows by the labels, fields and metadata that `reader` reads. All rows that fail its
    /// line filters or its search are deselected first, and many that fail its label filters. Its query must imply
    /// `condition`.
    ///
    /// # Errors
    /// As [`PageRead::decode`].
    pub fn groups(
        &mut self,
        condition: &LineCondition,
        reader: &mut dyn FieldReader,
    ) -> Result<GroupedRows, SegmentError> {
        let codes = self.fields.codes().map_err(|fault| self.fail(fault))?.of(&self.selection);
        let plan = plan::plan_among(&self.source, codes, reader, condition)?;
        execute::groups(&plan, &self.source, &mut self.fields, &mut self.selection, reader)
    }

    /// Restores the selected rows.
    ///
    /// # Errors
    /// As [`PageRead::decode`].
    pub fn rows(&mut self) -> Result<Rows, SegmentError> {
        self.source.rows(&mut self.fields, &self.selection)
    }

    /// Returns the selected rows with empty lines, and with only the `selected` keys of metadata.
    ///
    /// # Errors
    /// As [`PageRead::decode`].
    pub fn rows_without_lines(&self, selected: impl Fn(&str) -> bool) -> Result<Rows, SegmentError> {
        self.read.rows_with(self.source.fetched, &self.selection, LineColumn::blank(self.selection.len()), selected)
    }

    fn fail(&self, fault: Fault) -> SegmentError {
        self.read.fail_lines(fault)
    }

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
        let rows = self.selection.rows().to_vec();
        // The sink already has the rest from the head and the sketches.
        if self.read.is_summarised {
            let codes = self.fields.codes().map_err(|fault| self.fail(fault))?;
            self.selection.retain(|index, _| codes.get(rows[index]) == WHOLE_LINE);
            return Ok(());
        }
        self.read.begin_page(sink);
        let index_of = |bound: usize| rows.partition_point(|&row| (row as usize) < bound) as u32;
        let metadata = self.read.metadata(self.source.fetched, |_| true)?;
        let mut whole = vec![false; self.read.rows];
        // The name of a field depends on the stream's label names, so streams that share them are read together.
        for (labels, ranges) in &self.read.selection.by_names() {
            let indexes: Vec<u32> =
                ranges.iter().flat_map(|range| index_of(range.start)..index_of(range.end)).collect();
            if indexes.is_empty() {
                continue;
            }
            let selection = self.selection.gather(&indexes);
            self.fields.survey(&selection, labels, sink, &mut whole).map_err(|fault| self.fail(fault))?;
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
