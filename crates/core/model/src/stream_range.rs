//! Ranges of streams, used to shard large queries.

use crate::Labels;

/// A half-open range of streams. Segments store rows in the same order, so two ranges share few pages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamRange {
    /// Start of the range, inclusive.
    pub from: Labels,
    /// End of the range, exclusive; `None` if unbounded.
    pub to: Option<Labels>,
}

impl StreamRange {
    /// All streams.
    pub fn all() -> Self {
        Self { from: Labels::empty(), to: None }
    }

    /// True if the range contains `stream`.
    pub fn contains(&self, stream: &Labels) -> bool {
        *stream >= self.from && self.to.as_ref().is_none_or(|to| stream < to)
    }

    /// True if the range overlaps the streams from `first` to `last`.
    pub fn overlaps(&self, first: &Labels, last: &Labels) -> bool {
        *last >= self.from && self.to.as_ref().is_none_or(|to| first < to)
    }

    /// Splits all streams into at most `parts` ranges of about equal weight. `weights` lists the relevant streams in
    /// order.
    pub fn cut<'a>(weights: impl IntoIterator<Item = (&'a Labels, u64)> + Clone, parts: u64) -> Vec<Self> {
        let total: u64 = weights.clone().into_iter().map(|(_, weight)| weight).sum();
        let mut ranges = vec![Self::all()];
        let mut before = 0;
        for (stream, weight) in weights {
            // The range ends before the stream that brings it past its share.
            let share = total / parts.max(1) * ranges.len() as u64;
            if before > 0 && before + weight / 2 > share && (ranges.len() as u64) < parts {
                let last = ranges.len() - 1;
                ranges[last].to = Some(stream.clone());
                ranges.push(Self { from: stream.clone(), to: None });
            }
            before += weight;
        }
        ranges
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stream(name: &str) -> Labels {
        Labels::from_pairs([("app", name)])
    }

    #[test]
    fn ranges_are_disjoint_cover_everything_and_weigh_alike() {
        let names: Vec<Labels> = (10..60).map(|i| stream(&i.to_string())).collect();
        // Weight of a stream by its place, parts, the most that one part may weigh.
        type Case = (fn(u64) -> u64, u64, u64);
        let cases: &[Case] = &[
            (|_| 1, 5, 11),
            (|_| 1, 1, 50),
            (|i| i, 4, 350),
            (|i| if i == 7 { 1000 } else { 1 }, 4, 1050),
            (|_| 0, 4, 0),
        ];
        for (weight, parts, max) in cases {
            let weights: Vec<(&Labels, u64)> = names.iter().zip(0..).map(|(name, i)| (name, weight(i))).collect();
            let ranges = StreamRange::cut(weights.iter().copied(), *parts);
            assert!(ranges.len() as u64 <= *parts);
            for other in [stream(""), stream("1"), stream("99"), Labels::empty()].iter().chain(&names) {
                assert_eq!(ranges.iter().filter(|range| range.contains(other)).count(), 1, "{other}");
            }
            for range in &ranges {
                let sum: u64 = weights.iter().filter(|(name, _)| range.contains(name)).map(|(_, weight)| weight).sum();
                assert!(sum <= *max, "{sum} of {max} in {parts}");
            }
        }
    }

    #[test]
    fn one_stream_stays_whole() {
        let only = stream("a");
        assert_eq!(StreamRange::cut([(&only, 100)], 4), [StreamRange::all()]);
    }
}
