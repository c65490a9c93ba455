//! Gathers the values of each key from all shapes that have it.

use std::borrow::Cow;

use skald_model::ColumnBuilder;

use super::{
    by_shape::{KeptShape, Members},
    values::Values,
};
use crate::columns::{ColumnNumbers, encoding::TEXTS, shapes::SectionShapes};

/// A column of the page that is being written.
#[derive(Debug)]
pub(super) struct PageColumn {
    pub(super) key: u32,
    /// The slots that have the key, at most one per shape.
    pub(super) slots: Vec<ShapeSlot>,
    /// Set when the column is written.
    pub(super) encoding: u8,
}

/// One slot of one of the page's shapes.
#[derive(Clone, Copy, Debug)]
pub(super) struct ShapeSlot {
    pub(super) shape: usize,
    pub(super) slot: usize,
}

impl ShapeSlot {
    /// Returns the rows of the shape, each with the byte range of its value in the slot.
    fn cells(self, members: &[Members]) -> impl Iterator<Item = (u32, &(u32, u32))> {
        let members = &members[self.shape];
        members.rows.iter().copied().zip(members.slot(self.slot))
    }
}

impl PageColumn {
    /// Returns the columns of the `kept` shapes, in the order their keys first appear.
    pub(super) fn of_shapes(kept: &[KeptShape], section: &SectionShapes) -> Vec<Self> {
        let mut columns = Vec::new();
        let mut of_key = ColumnNumbers::default();
        for shape in kept {
            for (slot, &key) in section.keys(shape.in_section).iter().enumerate() {
                let column = of_key.number(key);
                if column == columns.len() {
                    columns.push(Self { key, slots: Vec::new(), encoding: TEXTS });
                }
                let slots = &mut columns[column].slots;
                debug_assert!(slots.last().is_none_or(|last| last.shape != shape.in_page), "a shape has a key once");
                slots.push(ShapeSlot { shape: shape.in_page, slot });
            }
        }
        columns
    }

    /// Returns the values of the column in row order.
    pub(super) fn values<'a>(
        &self,
        members: &[Members],
        lines: &'a ColumnBuilder,
        timestamps: &'a [i64],
    ) -> Values<'a> {
        // If every row has the key, a value's position is its row, and nothing needs sorting.
        let count: usize = self.slots.iter().map(|slot| members[slot.shape].rows.len()).sum();
        if count == timestamps.len() {
            let mut texts = vec![&[][..]; count];
            for slot in &self.slots {
                slot.cells(members).for_each(|(row, range)| texts[row as usize] = text(lines, range));
            }
            return Values { texts, timestamps: timestamps.into() };
        }

        let mut cells = Vec::with_capacity(count);
        for slot in &self.slots {
            cells.extend(slot.cells(members));
        }
        // The rows of each shape are ascending, and the stable merge sort takes advantage of that.
        cells.sort_by_key(|&(row, _)| row);
        let (texts, timestamps) =
            cells.into_iter().map(|(row, range)| (text(lines, range), timestamps[row as usize])).unzip();
        Values { texts, timestamps: Cow::Owned(timestamps) }
    }
}

/// Returns the value in a byte range of `lines`.
#[inline]
pub(super) fn text<'a>(lines: &'a ColumnBuilder, &(start, end): &(u32, u32)) -> &'a [u8] {
    &lines.bytes[start as usize..end as usize]
}
