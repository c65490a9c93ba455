//! The entry that describes a section in the directory and in the catalog.

use std::{fmt, ops::Range};

use skald_model::{
    CommitVector, Labels, TenantId, TimeRange, Timestamp, Writer,
    varint::{self, Reader},
};

use super::label_filter::LabelFilter;
use crate::{
    encoding::format::VERSION,
    error::{Fault, SegmentError},
};

/// Shard, tenant and time window of a section.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SectionKey {
    /// The catalog shard.
    pub shard: u32,
    /// The tenant that owns the rows.
    pub tenant: TenantId,
    /// Start of the window that contains all rows of the section.
    pub window_start: Timestamp,
    /// Length of the window in nanoseconds.
    pub window_len: u64,
}

impl SectionKey {
    /// Returns whether `timestamp` is within the window.
    pub fn contains(&self, timestamp: i64) -> bool {
        timestamp >= self.window_start.0 && (timestamp.wrapping_sub(self.window_start.0) as u64) < self.window_len
    }
}

/// Formats the key for error messages, as `tenant/start+length/shard` with times in seconds.
impl fmt::Display for SectionKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let start = self.window_start.0.div_euclid(1_000_000_000);
        write!(f, "{}/{start}+{}s/{}", self.tenant, self.window_len / 1_000_000_000, self.shard)
    }
}

/// Stage of deduplication that a section has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Level(pub u8);

impl Level {
    /// Flushed by one ingester. Other ingesters store duplicates of the rows.
    pub const FLUSHED: Self = Self(0);
    /// Merged from flushed objects and deduplicated.
    pub const FOLDED: Self = Self(1);
    /// Rows that arrived after their window's run was made. They extend that run and duplicate none of its rows.
    pub const LATE: Self = Self(2);
}

/// Catalog metadata of a section, and the location of its parts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SectionEntry {
    /// Shard, tenant and window.
    pub key: SectionKey,
    /// Stage of deduplication.
    pub level: Level,
    /// The run that the section belongs to. Folded sections of one run have no rows in common.
    pub run_id: u128,
    /// Byte range of the pages in the object.
    pub data: Range<u64>,
    /// Byte range of the index region in the object.
    pub index: Range<u64>,
    /// Earliest timestamp.
    pub tmin: Timestamp,
    /// Latest timestamp.
    pub tmax: Timestamp,
    /// Number of rows.
    pub rows: u64,
    /// Bytes of lines and metadata values.
    pub raw_bytes: u64,
    /// Bytes of pages and index region.
    pub stored_bytes: u64,
    /// Number of streams.
    pub streams: u64,
    /// The stream that sorts first.
    pub first: Labels,
    /// The stream that sorts last.
    pub last: Labels,
    /// The log positions that contributed rows.
    pub sources: CommitVector,
    /// Filter of the streams' labels. Empty in flushed sections, which live only for minutes.
    pub labels: LabelFilter,
}

impl SectionEntry {
    /// The times from the first row through the last.
    pub fn times(&self) -> TimeRange {
        (self.tmin, self.tmax.next())
    }

    /// The memory that a merge needs for its index, in streams. With very many metadata keys, the streams are the lesser part.
    pub fn index_weight(&self) -> u64 {
        /// Stored bytes of keys and chunks that take as much memory as a stream.
        const BYTES_PER_STREAM: u64 = 64;
        /// An ordinary index is less than this fraction of its section, and the limits on stored bytes bound it.
        const ORDINARY_PART: u64 = 16;
        let index_bytes = self.index.end.saturating_sub(self.index.start);
        self.streams.max(index_bytes.saturating_sub(self.stored_bytes / ORDINARY_PART) / BYTES_PER_STREAM)
    }

    /// Returns whether the section may have rows in `from..to`. A `to` of [`Timestamp::MAX`] is unbounded.
    pub fn overlaps(&self, from: Timestamp, to: Timestamp) -> bool {
        self.tmax >= from && is_before(self.tmin.0, to)
    }

    /// Returns whether the sections can have no row in common: they belong to one folded run, or do not overlap in
    /// time.
    ///
    /// A section can be counted from its index alone if it is disjoint from all others in a view and no ingester has
    /// rows in its time range.
    pub fn is_disjoint_from(&self, other: &Self) -> bool {
        let folded = self.level >= Level::FOLDED && other.level >= Level::FOLDED;
        (folded && self.run_id == other.run_id) || self.tmax < other.tmin || other.tmax < self.tmin
    }

