//! The identity of a line, which is the same in every retry of a push and on every distributor.

use skald_model::{Labels, Timestamp};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Hashes that identify a line for one rule. They differ between rules, so that two samples are independent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LineId {
    /// Hash of the rule, the stream or its group, and the second of the timestamp.
    pub(crate) second: u64,
    /// Hash of the rule, the stream, the timestamp, the line and its metadata.
    pub(crate) line: u64,
}

impl LineId {
    /// Identifies a line for the rule named `rule`. The order of `metadata` does not matter.
    pub fn new<'m>(
        rule: &str,
        stream: &Labels,
        timestamp: Timestamp,
        line: &[u8],
        metadata: impl Iterator<Item = (&'m str, &'m str)>,
    ) -> Self {
        let stream = xxh3_64_with_seed(rule.as_bytes(), stream.hash64());
        let pairs = metadata.map(|(name, value)| xxh3_64_with_seed(value.as_bytes(), xxh3_64(name.as_bytes())));
        let context = mix(pairs.fold(stream, u64::wrapping_add), timestamp.as_nanos().cast_unsigned());
        Self { second: second_of(stream, timestamp), line: mix(context, xxh3_64(line)) }
    }

    /// Returns the hash of the group of streams that have the same values of the labels `by` as `stream`.
    pub fn group(rule: &str, stream: &Labels, by: &[String]) -> u64 {
        let values = by.iter().map(|name| xxh3_64(stream.get(name).unwrap_or_default().as_bytes()));
        values.fold(xxh3_64(rule.as_bytes()), mix)
    }

    /// Makes a throttle count this line, whose time is `timestamp`, with the lines of its `group`. Equal lines of
    /// different streams stay different.
    #[must_use]
    pub fn in_group(self, group: u64, timestamp: Timestamp) -> Self {
        Self { second: second_of(group, timestamp), ..self }
    }

    /// Returns whether the line is in a sample of `ratio` of all lines.
    pub fn is_in_sample(self, ratio: f64) -> bool {
        // An `f64` holds 53 bits exactly.
        ((self.line >> 11) as f64) < ratio * (1u64 << 53) as f64
    }
}

fn second_of(streams: u64, timestamp: Timestamp) -> u64 {
    mix(streams, timestamp.as_nanos().div_euclid(1_000_000_000).cast_unsigned())
}

/// Hashes two numbers.
pub(crate) fn mix(a: u64, b: u64) -> u64 {
    xxh3_64([a.to_le_bytes(), b.to_le_bytes()].as_flattened())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(rule: &str, nanos: i64, metadata: &[(&str, &str)]) -> LineId {
        LineId::new(rule, &Labels::from_pairs([("app", "x")]), Timestamp(nanos), b"line", metadata.iter().copied())
    }

    #[test]
    fn samples_have_their_ratio_and_are_independent() {
        // (rules that a line must pass, their ratio, lines kept of 10,000)
        for (rules, ratio, expect) in [
            (&["a"][..], 0.0, 0..=0),
            (&["a"], 0.1, 900..=1100),
            (&["a"], 1.0, 10_000..=10_000),
            (&["a", "b"], 0.5, 2350..=2650),
        ] {
            let is_kept = |&nanos: &i64| rules.iter().all(|rule| id(rule, nanos, &[]).is_in_sample(ratio));
            let kept = (0..10_000).filter(is_kept).count();
            assert!(expect.contains(&kept), "{rules:?} {ratio}: {kept}");
        }
    }

    #[test]
    fn metadata_counts_in_any_order() {
        let line = id("r", 1, &[("a", "1"), ("b", "2")]);
        assert_eq!(line, id("r", 1, &[("b", "2"), ("a", "1")]));
        assert_ne!(line, id("r", 1, &[("a", "2"), ("b", "1")]));
    }
}
