//! The words that a masked line has in the gaps of a pattern, and their *places*.
//!
//! Two words have the same place if they have the same position in one gap, and its texts have the same signs and number
//! of words. So the words that follow a name in `user ada was banned` do not pass for names in `user <_>`.

use std::ops::Range;

use memchr::memmem::Finder;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::{
    PatternSet,
    masks::{all_tokens, starts_token},
    tokens::Kind,
};

/// A word in a gap.
#[derive(Debug)]
pub(super) struct Word {
    /// Hash of its text and its pattern.
    pub(super) hash: u64,
    pub(super) place: u64,
    pub(super) span: Range<usize>,
}

/// Memory that [`Gaps::words`] uses again for each line.
#[derive(Debug, Default)]
pub(super) struct WordBuffer {
    words: Vec<Word>,
    form: Vec<u8>,
}

/// Some patterns, followed by a lone gap for the lines that match none of them.
#[derive(Debug)]
pub(super) struct Gaps {
    set: PatternSet,
    /// The texts around the gaps of each pattern. The first and the last may be empty.
    literals: Vec<Vec<Finder<'static>>>,
}

/// Returns the hash of a word that every line of a pattern is said to have.
pub(super) fn any_word(pattern: usize) -> u64 {
    xxh3_64_with_seed(b"", pattern as u64)
}

impl Gaps {
    pub(super) fn new(patterns: &[String]) -> Result<Self, String> {
        let literals = |pattern: &str| pattern.split("<_>").map(|text| Finder::new(text).into_owned()).collect();
        let literals = patterns.iter().map(String::as_str).chain(["<_>"]).map(literals).collect();
        Ok(Self { set: PatternSet::new(patterns)?, literals })
    }

    /// Returns the patterns that `line` matches.
    pub(super) fn matching(&self, line: &[u8]) -> Vec<usize> {
        let mut patterns = Vec::new();
        self.set.each_match(line, |pattern| patterns.push(pattern));
        if patterns.is_empty() {
            patterns.push(self.literals.len() - 1);
        }
        patterns
    }

    /// Returns whether one of the `matching` patterns is new itself, so that the line needs no other.
    pub(super) fn has_new(&self, matching: &[usize], is_known: impl Fn(u64) -> bool) -> bool {
        matching.iter().any(|&pattern| pattern + 1 < self.literals.len() && !is_known(any_word(pattern)))
    }

    /// Returns the number of bytes that `pattern` has outside of its gaps.
    pub(super) fn literal_bytes(&self, pattern: usize) -> usize {
        self.literals[pattern].iter().map(|literal| literal.needle().len()).sum()
    }

    /// Returns the gaps of `pattern` in a line that it matches.
    pub(super) fn spans(&self, pattern: usize, line: &[u8]) -> impl Iterator<Item = Range<usize>> {
        let literals = &self.literals[pattern];
        let mut start = literals[0].needle().len();
        literals.iter().enumerate().skip(1).map_while(move |(number, literal)| {
            let len = literal.needle().len();
            let end = match number + 1 == literals.len() {
                true => line.len().saturating_sub(len),
                false => start + 1 + literal.find(line.get(start + 1..)?)?,
            };
            Some(std::mem::replace(&mut start, end + len)..end)
        })
    }

    /// Returns the words of `line` that lie in a gap of `pattern`, wholly or in part.
    pub(super) fn words<'b>(&self, pattern: usize, line: &[u8], buffer: &'b mut WordBuffer) -> &'b mut Vec<Word> {
        let (WordBuffer { words, form }, mut at) = (buffer, 0);
        words.clear();
        for (number, gap) in self.spans(pattern, line).enumerate() {
            let first = words.len();
            form.clear();
            at = (at..=gap.start).rfind(|&at| starts_token(line, at)).unwrap_or(at);
            let mut tokens = all_tokens(&line[at..]);
            while at < gap.end
                && let Some(token) = tokens.next()
            {
                let span = at..at + token.text.len();
                at = span.end;
                if span.end <= gap.start {
                    continue;
                }
                if token.kind == Kind::Word && is_counted(token.text) {
                    let hash = xxh3_64_with_seed(token.text, pattern as u64);
                    words.push(Word { hash, place: form.len() as u64, span });
                }
                form.push(if matches!(token.kind, Kind::Word | Kind::Value) { b'w' } else { token.text[0] });
            }
            let form = xxh3_64_with_seed(form, (pattern << 32 | number) as u64);
            words[first..].iter_mut().for_each(|word| word.place = form.wrapping_add(word.place));
        }
        words
    }
}

/// Returns whether `word` may be prose. Hexadecimal letters are only if they are about as many as in `bad` and `added`.
fn is_counted(word: &[u8]) -> bool {
    let letters = || word.iter().filter(|byte| !byte.is_ascii_punctuation());
    !letters().all(u8::is_ascii_hexdigit) || (3..=5).contains(&letters().count())
}
