//! The head of a page: its shapes, and the columns that hold their values.

use std::{ops::Range, sync::OnceLock};

use skald_model::{ByteSet, SegmentFormat};

use super::{
    CELLS_MAX, ColumnNumbers, ONE_BYTE_SHAPES_MAX, SHAPES_MAX, WHOLE_LINE,
    column_heads::ColumnHeads,
    description::HAS_WHOLE_LINES,
    encoding::{ColumnHead, HeadPosition, HeadReader, Payload},
    fields_block::PageFields,
    offsets::HeadOffsets,
    shapes::Shape,
    slot_columns::SlotColumns,
};
use crate::{encoding::format::EXPANDED_BYTES_MAX, error::Fault};

pub(crate) const MALFORMED: Fault = Fault::Malformed("fields of a page");

/// The decoded head of a page.
pub(crate) struct PageHead<'a> {
    pub(crate) fields: PageFields<'a>,
    /// For each code, the number of its shape in the section. Code 0 is for whole lines and has no shape.
    pub(crate) shapes: Vec<Option<usize>>,
    pub(crate) slot_columns: SlotColumns,
    pub(crate) codes: Vec<Payload<'a>>,
    pub(crate) codes_place: HeadPosition,
    pub(crate) columns: ColumnHeads<'a>,
}

/// The sizes of a page's columns. They are not stored: a column has a cell for each row whose shape has its key.
pub(crate) struct ColumnSizes {
    /// By column, the number of its cells.
    pub(crate) cells: Vec<usize>,
    /// By column, the position of its first value in the pool, if it is pooled.
    pub(crate) in_pool: Vec<usize>,
    pub(crate) pool_len: usize,
}

impl<'a> PageHead<'a> {
    /// Decodes the head of a page. In format 1, its payloads take `data_len` bytes.
    pub(crate) fn read(fields: PageFields<'a>, data_len: usize) -> Option<Self> {
        let mut head = HeadReader::new(fields.head, fields.format);
        let (shapes, slot_columns) = match fields.format {
            SegmentFormat::V1 => take_shapes(fields, &mut head)?,
            SegmentFormat::V2 => described_shapes(fields),
        };
        let codes_place = head.begin_column()?;
        let codes = take_codes(&mut head, shapes.len() - 1, !slot_columns[WHOLE_LINE].is_empty())?;
        let known = fields.offsets.and_then(OnceLock::get);
        let columns = match known {
            Some(offsets) => ColumnHeads::of_offsets(fields, offsets)?,
            None => ColumnHeads::read(fields, head, slot_columns.all().iter().max().map_or(0, |last| last + 1))?,
        };
        let page = Self { fields, shapes, slot_columns, codes, codes_place, columns };
        // The offset of a payload is the sum of the lengths before it, so the lengths must add up to the chunk.
        if !page.is_described() && page.columns.offsets.data_len != data_len {
            return None;
        }
        if known.is_none() {
            page.check_texts()?;
            if let Some(shared) = fields.offsets
                && page.columns.len() <= HeadOffsets::COLUMNS_MAX
            {
                shared.get_or_init(|| HeadOffsets::clone(&page.columns.offsets));
            }
        }
        Some(page)
    }

    /// Returns the sizes of the columns, given the number of rows with each code.
    pub(crate) fn column_sizes(&self, code_rows: &[usize]) -> ColumnSizes {
        let mut sizes = ColumnSizes { cells: vec![0; self.columns.len()], in_pool: Vec::new(), pool_len: 0 };
        for (slot_columns, rows) in self.slot_columns.iter().zip(code_rows) {
            slot_columns.iter().for_each(|&column| sizes.cells[column] += rows);
        }
        for (column, cells) in sizes.cells.iter().enumerate() {
            sizes.in_pool.push(sizes.pool_len);
            sizes.pool_len += cells * usize::from(self.columns.is_pooled(column));
        }
        sizes
    }

    /// Every code has at least one line, so the texts of all codes cannot exceed the line bytes of a page.
    fn check_texts(&self) -> Option<()> {
        let text_lens: Vec<usize> = (0..self.columns.len()).map(|column| self.columns[column].text_len()).collect();
        let mut budget = EXPANDED_BYTES_MAX;
        for (shape, slot_columns) in self.shapes.iter().zip(self.slot_columns.iter()) {
            let own = shape.map_or(0, |shape| self.fields.shapes.text_len(shape));
            let affixes: usize = slot_columns.iter().map(|&column| text_lens[column]).sum();
            budget = budget.checked_sub(own + affixes)?;
        }
        Some(())
    }

