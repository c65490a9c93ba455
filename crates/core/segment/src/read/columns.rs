//! Reads a columnar page. Rows are selected first, and lines are restored last, if at all.

use skald_model::{FieldReader, GroupedRows, LineCondition, Rows};

use super::{Fetched, PageRead, PlannedChunk, Precision, groups::LabelColumns};
use crate::{
    chunk_encoding,
    columns::{
        KeyedPartition, Loads, OpenPage, Outcomes, Projection, Selection,
        description::{Description, PlannedShapes},
        encoding::Payloads,
    },
    error::{Fault, SegmentError},
    page::Column,
};

/// An open columnar page.
pub struct ColumnPage<'a> {
    pub(super) read: &'a PageRead,
    pub(super) fetched: Fetched<'a>,
    pub(super) fields: OpenPage<'a>,
    /// The currently selected rows.
    pub selection: Selection,
}

impl PageRead {
    /// Opens the columns of the page without loading any, for rows that [`PageRead::select`] has returned. A dry run gets
    /// the page's stand-in.
    pub(super) fn open<'a>(
        &'a self,
        fetched: Fetched<'a>,
        (mut selection, precision): (Selection, Precision),
    ) -> Result<ColumnPage<'a>, SegmentError> {
        let mut fields = match self.read_shapes() {
            Some(shapes) => self.open_shapes(shapes, fetched)?,
            None => self.open_fields(fetched)?,
        };
        if fetched.is_dry_run() {
            selection = fields.begin_dry_run();
        } else if precision != Precision::Exact && fields.reads_timestamps() {
            // Some columns are stored relative to the timestamps. These are at hand if such a column is to be read.
            match fetched.has(&self.timestamps_chunk()?.range()) {
                true => selection.set_timestamps(&self.timestamps(fetched)?),
                false => fields.distrust_timestamps(),
            }
        }
        Ok(ColumnPage { read: self, fetched, fields, selection })
    }

    /// Opens a page of format 1. Each payload has its own checksum, so their chunk need not be fetched whole.
    fn open_fields(&self, fetched: Fetched<'_>) -> Result<OpenPage<'_>, SegmentError> {
        let Some((planned, fields)) = self.chunk(Column::Fields).zip(self.fields.as_ref()) else {
            return Err(self.fail_whole(Fault::Malformed("fields that the index does not know")));
        };
        if planned.chunk.encoding != chunk_encoding::FIELDS {
            return Err(self.fail(Fault::UnknownEncoding(planned.chunk.encoding.into()), planned));
        }
        let payloads = Payloads::new(fetched.parts(planned));
        let page =
            OpenPage::new(fields.page(), payloads, planned.chunk.stored_len as usize, self.rows, self.line_bytes);
        page.map_err(|fault| self.fail(fault, planned))
    }

    /// Opens a page of format 2.
    fn open_shapes<'a>(
        &'a self,
        shapes: &'a PlannedShapes,
        fetched: Fetched<'_>,
    ) -> Result<OpenPage<'a>, SegmentError> {
        let fields = self.description(shapes, fetched)?.page();
        let chunks = self.payloads().map(|planned| Some((fetched.get(planned)?, planned.chunk.crc)));
        let page = OpenPage::new(fields, Payloads::numbered(chunks), 0, self.rows, self.line_bytes);
        page.map_err(|fault| self.fail_whole(fault))
    }

    /// Even a dry run needs the description, and ends here without it.
    fn description<'a>(
        &self,
        shapes: &'a PlannedShapes,
        fetched: Fetched<'_>,
    ) -> Result<&'a Description, SegmentError> {
        let planned = shapes.payload().and_then(|number| self.chunk(Column::Payload(number)));
        fetched.note(planned.map(PlannedChunk::range));
        if let Some(known) = shapes.known() {
            return Ok(known);
        }
        let payload = planned.map(|planned| self.raw(planned, fetched)).transpose()?;
        shapes.description(payload.as_ref()).map_err(|fault| self.fail_whole(fault))
    }

    /// Returns the payloads in the order of their numbers, up to the first that is not planned.
    fn payloads(&self) -> impl Iterator<Item = &PlannedChunk> {
        let payloads = self.chunks.iter().filter(|planned| matches!(planned.chunk.column, Column::Payload(_)));
        payloads
            .zip(0..)
            .map_while(|(planned, number)| (planned.chunk.column == Column::Payload(number)).then_some(planned))
    }

    /// Builds an error in the columns of lines, which in format 1 lie in one chunk.
    fn fail_lines(&self, fault: Fault) -> SegmentError {
        self.chunk(Column::Fields).map_or_else(|| self.fail_whole(fault), |chunk| self.fail(fault, chunk))
    }
}

