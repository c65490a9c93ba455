//! The logs of 14 well-known programs, generated from the rules in `sources.txt`.

use crate::{
    Random,
    grammar::{Expansion, Grammar, Position, RuleId},
};

/// Each source's name, share of the bytes and number of streams.
const SOURCES: [(&str, u64, u64); 14] = [
    ("app", 10, 30),
    ("nginx", 28, 2),
    ("traefik", 13, 2),
    ("caddy", 13, 1),
    ("audit", 13, 3),
    ("docker", 10, 12),
    ("ingress", 12, 3),
    ("envoy", 10, 12),
    ("java", 10, 8),
    ("sshd", 4, 3),
    ("postgres", 4, 2),
    ("otel", 9, 20),
    ("go", 12, 12),
    ("events", 2, 1),
];
/// Precedes each `name=value` of structured metadata at the end of a generated line.
const METADATA_SEPARATOR: &str = " ;; ";
/// Longest time from the moment that a line states to the timestamp that the agent gives it.
const DELAY_NANOS_MAX: u64 = 1_000_000;
/// Distance between the line numbers of two seeds, which keeps their connections and visitors apart.
const LINES_BETWEEN_SEEDS: u64 = 1_000_000_007;

/// Generator of the corpus.
pub struct Sources {
    grammar: Grammar,
    seed: u64,
}

/// A stream with its entries in the order of time.
pub struct Stream {
    /// The labels, as a selector.
    pub labels: String,
    /// At least one entry.
    pub entries: Vec<Entry>,
}

/// A log entry.
pub struct Entry {
    /// Time since the start of the corpus.
    pub nanos: u64,
    /// The text.
    pub line: String,
    /// Names and values of structured metadata.
    pub metadata: Vec<(String, String)>,
}

impl Default for Sources {
    fn default() -> Self {
        Self::new(0)
    }
}

impl Sources {
    /// Creates a generator. Those with different seeds give different lines to the same streams.
    pub fn new(seed: u64) -> Self {
        Self { grammar: Grammar::parse(include_str!("sources.txt")).expect("the built-in rules are valid"), seed }
    }

    /// Generates slice number `index` of a corpus whose slices last `nanos` and hold about `bytes` each.
    pub fn slice(&self, index: u64, nanos: u64, bytes: u64) -> Vec<Stream> {
        let shares: u64 = SOURCES.iter().map(|(_, share, _)| share).sum();
        let mut random = Random::new(index ^ (self.seed << 40));
        let mut slice = Vec::new();
        for (name, share, count) in SOURCES {
            let mut streams = self.streams(name, count);
            let rule = self.rule(name, "line");
            let budget = (bytes * share).div_ceil(shares);
            let nanos_per_byte = (nanos / budget).max(1);
            // A slice has fewer lines than bytes, so line numbers never repeat.
            let mut line = index * budget + self.seed * LINES_BETWEEN_SEEDS;
            // Each line opens an interval in proportion to its size, in which the next line falls.
            let mut interval = index * nanos..index * nanos + nanos_per_byte;
            while interval.end < (index + 1) * nanos {
                let time = interval.end - random.below(interval.end - interval.start);
                let stream = random.below(count).min(random.below(count));
                let position = Position { stream, line, nanos: time.saturating_sub(random.below(DELAY_NANOS_MAX)) };
                let text = Expansion::new(&self.grammar, position).text(rule, &mut random);
                streams[stream as usize].entries.push(entry(time, &text));
                interval = interval.end..interval.end + text.len() as u64 * nanos_per_byte;
                line += 1;
            }
            slice.extend(streams.into_iter().filter(|stream| !stream.entries.is_empty()));
        }
        slice
    }

    fn streams(&self, source: &str, count: u64) -> Vec<Stream> {
        let rule = self.rule(source, "labels");
        let mut random = Random::new(rule as u64);
        let positions = (0..count).map(|stream| Position { stream, line: 0, nanos: 0 });
        let labels = positions.map(|position| Expansion::new(&self.grammar, position).text(rule, &mut random));
        labels
            .map(|labels| Stream { labels: format!(r#"{{job="{source}", {labels}}}"#), entries: Vec::new() })
            .collect()
    }

    fn rule(&self, source: &str, part: &str) -> RuleId {
        self.grammar.find(&format!("{source}.{part}")).expect("every source has labels and lines")
    }
}

fn entry(nanos: u64, text: &str) -> Entry {
    let mut parts = text.split(METADATA_SEPARATOR);
    let line = parts.next().unwrap_or_default().to_owned();
    let pairs = parts.filter_map(|pair| pair.split_once('='));
    Entry { nanos, line, metadata: pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slice_has_every_source_and_keeps_to_its_time_and_size() {
        let minute = 60_000_000_000;
        let slice = Sources::default().slice(2, minute, 300_000);
        for (name, ..) in SOURCES {
            assert!(slice.iter().any(|stream| stream.labels.starts_with(&format!("{{job=\"{name}\""))), "{name}");
        }
        for Stream { labels, entries } in &slice {
            assert!(entries.is_sorted_by(|a, b| a.nanos < b.nanos), "{labels}");
            assert!(entries.iter().all(|entry| entry.nanos / minute == 2), "{labels}");
            assert_eq!(entries[0].metadata.is_empty(), !labels.contains(r#"job="otel""#), "{labels}");
        }
        let bytes: usize = slice.iter().flat_map(|stream| &stream.entries).map(|entry| entry.line.len()).sum();
        assert!((270_000..310_000).contains(&bytes), "{bytes}");
    }

    #[test]
    fn a_seed_changes_the_lines() {
        let [first, second] = [0, 1].map(|seed| Sources::new(seed).slice(2, 1_000_000_000, 50_000));
        let lines = |slice: Vec<Stream>| slice.into_iter().flat_map(|stream| stream.entries).map(|entry| entry.line);
        let first: Vec<String> = lines(first).collect();
        let repeated = lines(second).filter(|line| first.contains(line)).count();
        assert!(repeated * 10 < first.len(), "{repeated} of {}", first.len());
    }
}
