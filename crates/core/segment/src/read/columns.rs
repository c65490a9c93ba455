//! Reads a columnar page. Rows are selected first, and lines are restored last, if at all.

use bytes::Bytes;
use skald_model::{FieldReader, GroupedRows, LineCondition, Rows};

use super::{PageRead, PlannedChunk, groups::LabelColumns};
use crate::{
    chunk_encoding,
    columns::{KeyedPartition, OpenPage, Selection},
    error::{Fault, SegmentError},
    page::Column,
};

/// An open columnar page.
pub struct ColumnPage<'a> {
    pub(super) read: &'a PageRead,
    pub(super) fetched: &'a [Bytes],
    /// The chunk of the fields, in format 1.
    chunk: Option<&'a PlannedChunk>,
    pub(super) fields: OpenPage<'a>,
    /// The currently selected rows.
    pub selection: Selection,
}

impl PageRead {
    /// Opens the page and selects the rows that [`PageRead::decode`] would return. Returns `None` if the lines are text
    /// or are not read.
    ///
    /// # Errors
    /// As [`PageRead::decode`].
    pub fn open<'a>(&'a self, fetched: &'a [Bytes]) -> Result<Option<ColumnPage<'a>>, SegmentError> {
        self.select(fetched)?.map(|selection| self.reopen(fetched, selection)).transpose()
    }

    /// Returns the selection with which [`PageRead::open`] opens the page, without reading any field.
    ///
    /// # Errors
    /// As [`PageRead::decode`].
    pub fn select(&self, fetched: &[Bytes]) -> Result<Option<Selection>, SegmentError> {
        self.check_encoding()?;
        if self.chunk(Column::Fields).is_none() && self.read_shapes().is_none() {
            return Ok(None);
        }
        self.selected_rows(fetched).map(Some)
    }

    /// Returns the rows that the streams, the times and the tests of demoted labels select.
    pub(super) fn selected_rows(&self, fetched: &[Bytes]) -> Result<Selection, SegmentError> {
        let timestamps = self.all_timestamps(fetched)?;
        let selected = self.selected_ranges(&timestamps, self.passing(fetched)?.as_deref());
        let selected: Vec<_> = selected.into_iter().map(|(_, rows)| rows).collect();
        Ok(Selection::of(timestamps, &selected))
    }

    /// Opens the page with a `selection` made from it earlier.
    ///
    /// # Errors
    /// As [`PageRead::decode`].
    pub fn reopen<'a>(&'a self, fetched: &'a [Bytes], selection: Selection) -> Result<ColumnPage<'a>, SegmentError> {
        if let Some(shapes) = self.read_shapes() {
            let fields = self.open_shapes(shapes, fetched)?;
            let mut page = ColumnPage { read: self, fetched, chunk: None, fields, selection };
            page.use_exact_times()?;
            return Ok(page);
        }
        let Some((chunk, fields)) = self.chunk(Column::Fields).zip(self.fields.as_ref()) else {
            return Err(self.fail_whole(Fault::Malformed("fields that the index does not know")));
        };
        if chunk.chunk.encoding != chunk_encoding::FIELDS {
            return Err(self.fail(Fault::UnknownEncoding(chunk.chunk.encoding.into()), chunk));
        }
        // Each payload has its own checksum, so the chunk need not be fetched whole.
        let parts =
            self.ranges.iter().zip(fetched).filter(|(range, _)| range.end > chunk.offset).map(|(range, bytes)| {
                let before = bytes.len().min(chunk.offset.saturating_sub(range.start) as usize);
                (range.start.saturating_sub(chunk.offset) as usize, bytes.slice(before..))
            });
        let data_len = chunk.chunk.stored_len as usize;
        let fields = OpenPage::new(fields.page(), parts.collect(), data_len, self.rows, self.line_bytes);
        Ok(ColumnPage {
            read: self,
            fetched,
            chunk: Some(chunk),
            fields: fields.map_err(|fault| self.fail(fault, chunk))?,
            selection,
        })
    }

    /// Builds an error in the columns of lines, which in format 1 lie in one `chunk`.
    fn fail_lines(&self, fault: Fault, chunk: Option<&PlannedChunk>) -> SegmentError {
        chunk.map_or_else(|| self.fail_whole(fault), |chunk| self.fail(fault, chunk))
    }
}

