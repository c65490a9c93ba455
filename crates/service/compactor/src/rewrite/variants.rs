//! Finds the slices in which a retry may have other labels than its first attempt. No I/O.

use std::sync::Arc;

use skald_copies::{Extent, Overlaps, Variant};
use skald_segment::SectionIndex;

use super::{
    group::Input,
    slices::{Slice, StreamSize},
};

/// Returns the overlaps between the variants of streams in `inputs`, which have these `indexes`.
pub(super) fn overlaps(inputs: &[Input], indexes: &[Arc<SectionIndex>]) -> Overlaps {
    if !indexes.iter().any(|index| Extent::any_altered(index)) {
        return Overlaps::default();
    }
    let sections = inputs.iter().zip(indexes);
    let extents: Vec<_> =
        sections.flat_map(|(input, index)| Extent::of_section(&input.section, index.streams().iter())).collect();
    Overlaps::find(&extents)
}

/// Returns whether a `slice` of `streams` may have rows that a less altered variant has too.
pub(super) fn may_have_retries(overlaps: &Overlaps, slice: &Slice, streams: &[StreamSize]) -> bool {
    if overlaps.is_empty() {
        return false;
    }
    let in_slice = &streams[slice.range_in(streams, |stream| &stream.labels)];
    let mut altered = in_slice.iter().filter(|stream| Variant::of(&stream.labels) != Variant::UNALTERED);
    altered.any(|stream| overlaps.times_of(&stream.labels).overlaps((slice.from, slice.to)))
}
