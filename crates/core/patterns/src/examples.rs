//! A bounded set of representative lines and skeletons: a sample by weight, plus those with novel tokens.

mod messages;
mod skeletons;

use std::{
    collections::{BTreeMap, HashMap},
    hash::{Hash, Hasher},
};

use rapidhash::fast::{RandomState, RapidHasher};
use skald_model::GroupedRows;
use xxhash_rust::xxh3::xxh3_64_with_seed;

pub use skeletons::Skeletons;

use crate::{
    Line, find,
    tokens::{Kind, tokens},
};

/// Bytes of a line that are kept; the rest becomes a value.
const LINE_BYTES_MAX: usize = 2048;
/// Characters of a level that are kept.
pub(crate) const LEVEL_CHARS_MAX: usize = 64;
/// Number of distinct words, and of distinct other tokens, that count as novel at one position.
const WORDS_MAX: usize = 64;
const VALUES_MAX: usize = 4;
/// Maximum number of remembered tokens.
const SEEN_MAX: usize = 1 << 18;
/// Lower priorities count as this one, so that the sum of all weights cannot overflow.
const PRIORITY_MIN: u64 = 1 << 24;

/// A representative line.
#[derive(Clone, Debug, PartialEq)]
pub struct Example {
    /// The line, or its start.
    pub text: Vec<u8>,
    /// Its level; empty: it has none.
    pub level: String,
    /// See [`Line::count`].
    pub count: u32,
    /// See [`Line::weight`].
    pub weight: u64,
    /// A random number divided by the weight. The lowest priorities form a sample of all lines.
    pub priority: u64,
}

impl Example {
    /// Returns it as a line of at least this weight.
    pub fn line(&self, weight_min: u64) -> Line<'_> {
        Line { text: &self.text, group: &self.level, count: self.count, weight: self.weight.max(weight_min) }
    }
}

/// A collector of examples.
#[derive(Debug, Default)]
pub struct Examples {
    limit: usize,
    sample: BTreeMap<u64, Example>,
    /// Lines with a novel token, by the number of tokens previously seen at its position.
    novel: BTreeMap<(u8, u64), Example>,
    /// For each form of lines, the hashes of the distinct tokens at each of its positions.
    forms: HashMap<u64, Vec<Vec<u32>>, RandomState>,
    /// The number of these hashes.
    seen: usize,
}

impl Examples {
    /// A collector of at most `limit` examples.
    pub fn new(limit: usize) -> Self {
        Self { limit, ..Self::default() }
    }

    /// Offers a line of a sample in which each stands for `scale` lines. Duplicates are kept once.
    pub fn offer(&mut self, line: Line<'_>, timestamp: i64, scale: f64) {
        let weight = (f64::from(line.count) * scale).ceil() as u64;
        let random = xxh3_64_with_seed(line.text, timestamp as u64);
        self.add(Line { weight, ..line }, random / weight.max(1));
    }

    /// Likewise offers the groups that [`Skeletons`] has made.
    pub fn offer_skeletons(&mut self, groups: &GroupedRows, scale: f64) {
        for (line, &timestamp) in Skeletons::lines(groups).zip(groups.examples.timestamps.iter()) {
            self.offer(line, timestamp, scale);
        }
    }

    /// Offers an example of another collector.
    pub fn add(&mut self, line: Line<'_>, priority: u64) {
        let start = &line.text[..line.text.len().min(LINE_BYTES_MAX)];
        // Patterns never contain invalid UTF-8, so this byte becomes a gap.
        let rest: &[u8] = if start.len() < line.text.len() { b"\xff" } else { b"" };
        let example = || Example {
            text: [start, rest].concat(),
            level: line.group.chars().take(LEVEL_CHARS_MAX).collect(),
            count: line.count,
            weight: line.weight,
            priority,
        };
        let novel_max = self.limit / 3;
        if let Some(rank) = self.novelty(Line { text: start, ..line }) {
            keep_least(&mut self.novel, novel_max, (rank, priority), example);
        }
        keep_least(&mut self.sample, self.limit - novel_max, priority, example);
    }

    /// The examples, the most unusual first.
    pub fn finish(mut self) -> Vec<Example> {
        self.novel.values().for_each(|example| _ = self.sample.remove(&example.priority));
        self.novel.into_values().chain(self.sample.into_values()).collect()
    }

    /// Returns the patterns of the examples, each with the most common level of its lines. CPU-intensive, like
    /// [`find`].
    ///
    /// # Errors
    /// The first error of `check_cancelled`.
    pub fn patterns<E>(self, check_cancelled: impl FnMut() -> Result<(), E>) -> Result<Vec<(String, String)>, E> {
        // A light example also stands for those that the sample had no room for.
        let priority_max = self.sample.last_key_value().map_or(u64::MAX, |(&priority, _)| priority);
        let weight_min = u64::MAX / priority_max.max(PRIORITY_MIN);
        let examples = self.finish();
        let by_level: Vec<Line<'_>> = examples.iter().map(|example| example.line(weight_min)).collect();
        let groups = messages::groups(&examples);
        let by_message: Vec<_> = by_level.iter().zip(&groups).map(|(line, group)| Line { group, ..*line }).collect();
        let patterns = find(&by_message, check_cancelled)?.into_iter();
        Ok(patterns.map(|pattern| (pattern.text.clone(), pattern.group(&by_level).to_owned())).collect())
    }

