//! Throttling: keeps the first lines of each second, of each stream or group of streams.
//!
//! A line belongs to the second of its timestamp, so a backlog loses no more lines than it would have lost live. Kept
//! lines are remembered rather than counted, so a retry keeps them again and uses up nothing.

use std::collections::{HashMap, HashSet};

use crate::{
    line_id::{LineId, mix},
    recent::Recent,
};

/// Memory limit of a tenant's throttle. A forgotten second starts again with no lines, so forgetting drops nothing.
const BYTES_MAX: usize = 8 << 20;

/// Estimated memory of a second without its lines, and of each line.
const SECOND_BYTES: usize = 128;
const LINE_BYTES: usize = 16;

/// The most lines that any throttle keeps of one second. They must fit into a generation of [`Recent`].
pub(crate) const LINES_PER_SECOND_MAX: u32 = 100_000;
const _: () = assert!(LINES_PER_SECOND_MAX as usize * LINE_BYTES <= BYTES_MAX / 4);

/// The lines that the `throttle` rules of one tenant have kept recently.
#[derive(Debug)]
pub struct Throttle(Recent<Second>);

/// How much a throttle keeps of each second.
#[derive(Clone, Copy, Debug)]
pub struct ThrottleLimit {
    /// The number of lines.
    pub lines: usize,
    /// Their total size, if that is limited. A first line may exceed it, or a stream of long lines would vanish.
    pub bytes: Option<u64>,
}

/// The kept lines of one second, and their total size.
#[derive(Debug, Default)]
struct Second {
    lines: HashSet<u64>,
    bytes: u64,
}

/// Counts of equal lines in one push, each of which is a separate event.
#[derive(Debug, Default)]
pub struct Repeats(HashMap<u64, u64>);

impl Default for Throttle {
    fn default() -> Self {
        Self(Recent::new(BYTES_MAX, |second| SECOND_BYTES + second.lines.len() * LINE_BYTES))
    }
}

impl Throttle {
    /// Returns whether the line `id`, of `bytes` bytes, fits into the `limit` of its second. Each push needs its own
    /// `repeats`.
    pub fn keeps(&mut self, id: LineId, bytes: u64, limit: ThrottleLimit, repeats: &mut Repeats) -> bool {
        // An id omits shared metadata. Without the size, a retry could keep a dropped line in place of a smaller twin.
        let content = mix(id.line, bytes);
        let line = mix(content, repeats.0.get(&content).copied().unwrap_or(0));
        let is_kept = self.0.update(id.second, |second| {
            let total = second.bytes.saturating_add(bytes);
            let fits = second.lines.len() < limit.lines && limit.bytes.is_none_or(|max| total <= max);
            if (fits || second.lines.is_empty()) && second.lines.insert(line) {
                second.bytes = total;
            }
            second.lines.contains(&line)
        });
        if is_kept {
            *repeats.0.entry(content).or_default() += 1;
        }
        is_kept
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use skald_model::{Labels, Timestamp};

    use super::*;

    /// A stream, a timestamp in milliseconds, a text and a size.
    type Line = (u8, i64, u8, u64);

    fn push(throttle: &mut Throttle, lines: &[Line], limit: ThrottleLimit) -> Vec<Line> {
        let mut repeats = Repeats::default();
        let is_kept = |&(stream, millis, text, bytes): &Line| {
            let labels = Labels::from_pairs([("app", stream.to_string())]);
            let id = LineId::new("r", &labels, Timestamp::from_millis(millis), &[text], [].into_iter());
            throttle.keeps(id, bytes, limit, &mut repeats)
        };
        lines.iter().copied().filter(is_kept).collect()
    }

    proptest! {
        /// The reference counts the lines and bytes of each stream and second, and sees every push once.
        #[test]
        fn retries_keep_the_same_lines_and_use_up_nothing(
            pushes in prop::collection::vec(prop::collection::vec((0..2u8, 0..3i64, 0..2u8, 0..6u64), 0..12), 1..6),
            lines_max in 1..8usize,
            bytes_max in prop::option::of(1..12u64),
        ) {
            let limit = ThrottleLimit { lines: lines_max, bytes: bytes_max };
            let (mut throttle, mut counts, mut sent) = (Throttle::default(), HashMap::new(), Vec::new());
            for (number, lines) in (0..).zip(pushes) {
                let line = |(stream, second, text, bytes): Line| (stream, second * 1000 + number, text, bytes);
                let lines: Vec<Line> = lines.into_iter().map(line).collect();
                let is_first = |&(stream, millis, _, bytes): &Line| {
                    let (count, total) = counts.entry((stream, millis / 1000)).or_insert((0, 0));
                    let is_kept = *count == 0 || (*count < lines_max && *total + bytes <= bytes_max.unwrap_or(u64::MAX));
                    if is_kept {
                        (*count, *total) = (*count + 1, *total + bytes);
                    }
                    is_kept
                };
                let expect: Vec<Line> = lines.iter().copied().filter(is_first).collect();
                sent.push((lines, expect));
                for (lines, expect) in sent.iter().rev() {
                    prop_assert_eq!(&push(&mut throttle, lines, limit), expect);
                    // Clients of the bulk API retry single items.
                    prop_assert_eq!(&push(&mut throttle, expect, limit), expect);
                }
            }
        }
    }
}
