//! Proposes a pattern for the lines of each new word. It is their old pattern with more text in its gaps.

use std::{
    cmp::Reverse,
    collections::{HashMap, HashSet},
    ops::Range,
};

use skald_logql::PatternFilter;

use super::{
    Vocabulary, WORD_LINES_MIN,
    gaps::{Gaps, WordBuffer},
    names::Names,
};
use crate::{Line, masks::all_tokens, template::is_identifier, tokens::Kind};

/// Maximum number of patterns that are split off: in all, from one old pattern, and for one word.
pub const SPLIT_PATTERNS_MAX: usize = 60;
const PER_PATTERN_MAX: usize = 12;
const PER_WORD_MAX: usize = 3;

/// Number of words that a pattern may get besides the new one. The nearest are taken.
const NEIGHBOURS_MAX: usize = 24;

/// The patterns of new words.
#[derive(Debug, Default)]
pub struct Split {
    /// The text and the level of each.
    pub patterns: Vec<(String, String)>,
    /// True if further words got none, for lack of room.
    pub is_cut: bool,
}

/// A new word of one pattern.
struct NewWord<'a> {
    pattern: usize,
    /// Its examples, each with the word's position.
    examples: Vec<(Line<'a>, Range<usize>)>,
}

/// Returns patterns for the words that the `range` has in the gaps of `patterns`, and that the `baseline` lacks there.
/// `examples` are masked lines with such words. Words that share their lines get one pattern.
///
/// # Errors
/// The first error of `check_cancelled`.
pub fn split<E>(
    patterns: &[String],
    [range, baseline]: [&Vocabulary; 2],
    examples: &[Line<'_>],
    mut check_cancelled: impl FnMut() -> Result<(), E>,
) -> Result<Split, E> {
    let Ok(gaps) = Gaps::new(patterns) else { return Ok(Split::default()) };
    let names = Names::new(range, baseline);
    let lines = names.other_lines();
    let is_known = |word: u64| baseline.words.contains_key(&word);
    let new_lines = |word: u64| lines.get(&word).copied().filter(|_| !is_known(word)).unwrap_or(0);
    let (mut words, mut buffer) = (HashMap::<u64, NewWord<'_>>::new(), WordBuffer::default());
    for line in examples {
        check_cancelled()?;
        for pattern in gaps.matching(line.text) {
            let found = gaps.words(pattern, line.text, &mut buffer);
            let mut seen = HashSet::new();
            found.retain(|it| {
                new_lines(it.hash) >= WORD_LINES_MIN && !names.contains(it.place, it.hash) && seen.insert(it.hash)
            });
            for word in found.drain(..) {
                words
                    .entry(word.hash)
                    .or_insert(NewWord { pattern, examples: Vec::new() })
                    .examples
                    .push((*line, word.span));
            }
        }
    }
    let mut words = Vec::from_iter(words);
    words.sort_by_cached_key(|(hash, word)| (Reverse((new_lines(*hash), gaps.literal_bytes(word.pattern))), *hash));

    let (mut split, mut filters, mut of_pattern) = (Split::default(), Vec::new(), vec![0; patterns.len() + 1]);
    for (hash, NewWord { pattern, mut examples }) in words {
        // The text that a sample of the word's lines shares may be missing in its other lines.
        let has_all = examples.iter().map(|(line, _)| u64::from(line.count)).sum::<u64>() >= new_lines(hash);
        let may_keep = |other: u64| has_all || new_lines(other) >= new_lines(hash);
        for tried in 0..PER_WORD_MAX {
            check_cancelled()?;
            examples.retain(|(line, _)| !filters.iter().any(|filter: &PatternFilter| filter.matches(line.text)));
            // The lines of other events that have this word need as many as it does.
            let left: u64 = examples.iter().map(|(line, _)| u64::from(line.count)).sum();
            let Some((line, _)) = examples.first().filter(|_| tried > 0 || !has_all || left >= WORD_LINES_MIN) else {
                break;
            };
            if split.patterns.len() == SPLIT_PATTERNS_MAX || of_pattern[pattern] == PER_PATTERN_MAX {
                split.is_cut = true;
                break;
            }
            let text = narrowed(&gaps, pattern, &examples, may_keep);
            let Ok(filter) = PatternFilter::compile(&text) else { break };
            filters.push(filter);
            of_pattern[pattern] += 1;
            split.patterns.push((text, line.group.to_owned()));
        }
    }
    Ok(split)
}

/// Returns `pattern` with the new word of the first of its `examples`. It also gets the words near it that it `may_keep`,
/// as long as it loses no example by that.
fn narrowed(
    gaps: &Gaps,
    pattern: usize,
    examples: &[(Line<'_>, Range<usize>)],
    may_keep: impl Fn(u64) -> bool,
) -> String {
    let (line, new) = (examples[0].0.text, &examples[0].1);
    let matched = |kept: &[bool]| {
        let filter = PatternFilter::compile(&written(line, kept));
        filter.map_or(0, |filter| examples.iter().filter(|(line, _)| filter.matches(line.text)).count())
    };
    let is_separator = Vec::from_iter(
        all_tokens(line)
            .flat_map(|token| std::iter::repeat_n(matches!(token.kind, Kind::Space | Kind::Sign), token.text.len())),
    );
    // A word with up to `reach` bytes of the separators on each side.
    let around = |word: &Range<usize>, reach: usize| {
        let before = is_separator[..word.start].iter().rev().take(reach).take_while(|&&is| is).count();
        word.start - before..word.end + is_separator[word.end..].iter().take(reach).take_while(|&&is| is).count()
    };
    let mut kept = vec![true; line.len()];
    gaps.spans(pattern, line).for_each(|gap| kept[gap].fill(false));
    kept[around(new, 1)].fill(true);
    let mut buffer = WordBuffer::default();
    let (neighbours, least) = (gaps.words(pattern, line, &mut buffer), matched(&kept));
    neighbours.retain(|word| may_keep(word.hash));
    neighbours.sort_by_key(|word| word.span.start.abs_diff(new.start));
    for word in neighbours.iter().take(NEIGHBOURS_MAX + 1) {
        let mut longer = kept.clone();
        longer[around(&word.span, usize::MAX)].fill(true);
        if matched(&longer) >= least {
            kept = longer;
        }
    }
    written(line, &kept)
}

/// Returns the pattern that has the `kept` bytes of `line`.
fn written(line: &[u8], kept: &[bool]) -> String {
    let (mut text, mut after_gap) = (Vec::new(), false);
    for (at, &byte) in line.iter().enumerate() {
        // `<name>` would be read as a capture.
        let name = || line[at + 1..].split_inclusive(|&byte| matches!(byte, b'<' | b'>')).next()?.strip_suffix(b">");
        let is_gap = !kept[at] || byte == b'<' && name().is_some_and(is_identifier) && kept[at + 1];
        match (is_gap, after_gap) {
            (false, _) => text.push(byte),
            (true, false) => text.extend_from_slice(b"<_>"),
            (true, true) => {}
        }
        after_gap = is_gap;
    }
    String::from_utf8_lossy(&text).into_owned()
}

/// Returns the patterns of `narrow` all of whose lines `pattern` matches too.
pub fn includes<'a>(pattern: &str, narrow: &[&'a str]) -> Vec<&'a str> {
    let Ok(filter) = PatternFilter::compile(pattern) else { return Vec::new() };
    // Only a gap matches this byte, since patterns are UTF-8.
    let as_line = |other: &str| Vec::from_iter(other.split("<_>").map(str::as_bytes)).join(&0xff);
    narrow.iter().copied().filter(|other| filter.matches(&as_line(other))).collect()
}
