//! The slots of a page that a query reads. They depend only on the head, so they are known before the page is fetched.

use std::{
    cell::{OnceCell, RefCell},
    ops::Range,
    sync::Arc,
};

use skald_model::{ExampleLine, ExampleValue, FieldReader, LineKind, LineShape, ShapeUse, varint::Reader};

use super::{
    literal::{Cuts, Literal},
    open::OpenPage,
    page_head::PageHead,
    selection::Selection,
    template::{Step, Template},
};
use crate::fields::{
    directory::PageFields,
    encoding::{ColumnHead, Payload},
    ending::Ending,
    shapes::Shape,
};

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
        let searched = RefCell::default();
        let mut uses = vec![None; head.shapes.len()];
        for code in codes {
            let Some(shape) = head.shape(code) else { continue };
            uses[code] = use_of(&PageShape { head, code, shape, template: OnceCell::new(), searched: &searched });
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
        let projection = Projection::of_filters(&self.head, self.codes_of(selection), reader);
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

/// A literal and its last result for each column. Most shapes that share a column repeat the same test.
struct LiteralCache {
    bytes: Vec<u8>,
    case_insensitive: bool,
    literal: Option<Literal>,
    results: Vec<Option<(Cuts, bool)>>,
}

/// A shape in a page.
struct PageShape<'p> {
    head: &'p PageHead<'p>,
    code: usize,
    shape: Shape<'p>,
    template: OnceCell<Template>,
    searched: &'p RefCell<Vec<LiteralCache>>,
}

impl PageShape<'_> {
    fn template(&self) -> &Template {
        self.template.get_or_init(|| Template::new(self.head, self.code, |_| true))
    }
}

impl LineShape for PageShape<'_> {
    fn kind(&self) -> LineKind {
        self.shape.kind
    }

    fn id(&self) -> &[u8] {
        self.head.shapes[self.code].map_or(&[], |number| self.head.fields.shapes.shapes.written(number))
    }

    fn slots(&self) -> usize {
        self.shape.slots.len()
    }

    fn is_quoted(&self, slot: usize) -> bool {
        self.shape.is_quoted(slot)
    }

    fn is_object(&self, slot: usize) -> bool {
        self.shape.slots[slot].ending.is_container()
    }

    fn is_array(&self, slot: usize) -> bool {
        self.shape.slots[slot].ending == Ending::Array
    }

    fn line(&self, write: &mut dyn FnMut(usize, &mut Vec<u8>)) -> Vec<u8> {
        let mut line = Vec::new();
        for slot in 0..self.slots() {
            line.extend_from_slice(self.shape.before(slot));
            write(slot, &mut line);
        }
        line.extend_from_slice(self.shape.after());
        line
    }

    fn example(&self) -> ExampleLine {
        let template = self.template();
        let mut line = ExampleLine::default();
        for step in &template.steps {
            let column = &self.head.columns[step.column];
            line.text.extend_from_slice(&template.text[step.before.clone()]);
            let start = line.text.len();
            line.text.extend_from_slice(column.placeholder(self.head.fields.head));
            let end = line.text.len();
            let (prefix, suffix) = column.affixes();
            line.values.push(ExampleValue {
                slot: step.slot,
                whole: start - prefix.len()..end + suffix.len(),
                varying: start..end,
            });
        }
        line.text.extend_from_slice(&template.text[template.trailer.clone()]);
        line
    }

    fn slots_touching(&self, bytes: &[u8], case_insensitive: bool) -> Vec<usize> {
        let mut searched = self.searched.borrow_mut();
        let cached =
            searched.iter().position(|cached| cached.bytes == bytes && cached.case_insensitive == case_insensitive);
        let cached = cached.unwrap_or_else(|| {
            let literal = Literal::new(bytes, case_insensitive);
            let results = vec![None; self.head.columns.len()];
            searched.push(LiteralCache { bytes: bytes.to_vec(), case_insensitive, literal, results });
            searched.len() - 1
        });
        let LiteralCache { literal, results, .. } = &mut searched[cached];
        let template = self.template();
        let may_hold = |step: &Step, byte| self.head.may_hold(self.code, step.slot, byte);
        // If the literal cannot be located, any value may matter.
        let Some((literal, placement)) =
            literal.as_ref().and_then(|literal| Some((literal, literal.placement(template, may_hold)?)))
        else {
            return template.steps.iter().map(|step| step.slot).collect();
        };
        let mut touching = Vec::new();
        for (step, cuts) in template.steps.iter().zip(placement.cuts) {
            let may_touch = match results[step.column] {
                Some((cached_cuts, result)) if cached_cuts == cuts => result,
                _ => {
                    let result = literal.may_touch(&self.head.columns[step.column], self.head.fields.head, cuts);
                    results[step.column] = Some((cuts, result));
                    result
                }
            };
            if may_touch && literal.fits_slot(self.head, self.code, step, cuts) {
                touching.push(step.slot);
            }
        }
        touching
    }

    fn listed(&self, slot: usize) -> Option<Vec<&[u8]>> {
        Some(self.head.listed(self.head.slot_columns[self.code][slot])?.collect())
    }

    fn alphabet(&self, slot: usize) -> [bool; 256] {
        if let Some(values) = self.head.listed(self.head.slot_columns[self.code][slot]) {
            let mut alphabet = [false; 256];
            values.for_each(|value| value.iter().for_each(|&byte| alphabet[usize::from(byte)] = true));
            return alphabet;
        }
        self.head.bytes_of(self.code, slot).to_table()
    }

    fn is_part_of_string(&self, slot: usize) -> bool {
        matches!(self.shape.slots[slot].ending, Ending::Part | Ending::QuotedRest)
    }

    fn may_be_empty(&self, slot: usize) -> bool {
        match &self.head.columns[self.head.slot_columns[self.code][slot]] {
            ColumnHead::Dictionary { texts, .. } => texts.iter().any(|text| text.len() == 0),
            // In other lines, an empty value is part of the shape.
            column => self.shape.kind == LineKind::Json && column.may_have_empty_texts(),
        }
    }
}
