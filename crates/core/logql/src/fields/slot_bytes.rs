//! The bytes that the whole values of a shape's slots may have in one page.

use std::cell::OnceCell;

use skald_model::{ExampleLine, ExampleValue, LineShape, escapes};

/// A shape with its example line, which has the prefixes and suffixes that [`LineShape::alphabet`] leaves out.
pub(super) struct SlotBytes<'a> {
    pub(super) shape: &'a dyn LineShape,
    example: OnceCell<ExampleLine>,
}

impl<'a> SlotBytes<'a> {
    pub(super) fn new(shape: &'a dyn LineShape) -> Self {
        Self { shape, example: OnceCell::new() }
    }

    pub(super) fn example(&self) -> &ExampleLine {
        self.example.get_or_init(|| self.shape.example())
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

    /// Returns for each byte whether a value of `slot`, or its placeholder, may have it.
    pub(super) fn alphabet(&self, slot: usize) -> [bool; 256] {
        let mut alphabet = [false; 256];
        let mut add = |text: &[u8]| text.iter().for_each(|&byte| alphabet[usize::from(byte)] = true);
        let Some(value) = self.value(slot) else {
            let Some(constants) = self.shape.listed(slot) else { return [true; 256] };
            constants.into_iter().for_each(add);
            return alphabet;
        };
        add(&self.example().text[value.whole.clone()]);
        alphabet.iter_mut().zip(self.shape.alphabet(slot)).for_each(|(has, may_vary)| *has |= may_vary);
        alphabet
    }
}
