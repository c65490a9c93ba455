//! Counts of rows and bytes per stream, minute and detected level, stored in the index region. Queries that need only
//! the number and size of lines are answered from it.
//!
//! If there are too many streams for per-stream cells to pay off, the streams of a service share their cells. Streams
//! sort by service, so a group is always a range of streams. Counts are exact for whole minutes of whole groups.
//! Partial ones must be counted from pages.
//!
//! Like the range of a metric query, a minute excludes its start and includes its end. Ranges aligned to whole minutes
//! therefore split no cell.

mod write;

use std::{ops::Range, sync::Arc};

use skald_model::{
    Timestamp,
    varint::{self, Reader},
};

pub(crate) use write::CellWriter;

use super::streams::Streams;
use crate::error::Fault;

/// Rows and bytes of a section by group of streams, minute and level.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Histogram {
    levels: Vec<Arc<str>>,
    /// The first stream of each group, followed by the number of streams.
    first_stream: Vec<u32>,
    /// The first cell of each group, followed by the number of cells.
    first_cell: Vec<usize>,
    cells: Vec<HistogramCell>,
}

/// Counts for one group, minute and level. Empty cells are omitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HistogramCell {
    /// The last instant of the minute, inclusive.
    pub until: Timestamp,
    /// Index into [`Histogram::levels`].
    pub level: u8,
    /// Number of rows.
    pub rows: u64,
    /// Bytes of their lines, without metadata.
    pub line_bytes: u64,
}

impl Histogram {
    /// The time span of a cell.
    pub const INTERVAL_NS: i64 = 60_000_000_000;
    /// The metadata key whose values are the levels.
    pub const LEVEL_KEY: &str = skald_model::DETECTED_LEVEL;

    /// Returns the last instant of the minute that contains `timestamp`.
    pub fn minute(timestamp: Timestamp) -> Timestamp {
        end_of(minute_of(timestamp.0))
    }

    /// The levels that occur. The first is empty and represents rows without a level.
    pub fn levels(&self) -> &[Arc<str>] {
        &self.levels
    }

    /// Number of groups of streams.
    pub fn groups(&self) -> usize {
        self.first_stream.len() - 1
    }

    /// The streams of `group`, as numbers in the section's streams table.
    pub fn streams_of(&self, group: usize) -> Range<u32> {
        self.first_stream[group]..self.first_stream[group + 1]
    }

    /// Returns the group that has the stream `number`.
    pub fn group_of(&self, number: usize) -> usize {
        self.first_stream.partition_point(|&first| first as usize <= number) - 1
    }

    /// The cells of `group`, ascending by minute, then level.
    pub fn cells(&self, group: usize) -> &[HistogramCell] {
        &self.cells[self.first_cell[group]..self.first_cell[group + 1]]
    }

    /// Decodes the block and checks it against the section's `streams`.
    pub(crate) fn decode(bytes: &[u8], streams: &Streams) -> Result<Self, Fault> {
        Self::decode_with(bytes, streams, Self::minute)
    }

    /// Like [`Histogram::decode`], for cells of whole minutes. `cell_end` returns the last instant of a timestamp's cell.
    pub(crate) fn decode_with(
        bytes: &[u8],
        streams: &Streams,
        cell_end: impl Fn(Timestamp) -> Timestamp,
    ) -> Result<Self, Fault> {
        let histogram = decode(&mut Reader::new(bytes), streams.len()).ok_or(Fault::Malformed("histogram"))?;
        let agrees = |group: usize| {
            let Range { start, end } = histogram.streams_of(group);
            let mut rows = 0;
            let (mut tmin, mut tmax) = (Timestamp::MAX, Timestamp::MIN);
            for number in start..end {
                // Only groups whose streams are all loaded can be checked, and only these can be counted.
                let Some(stream) = streams.try_get(number as usize) else { return true };
                rows += stream.rows;
                (tmin, tmax) = (tmin.min(stream.tmin), tmax.max(stream.tmax));
            }
            let cells = histogram.cells(group);
            let ends = cells.first().zip(cells.last()).map(|(first, last)| (first.until, last.until));
            cells.iter().try_fold(0u64, |sum, cell| sum.checked_add(cell.rows)) == Some(rows)
                && ends == Some((cell_end(tmin), cell_end(tmax)))
        };
        let all_agree = (0..histogram.groups()).all(agrees);
        if all_agree { Ok(histogram) } else { Err(Fault::Malformed("histogram and streams disagree")) }
    }
}

/// Encodes a block from the ascending cells of each group. `sizes` is as in [`Columns::encode`].
pub(crate) fn encode_groups(
    levels: &[Vec<u8>],
    sizes: Option<&[u64]>,
    groups: impl Iterator<Item = impl Iterator<Item = HistogramCell>>,
) -> Vec<u8> {
    let mut columns = Columns::default();
    for cells in groups {
        cells.for_each(|cell| columns.put(minute_of(cell.until.0), cell.level, cell.rows, cell.line_bytes));
        columns.end_group();
    }
    columns.encode(levels, sizes)
}

/// Returns the number of the minute that contains an instant. Minute 0 ends at the epoch.
fn minute_of(timestamp: i64) -> i64 {
    timestamp.saturating_sub(1).div_euclid(Histogram::INTERVAL_NS) + 1
}

/// Returns the last instant of a minute.
fn end_of(minute: i64) -> Timestamp {
    Timestamp(minute.saturating_mul(Histogram::INTERVAL_NS))
}

