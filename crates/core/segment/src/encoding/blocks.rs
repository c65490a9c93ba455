//! Framing of an index region: a checksummed list of block headers, followed by the compressed blocks.

use std::{cmp::Ordering, ops::Range};

use bytes::Bytes;
use skald_model::varint::{self, Reader};

use super::{
    codec::{self, Codec, Compressor},
    format::{self, VERSION},
};
use crate::error::{Fault, WriteError};

/// One block of an index region.
#[derive(Clone, Debug)]
pub(crate) struct Block {
    pub(crate) tag: u64,
    codec: u8,
    pub(crate) raw_len: u64,
    crc: u32,
    pub(crate) stored: Bytes,
}

impl Block {
    pub(crate) fn verify(&self) -> Result<(), Fault> {
        if crc32fast::hash(&self.stored) == self.crc { Ok(()) } else { Err(Fault::Checksum) }
    }

    /// Verifies the checksum and decompresses the block.
    pub(crate) fn content(&self) -> Result<Bytes, Fault> {
        self.verify()?;
        codec::decompress(self.codec, &self.stored, self.raw_len)
    }
}

/// The description of a block in the list at the start of its region.
#[derive(Clone, Debug)]
pub(crate) struct Header {
    pub(crate) tag: u64,
    pub(crate) codec: u8,
    pub(crate) raw_len: u64,
    crc: u32,
    /// Its stored bytes, relative to the start of the region.
    pub(crate) range: Range<u64>,
}

impl Header {
    /// Cuts the block out of `bytes`, which begin at `start` in the region, and not after the block.
    pub(crate) fn block(&self, bytes: &Bytes, start: u64) -> Result<Block, Fault> {
        let Self { tag, codec, raw_len, crc, ref range } = *self;
        if range.end - start > bytes.len() as u64 {
            return Err(TRUNCATED);
        }
        let stored = bytes.slice((range.start - start) as usize..(range.end - start) as usize);
        Ok(Block { tag, codec, raw_len, crc, stored })
    }
}

const TRUNCATED: Fault = Fault::Malformed("ends early");

/// Reads the list of blocks from a `prefix` of a region of `len` bytes. Returns `None` if the prefix is too short.
pub(crate) fn headers(prefix: &[u8], len: u64) -> Result<Option<Vec<Header>>, Fault> {
    let mut reader = Reader::new(prefix);
    if let Some(version) = reader.u8().filter(|&version| version != VERSION) {
        return Err(Fault::UnknownVersion(version.into()));
    }
    let listed = take_list(&mut reader);
    let list_len = reader.position();
    let Some((mut headers, crc)) = listed.zip(format::take_fixed_u32(&mut reader)) else {
        return if (prefix.len() as u64) < len { Ok(None) } else { Err(TRUNCATED) };
    };
    if crc32fast::hash(&prefix[..list_len]) != crc {
        return Err(Fault::Checksum);
    }
    let mut end = reader.position() as u64;
    for header in &mut headers {
        header.range = end..end.saturating_add(header.range.end);
        end = header.range.end;
    }
    match end.cmp(&len) {
        Ordering::Less => Err(Fault::Malformed("bytes after the last block")),
        Ordering::Equal => Ok(Some(headers)),
        Ordering::Greater => Err(TRUNCATED),
    }
}

/// Like [`headers`], for a prefix that must have the whole list.
pub(crate) fn all_headers(prefix: &[u8], len: u64) -> Result<Vec<Header>, Fault> {
    headers(prefix, len)?.ok_or(TRUNCATED)
}

/// Reads the headers. Each range begins at 0.
fn take_list(reader: &mut Reader<'_>) -> Option<Vec<Header>> {
    let headers = (0..reader.count()?).map(|_| {
        let (tag, codec, stored_len, raw_len) = (reader.u64()?, reader.u8()?, reader.u64()?, reader.u64()?);
        Some(Header { tag, codec, raw_len, crc: format::take_fixed_u32(reader)?, range: 0..stored_len })
    });
    headers.collect()
}

/// Compresses `blocks`, each a tag and its content, into an index region.
pub(crate) fn encode(
    blocks: &[(u64, Vec<u8>)],
    codec: Codec,
    compressor: &mut Compressor,
) -> Result<Vec<u8>, WriteError> {
    let mut out = vec![VERSION];
    varint::put_u64(&mut out, blocks.len() as u64);
    let mut contents = Vec::new();
    for (tag, table) in blocks {
        let (codec_tag, stored) = compressor.compress(codec.for_numbers(), table)?;
        varint::put_u64(&mut out, *tag);
        out.push(codec_tag);
        varint::put_u64(&mut out, stored.len() as u64);
        varint::put_u64(&mut out, table.len() as u64);
        out.extend_from_slice(&crc32fast::hash(stored).to_le_bytes());
        contents.extend_from_slice(stored);
    }
    format::seal(&mut out);
    out.extend_from_slice(&contents);
    Ok(out)
}
