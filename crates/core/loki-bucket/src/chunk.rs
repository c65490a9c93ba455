//! Chunk objects: a JSON header, then blocks of entries in data versions 1 to 4.

mod codec;
mod frames;
mod symbols;
mod wrapper;

use std::ops::{ControlFlow, Range};

use skald_model::varint::Reader;

use crate::{
    FormatError,
    primitives::{be_u32, be_u64, checked},
};
use codec::Codec;
use symbols::Symbols;
pub use wrapper::chunk_labels;

const MAGIC: u32 = 0x012e_e56a;

/// Limit of an unpacked block, and of the metadata of one entry. Loki cuts blocks at 256 KB by default.
const BLOCK_BYTES_MAX: u64 = 64 << 20;

/// Limit of the blocks of a chunk. Real chunks have tens.
const BLOCKS_MAX: u64 = 1 << 18;

/// Limit of the metadata pairs of one entry. Loki accepts 128 by default.
const PAIRS_MAX: usize = 1 << 16;

/// A chunk whose block list and symbols are decoded.
#[derive(Debug)]
pub struct Chunk<'a> {
    data: &'a [u8],
    codec: Codec,
    /// `None` before version 4, where entries have no metadata.
    symbols: Option<Symbols>,
    blocks: Vec<Block>,
}

/// One log line of a chunk.
#[derive(Clone, Copy, Debug)]
pub struct ChunkEntry<'a> {
    /// Nanoseconds since the epoch.
    pub timestamp: i64,
    /// The line, not necessarily UTF-8.
    pub line: &'a [u8],
    /// Structured metadata, with the names normalised as Loki shows them.
    pub metadata: &'a [(&'a str, &'a [u8])],
}

#[derive(Debug)]
struct Block {
    first: i64,
    last: i64,
    offset: u64,
    /// End of the preceding block, if there is one. Some Loki versions stored a wrong `offset`.
    fallback_offset: Option<u64>,
    len: u64,
}

impl<'a> Chunk<'a> {
    /// Decodes everything except the blocks.
    ///
    /// # Errors
    /// If the object is damaged, or has an unknown version or codec.
    pub fn parse(object: &'a [u8]) -> Result<Self, FormatError> {
        let malformed = || FormatError::Malformed("chunk header");
        let (_, data) = wrapper::split(object)?;
        let mut header = Reader::new(data);
        be_u32(&mut header).filter(|&magic| magic == MAGIC).ok_or_else(malformed)?;
        let version = header.u8().ok_or_else(malformed)?;
        let codec = match version {
            1 => Codec::Gzip,
            2..=4 => Codec::from_number(header.u8().ok_or_else(malformed)?)?,
            _ => return Err(FormatError::Unknown("chunk version", version)),
        };
        // The trailer is a list of numbers, counted from the end.
        let trailer = |number: usize| {
            let start = data.len().checked_sub(8 * number);
            start.and_then(|start| be_u64(&mut Reader::new(&data[start..]))).ok_or(FormatError::Malformed("trailer"))
        };
        let list_offset = trailer(1)?;
        let (list_len, symbols) = if version == 4 {
            (trailer(2)?, Some(Symbols::decode(checked(data, trailer(3)?, trailer(4)?, "symbols")?, codec)?))
        } else {
            ((data.len() as u64).saturating_sub(12).saturating_sub(list_offset), None)
        };
        let list = checked(data, list_offset, list_len, "block list")?;
        let blocks = decode_blocks(list, version, data.len() as u64).ok_or(FormatError::Malformed("block list"))?;
        Ok(Self { data, codec, symbols, blocks })
    }

    /// Calls `visit` for each entry with a timestamp in `times`, in stored order, until it breaks.
    /// Only the blocks that overlap `times` are decompressed.
    ///
    /// # Errors
    /// At the first damaged block. Earlier entries have been visited.
    pub fn read(
        &self,
        times: Range<i64>,
        mut visit: impl FnMut(ChunkEntry<'_>) -> ControlFlow<()>,
    ) -> Result<ControlFlow<()>, FormatError> {
        let malformed = || FormatError::Malformed("block");
        let (mut unpacked, mut metadata) = (Vec::new(), Vec::new());
        for block in self.blocks.iter().filter(|block| block.first < times.end && block.last >= times.start) {
            let packed = checked(self.data, block.offset, block.len, "block").or_else(|error| {
                block.fallback_offset.map_or(Err(error), |offset| checked(self.data, offset, block.len, "block"))
            })?;
            self.codec.decompress(packed, &mut unpacked, BLOCK_BYTES_MAX, "a block")?;
            let mut reader = Reader::new(&unpacked);
            while reader.remaining() > 0 {
                let (timestamp, line) = reader.i64().zip(reader.bytes()).ok_or_else(malformed)?;
                let pairs = if self.symbols.is_some() { reader.bytes().ok_or_else(malformed)? } else { &[] };
                if !times.contains(&timestamp) {
                    continue;
                }
                if let Some(symbols) = &self.symbols {
                    decode_metadata(pairs, symbols, &mut metadata).ok_or(FormatError::Malformed("metadata"))?;
                }
                if visit(ChunkEntry { timestamp, line, metadata: &metadata }).is_break() {
                    return Ok(ControlFlow::Break(()));
                }
            }
        }
        Ok(ControlFlow::Continue(()))
    }
}

fn decode_blocks(list: &[u8], version: u8, data_bytes: u64) -> Option<Vec<Block>> {
    let mut reader = Reader::new(list);
    let (mut blocks, mut unclaimed_bytes) = (Vec::<Block>::new(), data_bytes);
    for _ in 0..reader.u64().filter(|&count| count <= BLOCKS_MAX)? {
        let (_entries, first, last, offset) = (reader.u64()?, reader.i64()?, reader.i64()?, reader.u64()?);
        if version >= 3 {
            let _line_bytes = reader.u64()?;
        }
        let len = reader.u64()?;
        // Blocks that share their bytes would multiply the work.
        unclaimed_bytes = unclaimed_bytes.checked_sub(len)?;
        let fallback_offset = blocks
            .last()
            .and_then(|before| before.fallback_offset.unwrap_or(before.offset).checked_add(before.len + 4));
        blocks.push(Block { first, last, offset, fallback_offset, len });
    }
    Some(blocks)
}

fn decode_metadata<'s>(pairs: &[u8], symbols: &'s Symbols, out: &mut Vec<(&'s str, &'s [u8])>) -> Option<()> {
    out.clear();
    let (mut reader, mut bytes) = (Reader::new(pairs), 0);
    for _ in 0..reader.count().filter(|&count| count <= PAIRS_MAX)? {
        let (name, value) = (symbols.name(reader.usize()?)?, symbols.get(reader.usize()?)?);
        bytes += (name.len() + value.len()) as u64;
        out.push((name, value));
    }
    (bytes <= BLOCK_BYTES_MAX).then_some(())
}
