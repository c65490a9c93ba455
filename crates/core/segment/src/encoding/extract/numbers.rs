//! Extracts numbers that follow the same text into a column of their own.
//!
//! Logs repeat the same messages with different numbers. The numbers cut the text into short matches, each of which
//! costs the codec more than its bytes. A number's *context* is the four bytes before it, with an earlier number
//! counted as one byte. Numbers with the same context share a column. A sample of the page decides which contexts get
//! one.

use std::cmp::Reverse;

use hashbrown::HashMap;
use skald_model::{
    masks::{BLOCK, mask},
    varint,
};

use super::{ids::is_digit as is_hex, put};
use crate::encoding::hasher::BuildSliceHasher;

/// Longer runs of digits stay in the text.
const DIGITS_MAX: usize = 255;
/// Minimum length of a hexadecimal number. Shorter runs with letters count as decimals inside a word.
const HEX_DIGITS_MIN: usize = 4;
/// Minimum occurrences in the sample for a context to get a column.
const COUNT_MIN: u32 = 8;
/// A context gets a column only if at least one in this many numbers differs from its predecessor. Steadier ones, such
/// as hours and minutes, compress better as part of the surrounding text.
const CHANGE_EVERY: u32 = 8;
/// Placeholder for an earlier number in a context. Contexts contain no other digits.
const NUMBER: u32 = b'0' as u32;

/// Statistics of the sampled numbers with one context.
#[derive(Clone, Copy, Debug, Default)]
struct Context {
    before: u32,
    count: u32,
    /// Count of numbers that differ from their predecessor.
    changes: u32,
    last: (usize, usize),
}

/// The numbers of one column.
#[derive(Debug, Default)]
struct Column {
    lengths: Vec<u8>,
    digits: Vec<u8>,
}

impl Column {
    /// Returns the length of all its numbers, or 0 if they differ.
    fn common_len(&self) -> u8 {
        let first = self.lengths.first().copied().unwrap_or(0);
        if self.lengths.iter().all(|&len| len == first) { first } else { 0 }
    }
}

/// Finds and extracts numbers. Reuses its buffers between pages.
#[derive(Debug, Default)]
pub(super) struct NumberExtractor {
    /// The context of each column.
    table: ColumnTable,
    columns: Vec<Column>,
    /// Number of columns in the current page.
    count: usize,
}

/// Hash table from context to column. It fits the L1 cache and is sparse, so most lookups take one probe.
#[derive(Debug)]
struct ColumnTable([(u32, u8); Self::LEN]);

impl ColumnTable {
    const LEN: usize = 256;
    const EMPTY: u8 = u8::MAX;

    fn slot(before: u32) -> usize {
        (before.wrapping_mul(0x9e37_79b1) >> 24) as usize
    }

    fn insert(&mut self, before: u32, column: u8) {
        let mut at = Self::slot(before);
        while self.0[at].1 != Self::EMPTY {
            at = (at + 1) % Self::LEN;
        }
        self.0[at] = (before, column);
    }

    #[inline(always)]
    fn get(&self, before: u32) -> Option<usize> {
        let mut at = Self::slot(before);
        loop {
            let (text, column) = self.0[at];
            if column == Self::EMPTY {
                return None;
            }
            if text == before {
                return Some(column.into());
            }
            at = (at + 1) % Self::LEN;
        }
    }
}

impl Default for ColumnTable {
    fn default() -> Self {
        Self([(0, Self::EMPTY); Self::LEN])
    }
}

impl NumberExtractor {
    /// Chooses at most `columns_max` contexts from `sample` to get a column. Returns the number of columns.
    pub(super) fn learn(&mut self, sample: &[u8], columns_max: usize) -> usize {
        let mut contexts: Vec<Context> = Vec::new();
        let mut by_text: HashMap<u32, usize, BuildSliceHasher> = HashMap::default();
        for_each_number(sample, |before, start, end| {
            let at = *by_text.entry(before).or_insert(contexts.len());
            if at == contexts.len() {
                contexts.push(Context { before, ..Context::default() });
            }
            let context = &mut contexts[at];
            context.count += 1;
            context.changes += u32::from(sample[context.last.0..context.last.1] != sample[start..end]);
            context.last = (start, end);
        });
        contexts.retain(|context| context.count >= COUNT_MIN && context.changes * CHANGE_EVERY >= context.count);
        contexts.sort_unstable_by_key(|context| (Reverse(context.count), context.before));
        contexts.truncate(columns_max);
        self.table = ColumnTable::default();
        contexts.iter().zip(0..).for_each(|(context, column)| self.table.insert(context.before, column));
        self.count = contexts.len();
        self.count
    }

