//! Summarises whole pages from their heads and sketches, so that they need not be read.

use std::{collections::BTreeMap, ops::Range};

use bytes::Bytes;
use skald_model::ValueSink;

use super::{
    PageRead,
    listed::{Destination, HeadSummary},
};
use crate::{
    error::SegmentError,
    indexes::sketch::{self, SketchKey, ValueSketch},
    object::entry::SectionKey,
    section::SectionIndex,
};

/// Plan for reading the sketches that cover some pages of a section.
#[derive(Clone, Debug)]
pub struct SketchPlan {
    /// The position of all sketches of the section in its object.
    pub area: Range<u64>,
    /// Byte ranges of the object to fetch, one per batch.
    pub ranges: Vec<Range<u64>>,
    /// For each range, its checksum and the positions of its pages among the planned ones.
    batches: Vec<(u32, Range<usize>)>,
    section: SectionKey,
}

impl SketchPlan {
    /// Plans the batches of which `pages` select every row, and whose pages all pass `is_visible`. `pages` must be in
    /// row order. Returns `None` if there is no such batch.
    pub fn new(index: &SectionIndex, pages: &[PageRead], is_visible: impl Fn(&PageRead) -> bool) -> Option<Self> {
        let header = index.sketches.as_ref()?;
        let mut ranges = Vec::new();
        let mut batches = Vec::new();
        for batch in header.batches.iter().filter(|batch| !batch.bytes.is_empty()) {
            let start = pages.partition_point(|page| (page.page as usize) < batch.pages.start);
            let end = pages.partition_point(|page| (page.page as usize) < batch.pages.end);
            if end - start == batch.pages.len()
                && pages[start..end].iter().all(|page| page.selects_every_row() && is_visible(page))
            {
                ranges.push(in_object(index, &batch.bytes));
                batches.push((batch.crc, start..end));
            }
        }
        let area = in_object(index, &header.area());
        let section = index.key.clone();
        (!ranges.is_empty()).then_some(Self { area, ranges, batches, section })
    }

    /// Feeds the heads and sketches of the batches to `sink`. `fetched` holds the bytes of [`SketchPlan::ranges`].
    ///
    /// Removes each page of which `sink` now has all values. Pages of which it lacks only the whole lines are
    /// narrowed to these. Returns the errors of damaged sketches, whose pages stay.
    pub fn summarise(
        &self,
        fetched: &[Bytes],
        pages: &mut Vec<PageRead>,
        sink: &mut dyn ValueSink,
    ) -> Vec<SegmentError> {
        let mut is_done = vec![false; pages.len()];
        let mut faults = Vec::new();
        for (((crc, batch), range), bytes) in self.batches.iter().zip(&self.ranges).zip(fetched) {
            match sketch::decode_batch(bytes, *crc) {
                Ok(sketches) => {
                    summarise_batch(&sketches, &mut pages[batch.clone()], &mut is_done[batch.clone()], sink)
                }
                Err(fault) => faults.push(fault.within(&self.section, "sketches", range.start)),
            }
        }
        let mut is_done = is_done.into_iter();
        pages.retain(|_| is_done.next() == Some(false));
        faults
    }
}

fn summarise_batch(
    sketches: &[(SketchKey, ValueSketch<'_>)],
    pages: &mut [PageRead],
    is_done: &mut [bool],
    sink: &mut dyn ValueSink,
) {
    let summaries: Vec<HeadSummary> = pages.iter().map(|page| page.summarise_head(sink)).collect();
    // A sketch mixes the values of all pages, so its key must be the same field in all of them.
    let mut missing: BTreeMap<SketchKey, Destination> = BTreeMap::new();
    for &(key, destination) in summaries.iter().flat_map(|summary| &summary.unlisted) {
        missing.entry(key).and_modify(|known| *known = known.and(destination)).or_insert(destination);
    }
    missing.retain(|_, destination| *destination != Destination::Nowhere);
    for (key, sketch) in sketches {
        if let Some(&Destination::Field(field)) = missing.get(key)
            && sink.sketch(field, &sketch.examples, &sketch.hashes)
        {
            missing.remove(key);
        }
    }
    for ((page, summary), is_done) in pages.iter_mut().zip(summaries).zip(is_done) {
        let mut wanted = summary.unlisted.iter().filter(|(_, destination)| *destination != Destination::Nowhere);
        if summary.is_complete && wanted.all(|(key, _)| !missing.contains_key(key)) {
            match summary.whole_lines_end {
                Some(end) => page.narrow_to_whole_lines(end),
                None => *is_done = true,
            }
        }
    }
}

/// Converts a range of a section's data to a range of its object.
fn in_object(index: &SectionIndex, range: &Range<u64>) -> Range<u64> {
    index.data_offset + range.start..index.data_offset + range.end
}