    /// Returns whether the page is of format 2.
    pub(crate) fn is_described(&self) -> bool {
        self.fields.format == SegmentFormat::V2
    }

    /// Returns the codes that rows may have.
    pub(crate) fn all_codes(&self) -> Range<usize> {
        WHOLE_LINE + usize::from(!self.has_whole_lines())..self.shapes.len()
    }

    /// Returns the values of a column if the head lists them.
    pub(crate) fn listed(&self, column: usize) -> Option<impl Iterator<Item = &[u8]>> {
        self.columns[column].listed(self.fields.head)
    }

    /// Returns whether the head lists the values of a column.
    pub(crate) fn is_listed(&self, column: usize) -> bool {
        matches!(self.columns[column], ColumnHead::Constant(_) | ColumnHead::Dictionary { .. })
    }

    /// Returns whether the page has a column of whole lines.
    pub(crate) fn has_whole_lines(&self) -> bool {
        !self.slot_columns[WHOLE_LINE].is_empty()
    }

    /// Returns false if the ending or the type of a slot rules out that its value has `byte`, or is empty.
    pub(crate) fn may_hold(&self, code: usize, slot: usize, byte: u8) -> bool {
        self.bytes_of(code, slot).contains(byte)
    }

    /// Returns the bytes for which [`PageHead::may_hold`] is true.
    pub(crate) fn bytes_of(&self, code: usize, slot: usize) -> ByteSet {
        let of_ending = self.shape(code).map_or(ByteSet::ALL, |shape| shape.slots[slot].ending.bytes());
        of_ending.and(self.columns[self.slot_columns[code][slot]].bytes())
    }

    /// Returns the shape of rows with this code, or `None` for whole lines.
    pub(crate) fn shape(&self, code: usize) -> Option<Shape<'a>> {
        self.fields.shapes.get(self.shapes[code]?)
    }
}

/// Returns the shapes of a page of format 2, and the columns of their slots.
fn described_shapes(fields: PageFields<'_>) -> (Vec<Option<usize>>, SlotColumns) {
    let count = fields.shapes.len();
    let mut slot_columns = SlotColumns::with_capacity(count + 1, fields.shapes.slots() + 1);
    slot_columns.push((fields.flags & HAS_WHOLE_LINES != 0).then_some(0));
    for shape in 0..count {
        slot_columns.push(fields.shapes.keys(shape).iter().map(|&column| column as usize));
    }
    ([None].into_iter().chain((0..count).map(Some)).collect(), slot_columns)
}

/// Reads the same from the `head` of a page of format 1.
fn take_shapes(fields: PageFields<'_>, head: &mut HeadReader<'_>) -> Option<(Vec<Option<usize>>, SlotColumns)> {
    let count = head.reader.count().filter(|&count| count <= SHAPES_MAX)?;
    let mut shapes = vec![None];
    // Every slot has at least one cell, so the limit on cells also bounds what a corrupt head can allocate.
    let mut slots_left = CELLS_MAX;
    for _ in 0..count {
        let shape = head.reader.usize().filter(|&shape| shape < fields.shapes.len())?;
        slots_left = slots_left.checked_sub(fields.shapes.keys(shape).len())?;
        shapes.push(Some(shape));
    }
    let has_whole = head.reader.u8().filter(|&flag| flag <= 1)? == 1;
    // The head does not name its columns. Whole lines are the first, and the others are numbered by the keys of the
    // shapes, as the writer did.
    let mut numbers = ColumnNumbers::default();
    let mut slot_columns = SlotColumns::with_capacity(shapes.len(), CELLS_MAX - slots_left + 1);
    slot_columns.push(has_whole.then_some(0));
    for &shape in shapes.iter().flatten() {
        slot_columns.push(fields.shapes.keys(shape).iter().map(|&key| numbers.number(key) + usize::from(has_whole)));
    }
    Some((shapes, slot_columns))
}

/// Reads the payloads of the codes of a page with `count` shapes. They are stored only if rows can differ in them.
pub(crate) fn take_codes<'a>(head: &mut HeadReader<'a>, count: usize, has_whole: bool) -> Option<Vec<Payload<'a>>> {
    let planes = usize::from(count + usize::from(has_whole) > 1) + usize::from(count > ONE_BYTE_SHAPES_MAX);
    (0..planes).map(|_| head.payload()).collect()
}
