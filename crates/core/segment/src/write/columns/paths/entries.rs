//! Encodes the values of one path. Values that shapes show keep their columns, and values within slots are extracted.

use hashbrown::HashSet;
use skald_model::varint;

use super::{COMPRESSION, PageValues, tree::Tree};
use crate::{
    columns::{
        ending::Ending,
        paths::{
            ColumnLocation, ValueType,
            format::{EXTRACTED, HAS_PRESENCE, PAYLOADS},
        },
        shapes::MARK,
    },
    encoding::hasher::BuildSliceHasher,
    error::WriteError,
    object::page::Column,
    write::columns::{output::Output, values},
};

/// The stored bytes of an entry for an extracted column, without its values and codes.
const ENTRY_BYTES: usize = 16;
/// A path whose values do not repeat is not extracted if its distinct values have more bytes.
const DISTINCT_BYTES_MAX: usize = 64 << 10;
/// The values of a path repeat if it has this many for each distinct one.
const REPEATS_MIN: usize = 2;
/// A path is frequent if one in this many rows has it.
const FREQUENT_ROWS_DIVISOR: usize = 2;
/// Values of this mean length are long. Shorter ones have small dictionaries, and so a fair chance in the general budget.
const LONG_BYTES_MIN: usize = 16;
/// Identifiers are not extracted: few queries count by them, and every query of an extracted column would fetch them. A path has
/// identifiers if it has this many strings, of which three in four are distinct, and these take this many bytes for each value.
const IDENTIFIERS_MIN: usize = 32;
const IDENTIFIER_BYTES_MIN: usize = 8;
/// A pooled column is extracted up to this estimate, because a query would decompress the whole pool for its few values.
const POOLED_BYTES_MAX: usize = 128;
/// Fewer queries read arrays, so their rows count this many times less.
const ARRAY_DIVISOR: f32 = 4.0;

/// A path that can have entries.
pub(super) struct Listing {
    pub(super) path: usize,
    /// The entries for the values that shapes show.
    shown: Vec<u8>,
    /// The pooled columns among them that are extracted, each with the place for its location in `shown`.
    pooled: Vec<(usize, usize)>,
    /// True if the path has only arrays. Otherwise these are left out.
    is_of_arrays: bool,
    pub(super) rows: usize,
    /// True if its values within slots have a claim on the budget for frequent long paths.
    pub(super) is_frequent_and_long: bool,
    /// The estimated stored bytes.
    pub(super) estimate: usize,
}

/// The ways in which a leaf is written. Each gets an entry of its own.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Leaf {
    String,
    Bare,
    Null,
    Array,
}

impl Leaf {
    fn of(value: &[u8]) -> Self {
        match value[0] {
            b'"' => Self::String,
            b'n' => Self::Null,
            b'[' => Self::Array,
            _ => Self::Bare,
        }
    }

    /// Returns the type of its entry, and the text of its value in a shape.
    fn shape(self) -> (ValueType, Vec<u8>) {
        match self {
            Self::String => (ValueType::Scalar, vec![b'"', MARK, Ending::Quoted.to_byte(), b'"']),
            Self::Bare => (ValueType::Scalar, vec![MARK, Ending::Bare.to_byte()]),
            Self::Null => (ValueType::Null, b"null".to_vec()),
            Self::Array => (ValueType::Array, vec![MARK, Ending::Array.to_byte()]),
        }
    }
}

