//! Finds the timestamp with which a shifted row was pushed, and under which Loki has stored it.
//!
//! If a line repeats within one timestamp of a push, a distributor stores the repeat and the lines after it a nanosecond
//! later. Such a step shows in the rows: two adjacent nanoseconds of a stream have a line in common.

use std::collections::HashSet;

/// Longest shift that is searched for. It takes a million repeats.
pub(crate) const SHIFT_NS_MAX: i64 = 1_000_000;

/// A pushed row, and the caller's reference to it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PushedRow<T> {
    pub(crate) stream: u64,
    pub(crate) timestamp: i64,
    pub(crate) content: u64,
    pub(crate) reference: T,
}

/// Returns the rows that were shifted only to keep their order, with the timestamps that they were pushed with. Repeats
/// are left out: Loki has dropped them, so they are copies of nothing.
pub(crate) fn unshifted<T: Copy>(mut rows: Vec<PushedRow<T>>) -> Vec<PushedRow<T>> {
    rows.sort_unstable_by_key(|row| (row.stream, row.timestamp, row.content));
    let mut found = Vec::new();
    let mut previous: &[PushedRow<T>] = &[];
    // The timestamp at which the current steps began, and the contents since then.
    let mut start = 0;
    let mut seen = HashSet::new();
    for instant in rows.chunk_by(|a, b| (a.stream, a.timestamp) == (b.stream, b.timestamp)) {
        if is_step(previous, instant) {
            seen.extend(previous.iter().map(|row| row.content));
            let firsts = instant.iter().filter(|row| !seen.contains(&row.content));
            found.extend(firsts.map(|row| PushedRow { timestamp: start, ..*row }));
        } else {
            start = instant[0].timestamp;
            seen = HashSet::new();
        }
        previous = instant;
    }
    found
}

/// Returns whether `next` follows `previous` by a nanosecond, and repeats one of its lines. Both are sorted by content.
fn is_step<T>(previous: &[PushedRow<T>], next: &[PushedRow<T>]) -> bool {
    let (Some(before), Some(after)) = (previous.first(), next.first()) else { return false };
    let is_repeat = |row: &PushedRow<T>| previous.binary_search_by_key(&row.content, |row| row.content).is_ok();
    before.stream == after.stream
        && before.timestamp.checked_add(1) == Some(after.timestamp)
        && next.iter().any(is_repeat)
}
