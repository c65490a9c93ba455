//! A shape as one page fills it: constants, prefixes and suffixes are joined to the text between the values.

use std::ops::Range;

use super::page_head::PageHead;
use crate::buffer::SHORT;

/// A value that differs from row to row, and the text before it.
pub(super) struct Step {
    pub(super) before: Range<usize>,
    pub(super) slot: usize,
    pub(super) column: usize,
}

/// The lines of one code: texts and values in turn.
#[derive(Default)]
pub(super) struct Template {
    /// All texts, and padding so that short ones can be copied as longer ones.
    pub(super) text: Vec<u8>,
    pub(super) steps: Vec<Step>,
    /// The text behind the last value.
    pub(super) tail: Range<usize>,
}

impl Template {
    /// The template of `code`, with placeholders in the slots that are not read.
    pub(super) fn new(head: &PageHead<'_>, code: usize, is_read: impl Fn(usize) -> bool) -> Self {
        let (shape, columns, bytes) = (head.shape(code), &head.slot_columns[code], head.fields.head);
        let (mut text, mut steps, mut start) = (Vec::with_capacity(256), Vec::with_capacity(columns.len()), 0);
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

    /// The position of the text before step `at`; of the tail behind the last step.
    pub(super) fn before(&self, at: usize) -> Range<usize> {
        self.steps.get(at).map_or(&self.tail, |step| &step.before).clone()
    }
}
