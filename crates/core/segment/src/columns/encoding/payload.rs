//! Payloads: the stored bytes of columns.
//!
//! The head of a page locates each payload in the page's chunk, so payloads can be read individually. Short ones are
//! inlined in the head. In format 2, all payloads of a column lie in one of several chunks, which has the checksum.

use std::{collections::BTreeMap, ops::Range};

use bytes::Bytes;
use skald_model::{SegmentFormat, varint::Reader};

use crate::{
    encoding::{
        codec,
        format::{self, EXPANDED_BYTES_MAX},
    },
    error::Fault,
};

/// Maximum size of an inline payload. Longer ones are stored in the chunk.
pub(crate) const INLINE_MAX: usize = 64;
/// Tag of an inline payload. Other payloads are tagged with `STORED` plus their codec.
pub(crate) const INLINE: u8 = 0;
pub(crate) const STORED: u8 = 1;

/// The number that stands for the chunk of a page's extracted columns, which is none of its payloads.
pub(crate) const EXTRACTED: u32 = u32::MAX;

const ENDS_EARLY: Fault = Fault::Malformed("fields end early");

/// The location of a payload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Payload<'a> {
    Inline(&'a [u8]),
    Stored { codec: u8, raw_len: u64, range: Range<usize>, chunk: ChunkOf },
}

/// The chunk in which a payload lies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ChunkOf {
    /// The only one of a page of format 1, in which each payload has its own checksum.
    Fields { crc: u32 },
    /// The one with this number in a page of format 2.
    Numbered(usize),
}

impl ChunkOf {
    fn number(self) -> usize {
        match self {
            Self::Fields { .. } => 0,
            Self::Numbered(number) => number,
        }
    }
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

/// The state of a [`HeadReader`] at the start of a column, with which that column can be read alone.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HeadPosition {
    pub(crate) position: u32,
    /// The offset of the column's first payload, and in format 2 the number of its chunk.
    pub(crate) offset: u32,
    pub(crate) chunk: Option<u32>,
    /// The encoded length of its dictionary, if it has one.
    pub(crate) entries_len: u32,
}

/// Reader for the head of a page. Tracks the offsets of the payloads.
pub(crate) struct HeadReader<'a> {
    pub(super) bytes: &'a [u8],
    pub(crate) reader: Reader<'a>,
    /// Offset of the next payload in the chunk.
    at: usize,
    /// The encoded length of the next dictionary, if an earlier reader has recorded it.
    entries_len: Option<usize>,
    /// In format 2, the bytes of each chunk that earlier columns take, and the chunk of the current column.
    chunk_ends: Vec<usize>,
    chunk: Option<usize>,
    pub(super) format: SegmentFormat,
    /// The highest codec tag of the payloads so far.
    pub(crate) codec: u8,
}

impl<'a> HeadReader<'a> {
    pub(crate) fn new(bytes: &'a [u8], format: SegmentFormat) -> Self {
        let reader = Reader::new(bytes);
        Self { bytes, reader, at: 0, entries_len: None, chunk_ends: Vec::new(), chunk: None, format, codec: 0 }
    }

    /// Creates a reader for heads that lie within a column of format 2. Their stored parts are in [`Payloads::nested`].
    pub(super) fn nested(bytes: &'a [u8]) -> Self {
        Self { chunk: Some(0), ..Self::new(bytes, SegmentFormat::V2) }
    }

    /// Creates a reader for the one column at `place`, which a reader of the same `bytes` has recorded.
    pub(crate) fn of_column(bytes: &'a [u8], format: SegmentFormat, place: HeadPosition) -> Option<Self> {
        Some(Self { entries_len: Some(place.entries_len as usize), ..Self::unchecked(bytes, format, place)? })
    }

    /// The same for a column that no reader has checked.
    pub(crate) fn unchecked(bytes: &'a [u8], format: SegmentFormat, place: HeadPosition) -> Option<Self> {
        let mut head = Self::new(bytes, format);
        head.reader.take(place.position as usize)?;
        head.at = place.offset as usize;
        head.chunk = place.chunk.map(|chunk| chunk as usize);
        Some(head)
    }

    /// Begins the next column, and returns its place. In format 2, it reads the number of the chunk with its payloads.
    pub(crate) fn begin_column(&mut self) -> Option<HeadPosition> {
        if self.format == SegmentFormat::V2 {
            self.switch_chunk()?;
        }
        Some(HeadPosition {
            position: self.reader.position().try_into().ok()?,
            offset: self.at.try_into().ok()?,
            chunk: self.chunk.map(u32::try_from).transpose().ok()?,
            entries_len: 0,
        })
    }

    fn switch_chunk(&mut self) -> Option<()> {
        if let Some(chunk) = self.chunk {
            self.chunk_ends[chunk] = self.at;
        }
        self.chunk = match self.reader.usize()? {
            0 => None,
            1 => {
                self.chunk_ends.push(0);
                Some(self.chunk_ends.len() - 1)
            }
            known => Some(Some(known - 2).filter(|&number| number < self.chunk_ends.len())?),
        };
        self.at = self.chunk.map_or(0, |chunk| self.chunk_ends[chunk]);
        Some(())
    }

