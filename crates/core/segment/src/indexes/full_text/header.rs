//! The block of a section's index that locates the parts of its full-text index.

use std::ops::Range;

use bytes::Bytes;
use skald_model::varint::{self, Reader};

use super::grams::STRIPES;
use crate::{
    encoding::{codec, format},
    error::{Fault, SegmentError},
};

/// Limits of the masked lines of a section, and of the raw bytes of a part. They bound the memory of a lookup.
pub(super) const MASKED_LINES_MAX: u32 = 1 << 23;
const PART_BYTES_MAX: u64 = 64 << 20;

/// A lookup is made only for pages of this many times the bytes of the vocabulary. Fewer are cheaper to search.
const GAIN_FACTOR_MIN: u64 = 4;

/// The flags of a page. The index has its rows.
pub(super) const IS_COVERED: u8 = 1;
/// Its filter has trigrams.
pub(super) const HAS_TRIGRAMS: u8 = 2;
/// Escapes in its lines [may hide letters](skald_model::escapes::may_hide_plain).
pub(super) const HAS_ESCAPES: u8 = 4;
/// Its lines have [the long s or the Kelvin sign](skald_model::case::FOLDED_TO_ASCII).
pub(super) const HAS_FOLDED: u8 = 8;

/// Bytes that are fetched and checked together.
#[derive(Clone, Debug, Default)]
pub(super) struct StoredPart {
    /// Its place in the object.
    pub(super) range: Range<u64>,
    pub(super) codec: u8,
    pub(super) raw_len: u64,
    pub(super) crc: u32,
}

impl StoredPart {
    pub(super) fn stored_len(&self) -> u64 {
        self.range.end - self.range.start
    }

    fn put(&self, out: &mut Vec<u8>) {
        out.push(self.codec);
        varint::put_u64(out, self.stored_len());
        varint::put_u64(out, self.raw_len);
    }

    /// Reads a part that begins at 0, and has no checksum yet.
    fn take(reader: &mut Reader<'_>) -> Option<Self> {
        let codec = reader.u8()?;
        let mut length = || reader.u64().filter(|len| (1..=PART_BYTES_MAX).contains(len));
        Some(Self { codec, range: 0..length()?, raw_len: length()?, crc: 0 })
    }
}

/// A page that the index covers.
#[derive(Clone, Debug)]
pub(super) struct IndexedPage {
    pub(super) rows: usize,
    pub(super) flags: u8,
    /// The masked lines that it introduces. Its rows may also have earlier ones.
    pub(super) new: Range<u32>,
    /// Its bytes in each stripe.
    pub(super) filter: Range<usize>,
    pub(super) codes: StoredPart,
}

/// The header of a section's full-text index.
#[derive(Clone, Debug, Default)]
pub struct FullTextIndex {
    /// The name of the section, for errors.
    pub(super) section: String,
    pub(super) text: StoredPart,
    pub(super) table: StoredPart,
    /// Empty if no page has a filter.
    pub(super) stripes: Vec<StoredPart>,
    pub(super) blocks: Vec<StoredPart>,
    pub(super) pages: Vec<Option<IndexedPage>>,
}

impl FullTextIndex {
    /// Decodes the `block` of a `section` whose pages have these numbers of `rows`, and whose parts fill `area` of its
    /// object. Returns `None` if it is malformed or disagrees with these.
    pub fn decode(block: &[u8], section: String, rows: &[u32], area: Range<u64>) -> Option<Self> {
        let reader = &mut Reader::new(block);
        let (text, table) = (StoredPart::take(reader)?, StoredPart::take(reader)?);
        let blocks = (0..reader.count()?).map(|_| StoredPart::take(reader)).collect::<Option<_>>()?;
        let (mut masked_lines, mut stripe_len) = (0, 0);
        let mut pages = Vec::with_capacity(rows.len());
        for &rows in rows {
            let flags =
                reader.u8().filter(|flags| flags & !(IS_COVERED | HAS_TRIGRAMS | HAS_ESCAPES | HAS_FOLDED) == 0)?;
            if flags & IS_COVERED == 0 {
                pages.push(None);
                continue;
            }
            let new_count = reader.u32().filter(|&count| count <= rows.min(MASKED_LINES_MAX - masked_lines))?;
            let new = masked_lines..masked_lines + new_count;
            let filter =
                stripe_len..stripe_len + reader.u32().filter(|&len| u64::from(len) <= PART_BYTES_MAX)? as usize;
            (masked_lines, stripe_len) = (new.end, filter.end);
            pages.push(Some(IndexedPage { rows: rows as usize, flags, new, filter, codes: StoredPart::take(reader)? }));
        }
        let stripe = StoredPart { range: 0..stripe_len as u64, codec: codec::NONE, raw_len: stripe_len as u64, crc: 0 };
        let stripes = vec![stripe; if stripe_len > 0 { STRIPES } else { 0 }];
        let mut index = Self { section, text, table, stripes, blocks, pages };
        let end = index.place(area.start)?;
        for part in index.parts_mut() {
            part.crc = format::take_fixed_u32(reader)?;
        }
        (end == area.end && reader.remaining() == 0).then_some(index)
    }

