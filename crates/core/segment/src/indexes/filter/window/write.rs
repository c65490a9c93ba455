//! Builds a unit in three passes, none of which holds it in memory.
//!
//! 1. [`UnitWriter`] reads the sections' indexes, which give the header and the number of stripes.
//! 2. [`Transposer`] reads each section's filters once. The caller takes its output in *runs*, and stores them.
//! 3. [`Unit::join_runs`] makes each part from one range of every run.

use std::{collections::VecDeque, mem::take, ops::Range, sync::Arc};

use bytes::Bytes;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{
    header::{HeaderWriter, SectionFilters},
    list::{Unit, UnitExtent},
    stripe::{self, Stripe, TABLES},
};
use crate::{
    error::{Fault, SegmentError},
    indexes::filter::{
        header::{FilterHeader, StripeShare, Table},
        write,
    },
};

/// Size of the header and the tables of labels from which a unit tells nothing of further sections. Ordinary headers
/// have ten bytes for each page, but logs can have any number of metadata keys and streams.
const COLLECTED_BYTES_MAX: usize = 16 << 20;

/// Collects the sections of a unit.
#[derive(Debug, Default)]
pub struct UnitWriter {
    sections: Vec<u64>,
    header: HeaderWriter,
    sources: VecDeque<Source>,
    label_bytes: usize,
}

/// A section with filters.
#[derive(Debug)]
struct Source {
    id: u64,
    /// Its filters in its object.
    area: Range<u64>,
    header: Arc<FilterHeader>,
    /// The filters of its label values, with their bytes.
    labels: (FilterHeader, Vec<u8>),
}

impl UnitWriter {
    /// Adds the section `id`, which has no `filters` if it is `None`.
    pub(crate) fn add(&mut self, id: u64, filters: Option<SectionFilters<'_>>) {
        assert!(self.sections.last().is_none_or(|&last| last < id), "sections come in ascending order");
        self.sections.push(id);
        let filters = if self.header.bytes() + self.label_bytes < COLLECTED_BYTES_MAX { filters } else { None };
        let labels = filters.as_ref().and_then(|filters| write::of_labels(&filters.label_values));
        let Some((filters, labels)) = filters.zip(labels) else { return self.header.add_unknown() };
        self.header.add(&filters, &labels.0.pages[0]);
        self.label_bytes += labels.1.len();
        let area = filters.header.area(filters.data_offset);
        self.sources.push_back(Source { id, area, header: filters.header, labels });
    }

    /// Begins the second pass.
    pub fn transpose(self) -> Transposer {
        let pages = || self.sources.iter().flat_map(|source| source.labels.0.pages.iter().chain(&source.header.pages));
        let counts = TABLES.map(|table| stripe::count_for(pages().map(|page| table.of(page))));
        let pages = pages().count() as u64;
        let id = self.sections.iter().fold(0, |seed, id| xxh3_64_with_seed(&id.to_le_bytes(), seed));
        let mut extents = vec![GrowingExtent { buffer: self.header.finish(), ..GrowingExtent::default() }];
        extents.resize_with(1 + counts.iter().sum::<u32>() as usize, GrowingExtent::default);
        let unit = Unit { id, sections: self.sections, pages, stripes: counts, extents: Vec::new() };
        Transposer { unit, sources: self.sources, extents }
    }
}

/// Copies the tables of a unit's sections into its stripes.
#[derive(Debug)]
pub struct Transposer {
    /// The unit, without its extents.
    unit: Unit,
    sources: VecDeque<Source>,
    extents: Vec<GrowingExtent>,
}

#[derive(Debug, Default)]
struct GrowingExtent {
    /// The bytes that are in no run yet.
    buffer: Vec<u8>,
    /// Size and checksum of the others.
    bytes: u64,
    crc: crc32fast::Hasher,
}

/// The layout of a run, which has a piece of every extent.
#[derive(Clone, Debug)]
pub struct UnitRun {
    /// Offset of each piece, followed by the end of the last.
    bounds: Vec<u64>,
}

impl Transposer {
    /// Returns a name under which a run can wait in the folder of its day.
    pub fn run_name(&self, run: usize) -> String {
        format!("{:016x}.run{run}", self.unit.id)
    }

    /// Returns the sections that remain to be added, each with the range of its object to read. It may be empty.
    pub fn areas(&self) -> Vec<(u64, Range<u64>)> {
        self.sources.iter().map(|source| (source.id, source.area.clone())).collect()
    }

    /// Adds the bytes of the first of [`Transposer::areas`]. Returns the damage in them. A damaged table passes every key.
    pub fn add(&mut self, area: &[u8]) -> Vec<SegmentError> {
        let Some(Source { area: place, header, labels, .. }) = self.sources.pop_front() else { return Vec::new() };
        let mut damage = Vec::new();
        for (header, area) in [(&labels.0, &labels.1[..]), (&*header, area)] {
            let faults = TABLES.into_iter().filter_map(|table| self.add_table(header, table, area).err());
            damage.extend(faults.map(|fault| fault.at("text filters", place.start)));
        }
        damage
    }

