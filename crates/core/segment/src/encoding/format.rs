//! Constants of the format and its two framings: checksummed bytes and tagged blocks. `docs/format/segment.md`
//! describes the layout.

use skald_model::varint::{self, Reader};

use crate::error::Fault;

/// First bytes of an object. The last one is the version.
pub(crate) const HEADER: [u8; 8] = *b"SKLDSEG\x01";
/// Last bytes of an object. The last one is the version.
pub(crate) const TRAILER_MAGIC: [u8; 8] = *b"SKLDEND\x01";
/// Size of the trailer: directory offset (8), directory length (4), checksum of both (4), magic (8).
pub(crate) const TRAILER_BYTES: u64 = 24;
/// Version of directories, entries and index regions.
pub(crate) const VERSION: u8 = 1;

/// First optional block tag. Readers skip unknown blocks from this tag on, and reject unknown lower tags.
pub(crate) const OPTIONAL_FROM: u64 = 128;

/// Maximum rows per page. It limits the allocation that a hostile page table can cause to a few MB, and it ends pages
/// of empty lines, which never reach the byte limit.
pub(crate) const PAGE_ROWS_MAX: usize = 1 << 17;
/// Maximum length of a line or metadata value. A page ends after the value that fills it, so a column stays below twice
/// this size, well within the 4 GiB that its `u32` offsets can address.
pub(crate) const VALUE_BYTES_MAX: usize = 1 << 30;
/// Maximum expanded size of a page's dictionary or constant column. The writer stores larger columns plainly.
pub(crate) const EXPANDED_BYTES_MAX: usize = 64 << 20;
/// Maximum expanded size of a section's label sets: 1 M streams of 1 KB each.
pub(crate) const LABEL_BYTES_MAX: usize = 1 << 30;

/// Appends the checksum of `out`.
pub(crate) fn seal(out: &mut Vec<u8>) {
    let crc = crc32fast::hash(out);
    out.extend_from_slice(&crc.to_le_bytes());
}

/// Verifies the trailing checksum and returns the bytes before it.
pub(crate) fn unseal(bytes: &[u8]) -> Result<&[u8], Fault> {
    let (body, crc) = bytes.split_last_chunk::<4>().ok_or(Fault::Malformed("too short"))?;
    if crc32fast::hash(body) == u32::from_le_bytes(*crc) { Ok(body) } else { Err(Fault::Checksum) }
}

/// Appends a block: tag, length, content.
pub(crate) fn put_block(out: &mut Vec<u8>, tag: u64, content: &[u8]) {
    varint::put_u64(out, tag);
    varint::put_bytes(out, content);
}

/// Reads the next block.
pub(crate) fn take_block<'a>(reader: &mut Reader<'a>) -> Option<(u64, &'a [u8])> {
    Some((reader.u64()?, reader.bytes()?))
}

/// Handles a block with an unknown tag: an error if it is mandatory, otherwise skipped.
pub(crate) fn unknown_block(tag: u64) -> Result<(), Fault> {
    if tag < OPTIONAL_FROM { Err(Fault::UnknownBlock(tag)) } else { Ok(()) }
}

/// Appends a fixed-width `u64`. For random numbers, which a varint would not shorten.
pub(crate) fn put_fixed_u64(out: &mut Vec<u8>, value: u64) {
    out.extend_from_slice(&value.to_le_bytes());
}

/// Reads a fixed-width `u64`.
pub(crate) fn take_fixed_u64(reader: &mut Reader<'_>) -> Option<u64> {
    Some(u64::from_le_bytes(reader.take(8)?.try_into().ok()?))
}

/// Reads a fixed-width `u32`.
pub(crate) fn take_fixed_u32(reader: &mut Reader<'_>) -> Option<u32> {
    Some(u32::from_le_bytes(reader.take(4)?.try_into().ok()?))
}
