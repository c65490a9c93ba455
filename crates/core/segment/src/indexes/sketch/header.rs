//! The sketches block of a section's index: the pages, size and checksum of each batch.

use std::ops::Range;

use skald_model::varint::{self, Reader};

use crate::{
    encoding::format,
    object::page::{Column, PageMeta},
};

/// Consecutive pages that share their sketches.
#[derive(Clone, Debug)]
pub(crate) struct Batch {
    pub(crate) pages: Range<usize>,
    /// The position of the sketches in the section's data. Empty if the batch has none.
    pub(crate) bytes: Range<u64>,
    pub(crate) crc: u32,
}

/// The batches of a section, from its first page on and without gaps.
#[derive(Clone, Debug, Default)]
pub(crate) struct SketchHeader {
    pub(crate) batches: Vec<Batch>,
}

impl SketchHeader {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        varint::put_u64(out, self.batches.len() as u64);
        for Batch { pages, bytes, crc } in &self.batches {
            varint::put_u64(out, pages.len() as u64);
            varint::put_u64(out, bytes.end - bytes.start);
            out.extend_from_slice(&crc.to_le_bytes());
        }
    }

    /// Decodes the output of [`SketchHeader::encode`]. Returns `None` if it is malformed or disagrees with `pages`.
    pub(crate) fn decode(bytes: &[u8], pages: &[PageMeta]) -> Option<Self> {
        let chunk = pages.last()?.chunks.iter().find(|chunk| chunk.column == Column::SKETCHES)?;
        let mut reader = Reader::new(bytes);
        let mut batches = Vec::new();
        let mut page = 0usize;
        let mut offset = chunk.offset;
        for _ in 0..reader.count()? {
            let first = page;
            let start = offset;
            page = first.checked_add(reader.usize()?).filter(|&end| first < end && end <= pages.len())?;
            offset = start.checked_add(reader.u64()?)?;
            batches.push(Batch { pages: first..page, bytes: start..offset, crc: format::take_fixed_u32(&mut reader)? });
        }
        (reader.remaining() == 0 && offset == chunk.offset + chunk.stored_len).then_some(Self { batches })
    }

    /// Returns the position of all sketches in the section's data.
    pub(crate) fn area(&self) -> Range<u64> {
        self.batches.first().zip(self.batches.last()).map_or(0..0, |(first, last)| first.bytes.start..last.bytes.end)
    }
}
