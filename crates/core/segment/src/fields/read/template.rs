//! A shape specialised for one page: constants, prefixes and suffixes are merged into the text between the values.

use std::ops::Range;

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
    pub(super) tail: Range<usize>,
}

impl Template {
    /// Builds the template of `code`, with placeholders in the slots that are not read.
    pub(super) fn new(head: &PageHead<'_>, code: usize, is_read: impl Fn(usize) -> bool) -> Self {
        let shape = head.shape(code);
        let columns = &head.slot_columns[code];
        let bytes = head.fields.head;
        let mut text = Vec::with_capacity(256);
        let mut steps = Vec::with_capacity(columns.len());
        let mut start = 0;
        for (slot, &column) in columns.iter().enumerate() {
            let values = &head.columns[column];
            let (prefix, suffix) = values.affixes();
            text.extend_from_slice(shape.map_or(&[][..], |shape| shape.before(slot)));
            text.extend_from_slice(prefix.of(bytes));
            if is_read(slot) && !values.is_constant() {
                steps.push(Step { before: start..text.len(), slot, column });
                start = text.len();
            } else {
                text.extend_from_slice(values.placeholder(bytes));
            }
            text.extend_from_slice(suffix.of(bytes));
        }
        text.extend_from_slice(shape.map_or(&[][..], |shape| shape.after()));
        let tail = start..text.len();
        text.resize(text.len() + SHORT, 0);
        Self { text, steps, tail }
    }

    /// Returns the range of the text before step `at`, or of the tail if `at` is past the last step.
    pub(super) fn before(&self, at: usize) -> Range<usize> {
        self.steps.get(at).map_or(&self.tail, |step| &step.before).clone()
    }
}
