//! What a section's index says of its text filters: the shape of each page's tables, and where the
//! stripes lie that hold them.
//!
//! A table is cut into as many equal parts as the section has stripes, and each stripe holds one such
//! part of every page's table, page after page. As one key lies at the same fraction of every table,
//! asking all pages for it takes one or two stripes.

use std::ops::Range;

use skald_model::varint::{self, Reader};

use super::{
    grams::{ID_KEY_BITS, WORD_KEY_BITS},
    ribbon::{PLANES_MAX, Shape, VALUE_PLANES},
    values::VALUE_KEY_BITS,
};
use crate::{
    codec, column,
    error::Fault,
    format,
    page::{Chunk, Column},
};

/// More stripes than this would cost more in checksums than they save in reading.
pub(super) const STRIPES_MAX: usize = 1024;
/// A table beyond this is no page's: it would hold 50 million keys.
const GROUPS_MAX: u32 = 1 << 20;

/// The tables of one page.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct PageTables {
    pub(super) words: Shape,
    pub(super) ids: Shape,
    /// How many of 256 identifier keys are in the table: a page that has too many keeps those with the
    /// smallest lower bytes.
    pub(super) ids_kept: u16,
    pub(super) values: Shape,
}

impl PageTables {
    /// Whether the identifiers table has `key` if the page does.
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
    /// The name of a stripe in messages.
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

    pub(super) fn of(self, page: &PageTables) -> Shape {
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
    /// Where each stripe begins in the filters, and where the last one ends.
    pub(super) bounds: Vec<u64>,
    /// CRC-32 of each.
    pub(super) crcs: Vec<u32>,
}

impl Stripes {
    pub(super) fn count(&self) -> u64 {
        self.crcs.len() as u64
    }

    /// The groups of a table of `shape` that stripe `number` holds.
    pub(super) fn groups(&self, shape: Shape, number: u64) -> Range<u64> {
        cut(shape, number, self.count())..cut(shape, number + 1, self.count())
    }

    /// The stripe that holds `group` of a table of `shape`.
    pub(super) fn containing(&self, shape: Shape, group: u32) -> u64 {
        ((u64::from(group) + 1) * self.count() - 1) / u64::from(shape.groups)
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

/// The first group of a table of `shape` that lies in stripe `number` of `count`.
pub(super) fn cut(shape: Shape, number: u64, count: u64) -> u64 {
    u64::from(shape.groups) * number / count
}

/// Text filters of one section.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct FilterDirectory {
    /// Where the filters begin, in bytes from the start of the section's data: behind its pages.
    pub(crate) offset: u64,
    /// The tables of each page.
    pub(super) pages: Vec<PageTables>,
    pub(super) words: Stripes,
    pub(super) ids: Stripes,
    /// These end at `offset`, as a chunk of the last page: readers that do not know them find the data filled.
    pub(super) values: Stripes,
    /// For each page the metadata keys that its values table covers, ascending; empty without such tables.
    pub(super) covered: Vec<Vec<u32>>,
}

impl FilterDirectory {
    /// Bytes of the values tables.
    pub(crate) fn value_bytes(&self) -> u64 {
        self.values.bounds.last().copied().unwrap_or(0)
    }

    /// The stripes of the values tables as a chunk; `None` where there are none.
    pub(crate) fn value_chunk(&self) -> Option<Chunk> {
        let mut crc = crc32fast::Hasher::new();
        for (bounds, &stripe) in self.values.bounds.windows(2).zip(&self.values.crcs) {
            crc.combine(&crc32fast::Hasher::new_with_initial_len(stripe, bounds[1] - bounds[0]));
        }
        let (offset, len) = (self.origin(Table::Values), self.value_bytes());
        let (column, encoding, codec, crc) = (Column::VALUE_FILTER, column::RAW, codec::NONE, crc.finalize());
        (len > 0).then_some(Chunk { column, encoding, codec, offset, stored_len: len, raw_len: len, crc, range: None })
    }

    /// The position in the section's data from which the stripes of `table` count.
    pub(super) fn origin(&self, table: Table) -> u64 {
        if table == Table::Values { self.offset - self.value_bytes() } else { self.offset }
    }

    /// Bytes of the filters of lines.
    pub(crate) fn bytes(&self) -> u64 {
        let last = self.ids.bounds.last().or(self.words.bounds.last());
        last.copied().unwrap_or(0)
    }

