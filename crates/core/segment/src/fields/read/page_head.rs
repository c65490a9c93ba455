//! The head of a page: its shapes, and the columns that hold their values.

use skald_model::{ByteSet, SegmentFormat};

use super::slot_columns::SlotColumns;
use crate::{
    error::Fault,
    fields::{
        CELLS_MAX, ColumnNumbers, ONE_BYTE_SHAPES_MAX, SHAPES_MAX, WHOLE_LINE,
        description::{HAS_SKETCHES, HAS_WHOLE_LINES},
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
    pub(super) slot_columns: SlotColumns,
    pub(super) codes: Vec<Payload<'a>>,
    pub(super) columns: Vec<ColumnHead<'a>>,
    /// In format 2, the numbers of the payloads that have the codes and each column.
    pub(super) codes_chunk: Option<usize>,
    pub(super) chunks: Vec<Option<usize>>,
    /// In format 2, the key of each column's sketch, if the page has sketches.
    pub(super) sketch_keys: Vec<u32>,
    pub(super) pool: Option<Pool<'a>>,
}

/// The values of all pooled columns, one column after the other.
pub(super) struct Pool<'a> {
    pub(super) texts: ColumnHead<'a>,
    pub(super) chunk: Option<usize>,
}

impl<'a> PageHead<'a> {
    /// Decodes the head of a page. In format 1, its payloads take `data_len` bytes.
    pub(super) fn read(fields: PageFields<'a>, data_len: usize) -> Option<Self> {
        let head = match fields.format {
            SegmentFormat::V1 => Self::read_in_index(fields, data_len)?,
            SegmentFormat::V2 => Self::read_described(fields)?,
        };
        let text_lens: Vec<usize> = head.columns.iter().map(ColumnHead::text_len).collect();
        // Every code has at least one line, so the texts of all codes cannot exceed the line bytes of a page.
        let mut budget = EXPANDED_BYTES_MAX;
        for (shape, slot_columns) in head.shapes.iter().zip(head.slot_columns.iter()) {
            let own = shape.map_or(0, |shape| fields.shapes.text_len(shape));
            let affixes: usize = slot_columns.iter().map(|&column| text_lens[column]).sum();
            budget = budget.checked_sub(own + affixes)?;
        }
        Some(head)
    }

    fn without_columns(fields: PageFields<'a>, shapes: Vec<Option<usize>>, slot_columns: SlotColumns) -> Self {
        Self {
            fields,
            shapes,
            slot_columns,
            codes: Vec::new(),
            columns: Vec::new(),
            codes_chunk: None,
            chunks: Vec::new(),
            sketch_keys: Vec::new(),
            pool: None,
        }
    }

    fn read_described(fields: PageFields<'a>) -> Option<Self> {
        let count = fields.shapes.len();
        let has_whole = fields.flags & HAS_WHOLE_LINES != 0;
        let mut slot_columns = SlotColumns::with_capacity(count + 1, fields.shapes.slots() + 1);
        slot_columns.push(has_whole.then_some(0));
        for shape in 0..count {
            slot_columns.push(fields.shapes.keys(shape).iter().map(|&column| column as usize));
        }
        let shapes = [None].into_iter().chain((0..count).map(Some)).collect();
        let mut page = Self::without_columns(fields, shapes, slot_columns);

        let mut head = HeadReader::of_description(fields.head, fields.dictionaries);
        page.codes_chunk = head.begin_column()?;
        page.codes = take_codes(&mut head, count, has_whole)?;
        let column_count = page.slot_columns.all().iter().copied().max().map_or(0, |last| last + 1);
        page.columns.reserve(column_count.min(fields.head.len()));
        page.chunks.reserve(page.columns.capacity());
        for _ in 0..column_count {
            page.chunks.push(head.begin_column()?);
            let column = ColumnHead::take(&mut head)?;
            if fields.flags & HAS_SKETCHES != 0 {
                let is_listed = matches!(column, ColumnHead::Constant(_) | ColumnHead::Dictionary { .. });
                page.sketch_keys.push(if is_listed { 0 } else { head.reader.u32()? });
            }
            page.columns.push(column);
        }
        if page.columns.iter().any(|column| matches!(column, ColumnHead::Pooled(_))) {
            let chunk = head.begin_column()?;
            let texts = ColumnHead::take(&mut head)?;
            let ColumnHead::Texts { alphabet, .. } = texts else { return None };
            let pooled = page.columns.iter_mut().filter(|column| matches!(column, ColumnHead::Pooled(_)));
            pooled.for_each(|column| *column = ColumnHead::Pooled(alphabet));
            page.pool = Some(Pool { texts, chunk });
        }
        head.finish().map(|_| page)
    }

