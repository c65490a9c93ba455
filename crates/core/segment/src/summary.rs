//! Summaries: the streams and counts of many sections of one window, as an object of its own.
//!
//! A summary names its sections and is derived from nothing else, so it is true for as long as they are in the catalog.
//! `docs/format/summary.md` specifies the bytes.

mod header;
#[cfg(test)]
mod tests;
mod write;

use std::sync::Arc;

use bytes::Bytes;
use skald_model::{TimeRange, TimeSet, Timestamp};

pub use header::SectionSpan;
pub use write::SummaryWriter;

use crate::{
    encoding::{
        blocks::{self, Block},
        format,
    },
    error::{Fault, SegmentError},
    indexes::{
        histogram::Histogram,
        streams::{LabelTest, StreamBlock, Streams},
    },
    section::{
        format1_streams::decode_streams,
        streams::{STREAM_ROOT, StreamIndex, is_part},
    },
};
use header::Header;

const MAGIC: &[u8] = b"SKALDSUM";

const HEADER: u64 = 1;
const STREAMS: u64 = 2;
const HOURS: u64 = 3;
const MINUTES: u64 = 128;

/// Approximate factor by which the content of a block grows when it is decoded.
const DECODED_GROWTH: u64 = 4;

/// Returns whether a window with this many folded sections and stored bytes gets a summary. The windows of small tenants do
/// not: their few sections are soon merged into one.
pub fn is_worth_summarising(sections: usize, stored_bytes: u64) -> bool {
    sections >= 16 || (sections >= 4 && stored_bytes >= 32 << 20)
}

/// The cells of one of a summary's histograms. Cells by stream and minute would be as many as in the sections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resolution {
    /// A group for each stream, and cells of an hour.
    StreamHours,
    /// A group for each service, and cells of a minute.
    ServiceMinutes,
}

impl Resolution {
    /// The time span of a cell.
    pub fn interval_ns(self) -> i64 {
        match self {
            Self::StreamHours => 60 * Histogram::INTERVAL_NS,
            Self::ServiceMinutes => Histogram::INTERVAL_NS,
        }
    }

    /// Widens a time range to the cells that it touches.
    pub fn whole_cells(self, (from, to): TimeRange) -> TimeRange {
        let start = self.cell_end(from).saturating_sub(self.interval_ns() - 1);
        (start.min(from), self.cell_end(to.saturating_sub(1)).next())
    }

    /// Returns the last instant of the cell that contains `timestamp`.
    pub fn cell_end(self, timestamp: Timestamp) -> Timestamp {
        let interval_ns = self.interval_ns();
        Timestamp((timestamp.0.saturating_sub(1).div_euclid(interval_ns) + 1).saturating_mul(interval_ns))
    }
}

/// A decoded summary.
#[derive(Debug)]
pub struct Summary {
    header: Header,
    streams: Streams,
    /// Only in the form of segment format 2.
    parts: Option<StoredIndex>,
    hours: Option<Block>,
    minutes: Option<Block>,
    stored_bytes: usize,
}

/// The index of a summary's streams, with its stored bytes and its blocks. Their local texts stay compressed.
#[derive(Debug)]
struct StoredIndex {
    index: StreamIndex,
    region: Bytes,
    blocks: Vec<StreamBlock>,
}

impl Summary {
    /// Decodes an object, except for its histograms.
    ///
    /// # Errors
    /// If it is damaged or has an unknown version.
    pub fn decode(bytes: &Bytes) -> Result<Self, SegmentError> {
        decode(bytes).map_err(|fault| fault.at("summary", 0))
    }

    /// Estimates the memory that decoding an object takes, and its histograms.
    pub fn decoded_bytes(bytes: &[u8]) -> u64 {
        let region = bytes.get(MAGIC.len()..).unwrap_or_default();
        let headers = blocks::all_headers(region, region.len() as u64).unwrap_or_default();
        headers.iter().fold(0u64, |sum, header| sum.saturating_add(header.raw_len.saturating_mul(DECODED_GROWTH)))
    }

    /// The sections that it stands for, ascending.
    pub fn sections(&self) -> &[SectionSpan] {
        &self.header.sections
    }

    /// The times at which its counts must not be used, mainly because two sections may have the same row.
    pub fn inexact(&self) -> &TimeSet {
        &self.header.inexact
    }

    /// The metadata keys of all sections.
    pub fn metadata_keys(&self) -> &[Arc<str>] {
        &self.header.metadata_keys
    }

    /// The streams of all sections, sorted.
    pub fn streams(&self) -> &Streams {
        &self.streams
    }

    /// Returns a table that has at least the streams which pass `tests`. Using it does not make the summary grow.
    ///
    /// # Errors
    /// If the lookup is damaged.
    pub fn streams_for(&self, tests: &[LabelTest<'_>]) -> Result<Streams, SegmentError> {
        let Some(StoredIndex { index, region, blocks }) = &self.parts else { return Ok(self.streams.clone()) };
        let mut lookups = Vec::new();
        for part in index.lookups(tests) {
            lookups.push((part.number, index.decode_lookup(part.number, &index.cut(region, &part))?));
        }
        let needed = index.blocks(tests, &lookups)?;
        Ok(index.assemble(needed.iter().map(|part| (part.number, blocks[part.number].clone()))))
    }

    /// Decodes a histogram. Returns `None` if it was too large to be stored.
    ///
    /// # Errors
    /// If it is damaged.
    pub fn histogram(&self, resolution: Resolution) -> Result<Option<Histogram>, SegmentError> {
        let block = match resolution {
            Resolution::StreamHours => &self.hours,
            Resolution::ServiceMinutes => &self.minutes,
        };
        let Some(block) = block else { return Ok(None) };
        let content = block.content();
        let decoded =
            content.and_then(|bytes| Histogram::decode_with(&bytes, &self.streams, |at| resolution.cell_end(at)));
        decoded.map(Some).map_err(|fault| fault.at("histogram of a summary", 0))
    }

    /// Returns the approximate heap size, for caches.
    pub fn heap_bytes(&self) -> usize {
        self.streams.heap_bytes() + size_of_val(self.sections()) + self.stored_bytes
    }
}

fn decode(bytes: &Bytes) -> Result<Summary, Fault> {
    if !bytes.starts_with(MAGIC) {
        return Err(Fault::Malformed("not a summary"));
    }
    let mut header = None;
    let mut table = None;
    let mut hours = None;
    let mut minutes = None;
    let mut parts = None;
    let region = bytes.slice(MAGIC.len()..);
    let headers = blocks::all_headers(&region, region.len() as u64)?;
    for listed in headers.iter().filter(|listed| !is_part(listed.tag)) {
        let block = listed.block(&region, 0)?;
        match block.tag {
            HEADER => header = Header::decode(&block.content()?),
            STREAMS => table = Some(decode_streams(&block.content()?)?),
            STREAM_ROOT => {
                let index = StreamIndex::decode(&block.content()?, &headers, MAGIC.len() as u64, String::new())?;
                let blocks = index.all_blocks(&region).map_err(|error| error.fault)?;
                table = Some(index.assemble(blocks.iter().cloned().enumerate()));
                parts = Some(StoredIndex { index, region: region.clone(), blocks });
            }
            HOURS => hours = Some(block),
            MINUTES => minutes = Some(block),
            other => format::unknown_block(other)?,
        }
    }
    let (header, streams) =
        header.zip(table).filter(|_| hours.is_some()).ok_or(Fault::Malformed("a table is missing"))?;
    Ok(Summary { header, streams, parts, hours, minutes, stored_bytes: bytes.len() })
}