    /// Skips the `count` values of a dictionary.
    pub(super) fn skip_texts(&mut self, count: usize) -> Option<()> {
        match self.entries_len.take() {
            Some(len) => self.reader.take(len).map(drop),
            None => (0..count).try_for_each(|_| self.reader.bytes().map(drop)),
        }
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
        let chunk = match self.format {
            SegmentFormat::V1 => ChunkOf::Fields { crc: format::take_fixed_u32(&mut self.reader)? },
            SegmentFormat::V2 => ChunkOf::Numbered(self.chunk?),
        };
        let range = self.at..self.at.checked_add(len)?;
        self.at = range.end;
        self.codec = self.codec.max(tag - STORED);
        Some(Payload::Stored { codec: tag - STORED, raw_len, range, chunk })
    }

    /// Returns the size of the last chunk, which in format 1 is the only one, or `None` if the head has unread bytes.
    pub(crate) fn finish(self) -> Option<usize> {
        (self.reader.remaining() == 0).then_some(self.at)
    }
}

/// A fetched chunk of format 2.
struct FetchedChunk {
    bytes: Bytes,
    /// Its checksum, until that has been verified.
    crc: Option<u32>,
}

/// The fetched payloads of a page, and the remaining budget for their decompressed size.
pub(crate) struct Payloads {
    /// The fetched parts of the chunk of format 1, each with its offset.
    parts: Vec<(usize, Bytes)>,
    /// The chunks of format 2, by number.
    chunks: Vec<Option<FetchedChunk>>,
    extracted: Option<FetchedChunk>,
    /// Payloads that were decompressed ahead of their columns, by chunk and offset.
    peeked: BTreeMap<(usize, usize), Bytes>,
    pub(crate) budget: u64,
    /// False if the rows come with timestamps that are right only to the minute.
    pub(crate) has_exact_times: bool,
}

impl Default for Payloads {
    fn default() -> Self {
        Self::new(Vec::new())
    }
}

impl Payloads {
    /// Takes the fetched `parts` of the chunk of a page of format 1, each with its offset.
    pub(crate) fn new(parts: Vec<(usize, Bytes)>) -> Self {
        let budget = EXPANDED_BYTES_MAX as u64;
        Self { parts, chunks: Vec::new(), extracted: None, peeked: BTreeMap::new(), budget, has_exact_times: true }
    }

    /// Takes the chunks of a page of format 2 in the order of their numbers: the fetched ones with their checksums.
    pub(crate) fn numbered(chunks: impl Iterator<Item = Option<(Bytes, u32)>>) -> Self {
        let chunks = chunks.map(|chunk| chunk.map(|(bytes, crc)| FetchedChunk { bytes, crc: Some(crc) })).collect();
        Self { chunks, ..Self::new(Vec::new()) }
    }

    /// Takes the stored parts of the columns within a column, which the checksum of that has covered.
    pub(super) fn nested(bytes: Bytes, budget: u64) -> Self {
        Self { chunks: vec![Some(FetchedChunk { bytes, crc: None })], budget, ..Self::new(Vec::new()) }
    }

    /// Takes `bytes` from the budget.
    pub(crate) fn charge(&mut self, bytes: u64) -> Result<(), Fault> {
        self.budget = self.budget.checked_sub(bytes).ok_or(Fault::Malformed("fields expand too far"))?;
        Ok(())
    }

    /// Adds the chunk of the extracted columns, with its checksum.
    pub(crate) fn add_extracted(&mut self, bytes: Bytes, crc: u32) {
        self.extracted = Some(FetchedChunk { bytes, crc: Some(crc) });
    }

    /// Like [`Payloads::load`], but keeps the bytes for the next call.
    pub(crate) fn peek(&mut self, payload: &Payload<'_>) -> Result<Bytes, Fault> {
        let bytes = self.load(payload)?;
        if let Payload::Stored { range, chunk, .. } = payload {
            self.peeked.insert((chunk.number(), range.start), bytes.clone());
        }
        Ok(bytes)
    }

    pub(crate) fn load(&mut self, payload: &Payload<'_>) -> Result<Bytes, Fault> {
        match payload {
            Payload::Inline(bytes) => Ok(Bytes::copy_from_slice(bytes)),
            Payload::Stored { codec, raw_len, range, chunk } => {
                if let Some(bytes) = self.peeked.remove(&(chunk.number(), range.start)) {
                    return Ok(bytes);
                }
                // Charged first, so that a corrupt length cannot cause a large allocation.
                self.charge(*raw_len)?;
                let stored = match *chunk {
                    ChunkOf::Fields { crc } => self.in_fields(range, crc)?,
                    ChunkOf::Numbered(number) => self.in_chunk(number, range)?,
                };
                codec::decompress(*codec, &stored, *raw_len)
            }
        }
    }

    fn in_fields(&self, range: &Range<usize>, crc: u32) -> Result<Bytes, Fault> {
        let part = self.parts.iter().find(|(start, part)| *start <= range.start && range.end <= start + part.len());
        let (start, part) = part.ok_or(Fault::NotFetched)?;
        let stored = part.slice(range.start - start..range.end - start);
        if crc32fast::hash(&stored) == crc { Ok(stored) } else { Err(Fault::Checksum) }
    }

    fn in_chunk(&mut self, number: usize, range: &Range<usize>) -> Result<Bytes, Fault> {
        let chunk = if number == EXTRACTED as usize { Some(&mut self.extracted) } else { self.chunks.get_mut(number) };
        let chunk = chunk.ok_or(ENDS_EARLY)?.as_mut().ok_or(Fault::NotFetched)?;
        if chunk.crc.is_some_and(|crc| crc32fast::hash(&chunk.bytes) != crc) {
            return Err(Fault::Checksum);
        }
        chunk.crc = None;
        if range.end <= chunk.bytes.len() { Ok(chunk.bytes.slice(range.clone())) } else { Err(ENDS_EARLY) }
    }
}