    fn read_in_index(fields: PageFields<'a>, data_len: usize) -> Option<Self> {
        let mut head = HeadReader::new(fields.head, fields.dictionaries);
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
        let codes = take_codes(&mut head, count, has_whole)?;
        // The head does not name its columns. Whole lines are the first, and the others are numbered by the keys of the
        // shapes, as the writer did.
        let mut numbers = ColumnNumbers::default();
        let mut slot_columns = SlotColumns::with_capacity(shapes.len(), CELLS_MAX - slots_left + 1);
        slot_columns.push(has_whole.then_some(0));
        for &shape in shapes.iter().flatten() {
            slot_columns
                .push(fields.shapes.keys(shape).iter().map(|&key| numbers.number(key) + usize::from(has_whole)));
        }
        let column_count = numbers.len() + usize::from(has_whole);
        let mut columns = Vec::with_capacity(column_count.min(fields.head.len()));
        for _ in 0..column_count {
            columns.push(ColumnHead::take(&mut head)?);
        }
        // The offset of a payload is the sum of the lengths before it, so the lengths must add up to the chunk.
        (head.finish()? == data_len).then(|| Self {
            codes,
            columns,
            ..Self::without_columns(fields, shapes, slot_columns)
        })
    }

    /// Returns whether the page is of format 2.
    pub(super) fn is_described(&self) -> bool {
        self.fields.format == SegmentFormat::V2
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

    /// Returns whether the head lists the values of a column.
    pub(super) fn is_listed(&self, column: usize) -> bool {
        matches!(self.columns[column], ColumnHead::Constant(_) | ColumnHead::Dictionary { .. })
    }

    /// Returns whether the page has a column of whole lines.
    pub(super) fn has_whole_lines(&self) -> bool {
        !self.slot_columns[WHOLE_LINE].is_empty()
    }

    /// Returns false if the ending or the type of a slot rules out that its value has `byte`, or is empty.
    pub(super) fn may_hold(&self, code: usize, slot: usize, byte: u8) -> bool {
        self.bytes_of(code, slot).contains(byte)
    }

    /// Returns the bytes for which [`PageHead::may_hold`] is true.
    pub(super) fn bytes_of(&self, code: usize, slot: usize) -> ByteSet {
        let of_ending = self.shape(code).map_or(ByteSet::ALL, |shape| shape.slots[slot].ending.bytes());
        of_ending.and(self.columns[self.slot_columns[code][slot]].bytes())
    }

    /// Returns the shape of rows with this code, or `None` for whole lines.
    pub(super) fn shape(&self, code: usize) -> Option<Shape<'a>> {
        self.fields.shapes.get(self.shapes[code]?)
    }
}

/// Reads the payloads of the codes of a page with `count` shapes. They are stored only if rows can differ in them.
fn take_codes<'a>(head: &mut HeadReader<'a>, count: usize, has_whole: bool) -> Option<Vec<Payload<'a>>> {
    let planes = usize::from(count + usize::from(has_whole) > 1) + usize::from(count > ONE_BYTE_SHAPES_MAX);
    (0..planes).map(|_| head.payload()).collect()
}
