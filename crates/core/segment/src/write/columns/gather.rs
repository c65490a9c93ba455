//! Gives each slot its column, and gathers the cells of each column.
//!
//! A slot that has one value in all rows of its shape needs no cells: the code of a row already tells the value.

use hashbrown::HashMap;
use skald_model::{LineKind, varint};

use super::{
    keys::is_named,
    shapes::{PageShape, Shaped},
    text,
    values::LISTED_BYTES_MAX,
};
use crate::{
    columns::{
        WHOLE_LINE,
        ending::Ending,
        shapes::{MARK, Shape},
    },
    encoding::hasher::BuildSliceHasher,
};

/// Maximum columns with payloads of their own, and the cells that such a column needs. The others are pooled.
const OWN_COLUMNS_MAX: usize = 128;
const OWN_CELLS_MIN: usize = 24;
/// In a shape with fewer rows, a constant would cost more than its cells.
const CONSTANT_ROWS_MIN: u32 = 6;
/// The key of the whole lines.
const WHOLE_LINES_KEY: u64 = 1;

/// A column of the page that is being written.
#[derive(Default)]
pub(super) struct PageColumn<'l> {
    pub(super) key: u64,
    /// The values, and their rows. A constant has only one.
    pub(super) texts: Vec<&'l [u8]>,
    pub(super) rows: Vec<u32>,
    pub(super) is_pooled: bool,
    pub(super) is_quoted: bool,
    pub(super) has_objects: bool,
    /// Whether parsers may detect its values as a field.
    pub(super) has_keys: bool,
    /// The number of cells, or 0 for a constant.
    cells: usize,
}

/// The shapes as they are stored, and the columns in the order of their first slots.
#[derive(Default)]
pub(super) struct Columns<'l> {
    pub(super) columns: Vec<PageColumn<'l>>,
    pub(super) has_whole_lines: bool,
    shapes: Vec<Vec<u8>>,
    /// For each slot of the stored shapes, 0 if it has a new column, and otherwise the column's number plus 1.
    references: Vec<u8>,
    /// By key and constant value.
    numbers: HashMap<(u64, Option<&'l [u8]>), u32, BuildSliceHasher>,
}

impl<'l> Columns<'l> {
    pub(super) fn of(lines: &'l [u8], shaped: &Shaped) -> Self {
        let mut all = Self::default();
        // For each code, the slots that have cells, and their columns.
        let mut gathered = vec![Vec::new()];
        let whole = shaped.codes.iter().filter(|&&code| usize::from(code) == WHOLE_LINE).count();
        if whole > 0 {
            all.has_whole_lines = true;
            all.columns.push(PageColumn { key: WHOLE_LINES_KEY, cells: whole, ..PageColumn::default() });
            gathered[WHOLE_LINE].push((0, 0));
        }
        for (shape, constants) in shaped.shapes.iter().zip(constants(lines, shaped)) {
            gathered.push(all.add_shape(shape, &shaped.text(shape), &constants));
        }
        all.choose_pooled();

        for column in &mut all.columns {
            column.texts.reserve_exact(column.cells);
            column.rows.reserve_exact(column.cells);
        }
        each_row(shaped, |row, code, cells| {
            for &(slot, column) in &gathered[code] {
                let column = &mut all.columns[column as usize];
                column.texts.push(text(lines, cells[slot as usize]));
                column.rows.push(row);
            }
        });
        all
    }

