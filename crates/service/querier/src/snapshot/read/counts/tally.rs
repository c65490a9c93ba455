//! Sums of rows and bytes by stream. Bytes are those of lines and metadata values; demoted labels are not metadata.

use std::{collections::HashMap, sync::Arc};

use skald_logql::{
    Reservation,
    demoted::{self, Listing},
};
use skald_model::{Labels, Rows};
use skald_planner::Size;
use skald_segment::Stream;
use skald_server::TimeSlice;
use skald_wire::stream_hash;

use crate::{
    error::Failure,
    snapshot::{
        delivery::{Batch, Consumer},
        open::section::Section,
        read::listing_bounds::LISTED_STREAM_BYTES,
    },
};

/// Memory of a stream whose labels are not kept: in a hash table that has just grown, and in the result.
const HASHED_STREAM_BYTES: u64 = 112;

/// The form in which counted streams are returned.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Detail {
    Labels,
    /// Takes a seventh of the memory.
    Hashes,
}

/// Streams with their sizes.
#[derive(Default)]
pub(crate) struct StreamCounts {
    /// With [`Detail::Labels`], in the order of streams.
    pub(crate) sizes: Vec<(Labels, Size)>,
    /// With [`Detail::Hashes`], in any order.
    pub(crate) unlabelled: Vec<u64>,
    /// The sum of the `unlabelled` streams.
    pub(crate) unlabelled_size: Size,
    /// Number of sections and ingesters that have rows of the streams.
    pub(crate) chunks: u64,
}

/// The effect of consumed rows.
pub(super) enum Method {
    Add,
    Subtract,
    /// Adds rows without lines, each with the mean size of its stream in this section.
    AddMean(Arc<Section>),
}

#[derive(Default)]
struct Sum {
    rows: i64,
    /// Not rounded before the end, because means have fractions.
    bytes: f64,
}

impl Sum {
    fn add(&mut self, rows: i64, bytes: f64) {
        self.rows += rows;
        self.bytes += bytes;
    }

    /// Returns `None` if no row is left.
    fn size(&self) -> Option<Size> {
        (self.rows > 0).then(|| Size { rows: self.rows as u64, bytes: self.bytes.round() as u64 })
    }
}

/// The sizes of streams so far.
pub(super) struct Tally {
    pub(super) method: Method,
    /// Number of sections that may have rows of the streams.
    pub(super) sections: u64,
    detail: Detail,
    by_labels: HashMap<Labels, Sum>,
    by_hash: HashMap<u64, Sum>,
    restored: Listing,
    reservation: Reservation,
}

impl Consumer for Tally {
    // Clients ask for the size of a selection to learn whether it exceeds the read limit.
    const IS_METERED: bool = false;

    fn consume(&mut self, batch: Batch<'_>, _: &TimeSlice) -> Result<(), Failure> {
        match batch {
            Batch::Rows(rows) => self.add_rows(&rows, Rows::raw_bytes),
            Batch::Stubs(stubs) => self.add_rows(&stubs, stubbed_bytes),
            Batch::Groups { .. } | Batch::Counts { .. } | Batch::Table(_) => return Err(Batch::unrequested()),
        }
        Ok(())
    }
}

impl Tally {
    pub(super) fn new(detail: Detail, reservation: Reservation) -> Self {
        Self {
            method: Method::Add,
            sections: 0,
            detail,
            by_labels: HashMap::new(),
            by_hash: HashMap::new(),
            restored: Listing::new(None),
            reservation,
        }
    }

    /// Reserves the memory for so many further `streams`.
    pub(super) fn make_room(&self, streams: usize) -> Result<(), Failure> {
        let (counted, bytes) = match self.detail {
            Detail::Labels => (self.by_labels.len(), LISTED_STREAM_BYTES),
            Detail::Hashes => (self.by_hash.len(), HASHED_STREAM_BYTES),
        };
        Ok(self.reservation.grow_to((counted + streams) as u64 * bytes)?)
    }

    /// Adds `rows` rows of a stream's mean size.
    pub(super) fn add_part(&mut self, stream: Stream<'_>, rows: u64) {
        let sum = if self.detail == Detail::Hashes && !stream.has_demoted() {
            self.by_hash.entry(stream_hash(stream.pairs())).or_default()
        } else {
            self.sum_of(stream.labels())
        };
        sum.add(rows as i64, bytes_of_part(stream, rows));
    }

    /// Returns the streams that have rows, with the sections as chunks.
    pub(super) fn finish(&mut self) -> StreamCounts {
        let mut counts = StreamCounts::default();
        counts.sizes.extend(self.by_labels.drain().filter_map(|(labels, sum)| Some((labels, sum.size()?))));
        counts.sizes.sort_unstable_by(|a, b| a.0.cmp(&b.0));
        for (hash, size) in self.by_hash.drain().filter_map(|(hash, sum)| Some((hash, sum.size()?))) {
            counts.unlabelled.push(hash);
            counts.unlabelled_size += size;
        }
        if !counts.sizes.is_empty() || !counts.unlabelled.is_empty() {
            counts.chunks = self.sections;
        }
        counts
    }

    fn add_rows(&mut self, rows: &Rows, bytes_of: fn(&Rows) -> u64) {
        for (stored, range) in rows.streams() {
            if !demoted::is_in(stored) {
                self.add_stream(stored, stored.clone(), range.len(), bytes_of(&rows.slice(range)));
                continue;
            }
            for (labels, indexes) in demoted::restore(stored, &rows.metadata, range.start as u32..range.end as u32) {
                self.add_stream(stored, labels, indexes.len(), bytes_of(&rows.gather(&indexes)));
            }
        }
    }

    /// Applies the method to `rows` rows of the stream `original`, which take `bytes` under the labels `stored`.
    fn add_stream(&mut self, stored: &Labels, original: Labels, rows: usize, bytes: u64) {
        let (sign, bytes) = match &self.method {
            Method::Add => (1, bytes as f64),
            Method::Subtract => (-1, bytes as f64),
            Method::AddMean(section) => {
                let found = section.index.streams().find(stored);
                (1, found.map_or(0.0, |stream| bytes_of_part(stream, rows as u64)))
            }
        };
        let label_bytes: usize = demoted::names(stored).filter_map(|name| original.get(name)).map(str::len).sum();
        let bytes = bytes - (label_bytes * rows) as f64;
        let listed = if original == *stored { original } else { self.restored.entry(stored, original) };
        self.sum_of(listed).add(sign * rows as i64, sign as f64 * bytes);
    }

    fn sum_of(&mut self, labels: Labels) -> &mut Sum {
        let labels = demoted::without(labels);
        match self.detail {
            Detail::Labels => self.by_labels.entry(labels).or_default(),
            Detail::Hashes => self.by_hash.entry(stream_hash(labels.iter())).or_default(),
        }
    }
}

fn bytes_of_part(stream: Stream<'_>, rows: u64) -> f64 {
    stream.raw_bytes as f64 * (rows as f64 / stream.rows.max(1) as f64)
}

fn stubbed_bytes(stubs: &Rows) -> u64 {
    let (lines, metadata) = stubs.stubbed_bytes();
    lines + metadata
}
