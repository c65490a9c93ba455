//! Splitting of queries by time. Pure.
//!
//! Splits end at absolute multiples of the interval, so all users' queries are split alike and share cache entries.
//! Only the first and last split may be shorter.

use skald_model::{Direction, TimeRange, Timestamp};

/// Steps `start_ns, start_ns + step, … <= end_ns`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct StepSplit {
    pub(crate) start_ns: i64,
    pub(crate) end_ns: i64,
}

pub(crate) const MILLISECOND_NS: i64 = 1_000_000;

/// Length of the longest window in storage.
pub(crate) const DAY_NS: i64 = 24 * 3600 * 1_000_000_000;

/// Maximum time range of a task that joins splits.
pub(crate) const JOINED_NS_MAX: i64 = 32 * DAY_NS;

/// Such a task grows beyond a day only up to this many steps, since its querier keeps every series at every step.
const JOINED_STEPS_MAX: i64 = 1024;

/// Allowed multiples of the split interval. With the usual interval of an hour they align with the storage windows, so
/// no page is read by two tasks.
const INTERVAL_FACTORS: [i64; 4] = [24, 8, 4, 2];

/// Returns the largest allowed multiple of `interval_ns` up to `long_ns`, but at least `interval_ns`.
pub(crate) fn long_interval(interval_ns: i64, long_ns: i64) -> i64 {
    let parts = INTERVAL_FACTORS.into_iter().find(|parts| interval_ns.saturating_mul(*parts) <= long_ns);
    interval_ns * parts.unwrap_or(1)
}

/// Returns the least allowed multiple of `interval_ns` that covers `span_ns`, or else the largest. A day is allowed too.
pub(crate) fn covering_interval(interval_ns: i64, span_ns: i64) -> i64 {
    let factors = [1].into_iter().chain(INTERVAL_FACTORS.into_iter().rev());
    let mut lengths = factors.map(|factor| interval_ns.saturating_mul(factor));
    let largest = interval_ns.saturating_mul(INTERVAL_FACTORS[0]);
    let divides_day = DAY_NS.checked_rem(interval_ns) == Some(0);
    lengths.find(|length| *length >= span_ns).unwrap_or(if divides_day { largest.max(DAY_NS) } else { largest })
}

/// Splits a log query, in its direction. An `interval_ns` of 0 gives one split.
pub(crate) fn log_splits((mut from, end): TimeRange, interval_ns: i64, direction: Direction) -> Vec<TimeRange> {
    if interval_ns <= 0 || from == end {
        return vec![(from, end)];
    }
    let mut splits = Vec::new();
    while from < end {
        let to = Timestamp(next_multiple(from.0, interval_ns)).min(end);
        splits.push((from, to));
        from = to;
    }
    if direction == Direction::Backward {
        splits.reverse();
    }
    splits
}

/// Groups the splits of a log query into runs that one task can take if they have few rows. The first two splits often
/// fill the limit, so they stay alone, as do those of a short query that `has_stages`. Without stages, a task stops at the
/// limit however long it is.
pub(crate) fn log_runs(splits: &[TimeRange], has_stages: bool) -> Vec<Vec<TimeRange>> {
    const SHORT_SPLITS_MAX: usize = 8;
    let is_short = has_stages && splits.len() <= SHORT_SPLITS_MAX;
    let (alone, joined) = splits.split_at(if is_short { splits.len() } else { splits.len().min(2) });
    alone.chunks(1).chain(joined.chunks((JOINED_NS_MAX / DAY_NS) as usize)).map(<[_]>::to_vec).collect()
}

/// Aligns the range of a metric query to multiples of the step. The start is rounded down. The end is rounded up, or
/// down with `floor_end`.
pub(crate) fn align(start_ns: i64, end_ns: i64, step_ns: i64, floor_end: bool) -> StepSplit {
    let floor = |t: i64| t.saturating_sub(t.rem_euclid(step_ns));
    let end = floor(end_ns);
    let end_ns = if end == end_ns || floor_end { end } else { end.saturating_add(step_ns) };
    StepSplit { start_ns: floor(start_ns), end_ns }
}

