//! The filter blocks of a section's index: the size of each page's tables, and the location of their stripes.
//!
//! A table is split into as many equal parts as the section has stripes. Each stripe holds one part of every page's
//! table, in page order. A key is at the same relative position in every table, so looking it up in all pages reads one
//! or two stripes.

use std::ops::Range;

use skald_model::varint::{self, Reader};

use super::{
    grams::{ID_KEY_BITS, Short, WORD_KEY_BITS},
    ribbon::{PLANES_MAX, TableSize, VALUE_PLANES},
    values::VALUE_KEY_BITS,
};
use crate::{
    encoding::{chunk_encoding, codec, format},
    error::Fault,
    object::page::{Chunk, Column},
};

/// Maximum number of stripes. More would cost more in checksums than they save in reads.
pub(super) const STRIPES_MAX: usize = 1024;
/// Maximum groups per table. A larger table would hold 50 million keys, more than any page has.
const GROUPS_MAX: u32 = 1 << 20;
/// The last byte of a block whose tables cover metadata.
const COVERS_METADATA: u8 = 1;

/// The tables of one page.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct PageTables {
    pub(super) words: TableSize,
    pub(super) ids: TableSize,
    /// Fraction of identifier keys in the table, out of 256. A page with too many keys keeps the keys with the smallest
    /// low byte. Greater numbers announce further keys, which release 1.0.0 need not know: see [`PageTables::extended`].
    pub(super) ids_kept: u16,
    pub(super) values: TableSize,
}

/// The value of [`PageTables::ids_kept`] for a table with all keys of release 1.0.0.
pub(super) const ALL_KEPT: u16 = 256;
/// Bits for the number of keys of one kind of short gram.
const SHORT_KEYS_BITS: u16 = 3;
/// The bit that says that the text has neither the long s nor the Kelvin sign. Release 1.1.0 reads only the lowest six.
const LACKS_FOLDED: u16 = 1 << 12;

impl PageTables {
    /// Returns the `ids_kept` of tables that have all identifier keys, this many keys for each kind of [`Short`], and the
    /// keys of their text with its escapes resolved. See also [`PageTables::may_have_folded`].
    pub(super) fn extended(counts: [u8; Short::ALL.len()], has_folded: bool) -> u16 {
        let counts = counts.iter().rev().fold(0, |all, &count| all << SHORT_KEYS_BITS | u16::from(count));
        ALL_KEPT + 1 + (counts | if has_folded { 0 } else { LACKS_FOLDED })
    }

    /// Returns false if the text is known to lack [the characters](skald_model::case::FOLDED_TO_ASCII) that match `s` and `k`.
    pub(super) fn may_have_folded(&self) -> bool {
        self.ids_kept.saturating_sub(ALL_KEPT + 1) & LACKS_FOLDED == 0
    }

    /// Returns whether the tables also have the keys of their text with its escapes resolved.
    pub(super) fn resolves_escapes(&self) -> bool {
        self.ids_kept > ALL_KEPT
    }

    /// Returns the number of keys that the identifiers table has for each gram of a kind.
    pub(super) fn short_keys(&self, kind: Short) -> u8 {
        let counts = self.ids_kept.saturating_sub(ALL_KEPT + 1);
        let count = counts >> (kind as u16 * SHORT_KEYS_BITS) & ((1 << SHORT_KEYS_BITS) - 1);
        kind.keys_max().min(count as u8)
    }

    /// Returns whether `key` is among the identifier keys that the table keeps.
    pub(super) fn keeps(&self, key: u32) -> bool {
        key & 0xff < u32::from(self.ids_kept)
    }
}

/// One of a page's tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Table {
    Words,
    Ids,
    Values,
}

impl Table {
    /// Returns the name of a stripe for error messages.
    pub(super) fn stripe_name(self, number: usize) -> String {
        let name = match self {
            Self::Words => "words",
            Self::Ids => "identifiers",
            Self::Values => "values",
        };
        format!("{name} filter stripe {number}")
    }

    pub(super) fn key_bits(self) -> u32 {
        match self {
            Self::Words => WORD_KEY_BITS,
            Self::Ids => ID_KEY_BITS,
            Self::Values => VALUE_KEY_BITS,
        }
    }

    pub(super) fn of(self, page: &PageTables) -> TableSize {
        match self {
            Self::Words => page.words,
            Self::Ids => page.ids,
            Self::Values => page.values,
        }
    }
}

/// The stripes of one table.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Stripes {
    /// Offset of each stripe in the filters, followed by the end of the last one.
    pub(super) bounds: Vec<u64>,
    /// CRC-32 of each stripe.
    pub(super) crcs: Vec<u32>,
}

impl Stripes {
    fn heap_bytes(&self) -> usize {
        size_of_val(&self.bounds[..]) + size_of_val(&self.crcs[..])
    }

    pub(super) fn count(&self) -> u64 {
        self.crcs.len() as u64
    }

    /// Returns the stripe that contains `group` of a table of `size`.
    pub(super) fn containing(&self, size: TableSize, group: u32) -> u64 {
        ((u64::from(group) + 1) * self.count() - 1) / u64::from(size.groups)
    }

