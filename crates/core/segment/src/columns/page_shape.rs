//! A shape in a page, as a query sees it.

use std::{
    cell::{OnceCell, RefCell},
    ops::RangeInclusive,
};

use skald_model::{ByteSet, ExampleLine, ExampleValue, LineKind, LineShape};

use super::{
    encoding::ColumnHead, ending::Ending, literal::Literal, locator::Locator, page_head::PageHead, shapes::Shape,
    template::Template,
};

/// The findings about the columns of a page, which its shapes share.
#[derive(Default)]
pub(crate) struct ColumnFacts {
    literals: RefCell<Vec<SearchedLiteral>>,
    /// By column, the bytes of the values that the head lists.
    listed_bytes: OnceCell<Vec<OnceCell<Option<ByteSet>>>>,
}

struct SearchedLiteral {
    bytes: Vec<u8>,
    case_insensitive: bool,
    literal: Option<Literal>,
    locator: Locator,
}

/// A shape in a page.
pub(crate) struct PageShape<'p, 'a> {
    head: &'p PageHead<'a>,
    code: usize,
    shape: Shape<'a>,
    template: OnceCell<Template>,
    example: OnceCell<ExampleLine>,
    facts: &'p ColumnFacts,
}

impl<'p, 'a> PageShape<'p, 'a> {
    /// Returns `None` for the code of whole lines.
    pub(crate) fn new(head: &'p PageHead<'a>, code: usize, facts: &'p ColumnFacts) -> Option<Self> {
        Some(Self { head, code, shape: head.shape(code)?, template: OnceCell::new(), example: OnceCell::new(), facts })
    }

    fn template(&self) -> &Template {
        self.template.get_or_init(|| Template::new(self.head, self.code, |_| true))
    }

    fn build_example(&self) -> ExampleLine {
        let template = self.template();
        let text = Vec::with_capacity(template.text.len() + template.steps.len());
        let mut line = ExampleLine { text, values: Vec::with_capacity(template.steps.len()) };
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
}

impl LineShape for PageShape<'_, '_> {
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
        let mut line = Vec::with_capacity(self.id().len());
        for slot in 0..self.slots() {
            line.extend_from_slice(self.shape.before(slot));
            write(slot, &mut line);
        }
        line.extend_from_slice(self.shape.after());
        line
    }

    fn example(&self) -> &ExampleLine {
        self.example.get_or_init(|| self.build_example())
    }

    fn slots_touching(&self, bytes: &[u8], case_insensitive: bool) -> Vec<usize> {
        let mut searched = self.facts.literals.borrow_mut();
        let known =
            searched.iter().position(|known| known.bytes == bytes && known.case_insensitive == case_insensitive);
        let known = known.unwrap_or_else(|| {
            let literal = Literal::new(bytes, case_insensitive);
            let locator = Locator::new(self.head);
            searched.push(SearchedLiteral { bytes: bytes.to_vec(), case_insensitive, literal, locator });
            searched.len() - 1
        });
        let SearchedLiteral { literal, locator, .. } = &mut searched[known];
        let template = self.template();
        // If the literal cannot be located, any value may matter.
        let Some((literal, all)) = literal.as_ref().and_then(|literal| Some((literal, literal.fold(&template.text)?)))
        else {
            return template.steps.iter().map(|step| step.slot).collect();
        };
        let mut touching = Vec::new();
        locator.each_touch(self.head, literal, self.code, (template, &all), |touch| touching.push(touch.step.slot));
        touching
    }

    fn listed(&self, slot: usize) -> Option<Vec<&[u8]>> {
        Some(self.head.listed(self.head.slot_columns[self.code][slot])?.collect())
    }

    fn alphabet(&self, slot: usize) -> ByteSet {
        let column = self.head.slot_columns[self.code][slot];
        let known = self.facts.listed_bytes.get_or_init(|| vec![OnceCell::new(); self.head.columns.len()]);
        let listed = known[column].get_or_init(|| self.head.listed(column)?.map(ByteSet::of).reduce(ByteSet::or));
        listed.unwrap_or_else(|| self.head.bytes_of(self.code, slot))
    }

    fn number_range(&self, slot: usize) -> Option<RangeInclusive<f64>> {
        self.head.columns[self.head.slot_columns[self.code][slot]].number_range()
    }

    fn is_typed(&self, slot: usize) -> bool {
        let column = self.head.slot_columns[self.code][slot];
        self.head.listed(column).is_none() && self.head.columns[column].alphabet().is_none()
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