/// Splits the steps of a metric query at multiples of the interval. A step on a boundary starts the next split. An
/// `interval_ns` of 0 gives one split. Any other is raised to `longest_range_ns`, or adjacent splits would read the
/// same rows many times.
pub(crate) fn step_splits(steps: StepSplit, step_ns: i64, interval_ns: i64, longest_range_ns: i64) -> Vec<StepSplit> {
    if interval_ns <= 0 || steps.start_ns == steps.end_ns {
        return vec![steps];
    }
    let interval_ns = interval_ns.max(longest_range_ns);
    let mut splits = Vec::new();
    let mut start_ns = steps.start_ns;
    while start_ns <= steps.end_ns {
        // Find the last step before the next boundary.
        let room = next_multiple(start_ns, interval_ns).saturating_sub(1).min(steps.end_ns) - start_ns;
        let end_ns = start_ns + room / step_ns * step_ns;
        splits.push(StepSplit { start_ns, end_ns });
        match end_ns.checked_add(step_ns) {
            Some(next) => start_ns = next,
            None => break,
        }
    }
    splits
}

/// Groups consecutive `parts` into runs that one task can take if they have few rows. `parts` must be ascending.
pub(crate) fn joined(parts: impl IntoIterator<Item = StepSplit>, step_ns: i64) -> Vec<Vec<StepSplit>> {
    joined_up_to(parts, step_ns, step_ns.saturating_mul(JOINED_STEPS_MAX).clamp(DAY_NS, JOINED_NS_MAX))
}

/// Like [`joined`], for runs of up to `length_ns`.
pub(crate) fn joined_up_to(
    parts: impl IntoIterator<Item = StepSplit>,
    step_ns: i64,
    length_ns: i64,
) -> Vec<Vec<StepSplit>> {
    let mut joined: Vec<Vec<StepSplit>> = Vec::new();
    for part in parts {
        match joined.last_mut() {
            Some(run) if continues(run, part, step_ns, length_ns) => run.push(part),
            _ => joined.push(vec![part]),
        }
    }
    joined
}

/// Divides consecutive `splits` into `count` parts or more, as far as there are splits and the parts can last `least_ns`.
/// The parts end where the windows of storage do, so they share few sections, and are the same for a range that moves with
/// the clock.
pub(crate) fn aligned_parts(splits: &[StepSplit], count: usize, interval_ns: i64, least_ns: i64) -> Vec<&[StepSplit]> {
    let Some((first, last)) = splits.first().zip(splits.last()) else { return Vec::new() };
    let even_ns = last.end_ns.saturating_sub(first.start_ns) / i64::try_from(count.max(1)).unwrap_or(i64::MAX);
    let length_ns = if even_ns >= DAY_NS { even_ns / DAY_NS * DAY_NS } else { long_interval(interval_ns, even_ns) };
    let part_of = |split: &StepSplit| split.start_ns.div_euclid(length_ns.max(least_ns).max(1));
    if part_of(first) == part_of(last) {
        return splits.chunks(1).collect();
    }
    splits.chunk_by(|a, b| part_of(a) == part_of(b)).collect()
}

/// Whether `part` directly follows `run` and keeps it within `length_ns`.
fn continues(run: &[StepSplit], part: StepSplit, step_ns: i64, length_ns: i64) -> bool {
    run.last().is_some_and(|last| last.end_ns.checked_add(step_ns) == Some(part.start_ns))
        && part.end_ns.saturating_sub(run[0].start_ns) <= length_ns
}

