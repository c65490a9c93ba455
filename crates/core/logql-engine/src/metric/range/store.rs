//! The buckets of all series of one aggregation, and their merging into step values.

mod buckets;
mod spanned;

use std::borrow::Cow;

use skald_job::Reservation;
use skald_model::GroupedRows;

use self::{buckets::Buckets, spanned::Spanned};
use super::{Bucket, Finish, Position, RunSeries, RunValues};
use crate::metric::{ABSENT, Grid, SeriesValues, TrimmedValues, grid::Bucket as Bounds};

/// Collects the samples of many series, which are numbered from 0.
///
/// The methods that add samples return the store's growth in bytes since it last reported any. They return 0 while the
/// growth is too small to report.
pub(crate) trait RangeStore: SeriesValues {
    /// Adds one sample.
    fn add(&mut self, series: u32, position: Position, value: f64) -> usize;

    /// Adds `samples` samples whose sum is `sum`, in the windows of `timestamp`. Only for counting aggregations.
    fn add_sum(&mut self, series: u32, timestamp: i64, samples: u64, sum: u64) -> usize;

    /// Adds the selected rows. Only for counting aggregations.
    fn add_run(&mut self, series: RunSeries<'_>, timestamps: &[i64], selected: &[u32], values: RunValues<'_>) -> usize;

    /// Adds the rows of the groups that have a series and a value in `kept`. `streams` has [`Position::stream`] for
    /// each group, or is empty.
    fn add_groups(&mut self, rows: &GroupedRows, kept: &[Option<(u32, f64)>], streams: &[u64]) -> usize;

    /// Like [`RangeStore::add_groups`], with the value 1 for each row. Only for counting aggregations.
    fn count_groups(&mut self, rows: &GroupedRows, kept: &[Option<(u32, f64)>]) -> usize;

    /// Returns whether more than `count` series have a sample.
    fn has_more_series_than(&self, count: usize) -> bool;
}

#[derive(Debug)]
pub(super) struct Store<B> {
    grid: Grid,
    finish: Finish,
    series: Vec<Buckets<B>>,
    /// Bucket of the previous sample, which the next sample often shares.
    last: Bounds,
    /// Growth in bytes that has not been reported yet. It is negative while memory that a bucket has freed is still charged.
    grown: isize,
}

/// Minimum growth that is reported.
const REPORT_BYTES_MIN: isize = 4096;

/// Maximum size of the array in which a page is counted. Beyond it, reading the empty cells costs more than the array saves.
const CELLS_PER_ROW_MAX: usize = 2;

impl<B: Bucket> Store<B> {
    pub(super) fn new(grid: Grid, finish: Finish) -> Self {
        let nowhere = Bounds { id: 0, after: i64::MAX, until: i64::MIN };
        Self { grid, finish, series: Vec::new(), last: nowhere, grown: 0 }
    }

    fn series(&mut self, series: u32) -> &mut Buckets<B> {
        let at = series as usize;
        if at >= self.series.len() {
            self.series.resize_with(at + 1, Buckets::default);
        }
        &mut self.series[at]
    }

    /// Returns the bucket of a sample, or `None` if it is in no window.
    #[inline]
    fn locate(&mut self, timestamp: i64) -> Option<Bounds> {
        if timestamp <= self.last.after || timestamp > self.last.until {
            self.last = self.grid.locate_after(self.last, timestamp)?;
        }
        Some(self.last)
    }

    /// Like [`Store::locate`], for a row of a page that has `spanned` its buckets.
    #[inline(always)]
    fn bucket_of(&mut self, spanned: Option<&Spanned>, timestamp: i64) -> Option<usize> {
        match spanned {
            Some(spanned) => spanned.buckets[spanned.interval(timestamp)],
            None => self.locate(timestamp).map(|bucket| bucket.id),
        }
    }

    /// It runs for each row, where a call costs as much as the work.
    #[inline(always)]
    fn add_to(&mut self, series: u32, bucket: usize, position: Position, value: f64) -> usize {
        let buckets = self.series(series);
        let before = buckets.bytes();
        let bucket = buckets.at(bucket);
        let before = before + bucket.heap_bytes();
        bucket.add(position, value);
        let after = bucket.heap_bytes() + buckets.bytes();
        self.grow(after as isize - before as isize)
    }

    fn count(&mut self, series: u32, bucket: usize, samples: u64, sum: u64) {
        debug_assert!(B::COUNTS, "only counts can be added up outside");
        let buckets = self.series(series);
        let before = buckets.bytes();
        buckets.at(bucket).add_sum(samples, sum);
        let grown = buckets.bytes() - before;
        self.grown += grown as isize;
    }

    fn grow(&mut self, bytes: isize) -> usize {
        self.grown += bytes;
        if self.grown < REPORT_BYTES_MIN { 0 } else { std::mem::take(&mut self.grown) as usize }
    }

    fn finish(&self, step: usize) -> Finish {
        Finish { window_end: self.grid.window_end(step), ..self.finish }
    }