    /// Appends the block to `out`.
    pub fn encode(&self, out: &mut Vec<u8>) {
        self.text.put(out);
        self.table.put(out);
        varint::put_u64(out, self.blocks.len() as u64);
        self.blocks.iter().for_each(|block| block.put(out));
        for page in &self.pages {
            out.push(page.as_ref().map_or(0, |page| page.flags));
            let Some(page) = page else { continue };
            varint::put_u64(out, page.new.len() as u64);
            varint::put_u64(out, page.filter.len() as u64);
            page.codes.put(out);
        }
        self.parts().for_each(|part| out.extend_from_slice(&part.crc.to_le_bytes()));
    }

    /// Returns the place of each part in the object, in their stored order.
    pub fn ranges(&self) -> impl Iterator<Item = Range<u64>> {
        self.parts().map(|part| part.range.clone())
    }

    /// Returns whether any lookup can pay off for pages with this many stored bytes.
    pub fn is_worth_reading(&self, page_bytes: u64) -> bool {
        self.vocabulary_bytes() * GAIN_FACTOR_MIN <= page_bytes
    }

    /// Returns the stored size of a page's codes, or `None` if the index does not cover it.
    pub(crate) fn codes_bytes(&self, page: u32) -> Option<u64> {
        Some(self.page(page)?.codes.stored_len())
    }

    pub(crate) fn vocabulary_bytes(&self) -> u64 {
        self.text.stored_len() + self.table.stored_len()
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        size_of::<Self>()
            + size_of_val(&self.stripes[..])
            + size_of_val(&self.blocks[..])
            + size_of_val(&self.pages[..])
    }

    pub(super) fn page(&self, number: u32) -> Option<&IndexedPage> {
        self.pages.get(number as usize)?.as_ref()
    }

    pub(super) fn masked_lines(&self) -> u32 {
        self.pages.iter().flatten().next_back().map_or(0, |page| page.new.end)
    }

    pub(super) fn block_lens(&self) -> Vec<usize> {
        self.blocks.iter().map(|block| block.raw_len as usize).collect()
    }

    /// Returns the verified and decompressed content of `part`, given its `stored` bytes.
    pub(super) fn content(&self, part: &StoredPart, stored: Option<&Bytes>) -> Result<Bytes, SegmentError> {
        let content = match stored {
            Some(stored) if crc32fast::hash(stored) == part.crc => codec::decompress(part.codec, stored, part.raw_len),
            _ => Err(Fault::Checksum),
        };
        content.map_err(|fault| self.fail(fault, part))
    }

    pub(super) fn fail(&self, fault: Fault, part: &StoredPart) -> SegmentError {
        fault.within(&self.section, "full-text index", part.range.start)
    }

    /// Moves the parts to their places from `start` on, and returns their end.
    fn place(&mut self, start: u64) -> Option<u64> {
        self.parts_mut().try_fold(start, |start, part| {
            part.range = start..start.checked_add(part.stored_len())?;
            Some(part.range.end)
        })
    }

    fn parts(&self) -> impl Iterator<Item = &StoredPart> {
        let codes = self.pages.iter().flatten().map(|page| &page.codes);
        [&self.text, &self.table].into_iter().chain(&self.stripes).chain(&self.blocks).chain(codes)
    }

    fn parts_mut(&mut self) -> impl Iterator<Item = &mut StoredPart> {
        let codes = self.pages.iter_mut().flatten().map(|page| &mut page.codes);
        [&mut self.text, &mut self.table].into_iter().chain(&mut self.stripes).chain(&mut self.blocks).chain(codes)
    }
}
