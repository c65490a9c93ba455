//! Building blocks of Loki's formats: big-endian numbers, CRC-32C and gzipped files.

use std::io::{self, BufRead, Read, Seek, SeekFrom, Write};

use flate2::bufread::MultiGzDecoder;
use skald_model::varint::Reader;

use crate::FormatError;

/// Limit of an unpacked index file. TSDB addresses series by 32 bits in units of 16 bytes.
const FILE_BYTES_MAX: u64 = 64 << 30;

const COPY_BUFFER_BYTES: usize = 64 << 10;

pub(crate) fn be_u32(reader: &mut Reader<'_>) -> Option<u32> {
    Some(u32::from_be_bytes(reader.take(4)?.try_into().ok()?))
}

pub(crate) fn be_u64(reader: &mut Reader<'_>) -> Option<u64> {
    Some(u64::from_be_bytes(reader.take(8)?.try_into().ok()?))
}

pub(crate) fn crc(bytes: &[u8]) -> u32 {
    crc_fast::crc32_iscsi(bytes)
}

/// Returns `len` bytes at `offset`, after verifying the checksum that follows them.
pub(crate) fn checked<'a>(data: &'a [u8], offset: u64, len: u64, part: &'static str) -> Result<&'a [u8], FormatError> {
    let split = || {
        let mut reader = Reader::new(data.get(usize::try_from(offset).ok()?..)?);
        Some((reader.take(usize::try_from(len).ok()?)?, be_u32(&mut reader)?))
    };
    let (content, checksum) = split().ok_or(FormatError::Malformed(part))?;
    if crc(content) == checksum { Ok(content) } else { Err(FormatError::Checksum(part)) }
}

/// A seekable file whose reads are checked against its length before any allocation.
pub(crate) struct BoundedFile<F> {
    file: F,
    len: u64,
    position: u64,
}

impl<F: Read + Seek> BoundedFile<F> {
    pub(crate) fn new(mut file: F) -> Result<Self, FormatError> {
        let len = file.seek(SeekFrom::End(0))?;
        Ok(Self { file, len, position: len })
    }

    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    pub(crate) fn read(&mut self, offset: u64, len: u64, part: &'static str) -> Result<Vec<u8>, FormatError> {
        let end = offset.checked_add(len).filter(|&end| end <= self.len).ok_or(FormatError::Malformed(part))?;
        // A relative seek keeps the buffer of a `BufReader`.
        self.file.seek_relative(offset.wrapping_sub(self.position) as i64)?;
        let mut bytes = vec![0; len as usize];
        self.file.read_exact(&mut bytes)?;
        self.position = end;
        Ok(bytes)
    }
}

/// Copies an index or delete request file to `out`, and gunzips it if it starts with gzip's magic number.
///
/// # Errors
/// If the file is not valid gzip or too large, or if `out` fails.
pub fn unpack_file(mut packed: impl BufRead, out: &mut impl Write) -> Result<(), FormatError> {
    if !packed.fill_buf()?.starts_with(&[0x1f, 0x8b]) {
        io::copy(&mut packed, out)?;
        return Ok(());
    }
    let mut decoder = MultiGzDecoder::new(packed);
    let mut buffer = vec![0; COPY_BUFFER_BYTES];
    let mut total = 0;
    loop {
        let len = decoder.read(&mut buffer).map_err(|error| FormatError::Compression("the file", error))?;
        if len == 0 {
            return Ok(());
        }
        total += len as u64;
        if total > FILE_BYTES_MAX {
            return Err(FormatError::TooLarge("the unpacked file", FILE_BYTES_MAX));
        }
        out.write_all(&buffer[..len])?;
    }
}
