//! Divides time into buckets so that each step's window is a sequence of whole buckets.
//!
//! Windows of neighbouring steps overlap. Each sample goes into one bucket, and a window's value is merged from its
//! buckets. With `q = range / step` and `r = range % step`, each step's interval is split where a window starts:
//!
//! ```text
//!   t(i-1)            t(i) - r        t(i)
//!     |------- A -------|------ B ------|        window i = B(i-q) A(i-q+1) B(i-q+1) … A(i) B(i)
//! ```
//!
//! If the range is longer than all steps together, the time shared by all windows is one bucket. The number of buckets
//! is therefore at most four times the number of steps.

use std::ops::Range;

/// The instants at which a query is evaluated.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Steps {
    /// Time of the first step in nanoseconds.
    pub(crate) start: i64,
    /// Nanoseconds between steps, at least 1.
    pub(crate) step: i64,
    /// Number of steps, at least 1.
    pub(crate) count: usize,
}

impl Steps {
    /// Returns the time of step `i` in nanoseconds.
    pub(crate) fn at(&self, i: usize) -> i64 {
        self.start + i as i64 * self.step
    }
}

/// The bucket layout of one range aggregation.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Grid {
    steps: Steps,
    range: i64,
    offset: i64,
    /// Number of whole steps in the range.
    whole: i64,
    /// Remainder of the range in nanoseconds.
    rest: i64,
}

/// A bucket's id and its time interval, `after < timestamp <= until`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Bucket {
    pub(crate) id: usize,
    pub(crate) after: i64,
    pub(crate) until: i64,
}

/// The way the samples of a time interval fall into windows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Counted {
    /// All samples fall into the same windows. Intervals with the same number share their windows.
    SameWindows(usize),
    /// The samples do not all fall into the same windows.
    MixedWindows,
    /// No sample falls into a window.
    NoWindow,
}

impl Grid {
    pub(crate) fn new(steps: Steps, range: i64, offset: i64) -> Self {
        Self { steps, range, offset, whole: range / steps.step, rest: range % steps.step }
    }

    pub(crate) fn steps(&self) -> Steps {
        self.steps
    }

    /// Returns the inclusive end of step `i`'s window.
    pub(crate) fn window_end(&self, i: usize) -> i64 {
        self.steps.at(i).saturating_sub(self.offset)
    }

    /// Returns the half-open interval of step `i`'s window, in nanoseconds.
    pub(crate) fn window(&self, i: usize) -> (i64, i64) {
        let end = self.window_end(i);
        (end.saturating_sub(self.range).saturating_add(1), end.saturating_add(1))
    }

    /// Returns the half-open interval that covers all windows, in nanoseconds.
    pub(crate) fn bounds(&self) -> (i64, i64) {
        let first = self.steps.start.saturating_sub(self.range).saturating_sub(self.offset);
        let last = self.steps.at(self.steps.count - 1).saturating_sub(self.offset);
        (first.saturating_add(1), last.saturating_add(1))
    }

    /// Returns whether there are gaps between the windows of neighbouring steps.
    pub(crate) fn has_gaps(&self) -> bool {
        self.whole == 0 && self.steps.count > 1
    }

    /// Returns whether all windows begin and end at whole minutes.
    pub(crate) fn has_whole_minutes(&self) -> bool {
        const MINUTE: i64 = 60_000_000_000;
        let step = if self.steps.count > 1 { self.steps.step } else { 0 };
        [self.window_end(0), self.range, step].iter().all(|nanos| nanos % MINUTE == 0)
    }

    /// Returns whether the range spans all steps.
    fn long(&self) -> bool {
        self.whole >= self.steps.count as i64
    }

    /// Returns the number of buckets in a window.
    pub(crate) fn window_len(&self) -> usize {
        if self.long() { self.steps.count } else { self.whole as usize * self.width() + usize::from(self.rest > 0) }
    }

    /// Returns the number of buckets per step.
    fn width(&self) -> usize {
        if !self.long() && self.rest > 0 { 2 } else { 1 }
    }

    /// Returns the first bucket of step `i`'s window.
    pub(crate) fn window_start(&self, i: usize) -> usize {
        i * self.width() + 1
    }

    /// Returns the steps whose windows have any of `buckets`.
    pub(crate) fn steps_with(&self, buckets: Range<usize>) -> Range<usize> {
        let end = buckets.end.saturating_sub(1).div_ceil(self.width()).min(self.steps.count);
        let start = buckets.start.saturating_sub(self.window_len()).div_ceil(self.width());
        start.min(end)..end
    }

    /// Returns how samples with `after < timestamp <= until` fall into windows.
    pub(crate) fn counted(&self, after: i64, until: i64) -> Counted {
        let (from, to) = self.bounds();
        let (first, last) = (after.saturating_add(1).max(from), until.min(to.saturating_sub(1)));
        if first > last {
            return Counted::NoWindow;
        }
        let step = |timestamp: i64| ceil_div(timestamp + self.offset - self.steps.start, self.steps.step);
        match (self.locate(first), self.locate(last)) {
            (Some(a), Some(b)) if a.id == b.id && (first, last) == (after.saturating_add(1), until) => {
                Counted::SameWindows(a.id)
            }
            // Both ends are in the same gap between windows.
            (None, None) if step(first) == step(last) => Counted::NoWindow,
            _ => Counted::MixedWindows,
        }
    }

