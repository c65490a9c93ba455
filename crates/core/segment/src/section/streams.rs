//! The index from label to streams, which is read in parts. `docs/format/segment-2-streams.md` specifies it.
//!
//! Its *root* has the dictionary and an outline of each block of streams. A label with few values is in the dictionary,
//! and the outlines tell which blocks have a value. The values of other labels are local to their blocks, and the
//! *lookup* leads from their hashes to these.

mod lookup;
mod root;
mod search;
#[cfg(test)]
mod tests;
mod write;

use std::ops::Range;

use bytes::Bytes;
use skald_model::varint::Reader;

use crate::{
    encoding::{blocks::Header, format::LABEL_BYTES_MAX},
    error::{Fault, SegmentError},
    indexes::streams::{StreamBlock, Streams, TOO_MANY_LABEL_BYTES, codes::Codes},
};
use root::Root;
pub(crate) use write::encode;

/// Tag of the root.
pub(crate) const STREAM_ROOT: u64 = 16;
const CODES: u64 = 17;
/// Follows the codes of its block.
const TEXTS: u64 = 18;
const LOOKUP: u64 = 19;

/// Memory of a decoded stream, apart from its codes.
const RECORD_BYTES: u64 = size_of::<crate::indexes::streams::codes::Record>() as u64;
/// A code takes at least one byte, and four when it is decoded.
const CODE_GROWTH: u64 = 4;
/// Memory that locates a local text, at two for each stream.
const SPAN_BYTES: u64 = 16;

/// Returns whether blocks with this tag are loaded by need.
pub(crate) fn is_part(tag: u64) -> bool {
    matches!(tag, CODES | TEXTS | LOOKUP)
}

/// The root of an index of streams, and the places of its other parts.
///
/// To select streams, fetch the [`StreamIndex::lookups`] of the tests, then their [`StreamIndex::blocks`], and pass these
/// to [`StreamIndex::assemble`].
#[derive(Debug)]
pub struct StreamIndex {
    root: Root,
    /// The codes and texts of each block.
    blocks: Vec<(Header, Option<Header>)>,
    lookup: Vec<Header>,
    /// Offset of the index region in its object.
    offset: u64,
    /// The section for errors. Empty for a summary.
    section: String,
}

/// A block of streams or a part of the lookup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexPart {
    /// Its position among the parts of its kind.
    pub number: usize,
    /// Its bytes in the object.
    pub range: Range<u64>,
    /// Estimated memory for fetching and decoding it.
    pub decoded_bytes: u64,
    /// Estimated memory for [unpacking](StreamIndex::unpack) its local texts.
    pub text_bytes: u64,
}

impl StreamIndex {
    /// Decodes the content of the `root`. `headers` belong to the region that begins at `offset`.
    pub(crate) fn decode(root: &Bytes, headers: &[Header], offset: u64, section: String) -> Result<Self, Fault> {
        let malformed = Fault::Malformed("root of streams");
        let root = Root::decode(root).ok_or(malformed)?;
        let mut blocks = Vec::new();
        for (position, codes) in headers.iter().enumerate().filter(|(_, header)| header.tag == CODES) {
            let texts = headers.get(position + 1).filter(|next| next.tag == TEXTS);
            blocks.push((codes.clone(), texts.cloned()));
        }
        let lookup: Vec<Header> = headers.iter().filter(|header| header.tag == LOOKUP).cloned().collect();
        if blocks.len() != root.outlines.len() || lookup.len() != root.lookup_parts {
            return Err(malformed);
        }
        Ok(Self { root, blocks, lookup, offset, section })
    }

    /// True if some streams have local values of the label `name`, or of any label if that is `None`.
    pub fn has_local(&self, name: Option<&str>) -> bool {
        let dictionary = &self.root.dictionary;
        let mut slots = dictionary.schemas.iter().flatten();
        slots.any(|&slot| slot.is_local && name.is_none_or(|name| dictionary.name(slot) == name))
    }

    /// Decodes the `stored` bytes of a part of the lookup.
    ///
    /// # Errors
    /// If they are corrupt.
    pub fn decode_lookup(&self, number: usize, stored: &Bytes) -> Result<Bytes, SegmentError> {
        let header = &self.lookup[number];
        let content = header.block(stored, header.range.start).and_then(|block| block.content());
        content.map_err(|fault| self.fail(fault, header))
    }

    /// Decodes the `stored` bytes of a block. Its local texts are checked, but stay compressed.
    ///
    /// # Errors
    /// If they are corrupt.
    pub fn decode_block(&self, number: usize, stored: &Bytes) -> Result<StreamBlock, SegmentError> {
        self.block(number, stored).map(StreamBlock::packed).map_err(|fault| self.fail(fault, &self.blocks[number].0))
    }

    /// Decodes the `stored` bytes of a block and [unpacks](Self::unpack) it, with one decompression of its local texts.
    ///
    /// # Errors
    /// If they are corrupt, or its labels exceed the limit of readers.
    pub fn decode_unpacked_block(&self, number: usize, stored: &Bytes) -> Result<StreamBlock, SegmentError> {
        let mut block = self.block(number, stored).map_err(|fault| self.fail(fault, &self.blocks[number].0))?;
        self.unpack(number, &mut block)?;
        Ok(block)
    }