impl ColumnPage<'_> {
    /// Deselects rows whose lines cannot match `condition`.
    pub(super) fn search(&mut self, condition: &LineCondition) -> Result<(), SegmentError> {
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
        let Self { read, fetched, .. } = *self;
        let fail = |fault| read.fail_lines(fault);
        let profile = reader.profile().clone();

        // The page's labels and metadata keys can rename fields, and so change the slots that the query reads.
        let mut labels = LabelColumns::begin(read, fetched, reader);

        // Filters come first, the cheapest ahead, because they leave fewer rows to group, and often none.
        self.fields.drop_by_head(&mut self.selection, reader).map_err(fail)?;
        if self.selection.is_empty() {
            return Ok(GroupedRows::default());
        }
        labels.test(&mut self.selection, reader)?;
        let early = self.test_dictionaries(reader).map_err(fail)?;
        let restored = self.fields.filter(&mut self.selection, reader).map_err(fail)?;
        if self.selection.is_empty() {
            return Ok(GroupedRows { whole_rows: restored.len(), ..GroupedRows::default() });
        }

        // Without a parser no stage sees a field, so labels and metadata alone make the groups.
        if !profile.parses_lines {
            let lengths =
                if profile.reads_lengths { self.fields.length_samples(&self.selection) } else { Ok(Vec::new()) };
            let rows = labels.groups(&self.selection, lengths.map_err(fail)?, reader)?;
            return Ok(GroupedRows { whole_rows: restored.len(), ..rows });
        }

        // Only the shapes of the remaining rows are worth analysing.
        let mut projection = early.unwrap_or_else(|| self.fields.project(&self.selection, reader));
        let outcomes = self.test_fields(condition, &mut projection, labels.compares_many(), reader).map_err(fail)?;
        let whole_rows = self.fields.whole_rows(&self.selection, &projection, &restored);
        if self.selection.is_empty() {
            return Ok(GroupedRows { whole_rows, ..GroupedRows::default() });
        }
        Ok(GroupedRows { whole_rows, ..self.split(labels, &projection, &outcomes, reader)? })
    }

    /// Applies label filters to dictionaries, which are cheaper to test than lines, if line filters follow. Returns the
    /// projection that this took.
    fn test_dictionaries(&mut self, reader: &mut dyn FieldReader) -> Result<Option<Projection>, Fault> {
        let profile = reader.profile();
        if !profile.parses_lines || !profile.drops_by_value || profile.line_tests.is_empty() {
            return Ok(None);
        }
        let projection = self.fields.project(&self.selection, reader);
        if let Some(tests) = reader.label_tests() {
            self.fields.test_listed(&mut self.selection, &projection, tests)?;
        }
        Ok(Some(projection))
    }

    /// Deselects the rows whose fields fail the label filters, and returns the outcomes of the others.
    fn test_fields(
        &mut self,
        condition: &LineCondition,
        projection: &mut Projection,
        compares_many: bool,
        reader: &mut dyn FieldReader,
    ) -> Result<Outcomes, Fault> {
        let Self { fields, selection, .. } = self;
        fields.find_exceptions(selection, projection, reader.profile())?;
        // The two searches only save work, in columns that are read anyway. So a dry run does without them.
        let searches = !fields.is_dry_run();
        if searches {
            fields.search_tested(selection, condition, projection, reader.profile())?;
        }
        let outcomes = match reader.label_tests() {
            Some(tests) => fields.test(selection, projection, tests)?,
            None => Outcomes::default(),
        };
        if searches {
            fields.search_costly(selection, condition, projection, reader.profile(), compares_many)?;
        }
        Ok(outcomes)
    }

    /// Divides the selected rows into groups, and restores an example for each.
    fn split(
        &mut self,
        mut labels: LabelColumns<'_>,
        projection: &Projection,
        outcomes: &Outcomes,
        reader: &mut dyn FieldReader,
    ) -> Result<GroupedRows, SegmentError> {
        let Self { read, fields, selection, .. } = self;
        let fail = |fault| read.fail_lines(fault);
        let keyed_labels = reader.profile().keyed_labels;

        // Stages see labels and metadata as well as the line, so the rows of a group must agree in all three.
        let mut rows = GroupedRows::default();
        let mut partition = labels.split(selection, reader, &mut rows.samples)?;
        // Whole objects hardly repeat, so they are compared by the members that are read.
        let mut cut = fields.cut_objects(selection, projection).map_err(fail)?;
        fields.swap_columns(&mut cut);
        fields.split(selection, projection, reader, &mut partition, &mut rows.samples).map_err(fail)?;
        outcomes.split(selection, &mut partition);

        // Values that only name a series make groups, but no further examples.
        let mut keyed_partition = KeyedPartition::new(partition, keyed_labels);
        labels.split_by_keys(selection, &mut keyed_partition);
        fields.split_by_keys(selection, projection, &mut keyed_partition).map_err(fail)?;
        let mut groups = keyed_partition.finish(selection);
        labels.add_keys(&mut groups);
        fields.add_keys(projection, keyed_labels, &mut groups).map_err(fail)?;
        let firsts = groups.into_rows(selection, &mut rows);

        // Values that only tell series apart make no groups either: each row carries their hash.
        if let Some(converter) = reader.converter() {
            rows.digests = fields.digests(selection, projection, converter).map_err(fail)?;
            labels.add_digests(selection, &firsts, converter, &mut rows);
        }

        // Any row can stand for its group, so only the first of each is restored.
        let examples = selection.gather(&firsts);
        let lines = fields.examples(&examples, projection).map_err(fail)?;
        // The next reader of the page may need other members.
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

    /// Ends a run. A dry one notes the ranges of the columns that it has come to.
    pub(super) fn finish(self) -> Result<Selection, SegmentError> {
        let Self { read, fetched, fields, selection } = self;
        let Loads { payloads, parts, timestamps } = fields.loads();
        let numbered: Vec<&PlannedChunk> = if payloads.is_empty() { Vec::new() } else { read.payloads().collect() };
        for number in payloads {
            let planned =
                numbered.get(number).ok_or_else(|| read.fail_whole(Fault::Malformed("description of a page")))?;
            fetched.note([planned.range()]);
        }
        if let Some(PlannedChunk { offset, .. }) = read.chunk(Column::Fields) {
            fetched.note(parts.into_iter().map(|part| offset + part.start as u64..offset + part.end as u64));
        }
        if timestamps {
            fetched.note([read.timestamps_chunk()?.range()]);
        }
        Ok(selection)
    }

    pub(super) fn fail(&self, fault: Fault) -> SegmentError {
        self.read.fail_lines(fault)
    }
}
