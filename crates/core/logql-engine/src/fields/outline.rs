//! The part of a shape that is the same in every page.

use skald_model::{LineKind, LineShape};

/// Stands for a slot. It occurs in no valid UTF-8.
const SLOT: u8 = 0xff;

/// The answers of [`LineShape`] for a slot that do not depend on the page.
#[derive(Clone, Copy, Debug)]
pub(super) struct SlotKind {
    pub(super) is_quoted: bool,
    pub(super) is_object: bool,
    pub(super) is_array: bool,
    pub(super) is_part_of_string: bool,
}

/// The text of a shape, and the kinds of its slots.
#[derive(Clone, Debug)]
pub(super) struct Outline {
    pub(super) kind: LineKind,
    text: Vec<u8>,
    pub(super) slots: Vec<SlotKind>,
}

impl Outline {
    pub(super) fn of(shape: &dyn LineShape) -> Self {
        let slots = (0..shape.slots()).map(|slot| SlotKind {
            is_quoted: shape.is_quoted(slot),
            is_object: shape.is_object(slot),
            is_array: shape.is_array(slot),
            is_part_of_string: shape.is_part_of_string(slot),
        });
        Self { kind: shape.kind(), text: shape.line(&mut |_, line| line.push(SLOT)), slots: slots.collect() }
    }

    /// Returns the texts around the slots.
    pub(super) fn texts(&self) -> impl Iterator<Item = &[u8]> {
        self.text.splitn(self.slots.len() + 1, |&byte| byte == SLOT)
    }
}
