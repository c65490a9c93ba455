//! Summarises a page from its head alone: the values that it lists, and the fields of the other columns.

use std::borrow::Cow;

use skald_model::Labels;

use super::{page_head::PageHead, sink::ValueSink};
use crate::{
    columns::{WHOLE_LINE, directory::PageFields},
    sketch::{SketchKey, parsed_value},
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

impl PageFields<'_> {
    /// Feeds `sink` the values that the head lists, for the columns that are one field in all of `streams`.
    pub(crate) fn summarise(
        self,
        data_len: usize,
        streams: &[Labels],
        sink: &mut dyn ValueSink,
    ) -> Option<HeadSummary> {
        let head = PageHead::read(self, data_len)?;
        // The keys of a page without sketches could be those of other pages in its batch.
        let has_sketches =
            !head.is_described() || !head.columns.offsets.sketch_keys.is_empty() || head.columns.is_empty();
        let mut summary =
            HeadSummary { is_complete: has_sketches, unlisted: Vec::new(), whole_lines_end: head.whole_lines_end() };

        // The head does not say which row has which value. A column is therefore usable only if it is the same field
        // in every shape and every stream.
        let mut columns: Vec<Option<ColumnUse>> = vec![None; head.columns.len()];
        for (code, number) in head.shapes.iter().enumerate() {
            let Some((number, shape)) = number.zip(head.shape(code)) else { continue };
            summary.is_complete &= !head.hides_keys(code);
            for labels in streams {
                let named = head.slot_fields(code, labels, sink);
                summary.is_complete &= named.as_ref().is_some_and(|named| named.strings.is_empty());
                for (slot, (&column, &key)) in head.slot_columns[code].iter().zip(self.shapes.keys(number)).enumerate()
                {
                    let field = named.as_ref().and_then(|named| named.slots.get(slot).copied());
                    let destination = field.map_or(Destination::Varies, Destination::from);
                    let is_quoted = shape.is_quoted(slot);
                    let known = columns[column].get_or_insert(ColumnUse {
                        key: head.columns.offsets.sketch_keys.get(column).copied().unwrap_or(key),
                        destination,
                        all_quoted: true,
                        any_quoted: false,
                    });
                    known.destination = known.destination.and(destination);
                    known.all_quoted &= is_quoted;
                    known.any_quoted |= is_quoted;
                }
            }
        }

        // Constants and dictionaries are in the head. The other columns are left to the sketches of the section.
        for (column, used) in columns.into_iter().enumerate() {
            let Some(used) = used else { continue };
            match (head.listed(column), used.destination) {
                (None, _) => summary.unlisted.push((SketchKey::Field(used.key), used.destination)),
                (Some(values), Destination::Field(field)) => {
                    for value in values {
                        match used.parsed(value) {
                            Some(value) => sink.parsed(field, &String::from_utf8_lossy(&value)),
                            None => summary.is_complete = false,
                        }
                    }
                }
                (Some(_), Destination::Nowhere) => {}
                (Some(_), Destination::Varies) => summary.is_complete = false,
            }
        }
        Some(summary)
    }
}

/// The use that the shapes of a page make of a column.
#[derive(Clone, Copy)]
struct ColumnUse {
    key: u32,
    destination: Destination,
    /// Whether all of its slots are in quotes, and whether any is.
    all_quoted: bool,
    any_quoted: bool,
}

impl ColumnUse {
    /// Returns a value as parsers extract it, or `None` if that depends on its row.
    fn parsed<'v>(&self, stored: &'v [u8]) -> Option<Cow<'v, [u8]>> {
        let parsed = parsed_value(stored, self.any_quoted)?;
        // Only a quoted value can have a quote.
        (self.all_quoted == self.any_quoted || !stored.contains(&b'\\') || stored.contains(&b'"')).then_some(parsed)
    }
}

impl PageHead<'_> {
    fn whole_lines_end(&self) -> Option<usize> {
        let column = *self.slot_columns[WHOLE_LINE].first()?;
        if self.is_described() {
            return Some(self.codes_chunk.max(self.columns.chunk_of(column)).map_or(0, |last| last + 1));
        }
        let lines = self.columns[column].range();
        Some(self.codes.iter().filter_map(|codes| codes.range()).chain(lines).map(|range| range.end).max().unwrap_or(0))
    }
}