    /// Appends `text` to `rest`, replacing each number that has a column with its marker. Writes the columns to
    /// `numbers`.
    pub(super) fn extract(&mut self, text: &[u8], markers: &[u8], rest: &mut Vec<u8>, numbers: &mut Vec<u8>) {
        self.columns.resize_with(self.count.max(self.columns.len()), Column::default);
        self.columns.iter_mut().for_each(|column| {
            column.lengths.clear();
            column.digits.clear();
        });
        rest.reserve(text.len());
        let mut done = 0;
        let Self { table, columns, .. } = self;
        for_each_number(text, |before, start, end| {
            let Some(number) = table.get(before) else { return };
            let column = &mut columns[number];
            column.lengths.push((end - start) as u8);
            put(&mut column.digits, text, start, end);
            put(rest, text, done, start);
            rest.push(markers[number]);
            done = end;
        });
        rest.extend_from_slice(&text[done..]);
        self.put(markers, numbers);
    }

    /// Writes the column headers, then for each column the lengths of its numbers (if they differ) and their digits.
    fn put(&self, markers: &[u8], out: &mut Vec<u8>) {
        out.clear();
        varint::put_u64(out, self.count as u64);
        let columns = &self.columns[..self.count];
        for (column, &marker) in columns.iter().zip(markers) {
            out.extend([marker, column.common_len()]);
            varint::put_u64(out, column.lengths.len() as u64);
        }
        for column in columns {
            if column.common_len() == 0 {
                out.extend_from_slice(&column.lengths);
            }
            out.extend_from_slice(&column.digits);
        }
    }
}

/// Calls `visit` with the context, start and end of each number.
#[inline(always)]
fn for_each_number(text: &[u8], mut visit: impl FnMut(u32, usize, usize)) {
    let (whole, rest) = text.as_chunks::<BLOCK>();
    let mut last = [0; BLOCK];
    last[..rest.len()].copy_from_slice(rest);
    // The end of the previous number, and the context at that point.
    let mut floor = 0;
    let mut before = 0;
    let mut digits_before = 0;
    let mut open = usize::MAX;
    for (number, block) in whole.iter().chain([&last]).enumerate() {
        let digits = mask(block, |byte| byte.wrapping_sub(b'0') < 10);
        let mut changes = digits ^ (digits << 1 | digits_before);
        digits_before = digits >> (BLOCK - 1);
        while changes != 0 {
            let at = number * BLOCK + changes.trailing_zeros() as usize;
            changes &= changes - 1;
            if open == usize::MAX {
                open = at;
                continue;
            }
            let mut start = std::mem::replace(&mut open, usize::MAX);
            let mut end = at;
            if start < floor {
                continue;
            }
            if let Some(wider) = hexadecimal(text, floor, start, end) {
                (start, end) = wider;
            }
            let here = four_before(before, &text[floor..start]);
            before = here << 8 | NUMBER;
            floor = end;
            if end - start <= DIGITS_MAX {
                visit(here, start, end);
            }
        }
    }
}

/// Returns the last four bytes of `before` followed by `text`.
#[inline(always)]
fn four_before(before: u32, text: &[u8]) -> u32 {
    match text.last_chunk() {
        Some(four) => u32::from_be_bytes(*four),
        None => text.iter().fold(before, |before, &byte| before << 8 | u32::from(byte)),
    }
}

/// Widens the decimals `start..end` to the surrounding word, if that word is hexadecimal.
#[inline(always)]
fn hexadecimal(text: &[u8], floor: usize, start: usize, end: usize) -> Option<(usize, usize)> {
    if is_hex_letter(text, end) || start > floor && is_hex_letter(text, start - 1) {
        whole_word(text, floor, start, end)
    } else {
        None
    }
}

fn whole_word(text: &[u8], floor: usize, start: usize, end: usize) -> Option<(usize, usize)> {
    let first = text[floor..start].iter().rposition(|&byte| !is_hex(byte)).map_or(floor, |at| floor + at + 1);
    let last = text[end..].iter().position(|&byte| !is_hex(byte)).map_or(text.len(), |at| end + at);
    let whole = last - first >= HEX_DIGITS_MIN && !is_in_word(text, first.wrapping_sub(1)) && !is_in_word(text, last);
    whole.then_some((first, last))
}

#[inline(always)]
fn is_hex_letter(text: &[u8], at: usize) -> bool {
    matches!(text.get(at), Some(b'a'..=b'f'))
}

fn is_in_word(text: &[u8], at: usize) -> bool {
    text.get(at).is_some_and(u8::is_ascii_alphanumeric)
}
