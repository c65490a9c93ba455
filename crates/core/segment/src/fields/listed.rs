//! Summarises a page from its head alone: the values that it lists, and the fields of the other columns.

use skald_model::Labels;

use super::{
    page_head::{PageFields, PageHead},
    sink::ValueSink,
};
use crate::sketch::{SketchKey, parsed_value};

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
    /// If the page has whole lines, the length of the payloads that restore them. These come first in its chunk.
    pub(crate) whole_lines_end: Option<usize>,
}

impl PageFields<'_> {
    /// Feeds `sink` the values that the head lists, for the columns that are one field in all of `streams`.
    pub(crate) fn summarise(
        self,
        data_len: usize,
        streams: &[&Labels],
        sink: &mut dyn ValueSink,
    ) -> Option<HeadSummary> {
        let head = PageHead::read(self, data_len)?;
        let mut summary =
            HeadSummary { is_complete: true, unlisted: Vec::new(), whole_lines_end: head.whole_lines_end() };
        let mut columns: Vec<Option<(u32, Destination)>> = vec![None; head.columns.len()];
        for (code, shape) in head.shapes.iter().enumerate().filter_map(|(code, shape)| Some((code, (*shape)?))) {
            for labels in streams {
                let named = head.slot_fields(code, labels, sink);
                summary.is_complete &= named.is_some();
                for (slot, (&column, &key)) in head.slot_columns[code].iter().zip(self.shapes.keys(shape)).enumerate() {
                    let own =
                        named.as_ref().and_then(|named| named.get(slot)).map_or(Destination::Varies, |&f| f.into());
                    columns[column] = Some((key, columns[column].map_or(own, |(_, known)| known.and(own))));
                }
            }
        }
        for (column, (key, destination)) in columns.into_iter().enumerate().filter_map(|(at, one)| Some((at, one?))) {
            match (head.listed(column), destination) {
                (None, _) => summary.unlisted.push((SketchKey::Field(key), destination)),
                (Some(values), Destination::Field(field)) => {
                    values.for_each(|value| sink.parsed(field, &String::from_utf8_lossy(&parsed_value(value))));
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
        let lines = self.columns[*self.slot_columns[0].first()?].range();
        Some(self.codes.iter().filter_map(|codes| codes.range()).chain(lines).map(|range| range.end).max().unwrap_or(0))
    }
}