    /// Bytes of the words and of the identifier tables.
    pub(crate) fn bytes_by_table(&self) -> (u64, u64) {
        let words = self.words.bounds.last().copied().unwrap_or(0);
        (words, self.bytes() - words)
    }

    /// Number of pages the filters are of.
    pub(crate) fn page_count(&self) -> usize {
        self.pages.len()
    }

    /// About how much memory this takes.
    pub(crate) fn heap_bytes(&self) -> usize {
        let stripes = |s: &Stripes| s.bounds.len() * size_of::<u64>() + s.crcs.len() * size_of::<u32>();
        let covered: usize = self.covered.iter().map(|keys| size_of_val(keys) + size_of_val(&keys[..])).sum();
        size_of_val(&self.pages[..]) + stripes(&self.words) + stripes(&self.ids) + stripes(&self.values) + covered
    }

    /// Every stripe: its name, its bytes within the section's data, and its checksum.
    pub(crate) fn stripes(&self) -> impl Iterator<Item = (String, Range<u64>, u32)> {
        [Table::Values, Table::Words, Table::Ids].into_iter().flat_map(move |table| {
            let (stripes, origin) = (self.table(table), self.origin(table));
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
            put_shape(out, page.words);
            put_shape(out, page.ids);
            varint::put_u64(out, page.ids_kept.into());
        }
        self.words.encode(out);
        self.ids.encode(out);
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, Fault> {
        decode(&mut Reader::new(bytes)).ok_or(Fault::Malformed("text filters"))
    }

    /// The block of the values tables.
    pub(crate) fn encode_values(&self, out: &mut Vec<u8>) {
        for (page, covered) in self.pages.iter().zip(&self.covered) {
            put_shape(out, page.values);
            varint::put_u64(out, covered.len() as u64);
            covered.iter().for_each(|&key| varint::put_u64(out, key.into()));
        }
        self.values.encode(out);
    }

    /// Adds the block of the values tables; `None`, and no change, where it is malformed.
    pub(crate) fn decode_values(&mut self, bytes: &[u8]) -> Option<()> {
        let mut reader = Reader::new(bytes);
        let (mut pages, mut covered) = (self.pages.clone(), Vec::new());
        for page in &mut pages {
            page.values = take_shape(&mut reader, VALUE_PLANES)?;
            covered.push((0..reader.count()?).map(|_| reader.u32()).collect::<Option<_>>()?);
        }
        let total = pages.iter().map(|page| page.values.bytes()).sum();
        let values = Stripes::decode(&mut reader, 0, total)?;
        if reader.remaining() > 0 || total > self.offset {
            return None;
        }
        (self.pages, self.covered, self.values) = (pages, covered, values);
        Some(())
    }
}

fn put_shape(out: &mut Vec<u8>, shape: Shape) {
    out.push(shape.bits);
    if shape.bits > 0 {
        varint::put_u64(out, shape.groups.into());
    }
}

fn take_shape(reader: &mut Reader<'_>, planes_max: u8) -> Option<Shape> {
    let bits = reader.u8().filter(|&bits| bits <= planes_max)?;
    if bits == 0 {
        return Some(Shape::default());
    }
    // A pattern spans two groups.
    let groups = reader.u32().filter(|&groups| groups != 1 && groups <= GROUPS_MAX)?;
    Some(Shape { bits, groups })
}

fn decode(reader: &mut Reader<'_>) -> Option<FilterDirectory> {
    let offset = reader.u64()?;
    let mut pages = Vec::new();
    for _ in 0..reader.count()? {
        let (words, ids) = (take_shape(reader, PLANES_MAX)?, take_shape(reader, PLANES_MAX)?);
        let ids_kept = u16::try_from(reader.u64()?).ok()?;
        pages.push(PageTables { words, ids, ids_kept, values: Shape::default() });
    }
    let total = |table: Table| pages.iter().map(|page| table.of(page).bytes()).sum();
    let words = Stripes::decode(reader, 0, total(Table::Words))?;
    let ids = Stripes::decode(reader, total(Table::Words), total(Table::Ids))?;
    (reader.remaining() == 0).then_some(FilterDirectory { offset, pages, words, ids, ..FilterDirectory::default() })
}
