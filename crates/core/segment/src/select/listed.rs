//! Summarises a page from its head alone: the values that it lists, and the fields of the other columns.

use skald_model::{FIRST_CONTAINER, Labels, ValueSink};

use crate::{
    columns::{
        PageFields, WHOLE_LINE,
        page_head::PageHead,
        page_shape::{ColumnFacts, PageShape},
    },
    indexes::sketch::{SketchKey, parsed_value},
};

/// The field that the values of a column belong to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Destination {
    /// The sink does not want them.
    Nowhere,
    Field(u32),
    /// The field depends on the row, so the column must be read.
    Varies,
}

impl Destination {
    /// Returns the destination of the values of both.
    pub(crate) fn and(self, other: Self) -> Self {
        if self == other { self } else { Self::Varies }
    }
}

impl From<Option<u32>> for Destination {
    fn from(field: Option<u32>) -> Self {
        field.map_or(Self::Nowhere, Self::Field)
    }
}

/// The parts of a page that a sink still lacks after it got the head.
#[derive(Debug, Default)]
pub(crate) struct HeadSummary {
    /// True if the sink lacks only `unlisted` and the whole lines.
    pub(crate) is_complete: bool,
    /// The columns whose values the head does not list.
    pub(crate) unlisted: Vec<(SketchKey, Destination)>,
    /// If the page has whole lines, the length of the payloads that restore them, which come first. In format 2 it is
    /// their number.
    pub(crate) whole_lines_end: Option<usize>,
}

/// Feeds a stored value of a line to `sink`. One with an invalid escape is empty.
pub(crate) fn emit_stored(sink: &mut dyn ValueSink, field: u32, stored: &[u8], rows: u64) {
    sink.value(field, &parsed_value(stored, field < FIRST_CONTAINER).unwrap_or_default(), rows);
}

impl PageFields<'_> {
    /// Feeds `sink` the values that the head lists, for the columns that are one field in all of `streams`.
    pub(crate) fn summarise(
        self,
        data_len: usize,
        streams: &[Labels],
        sink: &mut dyn ValueSink,
    ) -> Option<HeadSummary> {
        let head = PageHead::read(self, data_len)?;
        // The keys of a page without sketches could be mistaken for the keys of other pages in its batch.
        let has_sketches =
            !head.is_described() || !head.columns.offsets.sketch_keys.is_empty() || head.columns.is_empty();
        let mut summary =
            HeadSummary { is_complete: has_sketches, unlisted: Vec::new(), whole_lines_end: head.whole_lines_end() };

        // The head does not say which row has which value. A column is therefore usable only if it is the same field
        // in every shape and every stream.
        let mut columns: Vec<Option<(u32, Destination)>> = vec![None; head.columns.len()];
        let facts = ColumnFacts::default();
        for (code, number) in head.shapes.iter().enumerate() {
            let Some((number, shape)) = number.zip(PageShape::new(&head, code, &facts)) else { continue };
            for labels in streams {
                let named = sink.shape(labels, &shape, 0);
                summary.is_complete &= !named.is_partial && named.strings.is_empty();
                let mut destinations = vec![Destination::Nowhere; head.slot_columns[code].len()];
                for (slot, field) in named.slots {
                    let is_first = destinations[slot] == Destination::Nowhere;
                    destinations[slot] = if is_first { Destination::Field(field) } else { Destination::Varies };
                }
                let keys = head.slot_columns[code].iter().zip(self.shapes.keys(number));
                for ((&column, &key), destination) in keys.zip(destinations) {
                    let key = head.columns.offsets.sketch_keys.get(column).copied().unwrap_or(key);
                    let (_, known) = columns[column].get_or_insert((key, destination));
                    *known = known.and(destination);
                }
            }
        }

        // Constants and dictionaries are in the head. The other columns are left to the sketches of the section.
        for (column, used) in columns.into_iter().enumerate() {
            let Some((key, destination)) = used else { continue };
            match (head.listed(column), destination) {
                (None, _) => summary.unlisted.push((SketchKey::Field(key), destination)),
                (Some(values), Destination::Field(field)) => {
                    values.for_each(|value| emit_stored(sink, field, value, 1))
                }
                (Some(_), Destination::Nowhere) => {}
                (Some(_), Destination::Varies) => summary.is_complete = false,
            }
        }
        Some(summary)
    }
}

impl PageHead<'_> {
    fn whole_lines_end(&self) -> Option<usize> {
        let column = *self.slot_columns[WHOLE_LINE].first()?;
        if self.is_described() {
            let codes = self.codes_place.chunk.map(|chunk| chunk as usize);
            return Some(codes.max(self.columns.chunk_of(column)).map_or(0, |last| last + 1));
        }
        let lines = self.columns[column].range();
        Some(self.codes.iter().filter_map(|codes| codes.range()).chain(lines).map(|range| range.end).max().unwrap_or(0))
    }
}
