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

/// Highest `lines_per_second`. The lines of one second must fit into a generation of [`Recent`].
pub(crate) const LINES_PER_SECOND_MAX: u32 = 100_000;
const _: () = assert!(LINES_PER_SECOND_MAX as usize * LINE_BYTES <= BYTES_MAX / 4);

/// The lines that the `throttle` rules of one tenant have kept recently.
#[derive(Debug)]
pub struct Throttle(Recent<HashSet<u64>>);

/// Counts of equal lines in one push, each of which is a separate event.
#[derive(Debug, Default)]
pub struct Repeats(HashMap<u64, u64>);

impl Default for Throttle {
    fn default() -> Self {
        Self(Recent::new(BYTES_MAX, |lines| SECOND_BYTES + lines.len() * LINE_BYTES))
    }
}

impl Throttle {
    /// Returns whether the line `id` is among the first `limit` of its second. Each push needs its own `repeats`.
    pub fn keeps(&mut self, id: LineId, limit: usize, repeats: &mut Repeats) -> bool {
        let line = mix(id.line, repeats.0.get(&id.line).copied().unwrap_or(0));
        let is_kept = self.0.update(id.second, |lines| {
            if lines.len() < limit {
                lines.insert(line);
            }
            lines.contains(&line)
        });
        if is_kept {
            *repeats.0.entry(id.line).or_default() += 1;
        }
        is_kept
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use skald_model::{Labels, Timestamp};

    use super::*;

    /// A stream, a timestamp in milliseconds and a text.
    type Line = (u8, i64, u8);

    fn push(throttle: &mut Throttle, lines: &[Line], limit: usize) -> Vec<Line> {
        let mut repeats = Repeats::default();
        let is_kept = |&(stream, millis, text): &Line| {
            let labels = Labels::from_pairs([("app", stream.to_string())]);
            let id = LineId::new("r", &labels, Timestamp::from_millis(millis), &[text], [].into_iter());
            throttle.keeps(id, limit, &mut repeats)
        };
        lines.iter().copied().filter(is_kept).collect()
    }

    proptest! {
        /// The reference counts the lines of each stream and second, and sees every push once.
        #[test]
        fn retries_keep_the_same_lines_and_use_up_nothing(
            pushes in prop::collection::vec(prop::collection::vec((0..2u8, 0..3i64, 0..2u8), 0..12), 1..6),
            limit in 1..8usize,
        ) {
            let (mut throttle, mut counts, mut sent) = (Throttle::default(), HashMap::new(), Vec::new());
            for (number, lines) in (0..).zip(pushes) {
                let line = |(stream, second, text): Line| (stream, second * 1000 + number, text);
                let lines: Vec<Line> = lines.into_iter().map(line).collect();
                let is_first = |&(stream, millis, _): &Line| {
                    *counts.entry((stream, millis / 1000)).and_modify(|count| *count += 1).or_insert(1) <= limit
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