    /// Encodes the entry for the directory and the catalog's pages.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = self.encode_without_labels();
        if !self.labels.as_bytes().is_empty() {
            varint::put_bytes(&mut out, self.labels.as_bytes());
        }
        out
    }

    /// Encodes the entry for readers that do not need [`SectionEntry::labels`].
    pub fn encode_without_labels(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(256);
        out.push(VERSION);
        varint::put_u64(&mut out, self.key.shard.into());
        varint::put_bytes(&mut out, self.key.tenant.as_str().as_bytes());
        varint::put_i64(&mut out, self.key.window_start.0);
        varint::put_u64(&mut out, self.key.window_len);
        out.push(self.level.0);
        out.extend_from_slice(&self.run_id.to_le_bytes());
        put_range(&mut out, &self.data);
        put_range(&mut out, &self.index);
        varint::put_i64(&mut out, self.tmin.0);
        varint::put_u64(&mut out, self.tmax.0.wrapping_sub(self.tmin.0) as u64);
        for number in [self.rows, self.raw_bytes, self.stored_bytes, self.streams] {
            varint::put_u64(&mut out, number);
        }
        self.first.encode(&mut out);
        self.last.encode(&mut out);
        varint::put_u64(&mut out, self.sources.len() as u64);
        for (writer, seq) in self.sources.iter() {
            varint::put_bytes(&mut out, writer.as_str().as_bytes());
            varint::put_u64(&mut out, seq);
        }
        out
    }

    /// Decodes the output of [`SectionEntry::encode`]. Trailing bytes are skipped, so later versions can add fields.
    ///
    /// # Errors
    /// If the version is unknown, or the entry is truncated or inconsistent.
    pub fn decode(bytes: &[u8]) -> Result<Self, SegmentError> {
        decode(bytes).map_err(|fault| fault.at("section entry", 0))
    }
}

/// Returns whether `timestamp` is before `to`. A `to` of [`Timestamp::MAX`] is unbounded.
pub(crate) fn is_before(timestamp: i64, to: Timestamp) -> bool {
    timestamp < to.0 || to == Timestamp::MAX
}

fn decode(bytes: &[u8]) -> Result<SectionEntry, Fault> {
    let mut reader = Reader::new(bytes);
    match reader.u8() {
        Some(VERSION) => {}
        Some(other) => return Err(Fault::UnknownVersion(other.into())),
        None => return Err(Fault::Malformed("empty")),
    }
    let entry = fields(&mut reader).ok_or(Fault::Malformed("fields"))?;
    let ranges = entry.data.start <= entry.data.end && entry.index.start <= entry.index.end;
    if !ranges || entry.tmin > entry.tmax || entry.rows == 0 || entry.streams == 0 || entry.streams > entry.rows {
        return Err(Fault::Malformed("contradictory fields"));
    }
    Ok(entry)
}

fn fields(reader: &mut Reader<'_>) -> Option<SectionEntry> {
    let key = SectionKey {
        shard: reader.u32()?,
        tenant: TenantId::new(reader.str()?).ok()?,
        window_start: Timestamp(reader.i64()?),
        window_len: reader.u64()?,
    };
    let level = Level(reader.u8()?);
    let run_id = u128::from_le_bytes(reader.take(16)?.try_into().ok()?);
    let data = take_range(reader)?;
    let index = take_range(reader)?;
    let tmin = reader.i64()?;
    let tmax = tmin.wrapping_add(reader.u64()? as i64);
    let rows = reader.u64()?;
    let raw_bytes = reader.u64()?;
    let stored_bytes = reader.u64()?;
    let streams = reader.u64()?;
    let first = Labels::decode(reader)?;
    let last = Labels::decode(reader)?;
    let sources =
        (0..reader.count()?).map(|_| Some((Writer::new(reader.str()?)?, reader.u64()?))).collect::<Option<_>>()?;
    let labels = if reader.remaining() == 0 { &[] } else { reader.bytes()? };
    Some(SectionEntry {
        key,
        level,
        run_id,
        data,
        index,
        tmin: Timestamp(tmin),
        tmax: Timestamp(tmax),
        rows,
        raw_bytes,
        stored_bytes,
        streams,
        first,
        last,
        sources,
        labels: LabelFilter::from_bytes(labels),
    })
}

fn put_range(out: &mut Vec<u8>, range: &Range<u64>) {
    varint::put_u64(out, range.start);
    varint::put_u64(out, range.end - range.start);
}

fn take_range(reader: &mut Reader<'_>) -> Option<Range<u64>> {
    let start = reader.u64()?;
    Some(start..start.checked_add(reader.u64()?)?)
}
