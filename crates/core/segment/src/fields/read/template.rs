//! A shape specialised for one page: constants, prefixes and suffixes are merged into the text between the values.

use std::ops::Range;

use skald_model::Excerpt;

use super::page_head::PageHead;
use crate::buffer::SHORT;

/// A value that varies between rows, and the text before it.
pub(super) struct Step {
    pub(super) before: Range<usize>,
    pub(super) slot: usize,
    pub(super) column: usize,
}

/// Template for the lines of one code: alternating texts and values.
#[derive(Default)]
pub(super) struct Template {
    /// All texts, padded so that short ones can be copied at a fixed length.
    pub(super) text: Vec<u8>,
    pub(super) steps: Vec<Step>,
    /// The text after the last value.
    pub(super) trailer: Range<usize>,
}

impl Template {
    /// Builds the template of `code`, with placeholders in the slots that are not read.
    pub(super) fn new(head: &PageHead<'_>, code: usize, is_read: impl Fn(usize) -> bool) -> Self {
        let shape = head.shape(code);
        let slots = 0..head.slot_columns[code].len();
        let slots = slots.map(|slot| (shape.map_or(&[][..], |shape| shape.before(slot)), slot));
        Self::build(head, code, slots, shape.map_or(&[][..], |shape| shape.after()), is_read)
    }

    /// Builds the template of an excerpt from the lines of `code`.
    pub(super) fn of_excerpt(head: &PageHead<'_>, code: usize, excerpt: &Excerpt) -> Self {
        let slots = excerpt.before.iter().map(Vec::as_slice).zip(excerpt.slots.iter().copied());
        Self::build(head, code, slots, &excerpt.after, |_| true)
    }

    /// Joins `slots`, each with the text before it, and the text `after` them.
    fn build<'t>(
        head: &PageHead<'_>,
        code: usize,
        slots: impl ExactSizeIterator<Item = (&'t [u8], usize)>,
        after: &[u8],
        is_read: impl Fn(usize) -> bool,
    ) -> Self {
        let bytes = head.fields.head;
        let mut text = Vec::with_capacity((slots.len() + 2) * SHORT);
        let mut steps = Vec::with_capacity(slots.len());
        let mut start = 0;
        for (before, slot) in slots {
            let column = head.slot_columns[code][slot];
            let values = &head.columns[column];
            let (prefix, suffix) = values.affixes();
            text.extend_from_slice(before);
            text.extend_from_slice(prefix.of(bytes));
            if is_read(slot) && !values.is_constant() {
                steps.push(Step { before: start..text.len(), slot, column });
                start = text.len();
            } else {
                text.extend_from_slice(values.placeholder(bytes));
            }
            text.extend_from_slice(suffix.of(bytes));
        }
        text.extend_from_slice(after);
        let trailer = start..text.len();
        text.resize(text.len() + SHORT, 0);
        Self { text, steps, trailer }
    }

    /// Returns the range of the text before step `at`, or of the trailer if `at` is past the last step.
    pub(super) fn before(&self, at: usize) -> Range<usize> {
        self.steps.get(at).map_or(&self.trailer, |step| &step.before).clone()
    }
}
