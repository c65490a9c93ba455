//! The slots of a page that a query reads. They depend only on the head, so they are known before the page is fetched.

use std::sync::Arc;

use skald_model::{FieldReader, LineFilters, LineShape, ShapeUse};

use super::{
    open::OpenPage,
    page_head::PageHead,
    page_shape::{ColumnFacts, PageShape},
    selection::Selection,
};
use crate::columns::analysis::Uses;

/// In a page with more shapes, most have a row or two, and are cheaper to parse than to analyse. Only the first quarter of
/// this number is analysed, which are the most frequent ones.
const IRREGULAR_SHAPES: usize = 512;
/// An excerpt of up to this many values is much shorter than most lines.
const SHORT_EXCERPT_SLOTS: usize = 4;

/// A query's use of each code's lines. `None` means that it reads them whole.
pub(crate) struct Projection(pub(super) Uses);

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
    fn of(head: &PageHead<'_>, codes: impl IntoIterator<Item = usize>, reader: &mut dyn FieldReader) -> Self {
        let is_irregular = head.is_described() && head.shapes.len() > IRREGULAR_SHAPES;
        let codes = codes.into_iter().take_while(|&code| !is_irregular || code <= IRREGULAR_SHAPES / 4);
        Self::new(head, codes, |shape| reader.uses(shape))
    }

    /// Returns the slots that `filters` read in the shapes of the ascending `codes`.
    fn of_filters(head: &PageHead<'_>, codes: impl IntoIterator<Item = usize>, filters: &dyn LineFilters) -> Self {
        Self::new(head, codes, |shape| {
            Some(Arc::new(ShapeUse { compared: filters.filtered_slots(shape)?, ..ShapeUse::default() }))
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
    pub(crate) fn project(&mut self, selection: &Selection, reader: &mut dyn FieldReader) -> Projection {
        self.project_codes(self.codes_of(selection), reader)
    }

    /// Returns the slots that `reader` reads in the rows of the ascending `codes`.
    pub(super) fn project_codes(
        &mut self,
        codes: impl IntoIterator<Item = usize>,
        reader: &mut dyn FieldReader,
    ) -> Projection {
        if self.is_dry_run() && self.analysis.uses.is_none() {
            self.analysis.uses = Some(Projection::of(&self.head, self.head.all_codes(), reader).0);
        }
        let Some(known) = &self.analysis.uses else { return Projection::of(&self.head, codes, reader) };
        let mut uses = vec![None; known.len()];
        codes.into_iter().for_each(|code| uses[code] = known[code].clone());
        Projection(uses)
    }

    /// Returns the slots that `filters` read in the selected rows, or `None` if that is all.
    pub(super) fn project_filters(&mut self, selection: &Selection, filters: &dyn LineFilters) -> Option<Projection> {
        let projection = match &self.analysis.filtered {
            Some(known) => Projection(known.clone()),
            None => Projection::of_filters(&self.head, self.codes_of(selection), filters),
        };
        if self.is_dry_run() {
            self.analysis.filtered = Some(projection.0.clone());
        }
        projection.0.iter().any(Option::is_some).then_some(projection)
    }
}