impl Listing {
    /// Returns `None` if a row may have two values of the path, if it shares a column with another, or if its values within
    /// slots are not worth extracting.
    pub(super) fn of(tree: &Tree<'_>, number: usize, page: PageValues<'_, '_>) -> Option<Self> {
        let path = &tree.paths[number];
        if !path.has_scalars && !path.has_arrays || path.leaves.windows(2).any(|pair| pair[0].0 == pair[1].0) {
            return None;
        }
        let mut codes: Vec<u16> = path.entries.iter().flat_map(|entry| &entry.codes).copied().collect();
        codes.sort_unstable();
        let is_shown = |&(row, _): &(u32, _)| codes.binary_search(&page.codes[row as usize]).is_ok();
        if codes.windows(2).any(|pair| pair[0] == pair[1]) || path.leaves.iter().any(is_shown) {
            return None;
        }

        let is_of_arrays = !path.has_scalars;
        let mut listing = Self {
            path: number,
            shown: Vec::new(),
            pooled: Vec::new(),
            is_of_arrays,
            rows: 0,
            is_frequent_and_long: false,
            estimate: 0,
        };
        for entry in path.entries.iter().filter(|entry| (entry.value_type == ValueType::Array) == is_of_arrays) {
            put_start(&mut listing.shown, entry.value_type as u8, entry.text, &entry.codes, tree.rows_of_codes.len());
            for &number in entry.columns {
                let (located, column) = (page.outline.column(number, entry)?, &page.columns.columns[number]);
                match if column.is_pooled { estimate(column.texts.iter().copied()) } else { None } {
                    Some(Estimate { bytes, .. }) if bytes <= POOLED_BYTES_MAX => {
                        listing.pooled.push((listing.shown.len(), number));
                        listing.estimate += bytes;
                    }
                    _ => put_column(&mut listing.shown, &located),
                }
            }
            listing.rows += entry.codes.iter().map(|&code| tree.rows_of_codes[usize::from(code)].len()).sum::<usize>();
        }
        listing.rows += path.leaves.len();
        let leaves = estimate(path.leaves.iter().map(|(_, value)| *value))?;
        listing.estimate += listing.shown.len() / COMPRESSION + leaves.bytes;
        let (count, bytes) = (path.leaves.len(), path.leaves.iter().map(|(_, value)| value.len()).sum::<usize>());
        listing.is_frequent_and_long =
            leaves.repeats && count * FREQUENT_ROWS_DIVISOR >= page.codes.len() && bytes >= count * LONG_BYTES_MIN;
        Some(listing)
    }

    /// Returns the rows that it serves for each stored byte. Frequent paths count more, since more queries name them.
    pub(super) fn worth(&self) -> f32 {
        self.rows as f32 * (self.rows as f32).sqrt()
            / self.estimate.max(1) as f32
            / if self.is_of_arrays { ARRAY_DIVISOR } else { 1.0 }
    }

    /// Returns the entries, and appends the stored parts of their extracted columns to `extracted`.
    pub(super) fn encode(
        &self,
        tree: &Tree<'_>,
        page: PageValues<'_, '_>,
        extracted: &mut Vec<u8>,
        out: &mut Output<'_>,
    ) -> Result<Vec<u8>, WriteError> {
        let (mut entries, mut done) = (Vec::new(), 0);
        for &(at, column) in &self.pooled {
            entries.extend_from_slice(&self.shown[std::mem::replace(&mut done, at)..at]);
            values::put(&page.columns.columns[column].texts, None, out)?;
            put_extracted(&mut entries, extracted, out);
        }
        entries.extend_from_slice(&self.shown[done..]);
        let kinds: &[Leaf] = if self.is_of_arrays { &[Leaf::Array] } else { &[Leaf::String, Leaf::Bare, Leaf::Null] };
        for &kind in kinds {
            let leaves = tree.paths[self.path].leaves.iter().filter(|(_, value)| Leaf::of(value) == kind);
            let (rows, mut texts): (Vec<u32>, Vec<&[u8]>) = leaves.copied().unzip();
            if rows.is_empty() {
                continue;
            }
            let mut has_code = vec![false; tree.rows_of_codes.len()];
            rows.iter().for_each(|&row| has_code[usize::from(page.codes[row as usize])] = true);
            let codes: Vec<u16> = (0..has_code.len()).filter(|&code| has_code[code]).map(|code| code as u16).collect();
            let rows_of_codes: usize = codes.iter().map(|&code| tree.rows_of_codes[usize::from(code)].len()).sum();
            let (value_type, text) = kind.shape();
            let tag = value_type as u8 + u8::from(rows.len() < rows_of_codes) * HAS_PRESENCE;
            put_start(&mut entries, tag, &text, &codes, has_code.len());
            if rows.len() < rows_of_codes {
                out.put_codes(&presence(&rows, page.codes, &has_code, rows_of_codes))?;
                put_extracted(&mut entries, extracted, out);
            }
            if kind == Leaf::String {
                texts.iter_mut().for_each(|text| *text = &text[1..text.len() - 1]);
            }
            if kind != Leaf::Null {
                values::put(&texts, None, out)?;
                put_extracted(&mut entries, extracted, out);
            }
        }
        Ok(entries)
    }
}

