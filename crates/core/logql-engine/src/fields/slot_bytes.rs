//! The bytes that the whole values of a shape's slots may have in one page.

use skald_model::{ByteSet, ExampleLine, ExampleValue, LineShape, escapes};

/// A shape with its example line, which has the prefixes and suffixes that [`LineShape::alphabet`] leaves out.
pub(super) struct SlotBytes<'a> {
    pub(super) shape: &'a dyn LineShape,
}

impl<'a> SlotBytes<'a> {
    pub(super) fn new(shape: &'a dyn LineShape) -> Self {
        Self { shape }
    }

    pub(super) fn example(&self) -> &ExampleLine {
        self.shape.example()
    }

    /// Returns the place of a slot in the example line, unless all rows have the same value.
    pub(super) fn value(&self, slot: usize) -> Option<&ExampleValue> {
        let values = &self.example().values;
        values.binary_search_by_key(&slot, |value| value.slot).ok().map(|at| &values[at])
    }

    /// Returns whether all values of a slot in this page can be unescaped.
    pub(super) fn has_valid_escapes(&self, slot: usize) -> bool {
        self.shape.is_part_of_string(slot)
            || self.shape.listed(slot).is_some_and(|values| values.into_iter().all(escapes::are_valid))
    }

    /// Returns whether no value of a slot in this page has an escape that is invalid.
    pub(super) fn never_fails(&self, slot: usize) -> bool {
        !self.shape.is_quoted(slot) || !self.alphabet(slot).contains(b'\\') || self.has_valid_escapes(slot)
    }

    /// Returns the bytes that a value of `slot`, or its placeholder, may have.
    pub(super) fn alphabet(&self, slot: usize) -> ByteSet {
        let example = self.value(slot).map_or(&[][..], |value| &self.example().text[value.whole.clone()]);
        self.shape.alphabet(slot).or(ByteSet::of(example))
    }
}