    /// Like [`Grid::locate`], but without a division if the sample is in the bucket after `previous`.
    #[inline]
    pub(crate) fn locate_after(&self, previous: Bucket, timestamp: i64) -> Option<Bucket> {
        let until = previous.until.saturating_add(self.steps.step);
        let are_even = self.rest == 0 && !self.long() && previous.after < previous.until;
        if are_even && previous.until < timestamp && timestamp <= until && timestamp < self.bounds().1 {
            return Some(Bucket { id: previous.id + 1, after: previous.until, until });
        }
        self.locate(timestamp)
    }

    /// Returns the last instant before the next window, for a `timestamp` that is in no window.
    pub(crate) fn end_of_gap(&self, timestamp: i64) -> i64 {
        let (from, to) = self.bounds();
        if timestamp >= to {
            return i64::MAX;
        }
        let next =
            if timestamp < from { 0 } else { ceil_div(timestamp + self.offset - self.steps.start, self.steps.step) };
        self.window(next as usize).0 - 1
    }

    /// Returns the bucket of a sample, or `None` if it is in no window.
    #[inline]
    pub(crate) fn locate(&self, timestamp: i64) -> Option<Bucket> {
        let (from, to) = self.bounds();
        if timestamp < from || timestamp >= to {
            return None;
        }
        let Steps { start, step, count } = self.steps;
        let x = timestamp + self.offset;
        let bucket = |id: i64, after: i64, until: i64| {
            Some(Bucket { id: id as usize, after: after - self.offset, until: until - self.offset })
        };
        if self.long() {
            let last = self.steps.at(count - 1);
            if x <= last - self.range {
                let id = ceil_div(x - (start - self.range), step);
                let until = start - self.range + id * step;
                return bucket(id, until - step, until);
            }
            if x <= start {
                return bucket(count as i64, last - self.range, start);
            }
            let id = ceil_div(x - start, step);
            return bucket(count as i64 + id, start + (id - 1) * step, start + id * step);
        }
        // The step whose interval contains the sample. Negative before the first step.
        let j = ceil_div(x - start, step);
        let end = start + j * step;
        let id = j + self.whole;
        if self.rest == 0 {
            return bucket(id, end - step, end);
        }
        let cut = end - self.rest;
        if x > cut {
            bucket(2 * id + 1, cut, end)
        } else if self.whole == 0 {
            // Between two windows.
            None
        } else {
            bucket(2 * id, end - step, cut)
        }
    }
}

fn ceil_div(a: i64, b: i64) -> i64 {
    -((-a).div_euclid(b))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn intervals_fall_into_the_windows_of_their_instants() {
        for (start, step, count) in [(100, 10, 5), (0, 1, 1), (7, 3, 4), (50, 60, 2)] {
            for range in [1, 3, 12, 20, 51, 200] {
                for offset in [0, 4, -13] {
                    let grid = Grid::new(Steps { start, step, count }, range, offset);
                    for (after, until) in (-120..260).flat_map(|after| [1, 2, 7, 30].map(|len| (after, after + len))) {
                        let each: Vec<_> =
                            (after + 1..=until).map(|t| grid.locate(t).map(|bucket| bucket.id)).collect();
                        let same = each.iter().all(|id| *id == each[0]);
                        let expect = match each[0] {
                            Some(id) if same => Counted::SameWindows(id),
                            None if same => Counted::NoWindow,
                            _ => Counted::MixedWindows,
                        };
                        assert_eq!(grid.counted(after, until), expect, "{grid:?} after {after} until {until}");
                    }
                }
            }
        }
    }

    /// Every sample ends up in exactly the windows that contain it by definition.
    #[test]
    fn buckets_make_windows() {
        for (start, step, count) in [(100, 10, 5), (0, 1, 1), (7, 3, 4), (50, 60, 2), (100, 10, 1)] {
            for range in [1, 3, 5, 10, 12, 20, 25, 49, 50, 51, 70, 200] {
                for offset in [0, 4, -13] {
                    let steps = Steps { start, step, count };
                    let grid = Grid::new(steps, range, offset);
                    for timestamp in -300..300 {
                        let bucket = grid.locate(timestamp);
                        for i in 0..count {
                            let t = steps.at(i) - offset;
                            let inside = t - range < timestamp && timestamp <= t;
                            let window = grid.window_start(i)..grid.window_start(i) + grid.window_len();
                            let found = bucket.is_some_and(|b| window.contains(&b.id));
                            assert_eq!(
                                found, inside,
                                "start {start} step {step} count {count} range {range} offset {offset} ts {timestamp} i {i} {bucket:?}"
                            );
                        }
                        if let Some(bucket) = bucket {
                            assert!(bucket.after < timestamp && timestamp <= bucket.until);
                            assert_eq!(grid.locate(bucket.until), Some(bucket), "{grid:?}");
                        }
                    }
                }
            }
        }
    }
}
