//! Payloads: the stored bytes of columns.
//!
//! The head of a page locates each payload in the page's chunk, so payloads can be read individually. Short ones are
//! inlined in the head.

use std::{collections::BTreeMap, ops::Range, sync::OnceLock};

use bytes::Bytes;
use skald_model::varint::{self, Reader};

use crate::{
    codec::{self, Codec, Compressor},
    error::{Fault, WriteError},
    format::{self, EXPANDED_BYTES_MAX},
};

/// Maximum size of an inline payload. Longer ones are stored in the chunk.
const INLINE_MAX: usize = 64;
/// Tag of an inline payload. Other payloads are tagged with `STORED` plus their codec.
const INLINE: u8 = 0;
const STORED: u8 = 1;

/// Output buffers for the head and payloads of a page.
pub(crate) struct PageOutput<'a> {
    pub(crate) head: &'a mut Vec<u8>,
    pub(crate) data: &'a mut Vec<u8>,
    pub(crate) compressor: &'a mut Compressor,
    /// Codec for texts.
    pub(crate) codec: Codec,
}

impl PageOutput<'_> {
    /// Adds a payload, compressed with `codec`.
    pub(crate) fn put(&mut self, raw: &[u8], codec: Codec) -> Result<(), WriteError> {
        if raw.len() <= INLINE_MAX {
            self.head.push(INLINE);
            varint::put_bytes(self.head, raw);
            return Ok(());
        }
        put_stored(self.head, self.data, self.compressor.compress(codec, raw)?, raw.len());
        Ok(())
    }

    /// Adds a payload of one-byte codes.
    pub(crate) fn put_codes(&mut self, raw: &[u8]) -> Result<(), WriteError> {
        if raw.len() <= INLINE_MAX || self.codec == Codec::None {
            return self.put(raw, Codec::None);
        }
        put_stored(self.head, self.data, self.compressor.compress_codes(raw)?, raw.len());
        Ok(())
    }

    /// Adds a payload of numbers, compressed with the codec for numbers.
    pub(crate) fn put_numbers(&mut self, raw: &[u8]) -> Result<(), WriteError> {
        self.put(raw, self.codec.for_numbers())
    }
}

fn put_stored(head: &mut Vec<u8>, data: &mut Vec<u8>, (tag, stored): (u8, &[u8]), raw_len: usize) {
    assert!(raw_len > INLINE_MAX, "short payloads are inline");
    head.push(STORED + tag);
    varint::put_u64(head, raw_len as u64);
    varint::put_u64(head, stored.len() as u64);
    head.extend_from_slice(&crc32fast::hash(stored).to_le_bytes());
    data.extend_from_slice(stored);
}

/// The location of a payload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Payload<'a> {
    Inline(&'a [u8]),
    Stored { codec: u8, raw_len: u64, range: Range<usize>, crc: u32 },
}

impl Payload<'_> {
    /// Returns the byte range in the page's chunk, or `None` for an inline payload.
    pub(crate) fn range(&self) -> Option<Range<usize>> {
        match self {
            Self::Inline(_) => None,
            Self::Stored { range, .. } => Some(range.clone()),
        }
    }
}

/// Byte range of a text in the head of a page.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HeadText {
    pub(crate) start: usize,
    pub(crate) end: usize,
}

impl HeadText {
    pub(crate) const EMPTY: Self = Self { start: 0, end: 0 };

    pub(crate) fn len(self) -> usize {
        self.end - self.start
    }

    /// Returns the text from the `head` it was read from.
    pub(crate) fn of(self, head: &[u8]) -> &[u8] {
        &head[self.start..self.end]
    }
}

/// The encoded length of each dictionary in a head. The first reader records them, so that later ones skip the values.
#[derive(Debug, Default)]
pub(crate) struct DictionaryLengths(OnceLock<Box<[u32]>>);

