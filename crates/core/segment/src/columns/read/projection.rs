//! The slots of a page that a query reads. They depend only on the head, so they are known before the page is fetched.

use std::{ops::Range, sync::Arc};

use skald_model::{FieldReader, LineShape, ShapeUse, varint::Reader};

use super::{
    open::OpenPage,
    page_head::PageHead,
    page_shape::{ColumnFacts, PageShape},
    selection::Selection,
};
use crate::columns::{directory::PageFields, encoding::Payload};

/// Pages with more shapes are fetched whole, because visiting every shape twice costs more than the bytes saved.
const PLANNED_SHAPES_MAX: usize = 64;
/// In a page with more shapes, most have a row or two, and are cheaper to parse than to analyse. Only the first quarter of
/// this number is analysed, which are the most frequent ones.
const IRREGULAR_SHAPES: usize = 512;
/// An excerpt of up to this many values is much shorter than most lines.
const SHORT_EXCERPT_SLOTS: usize = 4;

/// A query's use of each code's lines. `None` means that it reads them whole.
pub(crate) struct Projection(pub(super) Vec<Option<Arc<ShapeUse>>>);

impl Projection {
    /// Calls `use_of` with the shapes of the ascending `codes`. All others count as read whole.
    fn new(
        head: &PageHead<'_>,
        codes: impl IntoIterator<Item = usize>,
        mut use_of: impl FnMut(&dyn LineShape) -> Option<Arc<ShapeUse>>,
    ) -> Self {
        let facts = ColumnFacts::default();
        let mut uses = vec![None; head.shapes.len()];
        for code in codes {
            uses[code] = PageShape::new(head, code, &facts).and_then(|shape| use_of(&shape));
        }
        debug_assert!(uses.iter().flatten().all(|used| used.compared.is_sorted()), "`reads` searches these slots");
        Self(uses)
    }

    /// Returns the slots that `reader` reads in the shapes of the ascending `codes`.
    pub(super) fn of(
        head: &PageHead<'_>,
        codes: impl IntoIterator<Item = usize>,
        reader: &mut dyn FieldReader,
    ) -> Self {
        if let Some(known) = head.fields.analysis(reader).and_then(|analysis| analysis.uses.as_ref()) {
            let mut uses = vec![None; known.len()];
            codes.into_iter().for_each(|code| uses[code] = known[code].clone());
            return Self(uses);
        }
        let is_irregular = head.is_described() && head.shapes.len() > IRREGULAR_SHAPES;
        let codes = codes.into_iter().take_while(|&code| !is_irregular || code <= IRREGULAR_SHAPES / 4);
        Self::new(head, codes, |shape| reader.uses(shape))
    }

    /// Returns the slots that the line filters of `reader` read in the shapes of the ascending `codes`.
    pub(super) fn of_filters(
        head: &PageHead<'_>,
        codes: impl IntoIterator<Item = usize>,
        reader: &dyn FieldReader,
    ) -> Self {
        Self::new(head, codes, |shape| {
            Some(Arc::new(ShapeUse { compared: reader.filtered_slots(shape)?, ..ShapeUse::default() }))
        })
    }

    pub(super) fn reads(&self, code: usize, slot: usize) -> bool {
        self.0[code].as_ref().is_none_or(|used| used.reads(slot))
    }

    /// Returns the number of tests, up to the last that has a slot.
    pub(super) fn tests(&self) -> usize {
        let tested = self.0.iter().flatten().flat_map(|used| &used.tested);
        tested.map(|tested| tested.test + 1).max().unwrap_or(0)
    }

    /// Returns whether some lines of `code` may have to be read whole, although others need not.
    pub(super) fn has_exceptions(&self, code: usize) -> bool {
        self.0[code].as_ref().is_some_and(|used| used.has_exceptions)
    }

    /// Returns whether some examples are excerpts of a few keys.
    pub(super) fn has_short_excerpts(&self) -> bool {
        let mut excerpts = self.0.iter().flatten().filter_map(|used| used.excerpt.as_ref());
        excerpts.any(|excerpt| excerpt.slots.len() <= SHORT_EXCERPT_SLOTS)
    }
}

impl OpenPage<'_> {
    /// Returns the slots that `reader` reads in the selected rows.
    pub(crate) fn project(&self, selection: &Selection, reader: &mut dyn FieldReader) -> Projection {
        Projection::of(&self.head, self.codes_of(selection), reader)
    }

    /// Returns the slots that the line filters of `reader` read in the selected rows, or `None` if that is all.
    pub(super) fn project_filters(&self, selection: &Selection, reader: &dyn FieldReader) -> Option<Projection> {
        let projection = match self.head.fields.analysis(reader).and_then(|analysis| analysis.filtered.as_ref()) {
            Some(known) => Projection(known.clone()),
            None => Projection::of_filters(&self.head, self.codes_of(selection), reader),
        };
        projection.0.iter().any(Option::is_some).then_some(projection)
    }
}

impl PageFields<'_> {
    /// Returns the ranges that `reader` needs from a chunk of `data_len` bytes, or `None` for the whole chunk.
    pub(crate) fn payloads_read(self, data_len: usize, reader: &mut dyn FieldReader) -> Option<Vec<Range<usize>>> {
        // A line filter may need any line in full.
        if !reader.line_tests().is_empty() {
            return None;
        }
        Reader::new(self.head).count().filter(|&shapes| shapes <= PLANNED_SHAPES_MAX)?;
        let head = PageHead::read(self, data_len)?;
        let projection = Projection::new(&head, 0..head.shapes.len(), |shape| reader.uses(shape));
        if (0..head.shapes.len()).any(|code| projection.has_exceptions(code)) {
            return None;
        }
        // Without the codes, no cell can be located.
        let mut ranges: Vec<_> = head.codes.iter().filter_map(Payload::range).collect();
        for (code, columns) in head.slot_columns.iter().enumerate() {
            for (slot, column) in columns.iter().map(|&column| &head.columns[column]).enumerate() {
                if projection.reads(code, slot) || reader.reads_lengths() && column.fixed_len().is_none() {
                    ranges.extend(column.range());
                }
            }
        }
        Some(ranges)
    }
}