    /// Records the line's novel tokens. Returns the lowest previous token count among their positions, or `None` if it
    /// has no novel token.
    fn novelty(&mut self, line: Line<'_>) -> Option<u8> {
        if self.seen >= SEEN_MAX {
            return None;
        }
        let mut tokens = tokens(line.text);
        let mut form = RapidHasher::default();
        let signs: Vec<u8> =
            tokens.iter().map(|it| if it.kind == Kind::Sign { it.text[0] } else { it.kind as u8 }).collect();
        (line.group, messages::words(line.text), signs).hash(&mut form);
        // The form has the signs already. A line of nothing else is novel by its first.
        let mut is_first = true;
        tokens.retain(|token| std::mem::take(&mut is_first) || token.kind != Kind::Sign);
        let positions = self.forms.entry(form.finish()).or_insert_with(|| vec![Vec::new(); tokens.len()]);
        let mut rank = None::<u8>;
        for (token, seen) in tokens.iter().zip(positions) {
            let has_room = seen.len() < if token.kind == Kind::Word { WORDS_MAX } else { VALUES_MAX };
            let hash = if token.varies || !has_room { 0 } else { xxh3_64_with_seed(token.text, 0) as u32 };
            if has_room && !seen.contains(&hash) {
                rank = Some(rank.unwrap_or(u8::MAX).min(seen.len() as u8));
                seen.push(hash);
                self.seen += 1;
            }
        }
        rank
    }
}

fn keep_least<K: Ord>(kept: &mut BTreeMap<K, Example>, limit: usize, key: K, example: impl Fn() -> Example) {
    if kept.len() < limit || kept.last_key_value().is_some_and(|(last, _)| key < *last) {
        kept.entry(key).or_insert_with(example);
        if kept.len() > limit {
            kept.pop_last();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::never_cancelled;

    fn patterns(lines: impl Iterator<Item = String>) -> Vec<String> {
        let mut examples = Examples::new(60);
        lines.zip(0..).for_each(|(text, time)| examples.offer(Line::new(text.as_bytes(), ""), time, 1.0));
        assert!(examples.sample.len() + examples.novel.len() <= 60);
        examples.patterns(never_cancelled).unwrap().into_iter().map(|(text, _)| text).collect()
    }

    #[test]
    fn a_single_line_among_many_has_its_pattern() {
        let line = |i| match i {
            7777 => "disk 3 melted down 4".to_owned(),
            9999 => "job 9 has status 500".to_owned(),
            _ => format!("job {i} has status 200"),
        };
        assert_eq!(patterns((0..20_000).map(line)), ["job <_> has status <_>", "disk <_> melted down <_>"]);
    }

    #[test]
    fn a_skeleton_counts_as_its_lines() {
        let mut examples = Examples::new(60);
        // The text, the lines that were seen with it, and the scale of their sample.
        let skeletons =
            [("disk 3 is full", 1, 500.0), ("GET / HTTP/1.1 took 0000ms", 40, 100.0), ("pool 7 idle", 10, 1.0)];
        for (text, count, scale) in skeletons {
            examples.offer(Line { count, ..Line::new(text.as_bytes(), "info") }, 0, scale);
        }
        let patterns = examples.patterns(never_cancelled).unwrap();
        let texts = Vec::from_iter(patterns.iter().map(|(text, _)| text));
        assert_eq!(texts, ["GET / HTTP/1.1 took <_>", "disk <_> is full", "pool 7 idle"]);
    }

    #[test]
    fn the_lowest_priorities_do_not_overflow_the_weights() {
        let mut examples = Examples::new(60);
        for (text, priority) in [("disk is full", 0), ("all well", 1)] {
            examples.add(Line::new(text.as_bytes(), ""), priority);
        }
        assert_eq!(examples.patterns(never_cancelled).unwrap().len(), 2);
    }

    #[test]
    fn messages_tell_lines_with_the_same_keys_apart() {
        let line = |i| format!("app=shop zone=east msg=\"{}\" n={i}", if i == 500 { "sold out" } else { "sold it" });
        let expect = ["app=shop zone=east msg=\"sold it\" n=<_>", "app=shop zone=east msg=\"sold out\" n=<_>"];
        assert_eq!(patterns((0..1000).map(line)), expect);
    }

    #[test]
    fn the_end_of_a_long_line_is_a_gap() {
        assert_eq!(patterns([format!("blob {} end", "x".repeat(5000))].into_iter()), ["blob <_>"]);
    }
}
