//! The buckets that the rows of a page span.
//!
//! In a page of many streams, neighbouring rows are in different buckets. A table finds each without a division, and
//! without a branch that the processor would mispredict.

use skald_job::Reservation;

use crate::metric::Grid;

/// Minimum number of rows for each interval. With fewer, the table costs more than it saves.
const ROWS_PER_INTERVAL_MIN: usize = 2;

/// Consecutive intervals of time that cover some timestamps. Each is a bucket, or a gap that is in no window.
pub(super) struct Spanned {
    /// The bucket of each interval.
    pub(super) buckets: Vec<Option<usize>>,
    /// The last instant of each interval.
    ends: Vec<i64>,
    /// The interval at every `1 << shift` nanoseconds from `first` on.
    table: Vec<u32>,
    first: i64,
    shift: u32,
    _memory: Reservation,
}

impl Spanned {
    /// Returns the intervals of `timestamps`, unless they are too many.
    pub(super) fn of(grid: &Grid, timestamps: &[i64]) -> Option<Self> {
        let (first, last) =
            timestamps.iter().fold((i64::MAX, i64::MIN), |(first, last), &time| (first.min(time), last.max(time)));
        let (mut buckets, mut ends) = (Vec::new(), Vec::<i64>::new());
        let mut memory = Reservation::default();
        while ends.last().is_none_or(|&end| end < last) {
            if ends.len() >= timestamps.len() / ROWS_PER_INTERVAL_MIN {
                return None;
            }
            memory.grow_to((ends.len() + 1) * size_of::<(Option<usize>, i64, [u32; 4])>());
            let start = ends.last().map_or(first, |end| end + 1);
            let bucket = grid.locate(start);
            buckets.push(bucket.map(|bucket| bucket.id));
            ends.push(bucket.map_or_else(|| grid.end_of_gap(start), |bucket| bucket.until));
        }
        // The table has two to four entries for each interval.
        let span = last.abs_diff(first);
        let shift = (span / (2 * ends.len() as u64)).max(1).ilog2();
        let mut interval = 0;
        let table = (0..=span >> shift).map(|entry| {
            while ends[interval] < first.wrapping_add_unsigned(entry << shift) {
                interval += 1;
            }
            interval as u32
        });
        Some(Self { buckets, table: table.collect(), ends, first, shift, _memory: memory })
    }

    /// Returns the interval of one of the timestamps.
    #[inline]
    pub(super) fn interval(&self, timestamp: i64) -> usize {
        let mut interval = self.table[(timestamp.wrapping_sub(self.first) as u64 >> self.shift) as usize] as usize;
        interval += usize::from(self.ends[interval] < timestamp);
        if self.ends[interval] < timestamp {
            // Only intervals of very different lengths lead here.
            interval += self.ends[interval..].partition_point(|&end| end < timestamp);
        }
        interval
    }
}
