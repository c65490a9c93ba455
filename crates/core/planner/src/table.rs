//! The input of a plan: a table of streams, and slices of its rows.

use std::{ops::AddAssign, sync::Arc};

use skald_model::{TimeRange, TimeSet, common, hull};
use skald_segment::{Histogram, Resolution, Stream, StreamSet, Streams};

/// The streams of a summary, a section or an ingester. A stream is known by its number.
pub trait StreamTable {
    /// The streams, with their sizes and times.
    fn streams(&self) -> &Streams;

    /// The metadata keys of all rows.
    fn metadata_keys(&self) -> &[Arc<str>] {
        &[]
    }

    /// Returns the histogram, unless it is missing or damaged. Called only if the streams' sizes are not enough.
    fn histogram(&self) -> Option<Arc<Histogram>> {
        None
    }

    /// The length of the histogram's cells. Those of a section are minutes.
    fn resolution(&self) -> Resolution {
        Resolution::ServiceMinutes
    }

    /// Returns parts of `tested` with disjoint streams. They contain all its rows that delete requests hide by a test.
    fn maybe_deleted(&self, tested: &Slice) -> Vec<Slice> {
        vec![tested.clone()]
    }
}

impl StreamTable for Streams {
    fn streams(&self) -> &Streams {
        self
    }
}

/// The rows of some streams at some times.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Slice {
    /// The streams.
    pub streams: StreamSet,
    /// The times.
    pub times: TimeSet,
}

impl Slice {
    /// Returns the selected streams of `table`.
    pub fn streams_in<'t>(&self, table: &'t dyn StreamTable) -> impl Iterator<Item = Stream<'t>> + Clone {
        table.streams().of(&self.streams)
    }

    /// Returns the streams whose numbers `keep` accepts, at the same times.
    pub fn with_streams(&self, keep: impl FnMut(usize) -> bool) -> Self {
        self.of(self.streams.filter(keep))
    }

    /// Returns other `streams` at the same times.
    pub fn of(&self, streams: StreamSet) -> Self {
        Self { streams, times: self.times.clone() }
    }

    /// Returns the same streams at other `times`.
    pub fn at(&self, times: TimeSet) -> Self {
        Self { streams: self.streams.clone(), times }
    }

    /// Returns the smallest slice that contains all `slices`.
    pub(crate) fn around(slices: &[Self]) -> Self {
        Self {
            streams: slices.iter().flat_map(|slice| slice.streams.iter()).collect(),
            times: TimeSet::union(slices.iter().flat_map(|slice| slice.times.ranges()).copied()),
        }
    }

    /// True if it has no stream or no time.
    pub fn is_empty(&self) -> bool {
        self.times.is_empty() || self.streams.is_empty()
    }

    /// Estimates the part of `stream` at these times, as if its rows were spread evenly. A part that may have a row has at
    /// least one.
    pub fn share_of(&self, stream: &Stream<'_>) -> Size {
        let length = |(from, to): TimeRange| to.0.abs_diff(from.0);
        let times = stream.times();
        let ranges = self.times.ranges();
        let first = ranges.partition_point(|(_, to)| *to <= times.0);
        let parts = ranges[first..].iter().map(|&range| common(range, times));
        let covered: u64 = parts.take_while(|(from, to)| from < to).map(length).sum();
        if covered == 0 {
            return Size::default();
        }
        let share = covered as f64 / length(times) as f64;
        let rows = (stream.rows as f64 * share).round() as u64;
        Size { rows: rows.max(1), bytes: (stream.raw_bytes as f64 * share).round() as u64 }
    }

    /// Returns the times from the first to the last row of the selected streams.
    pub(crate) fn extent(&self, table: &dyn StreamTable) -> TimeRange {
        hull(self.streams_in(table).map(|stream| stream.times()))
    }
}

/// Rows, and the bytes of their lines and metadata values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Size {
    /// Number of rows.
    pub rows: u64,
    /// Their bytes.
    pub bytes: u64,
}

impl AddAssign for Size {
    fn add_assign(&mut self, other: Self) {
        self.rows += other.rows;
        self.bytes += other.bytes;
    }
}