impl ColumnPage<'_> {
    /// Deselects rows whose lines cannot match `condition`.
    ///
    /// # Errors
    /// As [`PageRead::decode`].
    pub fn search(&mut self, condition: &LineCondition) -> Result<(), SegmentError> {
        self.locate_rows()?;
        self.fields.search(&mut self.selection, condition).map_err(|fault| self.fail(fault))
    }

    /// Groups the selected rows by the labels, fields and metadata that `reader` reads. All rows that fail its
    /// line filters are deselected first, and many that fail its label filters. Its query must imply `condition`.
    ///
    /// # Errors
    /// As [`PageRead::decode`].
    pub fn groups(
        &mut self,
        condition: &LineCondition,
        reader: &mut dyn FieldReader,
    ) -> Result<GroupedRows, SegmentError> {
        // The page's labels and metadata keys can rename fields, and so change the slots that the query reads.
        let names = self.read.names();
        reader.begin_page(&names);
        self.fields.drop_by_head(&mut self.selection, reader).map_err(|fault| self.fail(fault))?;
        if self.selection.is_empty() {
            return Ok(GroupedRows::default());
        }
        let mut labels = LabelColumns::new(self.read, self.fetched, names, reader);
        labels.test(&mut self.selection, reader)?;
        // Filtering first leaves fewer rows to group, and often none. Dictionaries are cheaper to test than lines.
        let mut early = None;
        if reader.parses_lines() && reader.drops_by_value() && !reader.line_tests().is_empty() {
            let projection = early.insert(self.fields.project(&self.selection, reader));
            self.fields.test_listed(&mut self.selection, projection, reader).map_err(|fault| self.fail(fault))?;
        }
        let restored = self.fields.filter(&mut self.selection, reader).map_err(|fault| self.fail(fault))?;
        if self.selection.is_empty() {
            return Ok(GroupedRows { whole_rows: restored.len(), ..GroupedRows::default() });
        }
        if !reader.parses_lines() {
            let lengths =
                if reader.reads_lengths() { self.fields.length_samples(&self.selection) } else { Ok(Vec::new()) };
            let rows = labels.groups(&self.selection, lengths.map_err(|fault| self.fail(fault))?, reader)?;
            return Ok(GroupedRows { whole_rows: restored.len(), ..rows });
        }
        let mut projection = early.unwrap_or_else(|| self.fields.project(&self.selection, reader));
        self.fields.find_exceptions(&self.selection, &mut projection, reader).map_err(|fault| self.fail(fault))?;
        self.fields
            .search_tested(&mut self.selection, condition, &projection, reader)
            .map_err(|fault| self.fail(fault))?;
        let outcomes = self.fields.test(&mut self.selection, &projection, reader).map_err(|fault| self.fail(fault))?;
        self.fields
            .search_costly(&mut self.selection, condition, &projection, reader, labels.compares_many())
            .map_err(|fault| self.fail(fault))?;
        let whole_rows = self.fields.whole_rows(&self.selection, &projection, &restored);
        if self.selection.is_empty() {
            return Ok(GroupedRows { whole_rows, ..GroupedRows::default() });
        }

        // Stages see labels and metadata as well as the line, so the rows of a group must agree in all three.
        let Self { read, chunk, fields, selection, .. } = self;
        let fail = |fault| read.fail_lines(fault, *chunk);
        let mut rows = GroupedRows { whole_rows, ..GroupedRows::default() };
        let mut partition = labels.split(selection, reader, &mut rows.samples)?;
        let mut cut = fields.cut_objects(selection, &projection).map_err(fail)?;
        fields.swap_columns(&mut cut);
        fields.split(selection, &projection, reader, &mut partition, &mut rows.samples).map_err(fail)?;
        outcomes.split(selection, &mut partition);

        // Values that only name a series make groups, but no further examples.
        let mut keyed_partition = KeyedPartition::new(partition, reader.keyed_labels());
        labels.split_by_keys(selection, &mut keyed_partition);
        fields.split_by_keys(selection, &projection, &mut keyed_partition).map_err(fail)?;
        let mut groups = keyed_partition.finish(selection);
        labels.add_keys(&mut groups);
        fields.add_keys(&projection, reader.keyed_labels(), &mut groups).map_err(fail)?;
        let firsts = groups.into_rows(selection, &mut rows);
        rows.digests = fields.digests(selection, &projection, reader).map_err(fail)?;
        labels.add_digests(selection, &firsts, reader, &mut rows);

        // Any row can stand for its group, so only the first of each is restored.
        let examples = selection.gather(&firsts);
        let lines = fields.examples(&examples, &projection).map_err(fail)?;
        fields.swap_columns(&mut cut);
        rows.examples = labels.examples(&examples, lines)?;
        Ok(rows)
    }

    /// Restores the selected rows.
    ///
    /// # Errors
    /// As [`PageRead::decode`].
    pub fn rows(&mut self) -> Result<Rows, SegmentError> {
        if self.selection.is_empty() {
            return Ok(Rows::default());
        }
        self.locate_rows()?;
        let lines = if self.read.blank_lines {
            self.fields.blank_lines(&self.selection)
        } else {
            self.fields.lines(&self.selection)
        };
        let lines = lines.map_err(|fault| self.fail(fault))?;
        self.read.whole_rows(self.fetched, &self.selection, lines)
    }

    pub(super) fn locate_rows(&mut self) -> Result<(), SegmentError> {
        self.fields.locate_rows().map_err(|fault| self.fail(fault))
    }

    /// Gives the selection its true timestamps if a column needs them. Without them, that column cannot be read.
    fn use_exact_times(&mut self) -> Result<(), SegmentError> {
        let Self { read, fetched, .. } = *self;
        if !(read.counts_by_minutes() && self.fields.reads_timestamps()) {
            return Ok(());
        }
        match read.exact_time_chunk().and_then(|planned| read.stored(planned, fetched)) {
            Some(_) => self.selection.set_timestamps(&read.exact_timestamps(fetched)?),
            None => self.fields.distrust_timestamps(),
        }
        Ok(())
    }

    pub(super) fn fail(&self, fault: Fault) -> SegmentError {
        self.read.fail_lines(fault, self.chunk)
    }
}