    fn encode(&self, out: &mut Vec<u8>) {
        varint::put_u64(out, self.count());
        self.bounds.windows(2).for_each(|w| varint::put_u64(out, w[1] - w[0]));
        self.crcs.iter().for_each(|crc| out.extend_from_slice(&crc.to_le_bytes()));
    }

    fn decode(reader: &mut Reader<'_>, start: u64, bytes: u64) -> Option<Self> {
        let count = reader.count().filter(|&count| count <= STRIPES_MAX)?;
        let mut bounds = vec![start];
        let mut at = start;
        for _ in 0..count {
            at = at.checked_add(reader.u64()?)?;
            bounds.push(at);
        }
        let crcs = (0..count).map(|_| format::take_fixed_u32(reader)).collect::<Option<_>>()?;
        (at - start == bytes).then_some(Self { bounds, crcs })
    }
}

/// The part of every table that one stripe holds, as fixed-point fractions. A lookup computes it for each page of each
/// stripe that it reads, where divisions would take most of its time.
#[derive(Clone, Copy, Debug)]
pub(super) struct StripeShare {
    start: u64,
    end: u64,
}

impl StripeShare {
    /// With this precision, the error of rounding up is less than one part in `count`, so the results are exact.
    const FRACTION_BITS: u32 = GROUPS_MAX.ilog2() + 2 * STRIPES_MAX.ilog2();

    /// The share of stripe `number` of `count`.
    pub(super) fn new(number: u64, count: u64) -> Self {
        let width = (1u64 << Self::FRACTION_BITS).div_ceil(count);
        Self { start: number * width, end: (number + 1) * width }
    }

    /// Returns the groups of a table of `size` that are in the stripe.
    pub(super) fn groups(self, size: TableSize) -> Range<u64> {
        let group_at = |fraction| (u64::from(size.groups) * fraction) >> Self::FRACTION_BITS;
        group_at(self.start)..group_at(self.end)
    }
}

/// Text filters of one section.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct FilterHeader {
    /// Offset of the text filters in the section's data. They follow the pages.
    pub(crate) offset: u64,
    /// True if the words and identifiers tables also have the keys of all metadata values.
    pub(crate) covers_metadata: bool,
    /// The tables of each page.
    pub(super) pages: Vec<PageTables>,
    pub(super) words: Stripes,
    pub(super) ids: Stripes,
    /// These stripes end at `offset`. They are listed as a chunk of the last page, so that readers without support for
    /// them find no gap in the data.
    pub(super) values: Stripes,
    /// For each page, the metadata keys that its values table covers, ascending. Empty if there are no such tables.
    pub(super) covered: Vec<Vec<u32>>,
}

impl FilterHeader {
    /// Returns the size of the values tables.
    pub(crate) fn value_bytes(&self) -> u64 {
        self.values.bounds.last().copied().unwrap_or(0)
    }

    /// Returns the stripes of the values tables as a chunk, or `None` if there are none.
    pub(crate) fn value_chunk(&self) -> Option<Chunk> {
        let mut crc = crc32fast::Hasher::new();
        for (bounds, &stripe) in self.values.bounds.windows(2).zip(&self.values.crcs) {
            crc.combine(&crc32fast::Hasher::new_with_initial_len(stripe, bounds[1] - bounds[0]));
        }
        let offset = self.origin(Table::Values);
        let len = self.value_bytes();
        let crc = crc.finalize();
        (len > 0).then_some(Chunk {
            column: Column::VALUE_FILTER,
            encoding: chunk_encoding::RAW,
            codec: codec::NONE,
            offset,
            stored_len: len,
            raw_len: len,
            crc,
            range: None,
        })
    }

    /// Returns the offset in the section's data that the stripe bounds of `table` are relative to.
    pub(super) fn origin(&self, table: Table) -> u64 {
        if table == Table::Values { self.offset - self.value_bytes() } else { self.offset }
    }

    /// Returns the place of all tables in the object, if the section's data begins at `data_offset`.
    pub(super) fn area(&self, data_offset: u64) -> Range<u64> {
        data_offset + self.origin(Table::Values)..data_offset + self.offset + self.bytes()
    }

    /// Returns the total size of the words and identifiers tables.
    pub(crate) fn bytes(&self) -> u64 {
        let last = self.ids.bounds.last().or(self.words.bounds.last());
        last.copied().unwrap_or(0)
    }

    /// Returns the sizes of the words tables and of the identifiers tables.
    pub(crate) fn bytes_by_table(&self) -> (u64, u64) {
        let words = self.words.bounds.last().copied().unwrap_or(0);
        (words, self.bytes() - words)
    }

    /// See [`SectionIndex::filters_resolve_escapes`](crate::SectionIndex::filters_resolve_escapes).
    pub(crate) fn resolves_escapes(&self, page: u32) -> bool {
        self.pages.get(page as usize).is_some_and(PageTables::resolves_escapes)
    }

    /// Returns the number of pages that the filters cover.
    pub(crate) fn page_count(&self) -> usize {
        self.pages.len()
    }