/// Special group count meaning that each stream is its own group.
const GROUP_PER_STREAM: u64 = 0;

/// Encoded cells. They are stored by column, which compresses better.
#[derive(Debug, Default)]
struct Columns {
    counts: Vec<u8>,
    minutes: Vec<u8>,
    levels: Vec<u8>,
    rows: Vec<u8>,
    bytes: Vec<u8>,
    /// Number of cells in the current group. The next two fields are the minutes of its last and first cell.
    open: u64,
    last_minute: i64,
    first_minute: i64,
    /// Rows and bytes of the previous cell, used to predict the bytes of the next.
    mean: (u64, u64),
}

impl Columns {
    /// Adds a cell to the current group. Minutes must ascend within a group.
    fn put(&mut self, minute: i64, level: u8, rows: u64, bytes: u64) {
        if self.open == 0 {
            varint::put_i64(&mut self.minutes, minute.wrapping_sub(self.first_minute));
            self.first_minute = minute;
        } else {
            varint::put_u64(&mut self.minutes, minute.wrapping_sub(self.last_minute) as u64);
        }
        self.last_minute = minute;
        self.levels.push(level);
        varint::put_u64(&mut self.rows, rows);
        varint::put_i64(&mut self.bytes, bytes.wrapping_sub(guess(self.mean, rows)) as i64);
        self.mean = (rows, bytes);
        self.open += 1;
    }

    /// Ends the current group.
    fn end_group(&mut self) {
        varint::put_u64(&mut self.counts, self.open);
        self.open = 0;
    }

    /// Returns the encoded size so far.
    fn len(&self) -> usize {
        self.counts.len() + self.minutes.len() + self.levels.len() + self.rows.len() + self.bytes.len()
    }

    /// Encodes the block. `sizes` has the number of streams in each group, or is `None` for one group per stream.
    fn encode(&self, levels: &[Vec<u8>], sizes: Option<&[u64]>) -> Vec<u8> {
        let mut out = Vec::with_capacity(self.len() + 64);
        varint::put_u64(&mut out, levels.len() as u64);
        levels.iter().for_each(|level| varint::put_bytes(&mut out, level));
        match sizes {
            None => varint::put_u64(&mut out, GROUP_PER_STREAM),
            Some(sizes) => {
                varint::put_u64(&mut out, sizes.len() as u64);
                sizes.iter().for_each(|&size| varint::put_u64(&mut out, size));
            }
        }
        for column in [&self.counts, &self.minutes, &self.levels, &self.rows, &self.bytes] {
            varint::put_bytes(&mut out, column);
        }
        out
    }
}

/// Predicts the bytes of `rows` rows from the mean line length of the previous cell.
fn guess((last_rows, last_bytes): (u64, u64), rows: u64) -> u64 {
    (u128::from(rows) * u128::from(last_bytes) / u128::from(last_rows.max(1))) as u64
}

fn decode(reader: &mut Reader<'_>, streams: usize) -> Option<Histogram> {
    let levels = (0..reader.count()?).map(|_| reader.str().map(Arc::from)).collect::<Option<Vec<Arc<str>>>>()?;
    let mut first_stream = vec![0u32];
    // A count of 0 means that each stream is its own group.
    match reader.count()? {
        0 => first_stream.extend(1..=u32::try_from(streams).ok()?),
        groups => {
            for _ in 0..groups {
                let last = first_stream.last().copied().unwrap_or(0);
                first_stream.push(last.checked_add(reader.u32().filter(|&size| size > 0)?)?);
            }
        }
    }
    if first_stream.last().copied() != u32::try_from(streams).ok() {
        return None;
    }
    // The columns are stored one after another, and read side by side.
    let mut counts = Reader::new(reader.bytes()?);
    let mut minutes = Reader::new(reader.bytes()?);
    let mut of_level = Reader::new(reader.bytes()?);
    let mut rows = Reader::new(reader.bytes()?);
    let mut bytes = Reader::new(reader.bytes()?);
    let mut cells = Vec::with_capacity(of_level.remaining());
    let mut first_cell = vec![0];
    let mut minute = 0i64;
    let mut first_minute = 0i64;
    let mut mean = (0, 0);
    for _ in 1..first_stream.len() {
        for at in 0..counts.u64()? {
            if at == 0 {
                first_minute = first_minute.wrapping_add(minutes.i64()?);
                minute = first_minute;
            } else {
                minute = minute.wrapping_add(minutes.u64()? as i64);
            }
            let level = of_level.u8().filter(|&level| usize::from(level) < levels.len())?;
            let of_cell = rows.u64().filter(|&rows| rows > 0)?;
            // Lines of neighbouring cells have similar lengths, so only the error of that guess is stored.
            let line_bytes = guess(mean, of_cell).wrapping_add(bytes.i64()? as u64);
            mean = (of_cell, line_bytes);
            cells.push(HistogramCell { until: end_of(minute), level, rows: of_cell, line_bytes });
        }
        first_cell.push(cells.len());
    }
    let whole = [&counts, &minutes, &of_level, &rows, &bytes].iter().all(|r| r.remaining() == 0);
    let ascending = first_cell
        .windows(2)
        .all(|of| cells[of[0]..of[1]].windows(2).all(|w| (w[0].until, w[0].level) < (w[1].until, w[1].level)));
    (whole && ascending && reader.remaining() == 0).then_some(Histogram { levels, first_stream, first_cell, cells })
}
