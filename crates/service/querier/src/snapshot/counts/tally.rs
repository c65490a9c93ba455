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

use crate::{
    error::Failure,
    snapshot::{
        delivery::{Batch, Consumer},
        listing::LISTED_STREAM_BYTES,
        section::Section,
    },
};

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

/// The sizes of streams so far.
pub(super) struct Tally {
    pub(super) method: Method,
    /// Number of sections that may have rows of the streams.
    pub(super) sections: u64,
    sums: HashMap<Labels, Sum>,
    restored: Listing,
    reservation: Reservation,
}

impl Consumer for Tally {
    // Clients ask for the size of a selection to learn whether it exceeds the read limit.
    const IS_METERED: bool = false;

    fn consume(&mut self, batch: Batch<'_, '_>, _: &TimeSlice) -> Result<(), Failure> {
        match batch {
            Batch::Rows(rows) => self.add_rows(&rows, Rows::raw_bytes),
            Batch::Stubs(stubs) => self.add_rows(&stubs, stubbed_bytes),
            Batch::Columns { .. } | Batch::Metadata(_) | Batch::Counts { .. } | Batch::Head(_) => {
                return Err(Batch::unrequested());
            }
        }
        Ok(())
    }
}

impl Tally {
    pub(super) fn new(reservation: Reservation) -> Self {
        Self { method: Method::Add, sections: 0, sums: HashMap::new(), restored: Listing::new(None), reservation }
    }

    /// Reserves the memory for so many further `streams`.
    pub(super) fn make_room(&self, streams: usize) -> Result<(), Failure> {
        Ok(self.reservation.grow_to((self.sums.len() + streams) as u64 * LISTED_STREAM_BYTES)?)
    }

    /// Adds `rows` rows of a stream's mean size.
    pub(super) fn add_part(&mut self, stream: Stream<'_>, rows: u64) {
        self.add(stream.labels(), rows as i64, bytes_of_part(stream, rows));
    }

    /// Returns the streams in order, and the number of sections.
    pub(super) fn finish(&mut self) -> (Vec<(Labels, Size)>, u64) {
        let mut sizes = Vec::with_capacity(self.sums.len());
        for (labels, sum) in self.sums.drain().filter(|(_, sum)| sum.rows > 0) {
            sizes.push((labels, Size { rows: sum.rows as u64, bytes: sum.bytes.round() as u64 }));
        }
        sizes.sort_unstable_by(|a, b| a.0.cmp(&b.0));
        let sections = if sizes.is_empty() { 0 } else { self.sections };
        (sizes, sections)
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
        self.add(listed, sign * rows as i64, sign as f64 * bytes);
    }

    fn add(&mut self, labels: Labels, rows: i64, bytes: f64) {
        let sum = self.sums.entry(demoted::without(labels)).or_default();
        sum.rows += rows;
        sum.bytes += bytes;
    }
}

fn bytes_of_part(stream: Stream<'_>, rows: u64) -> f64 {
    stream.raw_bytes as f64 * (rows as f64 / stream.rows.max(1) as f64)
}

fn stubbed_bytes(stubs: &Rows) -> u64 {
    let (lines, metadata) = stubs.stubbed_bytes();
    lines + metadata
}
