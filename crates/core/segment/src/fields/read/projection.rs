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
/// An excerpt of up to this many values is much shorter than most lines.
const SHORT_EXCERPT_SLOTS: usize = 4;

/// A query's use of each code's lines. `None` means that it reads them whole.
pub(crate) struct Projection(pub(super) Vec<Option<Arc<ShapeUse>>>);

impl Projection {
    /// Calls `use_of` with the shapes of the ascending `codes`. All others count as read whole.
    pub(super) fn new(
        head: &PageHead<'_>,
        codes: impl IntoIterator<Item = usize>,
        mut use_of: impl FnMut(&dyn LineShape) -> Option<Arc<ShapeUse>>,
    ) -> Self {
        let searched = RefCell::default();
        let alphabets = RefCell::default();
        let mut uses = vec![None; head.shapes.len()];
        for code in codes {
            let Some(shape) = head.shape(code) else { continue };
            uses[code] = use_of(&PageShape {
                head,
                code,
                shape,
                template: OnceCell::new(),
                searched: &searched,
                alphabets: &alphabets,
            });
        }
        debug_assert!(uses.iter().flatten().all(|used| used.compared.is_sorted()), "`reads` searches these slots");
        Self(uses)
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
        Projection::new(&self.head, self.codes_of(selection), |shape| reader.uses(shape))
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
    /// By column, the last ending of a slot that was asked for its alphabet, and the answer.
    alphabets: &'p RefCell<Vec<Option<Box<(Ending, [bool; 256])>>>>,
}

impl PageShape<'_> {
    fn template(&self) -> &Template {
        self.template.get_or_init(|| Template::new(self.head, self.code, |_| true))
    }

    fn find_alphabet(&self, slot: usize) -> [bool; 256] {
        if let Some(values) = self.head.listed(self.head.slot_columns[self.code][slot]) {
            let mut alphabet = [false; 256];
            values.flatten().for_each(|&byte| alphabet[usize::from(byte)] = true);
            return alphabet;
        }
        // No ending or type tells the bytes beyond ASCII apart.
        let mut alphabet = [self.head.may_hold(self.code, slot, u8::MAX); 256];
        (0..=0x7f).for_each(|byte| alphabet[usize::from(byte)] = self.head.may_hold(self.code, slot, byte));
        alphabet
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
        let ending = self.shape.slots[slot].ending;
        let mut alphabets = self.alphabets.borrow_mut();
        alphabets.resize(self.head.columns.len(), None);
        let known = &mut alphabets[self.head.slot_columns[self.code][slot]];
        known.take_if(|known| known.0 != ending);
        known.get_or_insert_with(|| Box::new((ending, self.find_alphabet(slot)))).1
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
