//! The bytes of columns: the head of a page says where each payload lies in the page's chunk, so that one of them can be
//! read without the others. Short ones lie in the head itself.

use std::ops::Range;

use bytes::Bytes;
use skald_model::varint::{self, Reader};

use crate::{
    codec::{self, Codec, Compressor},
    error::{Fault, WriteError},
    format::{self, EXPANDED_BYTES_MAX},
};

/// Longer payloads stand in the chunk.
const INLINE_MAX: usize = 64;
/// Says that a payload is inline; others begin with their codec and this.
const INLINE: u8 = 0;
const STORED: u8 = 1;

/// The head of a page and its payloads, as they are written.
pub(super) struct Output<'a> {
    pub(super) head: &'a mut Vec<u8>,
    pub(super) data: &'a mut Vec<u8>,
    pub(super) compressor: &'a mut Compressor,
    /// How texts are compressed.
    pub(super) codec: Codec,
}

impl Output<'_> {
    /// Adds a payload, compressed with `codec`.
    pub(super) fn put(&mut self, raw: &[u8], codec: Codec) -> Result<(), WriteError> {
        if raw.len() <= INLINE_MAX {
            self.head.push(INLINE);
            varint::put_bytes(self.head, raw);
            return Ok(());
        }
        put_stored(self.head, self.data, self.compressor.compress(codec, raw)?, raw.len());
        Ok(())
    }

    /// Adds a byte for each row.
    pub(super) fn put_codes(&mut self, raw: &[u8]) -> Result<(), WriteError> {
        if raw.len() <= INLINE_MAX || self.codec == Codec::None {
            return self.put(raw, Codec::None);
        }
        put_stored(self.head, self.data, self.compressor.compress_codes(raw)?, raw.len());
        Ok(())
    }

    /// Adds numbers, which gain from one codec only.
    pub(super) fn put_numbers(&mut self, raw: &[u8]) -> Result<(), WriteError> {
        self.put(raw, self.codec.for_numbers())
    }
}

fn put_stored(head: &mut Vec<u8>, data: &mut Vec<u8>, (tag, stored): (u8, &[u8]), raw_len: usize) {
    head.push(STORED + tag);
    varint::put_u64(head, raw_len as u64);
    varint::put_u64(head, stored.len() as u64);
    head.extend_from_slice(&crc32fast::hash(stored).to_le_bytes());
    data.extend_from_slice(stored);
}

/// The position of a payload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Payload<'a> {
    Inline(&'a [u8]),
    Stored { codec: u8, raw_len: u64, range: Range<usize>, crc: u32 },
}

impl Payload<'_> {
    /// Its bytes in the page's chunk; `None` where it lies in the head.
    pub(super) fn range(&self) -> Option<Range<usize>> {
        match self {
            Self::Inline(_) => None,
            Self::Stored { range, .. } => Some(range.clone()),
        }
    }
}

/// A text in the head of a page.
#[derive(Clone, Copy, Debug)]
pub(super) struct Text {
    pub(super) start: usize,
    pub(super) end: usize,
}

impl Text {
    pub(super) const EMPTY: Self = Self { start: 0, end: 0 };

    pub(super) fn len(self) -> usize {
        self.end - self.start
    }

    /// The text in `head`, which it was read from.
    pub(super) fn of(self, head: &[u8]) -> &[u8] {
        &head[self.start..self.end]
    }
}

/// Reads the head of a page, and finds the payloads it speaks of.
pub(super) struct Head<'a> {
    pub(super) reader: Reader<'a>,
    /// Where the next payload begins.
    at: usize,
}

impl<'a> Head<'a> {
    pub(super) fn new(head: &'a [u8]) -> Self {
        Self { reader: Reader::new(head), at: 0 }
    }

    pub(super) fn text(&mut self) -> Option<Text> {
        let len = self.reader.bytes()?.len();
        let end = self.reader.position();
        Some(Text { start: end - len, end })
    }

    pub(super) fn payload(&mut self) -> Option<Payload<'a>> {
        let tag = self.reader.u8()?;
        if tag == INLINE {
            return self.reader.bytes().filter(|bytes| bytes.len() <= INLINE_MAX).map(Payload::Inline);
        }
        let (raw_len, len) = (self.reader.u64()?, self.reader.usize()?);
        let crc = format::take_fixed_u32(&mut self.reader)?;
        let range = self.at..self.at.checked_add(len)?;
        self.at = range.end;
        Some(Payload::Stored { codec: tag - STORED, raw_len, range, crc })
    }

    /// How many bytes all payloads take, at the end of the head.
    pub(super) fn finish(self) -> Option<usize> {
        (self.reader.remaining() == 0).then_some(self.at)
    }
}

/// The payloads of a page, and how much more they may expand to.
pub(super) struct Payloads {
    /// The fetched parts of the chunk, each with its offset.
    parts: Vec<(usize, Bytes)>,
    budget: u64,
}

impl Payloads {
    pub(super) fn new(parts: Vec<(usize, Bytes)>) -> Self {
        Self { parts, budget: EXPANDED_BYTES_MAX as u64 }
    }

    pub(super) fn load(&mut self, payload: &Payload<'_>) -> Result<Bytes, Fault> {
        match payload {
            Payload::Inline(bytes) => Ok(Bytes::copy_from_slice(bytes)),
            Payload::Stored { codec, raw_len, range, crc } => {
                self.budget = self.budget.checked_sub(*raw_len).ok_or(Fault::Malformed("fields expand too far"))?;
                let part =
                    self.parts.iter().find(|(start, part)| *start <= range.start && range.end <= start + part.len());
                let (start, part) = part.ok_or(Fault::Malformed("fields end early"))?;
                let stored = part.slice(range.start - start..range.end - start);
                if crc32fast::hash(&stored) != *crc {
                    return Err(Fault::Checksum);
                }
                codec::decompress(*codec, &stored, *raw_len)
            }
        }
    }
}
