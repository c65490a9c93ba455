//! A bounded set of representative lines: a random sample, plus lines with novel tokens.

mod messages;

use std::{
    collections::{BTreeMap, HashMap},
    hash::{Hash, Hasher},
};

use rapidhash::fast::{RandomState, RapidHasher};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::{
    Line, find,
    tokens::{Kind, tokens},
};

/// Bytes of a line that are kept; the rest becomes a value.
const LINE_BYTES_MAX: usize = 2048;
/// Characters of a level that are kept.
const LEVEL_CHARS_MAX: usize = 64;
/// Number of distinct words, and of distinct other tokens, that count as novel at one position.
const WORDS_MAX: usize = 64;
const VALUES_MAX: usize = 4;
/// Maximum number of remembered tokens.
const SEEN_MAX: usize = 1 << 18;

/// A representative line.
#[derive(Clone, Debug, PartialEq)]
pub struct Example {
    /// The line, or its start.
    pub text: Vec<u8>,
    /// Its level; empty: it has none.
    pub level: String,
    /// A random number divided by the number of lines it represents. The lowest priorities form a sample of all lines.
    pub priority: u64,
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

    /// Offers a line that represents `weight` lines. Duplicates are kept once.
    pub fn offer(&mut self, line: Line<'_>, timestamp: i64, weight: f64) {
        let random = xxh3_64_with_seed(line.text, timestamp as u64);
        self.add(line, (random as f64 / weight) as u64);
    }

    /// Offers an example of another collector.
    pub fn add(&mut self, line: Line<'_>, priority: u64) {
        let start = &line.text[..line.text.len().min(LINE_BYTES_MAX)];
        // Patterns never contain invalid UTF-8, so this byte becomes a gap.
        let rest: &[u8] = if start.len() < line.text.len() { b"\xff" } else { b"" };
        let example = || Example {
            text: [start, rest].concat(),
            level: line.group.chars().take(LEVEL_CHARS_MAX).collect(),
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
        let examples = self.finish();
        let groups = messages::groups(&examples);
        let lines: Vec<_> =
            examples.iter().zip(&groups).map(|(example, group)| Line { text: &example.text, group }).collect();
        let patterns = find(&lines, check_cancelled)?.into_iter().map(|pattern| {
            let mut levels = BTreeMap::<&str, usize>::new();
            pattern.lines.iter().for_each(|&line| *levels.entry(&examples[line as usize].level).or_default() += 1);
            let level = levels.into_iter().max_by_key(|(_, lines)| *lines).map_or("", |(level, _)| level);
            (pattern.text, level.to_owned())
        });
        Ok(patterns.collect())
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
        lines.zip(0..).for_each(|(text, time)| examples.offer(Line { text: text.as_bytes(), group: "" }, time, 1.0));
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
