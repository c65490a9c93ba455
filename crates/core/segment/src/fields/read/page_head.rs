//! The head of a page: its shapes, and the columns that hold their values.

use crate::{
    error::Fault,
    fields::{
        CELLS_MAX, ColumnNumbers, ONE_BYTE_SHAPES_MAX, SHAPES_MAX, WHOLE_LINE,
        directory::PageFields,
        encoding::{ColumnHead, HeadReader, Payload, Payloads},
        shapes::Shape,
    },
    format::EXPANDED_BYTES_MAX,
};

pub(super) const MALFORMED: Fault = Fault::Malformed("fields of a page");

/// The decoded head of a page.
pub(super) struct PageHead<'a> {
    pub(super) fields: PageFields<'a>,
    /// For each code, the number of its shape in the section. Code 0 is for whole lines and has no shape.
    pub(super) shapes: Vec<Option<usize>>,
    /// For each code, the column of each slot.
    pub(super) slot_columns: Vec<Vec<usize>>,
    pub(super) codes: Vec<Payload<'a>>,
    pub(super) columns: Vec<ColumnHead<'a>>,
}

impl<'a> PageHead<'a> {
    /// Decodes the head of a page whose payloads take `data_len` bytes.
    pub(super) fn read(fields: PageFields<'a>, data_len: usize) -> Option<Self> {
        let mut head = HeadReader::new(fields.head, fields.dictionaries);
        let count = head.reader.count().filter(|&count| count <= SHAPES_MAX)?;
        // The head does not name its columns. They are numbered by the keys of its shapes, as the writer did.
        let mut shapes = vec![None];
        let mut slot_columns = vec![Vec::new()];
        let mut numbers = ColumnNumbers::default();
        // Every slot has at least one cell, so the limit on cells also bounds what a corrupt head can allocate.
        let mut slots_left = CELLS_MAX;
        for _ in 0..count {
            let shape = head.reader.usize().filter(|&shape| shape < fields.shapes.len())?;
            slots_left = slots_left.checked_sub(fields.shapes.keys(shape).len())?;
            shapes.push(Some(shape));
            slot_columns.push(fields.shapes.keys(shape).iter().map(|&key| numbers.number(key)).collect());
        }
        let has_whole = head.reader.u8().filter(|&flag| flag <= 1)? == 1;
        // Codes are stored only if rows can differ in them.
        let mut codes = Vec::new();
        if count + usize::from(has_whole) > 1 {
            codes.push(head.payload()?);
            if count > ONE_BYTE_SHAPES_MAX {
                codes.push(head.payload()?);
            }
        }
        // Whole lines are the first column.
        if has_whole {
            slot_columns.iter_mut().flatten().for_each(|column| *column += 1);
            slot_columns[WHOLE_LINE].push(0);
        }
        let column_count = numbers.len() + usize::from(has_whole);
        let mut columns = Vec::with_capacity(column_count.min(fields.head.len()));
        for _ in 0..column_count {
            columns.push(ColumnHead::take(&mut head)?);
        }
        let text_lens: Vec<usize> = columns.iter().map(ColumnHead::text_len).collect();
        // Every code has at least one line, so the texts of all codes cannot exceed the line bytes of a page.
        let mut budget = EXPANDED_BYTES_MAX;
        for (shape, slot_columns) in shapes.iter().zip(&slot_columns) {
            let own = shape.map_or(0, |shape| fields.shapes.text_len(shape));
            let affixes: usize = slot_columns.iter().map(|&column| text_lens[column]).sum();
            budget = budget.checked_sub(own + affixes)?;
        }
        // The offset of a payload is the sum of the lengths before it, so the lengths must add up to the chunk.
        (head.finish()? == data_len).then_some(Self { fields, shapes, slot_columns, codes, columns })
    }

    /// Returns the code of each row, or `None` if all have the same. The codes are not checked against the shapes.
    pub(super) fn codes(&self, rows: usize, payloads: &mut Payloads) -> Result<Option<Vec<u16>>, Fault> {
        let planes = self.codes.iter().map(|plane| payloads.load(plane)).collect::<Result<Vec<_>, _>>()?;
        if planes.iter().any(|plane| plane.len() != rows) {
            return Err(MALFORMED);
        }
        let codes: Vec<u16> = match &planes[..] {
            [] => return Ok(None),
            [low] => low.iter().map(|&low| low.into()).collect(),
            [low, high, ..] => low.iter().zip(high).map(|(&low, &high)| u16::from_le_bytes([low, high])).collect(),
        };
        Ok(Some(codes))
    }

    /// Returns the code of all rows of a page that stores no codes.
    pub(super) fn only_code(&self) -> usize {
        self.shapes.len() - 1
    }

    /// Returns whether the page has a column of whole lines.
    pub(super) fn has_whole_lines(&self) -> bool {
        !self.slot_columns[WHOLE_LINE].is_empty()
    }

    /// Returns false if the ending or the type of a slot rules out that its value has `byte`, or is empty.
    pub(super) fn may_hold(&self, code: usize, slot: usize, byte: u8) -> bool {
        let fits_ending = self.shape(code).is_none_or(|shape| shape.slots[slot].ending.allows(&[byte], false, false));
        fits_ending && self.columns[self.slot_columns[code][slot]].may_print(&[byte])
    }

    /// Returns the shape of rows with this code, or `None` for whole lines.
    pub(super) fn shape(&self, code: usize) -> Option<Shape<'a>> {
        self.fields.shapes.get(self.shapes[code]?)
    }
}