    fn values(&self, buckets: &Buckets<B>, out: &mut TrimmedValues) {
        let len = self.grid.window_len();
        let end = buckets.base + buckets.list.len();
        let steps = self.grid.steps_with(buckets.base..end);
        out.first = steps.start;
        out.values.resize(steps.len(), ABSENT);
        if B::MERGES_IN_CONSTANT_TIME
            && len.min(buckets.list.len()) > 2
            && let Some(_sketches) = reserve_for_sliding(&buckets.list, len)
        {
            return self.slide(buckets, out);
        }
        for (i, value) in steps.zip(&mut out.values) {
            let mut window = B::default();
            let start = self.grid.window_start(i);
            for id in start.max(buckets.base)..(start + len).min(end) {
                if let Some(bucket) = buckets.get(id) {
                    window.merge(bucket);
                }
            }
            *value = window.value(&self.finish(i));
        }
    }

    /// Computes sliding windows from blocks of one window's length. A window is a suffix of one block plus a prefix of
    /// the next. Both are precomputed, so a step costs one merge regardless of the range.
    fn slide(&self, buckets: &Buckets<B>, out: &mut TrimmedValues) {
        let len = self.grid.window_len();
        let end = buckets.base + buckets.list.len();
        let (first_block, last_block) = (buckets.base / len, end.div_ceil(len));
        let offset = first_block * len;
        let size = (last_block - first_block + 1) * len;
        let at = |i: usize| buckets.get(offset + i).cloned().unwrap_or_default();
        let mut prefixes: Vec<B> = Vec::with_capacity(size);
        for i in 0..size {
            let mut prefix = if i % len == 0 { B::default() } else { prefixes[i - 1].clone() };
            prefix.merge(&at(i));
            prefixes.push(prefix);
        }
        let mut suffixes: Vec<B> = vec![B::default(); size];
        for i in (0..size).rev() {
            let mut suffix = at(i);
            if i % len != len - 1 {
                suffix.merge(&suffixes[i + 1]);
            }
            suffixes[i] = suffix;
        }
        for (i, value) in (out.first..).zip(&mut out.values) {
            let start = self.grid.window_start(i);
            // A window that starts before the first block ends inside it.
            let mut window = match start.checked_sub(offset) {
                Some(start) => suffixes[start].clone(),
                None => B::default(),
            };
            let last = start + len - 1;
            let begins_block = start >= offset && (start - offset).is_multiple_of(len);
            if !begins_block && last - offset < size {
                window.merge(&prefixes[last - offset]);
            }
            *value = window.value(&self.finish(i));
        }
    }
}

/// Reserves the sketches that [`Store::slide`] precomputes. Returns `None` if they are too large.
fn reserve_for_sliding<B: Bucket>(buckets: &[B], window_len: usize) -> Option<Reservation> {
    const BYTES_MAX: usize = 128 << 20;
    let mut all = B::default();
    buckets.iter().filter(|bucket| bucket.heap_bytes() > 0).for_each(|bucket| all.merge(bucket));
    let bytes = all.heap_bytes().saturating_mul(2 * (buckets.len() + window_len));
    (bytes <= BYTES_MAX).then(|| Reservation::of(bytes))
}

/// Returns the timestamps and groups of at least the rows whose group is `kept`. The others are left out if they are
/// most, because that is cheaper than counting them.
fn kept_rows<'a>(rows: &'a GroupedRows, kept: &[Option<(u32, f64)>]) -> (Cow<'a, [i64]>, Cow<'a, [u32]>) {
    let count: usize = kept.iter().zip(&rows.sizes).filter_map(|(kept, &size)| kept.map(|_| size as usize)).sum();
    if count * 2 > rows.groups.len() {
        return (Cow::Borrowed(&rows.timestamps), Cow::Borrowed(&rows.groups));
    }
    let is_kept: Vec<bool> = kept.iter().map(Option::is_some).collect();
    let (mut indexes, mut len) = (vec![0u32; count + 1], 0);
    // Branchless, because the results of filters are unpredictable.
    for (index, &group) in rows.groups.iter().enumerate() {
        indexes[len] = index as u32;
        len += usize::from(is_kept[group as usize]);
    }
    let kept_row = |&index: &u32| (rows.timestamps[index as usize], rows.groups[index as usize]);
    let (timestamps, groups): (Vec<i64>, Vec<u32>) = indexes[..len].iter().map(kept_row).unzip();
    (timestamps.into(), groups.into())
}

impl<B: Bucket> RangeStore for Store<B> {
    #[inline]
    fn add(&mut self, series: u32, position: Position, value: f64) -> usize {
        self.locate(position.timestamp).map_or(0, |bucket| self.add_to(series, bucket.id, position, value))
    }

    fn add_sum(&mut self, series: u32, timestamp: i64, samples: u64, sum: u64) -> usize {
        let Some(bucket) = self.locate(timestamp) else { return 0 };
        self.count(series, bucket.id, samples, sum);
        self.grow(0)
    }

