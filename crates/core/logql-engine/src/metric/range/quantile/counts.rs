//! Values with the numbers of their occurrences. Durations in whole milliseconds have a few thousand among millions of samples.

use hashbrown::HashMap;

/// A value, and the number of its samples.
pub(super) type Count = (i64, u64);

/// Values are counted only if each occurs this often on average. With fewer repeats, counting saves too little for its time.
const REPEATS_MIN: usize = 8;

/// Returns the counts of `values`, unless too many of them differ.
pub(super) fn of(values: &[i64]) -> Option<HashMap<i64, u64>> {
    let distinct_max = values.len() / REPEATS_MIN;
    let estimate = estimate_distinct(values);
    if estimate > distinct_max {
        return None;
    }
    skald_job::spend(values.len());
    let mut counts = HashMap::with_capacity(estimate);
    for &value in values {
        *counts.entry(value).or_insert(0) += 1;
        if counts.len() > distinct_max {
            return None;
        }
    }
    Some(counts)
}

/// Estimates the number of distinct `values` from so few of them that it takes no noticeable time. This is the Chao1 estimator,
/// which tends to be too low.
fn estimate_distinct(values: &[i64]) -> usize {
    let mut sample: Vec<i64> = values.iter().step_by((values.len().isqrt() / 4) | 1).copied().collect();
    sample.sort_unstable();
    let (mut seen, mut once, mut twice) = (0, 0, 0);
    for equal in sample.chunk_by(|a, b| a == b) {
        seen += 1;
        once += usize::from(equal.len() == 1);
        twice += usize::from(equal.len() == 2);
    }
    seen + once * once / (2 * (twice + 1))
}

/// Adds `more` to `counts`. Before the list grows, it joins the counts of equal values.
pub(super) fn extend(counts: &mut Vec<Count>, more: impl ExactSizeIterator<Item = Count>) {
    if counts.len() + more.len() > counts.capacity() {
        join(counts);
        // With room for as many again, the list is sorted the more rarely the longer it is.
        counts.reserve_exact(counts.len() + more.len());
    }
    counts.extend(more);
}

/// Sorts `counts`, and leaves one for each value.
fn join(counts: &mut Vec<Count>) {
    skald_job::spend(counts.len());
    counts.sort_unstable_by_key(|(value, _)| *value);
    counts.dedup_by(|next, joined| {
        let is_equal = next.0 == joined.0;
        if is_equal {
            joined.1 += next.1;
        }
        is_equal
    });
}

/// Returns the value at `position` in the order of all samples of `plain` and `counts`, and the next value if there is one.
/// Reorders both.
pub(super) fn select(plain: &mut [i64], counts: &mut Vec<Count>, position: u64) -> (i64, Option<i64>) {
    if counts.is_empty() {
        let (_, value, above) = plain.select_nth_unstable(position as usize);
        return (*value, above.iter().copied().min());
    }
    join(counts);
    // The number of counted samples up to and including each value.
    let mut total = 0;
    let ends = Vec::from_iter(counts.iter().map(|(_, count)| {
        total += count;
        total
    }));
    let counted_below =
        |value: i64| ends[..counts.partition_point(|count| count.0 < value)].last().map_or(0, |end| *end);

    // A binary search among the plain values, which are sorted only as far as it needs. They come before equal counted ones.
    let (mut start, mut end) = (0, plain.len());
    while start < end {
        let middle = start + (end - start) / 2;
        let value = *plain[start..end].select_nth_unstable(middle - start).1;
        if middle as u64 + counted_below(value) < position {
            start = middle + 1;
        } else {
            end = middle;
        }
    }
    // Now `start` plain values lie before the position, and the next one is in its place.
    let next_plain = [plain.get(start).copied(), plain.iter().skip(start + 1).copied().min()];
    let counted = |sample: u64| counts.get(ends.partition_point(|&end| end <= sample)).map(|count| count.0);
    let next_counted = [0, 1].map(|later| counted(position - start as u64 + later));
    let mut next = Vec::from_iter(next_plain.into_iter().chain(next_counted).flatten());
    next.sort_unstable();
    (next[0], next.get(1).copied())
}
