//! A shape specialised for one page: constants, prefixes and suffixes are merged into the text between the values.

use std::ops::Range;

use skald_model::Excerpt;

use super::page_head::PageHead;
use crate::encoding::buffer::SHORT;

/// A value that varies between rows, and the text before it.
pub(crate) struct Step {
    pub(crate) before: Range<usize>,
    pub(crate) slot: usize,
    pub(crate) column: usize,
}

/// Template for the lines of one code: alternating texts and values.
#[derive(Default)]
pub(crate) struct Template {
    /// All texts, padded so that short ones can be copied at a fixed length.
    pub(crate) text: Vec<u8>,
    pub(crate) steps: Vec<Step>,
    /// The text after the last value.
    pub(crate) trailer: Range<usize>,
}

impl Template {
    /// Builds the template of `code`, with placeholders in the slots that are not read.
    pub(crate) fn new(head: &PageHead<'_>, code: usize, is_read: impl Fn(usize) -> bool) -> Self {
        let mut template = Self::default();
        template.replace(head, code, is_read);
        template
    }

    /// Like [`Template::new`], in the memory of this template.
    pub(crate) fn replace(&mut self, head: &PageHead<'_>, code: usize, is_read: impl Fn(usize) -> bool) {
        let shape = head.shape(code);
        let slots = 0..head.slot_columns[code].len();
        let slots = slots.map(|slot| (shape.map_or(&[][..], |shape| shape.before(slot)), slot));
        self.build(head, code, slots, shape.map_or(&[][..], |shape| shape.after()), is_read);
    }

    /// Builds the template of an excerpt from the lines of `code`.
    pub(crate) fn of_excerpt(head: &PageHead<'_>, code: usize, excerpt: &Excerpt) -> Self {
        let slots = excerpt.before.iter().map(Vec::as_slice).zip(excerpt.slots.iter().copied());
        let mut template = Self::default();
        template.build(head, code, slots, &excerpt.after, |_| true);
        template
    }

    /// Joins `slots`, each with the text before it, and the text `after` them.
    fn build<'t>(
        &mut self,
        head: &PageHead<'_>,
        code: usize,
        slots: impl ExactSizeIterator<Item = (&'t [u8], usize)>,
        after: &[u8],
        is_read: impl Fn(usize) -> bool,
    ) {
        let Self { text, steps, trailer } = self;
        text.clear();
        text.reserve((slots.len() + 2) * SHORT);
        steps.clear();
        steps.reserve(slots.len());
        let bytes = head.fields.head;
        let columns = &head.slot_columns[code];
        let mut start = 0;
        for (before, slot) in slots {
            let column = columns[slot];
            let values = &head.columns[column];
            let (prefix, suffix) = values.affixes();
            text.extend_from_slice(before);
            // Most affixes are empty, and copying them would still be a call.
            if prefix.len() > 0 {
                text.extend_from_slice(prefix.of(bytes));
            }
            if values.is_constant() {
                values.mark().hit();
                continue;
            }
            if is_read(slot) {
                steps.push(Step { before: start..text.len(), slot, column });
                start = text.len();
            } else {
                text.extend_from_slice(values.placeholder(bytes));
            }
            if suffix.len() > 0 {
                text.extend_from_slice(suffix.of(bytes));
            }
        }
        text.extend_from_slice(after);
        *trailer = start..text.len();
        text.extend_from_slice(&[0; SHORT]);
    }

    /// Returns the range of the text before step `at`, or of the trailer if `at` is past the last step.
    pub(crate) fn before(&self, at: usize) -> Range<usize> {
        self.steps.get(at).map_or(&self.trailer, |step| &step.before).clone()
    }
}