    fn add_run(&mut self, series: RunSeries<'_>, timestamps: &[i64], selected: &[u32], values: RunValues<'_>) -> usize {
        // Count and sum per series in the current bucket, and the series that have samples in it.
        let mut sums = match series {
            RunSeries::One(_) => Vec::new(),
            RunSeries::Several { series, .. } => vec![(0, 0); series.len()],
        };
        let mut touched = Vec::new();
        let mut start = 0;
        while let Some(first) = selected.get(start) {
            let Some(bucket) = self.locate(timestamps[*first as usize]) else {
                start += 1;
                continue;
            };
            // Rows are in time order, so consecutive rows share a bucket and one lookup.
            let inside = |row: &u32| {
                let timestamp = timestamps[*row as usize];
                timestamp > bucket.after && timestamp <= bucket.until
            };
            let end = selected[start..].iter().position(|row| !inside(row)).map_or(selected.len(), |len| start + len);
            let rows = &selected[start..end];
            match series {
                RunSeries::One(series) => self.count(series, bucket.id, rows.len() as u64, values.sum(rows)),
                RunSeries::Several { numbers, series } => {
                    for (row, number) in rows.iter().zip(&numbers[start..end]) {
                        let (samples, sum) = &mut sums[*number as usize];
                        if *samples == 0 {
                            touched.push(*number as usize);
                        }
                        *samples += 1;
                        *sum += values.of(*row);
                    }
                    for number in touched.drain(..) {
                        let (samples, sum) = std::mem::take(&mut sums[number]);
                        self.count(series[number], bucket.id, samples, sum);
                    }
                }
            }
            start = end;
        }
        self.grow(0)
    }

    fn add_groups(&mut self, rows: &GroupedRows, kept: &[Option<(u32, f64)>], streams: &[u64]) -> usize {
        let spanned = Spanned::of(&self.grid, &rows.timestamps);
        let mut grown = 0;
        for (row, &group) in rows.groups.iter().enumerate() {
            if let Some((series, value)) = kept[group as usize]
                && let Some(bucket) = self.bucket_of(spanned.as_ref(), rows.timestamps[row])
            {
                let position = Position::of_grouped(rows, row, streams);
                grown += self.add_to(series, bucket, position, rows.sample(row).unwrap_or(value));
            }
        }
        grown
    }

    fn count_groups(&mut self, rows: &GroupedRows, kept: &[Option<(u32, f64)>]) -> usize {
        // A page of a busy stream spans less than a step, and an instant query has only one.
        if let Some(bucket) = rows.timestamps.first().and_then(|&first| self.locate(first))
            && rows.timestamps.iter().all(|&timestamp| timestamp > bucket.after && timestamp <= bucket.until)
        {
            for (kept, &size) in kept.iter().zip(&rows.sizes) {
                kept.iter().for_each(|&(series, _)| self.count(series, bucket.id, size.into(), size.into()));
            }
            return self.grow(0);
        }
        let (timestamps, groups) = kept_rows(rows, kept);
        let rows = timestamps.iter().copied().zip(groups.iter().map(|&group| group as usize));
        match Spanned::of(&self.grid, &timestamps) {
            Some(spanned) if kept.len() * spanned.buckets.len() <= CELLS_PER_ROW_MAX * groups.len() => {
                let width = spanned.buckets.len();
                let mut memory = Reservation::default();
                memory.grow_to(kept.len() * width * size_of::<u32>());
                let mut cells = vec![0u32; kept.len() * width];
                rows.for_each(|(timestamp, group)| cells[group * width + spanned.interval(timestamp)] += 1);
                for (kept, counts) in kept.iter().zip(cells.chunks(width)) {
                    let Some((series, _)) = *kept else { continue };
                    for (bucket, &count) in spanned.buckets.iter().zip(counts) {
                        if let (Some(bucket), 1..) = (*bucket, count) {
                            self.count(series, bucket, count.into(), count.into());
                        }
                    }
                }
            }
            spanned => {
                for (timestamp, group) in rows {
                    if let Some((series, _)) = kept[group]
                        && let Some(bucket) = self.bucket_of(spanned.as_ref(), timestamp)
                    {
                        self.count(series, bucket, 1, 1);
                    }
                }
            }
        }
        self.grow(0)
    }

    fn has_more_series_than(&self, count: usize) -> bool {
        // A series gets its number before it is known whether its rows lie in a window.
        self.series.len() > count && self.series.iter().filter(|buckets| !buckets.list.is_empty()).count() > count
    }
}

impl<B: Bucket> SeriesValues for Store<B> {
    fn take(&mut self, series: u32, out: &mut TrimmedValues) {
        out.first = 0;
        out.values.clear();
        let buckets = self.series.get_mut(series as usize).map(std::mem::take);
        if let Some(buckets) = buckets.filter(|buckets| !buckets.list.is_empty()) {
            self.values(&buckets, out);
        }
    }
}

#[cfg(test)]
mod tests;
