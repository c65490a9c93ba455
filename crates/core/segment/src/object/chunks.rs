//! Writes the columns of one page in sequence and records their offsets.

use std::io::Write;

use super::page::{Chunk, Column};
use crate::{
    encoding::{
        chunk_encoding::{DICTIONARY, RAW, numbers, range::ValueRange},
        codec::{self, Codec, Compressor},
    },
    error::WriteError,
};

/// A compressed payload of a page's lines in format 2.
#[derive(Clone, Debug)]
pub(crate) struct Payload {
    pub(crate) content: Content,
    /// Codec tag of `stored`.
    pub(crate) codec: u8,
    pub(crate) stored: Vec<u8>,
    pub(crate) raw_len: usize,
}

/// The content of a payload, by which the writer chooses its lane. No reader relies on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Content {
    /// Shapes or their codes, which every query of the lines reads.
    Shapes,
    /// A part of a column.
    Column {
        /// A hash of the column's key, equal in all pages.
        key: u64,
        /// The number of rows that have a value.
        cells: u32,
    },
}

/// A chunk that waits for the end of its group.
#[derive(Debug)]
pub(crate) struct Held {
    /// `None` unless it is a payload.
    pub(crate) content: Option<Content>,
    pub(crate) bytes: Box<[u8]>,
}

/// Writes the chunks of one page.
pub(crate) struct ChunkWriter<'a, W> {
    pub(crate) compressor: &'a mut Compressor,
    pub(crate) stored: Stored<'a, W>,
}

/// The output, and the chunks written to it so far.
pub(crate) struct Stored<'a, W> {
    pub(crate) out: &'a mut W,
    /// Takes the chunks in place of `out` while a group is open. Their offsets change when it ends.
    pub(crate) group: Option<&'a mut Vec<Held>>,
    /// The end of the object so far, including the open group.
    pub(crate) position: &'a mut u64,
    pub(crate) data_start: u64,
    pub(crate) chunks: Vec<Chunk>,
}

impl<W: Write> Stored<'_, W> {
    /// Writes a compressed chunk whose uncompressed length is `raw_len`.
    fn add(
        &mut self,
        column: Column,
        encoding: u8,
        (codec, bytes): (u8, &[u8]),
        raw_len: usize,
    ) -> Result<(), WriteError> {
        match &mut self.group {
            Some(group) => group.push(Held { content: None, bytes: bytes.into() }),
            None => self.out.write_all(bytes)?,
        }
        self.chunks.push(Chunk {
            column,
            encoding,
            codec,
            offset: *self.position - self.data_start,
            stored_len: bytes.len() as u64,
            raw_len: raw_len as u64,
            crc: crc32fast::hash(bytes),
            range: None,
        });
        *self.position += bytes.len() as u64;
        Ok(())
    }
}

impl<W: Write> ChunkWriter<'_, W> {
    pub(crate) fn put(&mut self, column: Column, encoding: u8, codec: Codec, raw: &[u8]) -> Result<(), WriteError> {
        self.stored.add(column, encoding, self.compressor.compress(codec, raw)?, raw.len())
    }

    /// Writes the payload that the page's head knows by `number`.
    pub(crate) fn put_payload(&mut self, number: u32, payload: &Payload) -> Result<(), WriteError> {
        self.stored.add(Column::Payload(number), RAW, (payload.codec, &payload.stored), payload.raw_len)?;
        if let Some(held) = self.stored.group.as_mut().and_then(|group| group.last_mut()) {
            held.content = Some(payload.content);
        }
        Ok(())
    }

    /// Writes the structured lines of a draft's page.
    pub(crate) fn put_lines_quickly(&mut self, codec: Codec, lines: &[u8]) -> Result<(), WriteError> {
        self.stored.add(Column::Lines, RAW, self.compressor.compress_quickly(codec, lines)?, lines.len())
    }

    /// Writes the timestamps of a draft's page bit-packed, without trying a codec. It rarely shrinks them.
    pub(crate) fn put_timestamps_quickly(&mut self, values: &[i64], packed: &mut Vec<u8>) -> Result<(), WriteError> {
        packed.clear();
        let encoding = numbers::put_packed(packed, values);
        self.stored.add(Column::Timestamps, encoding, (codec::NONE, packed), packed.len())
    }

    /// Writes a metadata column and records the range of its values.
    pub(crate) fn put_values(
        &mut self,
        column: Column,
        (encoding, range): (u8, Option<ValueRange>),
        codec: Codec,
        raw: &[u8],
    ) -> Result<(), WriteError> {
        let stored = match encoding {
            DICTIONARY => self.compressor.compress_dictionary(codec, raw)?,
            _ => self.compressor.compress(codec, raw)?,
        };
        self.stored.add(column, encoding, stored, raw.len())?;
        if let Some(chunk) = self.stored.chunks.last_mut() {
            chunk.range = range;
        }
        Ok(())
    }

    /// Writes numbers as compressed deltas, or bit-packed if that is shorter.
    pub(crate) fn put_numbers(
        &mut self,
        column: Column,
        values: &[i64],
        codec: Codec,
        scratch: &mut Vec<u8>,
        packed: &mut Vec<u8>,
    ) -> Result<(), WriteError> {
        scratch.clear();
        let encoding = numbers::put(scratch, values);
        let compressed = self.compressor.compress(codec, scratch)?;
        if encoding == numbers::DELTAS {
            packed.clear();
            let other = numbers::put_packed(packed, values);
            if packed.len() < compressed.1.len() {
                return self.stored.add(column, other, (codec::NONE, packed), packed.len());
            }
        }
        self.stored.add(column, encoding, compressed, scratch.len())
    }
}
