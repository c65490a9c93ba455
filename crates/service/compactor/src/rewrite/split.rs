//! Splits a job into tasks of about the same size: small groups into batches, and large ones into parts. No I/O.

use std::sync::Arc;

use skald_model::Timestamp;
use skald_segment::SectionIndex;

use super::{
    group::{Group, Input},
    slices::{Slice, StreamSize, cut_stream},
};

/// Parts of one group. Those of the largest job still fill a pack each.
const PARTS_MAX: u64 = 32;

/// A stream is cut by time if it takes more than one part in this many of a slice. That bounds the imbalance of parts.
const PIECES_PER_SLICE: u64 = 8;

/// Consecutive slices of a group. Its parts have no row in common, so their outputs form one run.
#[derive(Clone, Debug)]
pub(crate) struct Part {
    pub(super) group: Group,
    pub(super) run_id: u128,
    pub(super) slices: Vec<Slice>,
    /// The indexes of the inputs, if this process has kept them.
    pub(super) indexes: Option<Vec<Arc<SectionIndex>>>,
}

/// What a job can be spread over.
#[derive(Clone, Copy, Debug)]
pub(super) struct Capacity {
    pub(super) compactors: u64,
    /// Of each compactor.
    pub(super) cores: u64,
    /// The least bytes of lines for a further compactor. A further core takes twice as many.
    pub(super) part_bytes: u64,
    /// Bytes of lines in the whole job.
    pub(super) job_bytes: u64,
}

impl Capacity {
    /// Divides `groups` among the cores. They stay in order, because neighbours are read with one request.
    pub(super) fn batches(self, groups: Vec<Group>) -> Vec<Vec<Group>> {
        let count = (self.job_bytes / (2 * self.part_bytes)).clamp(1, self.cores);
        let mut batches = vec![Vec::new(); count as usize];
        let mut before = 0;
        for group in groups {
            let bytes = raw_bytes(&group.inputs);
            batches[((before + bytes / 2) * count / (self.job_bytes + 1)) as usize].push(group);
            before += bytes;
        }
        batches.retain(|batch| !batch.is_empty());
        batches
    }

    /// The number of parts for a merge of `inputs`: their share of all cores, and the same number for each compactor.
    pub(super) fn parts(self, inputs: &[Input]) -> u64 {
        let bytes = raw_bytes(inputs);
        let share = ((self.compactors * self.cores).min(PARTS_MAX) * bytes).div_ceil(self.job_bytes.max(1)).max(1);
        let compactors = (bytes / self.part_bytes).clamp(1, self.compactors.min(share));
        compactors * (bytes / compactors / (2 * self.part_bytes)).clamp(1, share / compactors)
    }
}

pub(super) fn raw_bytes(inputs: &[Input]) -> u64 {
    inputs.iter().map(|input| input.section.raw_bytes).sum()
}

/// Cuts `streams` into at most `count` parts, each of slices of at most about `slice_bytes`.
pub(super) fn split(streams: &[StreamSize], count: u64, slice_bytes: u64) -> Vec<Vec<Slice>> {
    let total = streams.iter().map(|stream| stream.raw_bytes).sum::<u64>() + 1;
    let slices_per_part = total.div_ceil(count * (slice_bytes - slice_bytes / PIECES_PER_SLICE));
    let target = total.div_ceil(count * slices_per_part);
    let mut parts: Vec<Vec<Slice>> = vec![Vec::new(); count as usize];
    let mut before = 0;
    let mut last_number = 0;
    for stream in streams {
        // A stream of empty lines still has rows.
        let pieces =
            cut_stream(&StreamSize { raw_bytes: stream.raw_bytes.max(1), ..stream.clone() }, target / PIECES_PER_SLICE);
        let bytes = stream.raw_bytes / pieces.len() as u64;
        for piece in pieces {
            let number = (before + bytes / 2) / target;
            let slices = &mut parts[(number / slices_per_part) as usize];
            match slices.last_mut().filter(|_| number == last_number) {
                Some(slice) if slice.last == piece.first => slice.to = piece.to,
                Some(slice) if has_all_times(slice) && has_all_times(&piece) => slice.last = piece.last,
                _ => slices.push(piece),
            }
            before += bytes;
            last_number = number;
        }
    }
    parts.retain(|slices| !slices.is_empty());
    parts
}

fn has_all_times(slice: &Slice) -> bool {
    slice.from == Timestamp::MIN && slice.to == Timestamp::MAX
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng, rngs::StdRng};
    use skald_model::Labels;

    use super::*;

    #[test]
    fn parts_have_every_row_once_in_order_and_are_about_equal() {
        for seed in 0..60 {
            let mut random = StdRng::seed_from_u64(seed);
            // Each stream has one byte at each of its timestamps. One has none.
            let mut streams = Vec::new();
            for number in 0..random.random_range(1..30) {
                let rows: i64 = if number % 9 == 0 { 2000 } else { random.random_range(1..100) };
                let labels = Labels::from_pairs([("app", format!("{number:02}").as_str())]);
                let raw_bytes = if number == 5 { 0 } else { rows as u64 };
                streams.push(StreamSize { labels, raw_bytes, tmin: Timestamp(0), tmax: Timestamp(rows - 1) });
            }
            let count = random.random_range(2..6);
            let mean = streams.iter().map(|stream| stream.raw_bytes).sum::<u64>() / count;
            let mut rows = Vec::new();
            for part in split(&streams, count, 1000) {
                let before = rows.len();
                for slice in part {
                    for number in slice.range_in(&streams, |stream| &stream.labels) {
                        let times = slice.from.0.max(0)..slice.to.0.min(streams[number].tmax.0 + 1);
                        rows.extend(times.map(|at| (number, at)));
                    }
                }
                let bytes = rows[before..].iter().filter(|(number, _)| *number != 5).count() as u64;
                assert!(bytes <= mean * 5 / 4, "seed {seed}: {bytes} of {mean}");
            }
            let all =
                streams.iter().enumerate().flat_map(|(number, stream)| (0..=stream.tmax.0).map(move |at| (number, at)));
            assert!(rows.into_iter().eq(all), "seed {seed}");
        }
    }
}