/// Reader for the head of a page. Tracks the offsets of the payloads.
pub(crate) struct HeadReader<'a> {
    pub(super) bytes: &'a [u8],
    pub(crate) reader: Reader<'a>,
    /// Offset of the next payload in the chunk.
    at: usize,
    shared: Option<&'a DictionaryLengths>,
    /// The lengths of the remaining dictionaries, if an earlier reader has recorded them.
    known_lengths: &'a [u32],
    /// Otherwise those of the dictionaries so far.
    found_lengths: Vec<u32>,
}

impl<'a> HeadReader<'a> {
    /// Creates a reader. `shared` must only ever be used with these `bytes`.
    pub(crate) fn new(bytes: &'a [u8], shared: Option<&'a DictionaryLengths>) -> Self {
        let known_lengths = shared.and_then(|shared| shared.0.get()).map_or(&[][..], |lengths| lengths);
        Self { bytes, reader: Reader::new(bytes), at: 0, shared, known_lengths, found_lengths: Vec::new() }
    }

    /// Skips the `count` values of a dictionary.
    pub(super) fn skip_texts(&mut self, count: usize) -> Option<()> {
        if let Some(&len) = self.known_lengths.split_off_first() {
            return self.reader.take(len as usize).map(drop);
        }
        let start = self.reader.position();
        for _ in 0..count {
            self.reader.bytes()?;
        }
        self.found_lengths.push(u32::try_from(self.reader.position() - start).ok()?);
        Some(())
    }

    #[inline(always)]
    pub(crate) fn text(&mut self) -> Option<HeadText> {
        let len = self.reader.bytes()?.len();
        let end = self.reader.position();
        Some(HeadText { start: end - len, end })
    }

    pub(crate) fn payload(&mut self) -> Option<Payload<'a>> {
        let tag = self.reader.u8()?;
        if tag == INLINE {
            return self.reader.bytes().filter(|bytes| bytes.len() <= INLINE_MAX).map(Payload::Inline);
        }
        let raw_len = self.reader.u64()?;
        let len = self.reader.usize()?;
        let crc = format::take_fixed_u32(&mut self.reader)?;
        let range = self.at..self.at.checked_add(len)?;
        self.at = range.end;
        Some(Payload::Stored { codec: tag - STORED, raw_len, range, crc })
    }

    /// Returns the total size of the payloads, or `None` if the head has unread bytes.
    pub(crate) fn finish(self) -> Option<usize> {
        if let Some(shared) = self.shared {
            shared.0.get_or_init(|| self.found_lengths.into());
        }
        (self.reader.remaining() == 0).then_some(self.at)
    }
}

/// The fetched payloads of a page, and the remaining budget for their decompressed size.
pub(crate) struct Payloads {
    /// The fetched parts of the chunk, each with its offset.
    parts: Vec<(usize, Bytes)>,
    /// Payloads that were decompressed ahead of their columns, by offset.
    peeked: BTreeMap<usize, Bytes>,
    pub(crate) budget: u64,
}

impl Payloads {
    pub(crate) fn new(parts: Vec<(usize, Bytes)>) -> Self {
        Self { parts, peeked: BTreeMap::new(), budget: EXPANDED_BYTES_MAX as u64 }
    }

    /// Like [`Payloads::load`], but keeps the bytes for the next call.
    pub(crate) fn peek(&mut self, payload: &Payload<'_>) -> Result<Bytes, Fault> {
        let bytes = self.load(payload)?;
        self.peeked.extend(payload.range().map(|range| (range.start, bytes.clone())));
        Ok(bytes)
    }

    pub(crate) fn load(&mut self, payload: &Payload<'_>) -> Result<Bytes, Fault> {
        match payload {
            Payload::Inline(bytes) => Ok(Bytes::copy_from_slice(bytes)),
            Payload::Stored { codec, raw_len, range, crc } => {
                if let Some(bytes) = self.peeked.remove(&range.start) {
                    return Ok(bytes);
                }
                // Charged first, so that a corrupt length cannot cause a large allocation.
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