    fn add_table(&mut self, header: &FilterHeader, table: Table, area: &[u8]) -> Result<(), Fault> {
        let sizes = || header.pages.iter().map(|page| table.of(page));
        let mut planes = vec![0; sizes().map(|size| size.bytes() as usize).sum()];
        let gathered = gather_planes(header, table, area, &mut planes);
        if gathered.is_err() {
            // Zeros satisfy every key. Zeros beside intact slots would not.
            planes.fill(0);
        }
        let (first, count) = self.unit.stripes_of(table);
        for (number, extent) in (0..count).zip(&mut self.extents[first..]) {
            let stripe = Stripe::new(table, number, count);
            let mut rest = &planes[..];
            for size in sizes() {
                let of_page;
                (of_page, rest) = rest.split_at(size.bytes() as usize);
                stripe.copy(size, of_page, &mut extent.buffer);
            }
        }
        gathered
    }

    /// Returns the size of the run that [`Transposer::take_run`] would return.
    pub fn run_bytes(&self) -> usize {
        self.extents.iter().map(|extent| extent.buffer.len()).sum()
    }

    /// Returns all output since the last call.
    pub fn take_run(&mut self) -> (UnitRun, Bytes) {
        let mut run = Vec::with_capacity(self.run_bytes());
        let mut bounds = vec![0];
        for extent in &mut self.extents {
            let piece = take(&mut extent.buffer);
            extent.bytes += piece.len() as u64;
            extent.crc.update(&piece);
            run.extend_from_slice(&piece);
            bounds.push(run.len() as u64);
        }
        (UnitRun { bounds }, run.into())
    }

    /// Returns the unit, in parts of at most `part_bytes` or of one extent. All sections must have been added, and the
    /// last run taken.
    pub fn finish(self, part_bytes: u64) -> Unit {
        assert!(self.sources.is_empty() && self.run_bytes() == 0, "the runs have all tables");
        let mut unit = self.unit;
        let mut part = 0;
        let mut start = 0;
        for GrowingExtent { bytes, crc, .. } in self.extents {
            if start > 0 && start + bytes > part_bytes {
                part += 1;
                start = 0;
            }
            unit.extents.push(UnitExtent { part, range: start..start + bytes, crc: crc.finalize() });
            start += bytes;
        }
        unit
    }
}

impl Unit {
    /// Returns the bytes of `run` that belong to a part. The range may be empty.
    pub fn range_in_run(&self, part: u32, run: &UnitRun) -> Range<u64> {
        let extents = self.extents_in(part);
        run.bounds[extents.start]..run.bounds[extents.end]
    }

    /// Returns the bytes of a part. `fetched` has [`Unit::range_in_run`] of each of the `runs`.
    pub fn join_runs(&self, part: u32, runs: &[UnitRun], fetched: &[Bytes]) -> Vec<u8> {
        let extents = self.extents_in(part);
        let mut out = Vec::with_capacity(fetched.iter().map(Bytes::len).sum());
        for extent in extents.clone() {
            for (run, bytes) in runs.iter().zip(fetched) {
                let at = |extent: usize| (run.bounds[extent] - run.bounds[extents.start]) as usize;
                out.extend_from_slice(&bytes[at(extent)..at(extent + 1)]);
            }
        }
        out
    }
}

/// Reads the stripes of a section's `table` from its `area`. Writes the tables to `planes` page by page, and plane by plane.
fn gather_planes(header: &FilterHeader, table: Table, area: &[u8], planes: &mut [u8]) -> Result<(), Fault> {
    let disagreement = Fault::Malformed("a stripe and its tables disagree");
    let stripes = header.table(table);
    let origin = header.origin(table) - header.origin(Table::Values);
    let planes = planes.as_chunks_mut::<8>().0;
    for (number, (bounds, &crc)) in (0..).zip(stripes.bounds.windows(2).zip(&stripes.crcs)) {
        let bytes = area.get((origin + bounds[0]) as usize..(origin + bounds[1]) as usize).ok_or(disagreement)?;
        if crc32fast::hash(bytes) != crc {
            return Err(Fault::Checksum);
        }
        let mut words = bytes.as_chunks::<8>().0.iter();
        let share = StripeShare::new(number, stripes.count());
        let mut page_start = 0;
        for size in header.pages.iter().map(|page| table.of(page)) {
            let plane_words = size.groups as usize;
            for group in share.groups(size) {
                for plane in 0..usize::from(size.bits) {
                    planes[page_start + plane * plane_words + group as usize] = *words.next().ok_or(disagreement)?;
                }
            }
            page_start += plane_words * usize::from(size.bits);
        }
        if words.next().is_some() {
            return Err(disagreement);
        }
    }
    Ok(())
}