    /// Returns the approximate heap size.
    pub(crate) fn heap_bytes(&self) -> usize {
        let covered: usize = self.covered.iter().map(|keys| size_of_val(keys) + size_of_val(&keys[..])).sum();
        size_of_val(&self.pages[..])
            + self.words.heap_bytes()
            + self.ids.heap_bytes()
            + self.values.heap_bytes()
            + covered
    }

    /// Returns the name, the byte range in the section's data and the checksum of every stripe.
    pub(crate) fn stripes(&self) -> impl Iterator<Item = (String, Range<u64>, u32)> {
        [Table::Values, Table::Words, Table::Ids].into_iter().flat_map(move |table| {
            let stripes = self.table(table);
            let origin = self.origin(table);
            let numbered = stripes.bounds.windows(2).zip(&stripes.crcs).enumerate();
            numbered.map(move |(n, (w, &crc))| (table.stripe_name(n), origin + w[0]..origin + w[1], crc))
        })
    }

    pub(super) fn table(&self, table: Table) -> &Stripes {
        match table {
            Table::Words => &self.words,
            Table::Ids => &self.ids,
            Table::Values => &self.values,
        }
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        varint::put_u64(out, self.offset);
        varint::put_u64(out, self.pages.len() as u64);
        for page in &self.pages {
            put_size(out, page.words);
            put_size(out, page.ids);
            varint::put_u64(out, page.ids_kept.into());
        }
        self.words.encode(out);
        self.ids.encode(out);
        if self.covers_metadata {
            out.push(COVERS_METADATA);
        }
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, Fault> {
        decode(&mut Reader::new(bytes)).ok_or(Fault::Malformed("text filters"))
    }

    /// Encodes the index block of the values tables.
    pub(crate) fn encode_values(&self, out: &mut Vec<u8>) {
        for (page, covered) in self.pages.iter().zip(&self.covered) {
            put_size(out, page.values);
            varint::put_u64(out, covered.len() as u64);
            covered.iter().for_each(|&key| varint::put_u64(out, key.into()));
        }
        self.values.encode(out);
    }

    /// Decodes the index block of the values tables. If it is malformed, returns `None` and changes nothing.
    pub(crate) fn decode_values(&mut self, bytes: &[u8]) -> Option<()> {
        let mut reader = Reader::new(bytes);
        let mut pages = self.pages.clone();
        let mut covered = Vec::new();
        for page in &mut pages {
            page.values = take_size(&mut reader, VALUE_PLANES)?;
            covered.push((0..reader.count()?).map(|_| reader.u32()).collect::<Option<_>>()?);
        }
        let total = pages.iter().map(|page| page.values.bytes()).sum();
        let values = Stripes::decode(&mut reader, 0, total)?;
        if reader.remaining() > 0 || total > self.offset {
            return None;
        }
        self.pages = pages;
        self.covered = covered;
        self.values = values;
        Some(())
    }
}

pub(super) fn put_size(out: &mut Vec<u8>, size: TableSize) {
    out.push(size.bits);
    if size.bits > 0 {
        varint::put_u64(out, size.groups.into());
    }
}

pub(super) fn take_size(reader: &mut Reader<'_>, planes_max: u8) -> Option<TableSize> {
    let bits = reader.u8().filter(|&bits| bits <= planes_max)?;
    if bits == 0 {
        return Some(TableSize::default());
    }
    // A pattern spans two groups.
    let groups = reader.u32().filter(|&groups| groups != 1 && groups <= GROUPS_MAX)?;
    Some(TableSize { bits, groups })
}

fn decode(reader: &mut Reader<'_>) -> Option<FilterHeader> {
    let offset = reader.u64()?;
    let mut pages = Vec::new();
    for _ in 0..reader.count()? {
        let words = take_size(reader, PLANES_MAX)?;
        let ids = take_size(reader, PLANES_MAX)?;
        let ids_kept = u16::try_from(reader.u64()?).ok()?;
        pages.push(PageTables { words, ids, ids_kept, values: TableSize::default() });
    }
    let word_bytes = pages.iter().map(|page| page.words.bytes()).sum();
    let id_bytes = pages.iter().map(|page| page.ids.bytes()).sum();
    let words = Stripes::decode(reader, 0, word_bytes)?;
    let ids = Stripes::decode(reader, word_bytes, id_bytes)?;
    let covers_metadata = match reader.take(reader.remaining())? {
        [] => false,
        [COVERS_METADATA] => true,
        _ => return None,
    };
    Some(FilterHeader { offset, covers_metadata, pages, words, ids, ..FilterHeader::default() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_of_stripes_are_those_of_exact_division() {
        for count in [1, 2, 3, 7, 512, 1000, 1023, STRIPES_MAX as u64] {
            for groups in [0, 2, 3, 1023, 1025, 999_983, GROUPS_MAX - 1, GROUPS_MAX] {
                let group_at = |number| u64::from(groups) * number / count;
                for number in 0..count {
                    let found = StripeShare::new(number, count).groups(TableSize { bits: 1, groups });
                    assert_eq!(found, group_at(number)..group_at(number + 1), "{groups} groups, {number} of {count}");
                }
            }
        }
    }
}