/// The least multiple of `interval` greater than `t`.
fn next_multiple(t: i64, interval: i64) -> i64 {
    t.div_euclid(interval).saturating_add(1).saturating_mul(interval)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_queries_are_half_open() {
        type Case<'a> = (i64, i64, i64, &'a [(i64, i64)]);
        let table: &[Case<'_>] = &[
            (5, 25, 10, &[(5, 10), (10, 20), (20, 25)]),
            (0, 20, 10, &[(0, 10), (10, 20)]),
            (5, 6, 10, &[(5, 6)]),
            (5, 5, 10, &[(5, 5)]),
            (5, 25, 0, &[(5, 25)]),
            (-5, 5, 10, &[(-5, 0), (0, 5)]),
            (i64::MAX - 1, i64::MAX, 10, &[(i64::MAX - 1, i64::MAX)]),
        ];
        for (from, to, interval, expect) in table {
            let splits: Vec<_> = log_splits(skald_model::time_range_ns(*from, *to), *interval, Direction::Forward)
                .iter()
                .map(|s| (s.0.0, s.1.0))
                .collect();
            assert_eq!(&splits, expect, "{from} {to} {interval}");
        }
        let backward = log_splits(skald_model::time_range_ns(5, 25), 10, Direction::Backward);
        assert_eq!(backward.iter().map(|s| s.0.0).collect::<Vec<_>>(), [20, 10, 5]);
    }

    #[test]
    fn long_parts_have_cuts_of_short_ones() {
        for (interval, long, expect) in
            [(1, 24, 24), (1, 20, 8), (1, 3, 2), (1, 1, 1), (1, 0, 1), (30, 24, 30), (0, 24, 0)]
        {
            assert_eq!(long_interval(interval, long), expect, "{interval} {long}");
        }
    }

    #[test]
    fn ends_move_to_steps() {
        for (start, end, step, floor_end, expect) in [
            (30, 90, 60, false, (0, 120)),
            (30, 90, 60, true, (0, 60)),
            (60, 120, 60, false, (60, 120)),
            (-30, 30, 60, false, (-60, 60)),
        ] {
            let aligned = align(start, end, step, floor_end);
            assert_eq!((aligned.start_ns, aligned.end_ns), expect, "{start} {end}");
        }
    }

    #[test]
    fn neighbours_are_joined_up_to_a_day() {
        type Case<'a> = (&'a [(i64, i64)], &'a [usize]);
        const HOUR: i64 = DAY_NS / 24;
        let hours = |(from, to): (i64, i64)| StepSplit { start_ns: from * HOUR, end_ns: to * HOUR - 1 };
        let table: [Case<'_>; 4] = [
            (&[], &[]),
            (&[(0, 1), (1, 2), (3, 4)], &[2, 1]),
            (&[(0, 20), (20, 23), (23, 26), (26, 27)], &[2, 2]),
            (&[(0, 30), (30, 31)], &[1, 1]),
        ];
        for (parts, expect) in table {
            let joined = joined(parts.iter().copied().map(hours), 1);
            assert_eq!(joined.iter().map(Vec::len).collect::<Vec<_>>(), expect, "{parts:?}");
            assert!(joined.concat().iter().copied().eq(parts.iter().copied().map(hours)));
        }
    }

    #[test]
    fn parts_end_at_the_borders_of_windows() {
        const HOUR: i64 = DAY_NS / 24;
        // The hours of the splits, the least number of parts, and the splits in each.
        let table: [(std::ops::Range<i64>, usize, &[usize]); 5] = [
            (3..28, 6, &[1, 4, 4, 4, 4, 4, 4]),
            (4..29, 6, &[4, 4, 4, 4, 4, 4, 1]),
            (10..250, 4, &[38, 48, 48, 48, 48, 10]),
            (0..3, 4, &[1, 1, 1]),
            (0..3, usize::MAX, &[1, 1, 1]),
        ];
        for (hours, count, expect) in table {
            let splits = hours.clone().map(|hour| StepSplit { start_ns: hour * HOUR, end_ns: hour * HOUR + 1 });
            let splits: Vec<_> = splits.collect();
            let lengths: Vec<_> = aligned_parts(&splits, count, HOUR, 0).iter().map(|part| part.len()).collect();
            assert_eq!(lengths, expect, "{hours:?} {count}");
        }
    }

    #[test]
    fn every_step_is_in_one_part() {
        // (start, end, step, interval, longest range, parts)
        type Case<'a> = (i64, i64, i64, i64, i64, &'a [(i64, i64)]);
        let table: &[Case<'_>] = &[
            (0, 25, 5, 10, 0, &[(0, 5), (10, 15), (20, 25)]),
            (5, 25, 5, 10, 0, &[(5, 5), (10, 15), (20, 25)]),
            (0, 20, 5, 10, 0, &[(0, 5), (10, 15), (20, 20)]),
            (0, 40, 5, 10, 20, &[(0, 15), (20, 35), (40, 40)]),
            (0, 24, 7, 10, 0, &[(0, 7), (14, 14), (21, 21)]),
            (0, 60, 30, 10, 0, &[(0, 0), (30, 30), (60, 60)]),
            (3, 3, 1, 10, 0, &[(3, 3)]),
            (0, 100, 5, 0, 0, &[(0, 100)]),
        ];
        for (start, end, step, interval, longest, expect) in table {
            let steps = StepSplit { start_ns: *start, end_ns: *end };
            let splits = step_splits(steps, *step, *interval, *longest);
            let splits: Vec<_> = splits.iter().map(|s| (s.start_ns, s.end_ns)).collect();
            assert_eq!(&splits, expect, "{start} {end} {step} {interval}");
        }
    }
}
