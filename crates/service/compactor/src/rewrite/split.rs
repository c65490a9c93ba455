//! Splits a job into tasks of about the same size: small groups into batches, and large ones into parts. No I/O.

use std::sync::Arc;

use skald_model::Timestamp;
use skald_segment::{PACK_BYTES, SectionIndex};

use super::{
    group::{Group, Input},
    slices::{Slice, StreamSize, cut_by_time},
};

/// Cores that one job is spread over. Each has at least a pack to fill in the largest job.
const CORES_MAX: u64 = 32;

/// Every part reads the indexes of all inputs, so a group is cut further only into parts this many times their size.
const PART_PER_INDEXES_MIN: u64 = 8;

/// A stream that spans parts is cut by time into pieces of at most this part of one. That bounds their imbalance.
const PIECES_PER_PART: u64 = 32;
/// A stream that is larger than a slice is cut into pieces of at most this part of one.
const PIECES_PER_SLICE: u64 = 8;

/// Consecutive slices of a group. Its parts have no row in common, so their outputs form one run.
#[derive(Clone, Debug)]
pub(crate) struct GroupPart {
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

    /// The number of parts for a merge of `inputs`.
    pub(super) fn parts(self, inputs: &[Input]) -> u64 {
        let stored_bytes: u64 = inputs.iter().map(|input| input.section.stored_bytes).sum();
        let index_bytes: u64 = inputs.iter().map(|input| input.section.index.end - input.section.index.start).sum();
        let packs = stored_bytes.div_ceil(PACK_BYTES.max(PART_PER_INDEXES_MIN * index_bytes));
        self.parts_for(raw_bytes(inputs), packs)
    }

    /// The number of parts for `bytes` of lines that fill so many `packs`.
    ///
    /// Several compactors get parts of at most one pack. That adds few sections, and gives each compactor the same number
    /// of parts, from all over the range of streams.
    fn parts_for(self, bytes: u64, packs: u64) -> u64 {
        let cores = self.cores_for(bytes);
        if self.compactors == 1 {
            return cores;
        }
        let step = if packs < self.compactors { cores } else { cores.next_multiple_of(self.compactors) };
        packs.max(1).next_multiple_of(step)
    }

    /// The share of all cores for `bytes` of the job's lines, with the same number in each compactor.
    fn cores_for(self, bytes: u64) -> u64 {
        let share = ((self.compactors * self.cores).min(CORES_MAX) * bytes).div_ceil(self.job_bytes.max(1)).max(1);
        let compactors = (bytes / self.part_bytes).clamp(1, self.compactors.min(share));
        compactors * (bytes / compactors / (2 * self.part_bytes)).clamp(1, share / compactors)
    }
}

/// Gives each of the parts with these `sizes` to the compactor that has the least so far. Returns their numbers.
pub(super) fn deal(sizes: impl Iterator<Item = u64>, compactors: usize) -> Vec<usize> {
    let mut loads = vec![0; compactors];
    let mut dealt = Vec::new();
    for size in sizes {
        let least = (0..compactors).min_by_key(|&number| loads[number]).unwrap_or(0);
        loads[least] += size;
        dealt.push(least);
    }
    dealt
}

pub(super) fn raw_bytes(inputs: &[Input]) -> u64 {
    inputs.iter().map(|input| input.section.raw_bytes).sum()
}

/// Cuts `streams` into at most `count` parts of about equal cost, each of slices of at most about `slice_bytes`.
///
/// Each slice decodes the pages at its ends once more, in every input. So streams stay whole where they can.
pub(super) fn split(streams: &[StreamSize], count: u64, slice_bytes: u64) -> Vec<Vec<Slice>> {
    let part_cost = streams.iter().map(cost).sum::<u64>() / count + 1;
    let mut parts: Vec<Vec<Slice>> = vec![Vec::new(); count as usize];
    let mut cost_before = 0;
    let mut last_slice_bytes = 0;
    for stream in streams {
        let cost = cost(stream);
        let spans_parts = cost_before / part_cost != (cost_before + cost) / part_cost;
        let for_parts = if spans_parts { (cost * PIECES_PER_PART).div_ceil(part_cost) } else { 1 };
        let is_large = stream.raw_bytes > slice_bytes;
        let for_slices = if is_large { (stream.raw_bytes * PIECES_PER_SLICE).div_ceil(slice_bytes) } else { 1 };
        let pieces = cut_by_time(stream, for_parts.max(for_slices));
        let piece_cost = cost / pieces.len() as u64;
        let piece_bytes = stream.raw_bytes / pieces.len() as u64;
        for piece in pieces {
            let slices = &mut parts[((cost_before + piece_cost / 2) / part_cost) as usize];
            let fits = last_slice_bytes + piece_bytes <= slice_bytes;
            match slices.last_mut() {
                Some(slice) if fits && slice.last == piece.first => slice.to = piece.to,
                Some(slice) if fits && has_all_times(slice) && has_all_times(&piece) => slice.last = piece.last,
                _ => {
                    slices.push(piece);
                    last_slice_bytes = 0;
                }
            }
            cost_before += piece_cost;
            last_slice_bytes += piece_bytes;
        }
    }
    parts.retain(|slices| !slices.is_empty());
    parts
}

/// Estimates the work of merging a stream, which follows the bytes of its lines more closely than their stored size or
/// number. A stream of empty lines still has rows.
fn cost(stream: &StreamSize) -> u64 {
    1 + stream.raw_bytes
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

    #[test]
    fn a_group_gets_a_part_for_each_of_its_cores_and_packs() {
        // compactors, MB of lines in the job and in the group, packs of the group, parts
        let cases = [
            (1, 3000, 3000, 10, 2),
            (4, 20, 20, 1, 1),
            (4, 70, 70, 1, 2),
            (4, 2000, 2000, 6, 8),
            (4, 3000, 3000, 10, 16),
            (4, 6000, 2000, 6, 8),
            (4, 15_000, 3000, 10, 12),
            (4, 15_000, 300, 1, 1),
            (4, 15_000, 600, 2, 2),
            (40, 15_000, 15_000, 43, 80),
        ];
        for (compactors, job, group, packs, parts) in cases {
            let capacity = Capacity { compactors, cores: 2, part_bytes: 32, job_bytes: job };
            assert_eq!(capacity.parts_for(group, packs), parts, "{compactors} compactors, {group} of {job} MB");
        }
    }

    #[test]
    fn equal_parts_go_round_and_small_ones_fill_up() {
        assert_eq!(deal([5; 7].into_iter(), 3), [0, 1, 2, 0, 1, 2, 0]);
        assert_eq!(deal([9, 3, 3, 3, 1].into_iter(), 2), [0, 1, 1, 1, 0]);
    }

    #[test]
    fn streams_share_slices_up_to_their_limit() {
        let stream = |number: u32| StreamSize {
            labels: Labels::from_pairs([("app", format!("{number:03}").as_str())]),
            raw_bytes: 300,
            tmin: Timestamp(0),
            tmax: Timestamp(1000),
        };
        let parts = split(&(0..40).map(stream).collect::<Vec<_>>(), 2, 1000);
        // Seven for the 20 streams of a part, and one for each stream that is cut.
        assert!(parts.iter().all(|slices| (7..=9).contains(&slices.len())), "{parts:?}");
    }
}
