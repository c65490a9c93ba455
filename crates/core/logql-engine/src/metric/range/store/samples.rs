//! Adds the samples of grouped rows.
//!
//! Finding the bucket of a sample costs several times as much as adding to it. A busy stream has long runs of rows between
//! two steps, so each of its series takes its bucket out of the store once for a whole run.

use std::{mem::take, ops::Range};

use skald_model::GroupedRows;

use super::{Bucket, Position, RangeStore, Store};

/// With fewer rows for each group, a run does not pay for taking out its buckets.
const ROWS_PER_GROUP_MIN: usize = 8;

/// The series and the default value of each group that the query keeps.
type Kept = [Option<(u32, f64)>];

/// The buckets that are out of the store during a run.
struct Taken<B> {
    /// The distinct series. Groups may share one, whose samples must stay in the order of their rows.
    series: Vec<u32>,
    /// Like [`Kept`], with positions in `series`.
    groups: Vec<Option<(usize, f64)>>,
    /// The bucket of each series that has a sample in the run.
    buckets: Vec<Option<B>>,
}

impl<B: Bucket> Taken<B> {
    fn new(kept: &Kept) -> Self {
        let mut series: Vec<u32> = kept.iter().flatten().map(|&(series, _)| series).collect();
        series.sort_unstable();
        series.dedup();
        let locate = |(own, value)| (series.partition_point(|&other| other < own), value);
        let groups = kept.iter().map(|kept| kept.map(locate)).collect();
        Self { groups, buckets: vec![None; series.len()], series }
    }
}

impl<B: Bucket> Store<B> {
    /// See [`RangeStore::add_groups`].
    pub(super) fn add_samples(&mut self, rows: &GroupedRows, kept: &Kept, streams: &[u64]) -> usize {
        let run_min = kept.len().max(1) * ROWS_PER_GROUP_MIN;
        let mut taken = None;
        let mut grown = 0;
        let mut start = 0;
        while let Some(rest) = rows.timestamps.get(start..).filter(|rest| !rest.is_empty()) {
            let run = self.first_run(rest).filter(|&(_, len)| len >= run_min);
            let end = start + run.map_or(run_min.min(rest.len()), |(_, len)| len);
            grown += match run {
                Some((id, _)) => {
                    self.add_together(id, rows, streams, start..end, taken.get_or_insert_with(|| Taken::new(kept)))
                }
                None => self.add_singly(rows, streams, start..end, kept),
            };
            start = end;
        }
        grown
    }

    /// Returns the bucket of the first of `timestamps`, and the number that follow each other in it.
    fn first_run(&mut self, timestamps: &[i64]) -> Option<(usize, usize)> {
        let bucket = self.locate(*timestamps.first()?)?;
        let inside = timestamps.iter().take_while(|&&timestamp| bucket.after < timestamp && timestamp <= bucket.until);
        Some((bucket.id, inside.count()))
    }

    fn add_singly(&mut self, rows: &GroupedRows, streams: &[u64], run: Range<usize>, kept: &Kept) -> usize {
        let mut grown = 0;
        for row in run {
            if let Some((series, value)) = kept[rows.groups[row] as usize] {
                grown += self.add(series, Position::of_grouped(rows, row, streams), rows.sample(row).unwrap_or(value));
            }
        }
        grown
    }

    /// Adds a `run` of rows that all lie in the bucket `id`.
    fn add_together(
        &mut self,
        id: usize,
        rows: &GroupedRows,
        streams: &[u64],
        run: Range<usize>,
        taken: &mut Taken<B>,
    ) -> usize {
        let mut grown = 0;
        for row in run {
            let Some((at, value)) = taken.groups[rows.groups[row] as usize] else { continue };
            let bucket = taken.buckets[at].get_or_insert_with(|| self.take_bucket(taken.series[at], id));
            let before = bucket.sketch_bytes();
            bucket.add(Position::of_grouped(rows, row, streams), rows.sample(row).unwrap_or(value));
            grown += bucket.sketch_bytes() - before + B::BYTES_PER_SAMPLE;
        }
        for (&series, bucket) in taken.series.iter().zip(&mut taken.buckets) {
            if let Some(bucket) = bucket.take() {
                *self.series(series).at(id) = bucket;
            }
        }
        self.grow(grown)
    }

    #[cold]
    fn take_bucket(&mut self, series: u32, id: usize) -> B {
        let buckets = self.series(series);
        let before = buckets.bytes();
        let bucket = take(buckets.at(id));
        self.grown += buckets.bytes() - before;
        bucket
    }
}