    /// Decompresses the local texts of the block `number`. Otherwise each table does so when it first needs them.
    ///
    /// # Errors
    /// If its labels exceed the limit of readers.
    pub fn unpack(&self, number: usize, block: &mut StreamBlock) -> Result<(), SegmentError> {
        block.unpack();
        let is_within_limit = block.label_bytes(&self.root.dictionary.schemas) <= LABEL_BYTES_MAX;
        if is_within_limit { Ok(()) } else { Err(self.fail(TOO_MANY_LABEL_BYTES, &self.blocks[number].0)) }
    }

    /// Returns the table that has only these `blocks`, each given with its number.
    pub fn assemble(&self, blocks: impl IntoIterator<Item = (usize, StreamBlock)>) -> Streams {
        let mut loaded = vec![None; self.blocks.len()];
        blocks.into_iter().for_each(|(number, block)| loaded[number] = Some(block));
        Streams::new(self.root.dictionary.clone(), self.root.streams, self.root.shift, loaded)
    }

    /// Decodes the blocks of a whole `region`.
    pub(crate) fn all_blocks(&self, region: &Bytes) -> Result<Vec<StreamBlock>, SegmentError> {
        let decode = |number| self.decode_block(number, &self.cut(region, &self.block_part(number)));
        (0..self.blocks.len()).map(decode).collect()
    }

    /// Decodes and checks all parts of a whole `region`.
    pub(crate) fn whole(&self, region: &Bytes) -> Result<Streams, SegmentError> {
        for number in 0..self.lookup.len() {
            self.decode_lookup(number, &self.cut(region, &self.lookup_part(number)))?;
        }
        let decode = |number| self.decode_unpacked_block(number, &self.cut(region, &self.block_part(number)));
        let blocks = (0..self.blocks.len()).map(decode).collect::<Result<Vec<_>, _>>()?;
        let streams = self.assemble(blocks.into_iter().enumerate());
        streams.check().map_err(|fault| fault.within(&self.section, "streams table", self.offset))?;
        Ok(streams)
    }

    /// Returns the bytes of `part` in a whole `region`.
    pub(crate) fn cut(&self, region: &Bytes, part: &IndexPart) -> Bytes {
        region.slice((part.range.start - self.offset) as usize..(part.range.end - self.offset) as usize)
    }

    /// Returns the rows of the block that has the stream `number`.
    pub(crate) fn rows_around(&self, number: usize) -> Option<Range<u64>> {
        let outline = self.root.outlines.get(number >> self.root.shift)?;
        if number >= self.root.streams {
            return None;
        }
        Some(outline.origin.rows..outline.origin.rows + outline.rows)
    }

    /// Returns the approximate heap size, apart from the dictionary.
    pub(crate) fn heap_bytes(&self) -> usize {
        size_of_val(&*self.blocks) + size_of_val(&*self.lookup) + self.root.outline_bytes()
    }

    fn block(&self, number: usize, stored: &Bytes) -> Result<StreamBlock, Fault> {
        let (of_codes, of_texts) = &self.blocks[number];
        let outline = &self.root.outlines[number];
        let content = of_codes.block(stored, of_codes.range.start)?.content()?;
        let codes = Codes::decode(&mut Reader::new(&content), &self.root.dictionary, outline.origin);
        let codes = codes.filter(|codes| {
            let rows: u64 = codes.records.iter().map(|record| record.rows).sum();
            codes.records.len() == self.root.streams_in(number) && rows == outline.rows
        });
        let codes = codes.ok_or(Fault::Malformed("codes of streams"))?;
        let texts = of_texts.as_ref().map(|header| header.block(stored, of_codes.range.start)).transpose()?;
        StreamBlock::decode(codes, texts)
    }

    fn block_part(&self, number: usize) -> IndexPart {
        let (codes, texts) = &self.blocks[number];
        let range = self.offset + codes.range.start..self.offset + texts.as_ref().unwrap_or(codes).range.end;
        let streams = self.root.streams_in(number) as u64;
        let decoded = codes.raw_len.saturating_mul(CODE_GROWTH).saturating_add(streams * RECORD_BYTES);
        IndexPart {
            number,
            decoded_bytes: decoded.saturating_add(range.end - range.start),
            text_bytes: texts.as_ref().map_or(0, |texts| texts.raw_len.saturating_add(streams * SPAN_BYTES)),
            range,
        }
    }

    fn lookup_part(&self, number: usize) -> IndexPart {
        let Header { range, raw_len, .. } = &self.lookup[number];
        let range = self.offset + range.start..self.offset + range.end;
        IndexPart { number, decoded_bytes: raw_len.saturating_add(range.end - range.start), text_bytes: 0, range }
    }

    fn fail(&self, fault: Fault, header: &Header) -> SegmentError {
        fault.within(&self.section, "block of streams", self.offset + header.range.start)
    }
}
