//! The frame formats of snappy and LZ4, decoded directly into the output.
//!
//! The libraries' readers first clear buffers for the largest possible block: 140 kB for snappy, and 4 MB for Loki's
//! `lz4`. For a small chunk that costs more than everything else. Both functions stop once `out` exceeds `bytes_max`.

use std::io;

use lz4_flex::block::{DecompressError, decompress_into};
use skald_model::varint::Reader;

use crate::primitives::crc;

const SNAPPY_IDENTIFIER: &[u8] = b"\xff\x06\0\0sNaPpY";
const SNAPPY_BLOCK_BYTES_MAX: usize = 1 << 16;

/// Magic number and flags of an LZ4 frame as Loki writes it: independent blocks, no checksums, no content size.
const LZ4_PLAIN_HEADER: &[u8] = b"\x04\x22\x4d\x18\x60";
const LZ4_BLOCK_BYTES_MAX: usize = 4 << 20;

/// Bit in the length of an LZ4 block that is stored uncompressed.
const LZ4_STORED: usize = 1 << 31;

/// Factor by which the room for an LZ4 block exceeds its packed size at first, and by which it grows.
const LZ4_GROWTH: usize = 8;

pub(super) fn snappy(packed: &[u8], out: &mut Vec<u8>, bytes_max: usize) -> io::Result<()> {
    if !packed.is_empty() && !packed.starts_with(SNAPPY_IDENTIFIER) {
        return Err(invalid());
    }
    let mut reader = Reader::new(packed);
    while reader.remaining() > 0 && out.len() <= bytes_max {
        let header = le_u32(&mut reader)?;
        let mut body = Reader::new(reader.take(header as usize >> 8).ok_or_else(invalid)?);
        let is_compressed = match header as u8 {
            0 => true,
            1 => false,
            // Identifiers and padding.
            0x80.. => continue,
            _ => return Err(invalid()),
        };
        let (checksum, start) = (le_u32(&mut body)?, out.len());
        let block = body.take(body.remaining()).ok_or_else(invalid)?;
        if is_compressed {
            let len = Some(snap::raw::decompress_len(block)?).filter(|&len| len <= SNAPPY_BLOCK_BYTES_MAX);
            out.resize(start + len.ok_or_else(invalid)?, 0);
            snap::raw::Decoder::new().decompress(block, &mut out[start..])?;
        } else {
            out.extend_from_slice(block);
        }
        // The format stores checksums with this mask.
        if crc(&out[start..]).rotate_right(15).wrapping_add(0xa282_ead8) != checksum {
            return Err(io::Error::other("wrong checksum"));
        }
    }
    Ok(())
}

/// Returns true for a frame that [`plain_lz4`] can decode.
pub(super) fn is_plain_lz4(packed: &[u8]) -> bool {
    packed.starts_with(LZ4_PLAIN_HEADER)
}

pub(super) fn plain_lz4(packed: &[u8], out: &mut Vec<u8>, bytes_max: usize) -> io::Result<()> {
    let mut reader = Reader::new(packed);
    // The block size and a checksum of the header follow the flags.
    reader.take(LZ4_PLAIN_HEADER.len() + 2).ok_or_else(invalid)?;
    while out.len() <= bytes_max {
        let len = le_u32(&mut reader)? as usize;
        let block = reader.take(len & !LZ4_STORED).ok_or_else(invalid)?;
        match len {
            0 if reader.remaining() > 0 => return Err(invalid()),
            0 => break,
            LZ4_STORED.. => out.extend_from_slice(block),
            _ => lz4_block(block, out)?,
        }
    }
    Ok(())
}

/// Appends a block, which does not state its unpacked size.
fn lz4_block(block: &[u8], out: &mut Vec<u8>) -> io::Result<()> {
    let (start, mut room) = (out.len(), block.len());
    loop {
        room = (room * LZ4_GROWTH).min(LZ4_BLOCK_BYTES_MAX);
        out.resize(start + room, 0);
        match decompress_into(block, &mut out[start..]) {
            Err(DecompressError::OutputTooSmall { .. }) if room < LZ4_BLOCK_BYTES_MAX => {}
            outcome => {
                out.truncate(start + outcome.map_err(io::Error::other)?);
                return Ok(());
            }
        }
    }
}

fn le_u32(reader: &mut Reader<'_>) -> io::Result<u32> {
    reader.take(4).and_then(|bytes| bytes.try_into().ok()).map(u32::from_le_bytes).ok_or_else(invalid)
}

fn invalid() -> io::Error {
    io::Error::other("invalid frame")
}