    /// Adds a shape whose slots have these `constants`. Returns the other slots with their columns.
    fn add_shape(&mut self, shape: &PageShape, text: &Shape<'_>, constants: &[Option<&'l [u8]>]) -> Vec<(u32, u32)> {
        let has_keys =
            text.kind != LineKind::Text || (0..text.slots.len()).any(|slot| text.before(slot).contains(&b'='));
        let mut written = vec![text.kind as u8];
        let mut gathered = Vec::new();
        for (slot, (key, &constant)) in shape.keys.iter().zip(constants).enumerate() {
            written.extend_from_slice(text.before(slot));
            if let Some(constant) = constant
                && may_become_text(text, slot)
            {
                written.extend_from_slice(constant);
                continue;
            }
            written.extend([MARK, text.slots[slot].ending.to_byte()]);
            let next = self.columns.len() as u32;
            let number = *self.numbers.entry((key.hash, constant)).or_insert(next);
            varint::put_u64(&mut self.references, if number == next { 0 } else { u64::from(number) + 1 });
            if number == next {
                let texts = constant.into_iter().collect();
                self.columns.push(PageColumn {
                    key: key.hash,
                    texts,
                    is_quoted: text.is_quoted(slot),
                    has_objects: matches!(text.slots[slot].ending, Ending::Object | Ending::Tree),
                    ..PageColumn::default()
                });
            }
            let column = &mut self.columns[number as usize];
            column.has_keys |= has_keys;
            if constant.is_none() {
                column.cells += shape.rows as usize;
                gathered.push((slot as u32, number));
            }
        }
        written.extend_from_slice(text.after());
        self.shapes.push(written);
        gathered
    }

    fn choose_pooled(&mut self) {
        let varying = self.columns.iter_mut().skip(self.has_whole_lines.into()).filter(|column| column.cells > 0);
        let mut fullest: Vec<&mut PageColumn<'_>> = varying.collect();
        fullest.sort_by_key(|column| std::cmp::Reverse(column.cells));
        // In a small page, even the keys of all rows have few cells.
        let cells_min = OWN_CELLS_MIN.min(fullest.first().map_or(0, |column| column.cells));
        for (rank, column) in fullest.into_iter().enumerate() {
            column.is_pooled = rank >= OWN_COLUMNS_MAX || column.cells < cells_min;
        }
    }

    /// Appends the shapes, and the columns of their slots.
    pub(super) fn put_shapes(&self, out: &mut Vec<u8>) {
        varint::put_u64(out, self.shapes.len() as u64);
        self.shapes.iter().for_each(|shape| varint::put_bytes(out, shape));
        out.extend_from_slice(&self.references);
    }
}

/// Returns whether a constant may take the place of its slot. Parsers find a field by its slots, so each keeps one.
fn may_become_text(shape: &Shape<'_>, slot: usize) -> bool {
    match shape.kind {
        LineKind::Text => !is_named(shape.before(slot)),
        _ => slot > 0 && shape.slots[slot - 1..=slot].iter().all(|slot| slot.ending == Ending::Part),
    }
}

/// Calls `visit` with the number, the code and the cells of each row.
#[inline(always)]
fn each_row(shaped: &Shaped, mut visit: impl FnMut(u32, usize, &[super::Cell])) {
    let slots: Vec<usize> = [1].into_iter().chain(shaped.shapes.iter().map(|shape| shape.keys.len())).collect();
    let mut rest = &shaped.cells[..];
    for (&code, row) in shaped.codes.iter().zip(0..) {
        let (cells, after) = rest.split_at(slots[usize::from(code)]);
        visit(row, code.into(), cells);
        rest = after;
    }
}

/// Returns for each slot of each shape its value, if all rows have the same.
fn constants<'l>(lines: &'l [u8], shaped: &Shaped) -> Vec<Vec<Option<&'l [u8]>>> {
    // By code, the slots that are constant so far. `None` before the first row.
    let mut candidates: Vec<Option<Vec<(usize, &[u8])>>> = vec![None; shaped.shapes.len() + 1];
    candidates[WHOLE_LINE] = Some(Vec::new());
    each_row(shaped, |_, code, cells| match &mut candidates[code] {
        Some(slots) => slots.retain(|&(slot, value)| is_same(text(lines, cells[slot]), value)),
        first => {
            let shape = &shaped.shapes[code - 1];
            let slots = cells.iter().map(|&cell| text(lines, cell)).enumerate().filter(|&(slot, value)| {
                shape.rows >= CONSTANT_ROWS_MIN && !shape.keys[slot].is_time && value.len() <= LISTED_BYTES_MAX
            });
            *first = Some(slots.collect());
        }
    });
    let of_shapes = shaped.shapes.iter().zip(&candidates[1..]).map(|(shape, slots)| {
        let mut constants = vec![None; shape.keys.len()];
        slots.iter().flatten().for_each(|&(slot, value)| constants[slot] = Some(value));
        constants
    });
    of_shapes.collect()
}

/// Compares two values. Most are too short to pay for a call of `memcmp`.
#[inline(always)]
fn is_same(left: &[u8], right: &[u8]) -> bool {
    match left.len() {
        len if len != right.len() => false,
        0..4 => left.iter().zip(right).all(|(left, right)| left == right),
        4..8 => left.first_chunk::<4>() == right.first_chunk() && left.last_chunk::<4>() == right.last_chunk(),
        8..=16 => left.first_chunk::<8>() == right.first_chunk() && left.last_chunk::<8>() == right.last_chunk(),
        _ => left == right,
    }
}