/// Returns a bit for each of the `count` rows whose code is set in `has_code`. The bits of the ascending `rows` are set.
fn presence(rows: &[u32], codes: &[u16], has_code: &[bool], count: usize) -> Vec<u8> {
    let mut bits = vec![0; count.div_ceil(8)];
    let (mut done, mut bit) = (0, 0);
    for &row in rows {
        bit += codes[done..row as usize].iter().filter(|&&code| has_code[usize::from(code)]).count();
        bits[bit / 8] |= 1 << (bit % 8);
        done = row as usize;
    }
    bits
}

/// What extracting some values would cost.
struct Estimate {
    /// The stored bytes.
    bytes: usize,
    repeats: bool,
}

/// Returns `None` if the `values` are too many to extract, or identifiers.
fn estimate<'v>(values: impl ExactSizeIterator<Item = &'v [u8]>) -> Option<Estimate> {
    let count = values.len();
    let mut distinct: HashSet<&[u8], BuildSliceHasher> = HashSet::default();
    let (mut bytes, mut changes, mut previous) = (0, 0, None);
    for value in values.filter(|&value| previous.replace(value) != Some(value)) {
        changes += 1;
        bytes += if distinct.insert(value) { value.len() } else { 0 };
        if bytes > DISTINCT_BYTES_MAX && distinct.len() * REPEATS_MIN > count {
            return None;
        }
    }
    let hardly_repeat = count >= IDENTIFIERS_MIN && distinct.len() * 4 > count * 3;
    // Long numbers are mostly measurements, which queries unwrap.
    if hardly_repeat && bytes >= count * IDENTIFIER_BYTES_MIN && distinct.iter().any(|value| value.contains(&b'"')) {
        return None;
    }
    let bytes = distinct.len().checked_ilog2().map_or(0, |bits| ENTRY_BYTES + bytes / 3 + changes * bits as usize / 8);
    Some(Estimate { bytes, repeats: distinct.len() * REPEATS_MIN <= count })
}

/// Appends an entry up to its columns. The page has the codes below `end`.
fn put_start(out: &mut Vec<u8>, tag: u8, text: &[u8], codes: &[u16], end: usize) {
    out.push(tag);
    varint::put_bytes(out, text);
    let bitmap_len = (end - 1).div_ceil(8);
    if bitmap_len < codes.len() {
        out.push(0);
        let start = out.len();
        out.resize(start + bitmap_len, 0);
        codes.iter().map(|&code| usize::from(code) - 1).for_each(|bit| out[start + bit / 8] |= 1 << (bit % 8));
        return;
    }
    varint::put_u64(out, codes.len() as u64);
    let mut previous = 0;
    for &code in codes {
        varint::put_u64(out, (code - std::mem::replace(&mut previous, code) - 1).into());
    }
}

/// Ends the current column of `out` as an extracted column.
fn put_extracted(entries: &mut Vec<u8>, extracted: &mut Vec<u8>, out: &mut Output<'_>) {
    let (head, data) = out.take_column();
    let (chunk, offset) = if data.is_empty() { (None, 0) } else { (Some(Column::EXTRACTED), extracted.len() as u32) };
    extracted.extend_from_slice(&data);
    put_column(entries, &ColumnLocation { chunk, offset, head: head.into(), in_pool: 0 });
}

pub(super) fn put_column(out: &mut Vec<u8>, ColumnLocation { chunk, offset, head, in_pool }: &ColumnLocation) {
    let chunk = match chunk {
        None => 0,
        Some(Column::Payload(number)) => PAYLOADS + u64::from(*number),
        Some(_) => EXTRACTED,
    };
    [chunk, u64::from(*offset), *in_pool as u64].into_iter().for_each(|number| varint::put_u64(out, number));
    varint::put_bytes(out, head);
}
