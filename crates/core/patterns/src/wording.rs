//! The *wording* of a template: the words of its sentence, without those that are values.
//!
//! `card declined for order 7` and `database unreachable for order 8` differ in their wording. `user ada logged in` and
//! `user bob logged in` do not, once several other names have been seen in that place.

use std::collections::HashSet;

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::{
    template::Template,
    tokens::{Kind, Token},
};

/// If more words than this take one place in an otherwise equal sentence, they are values.
pub(crate) const ALTERNATIVES_MAX: usize = 4;

/// Returns a hash of the wording of each template.
pub(crate) fn wordings(templates: &[Template<'_>]) -> Vec<u64> {
    let sentences: Vec<Vec<u64>> = templates.iter().map(|template| sentence(&template.tokens)).collect();
    // Each word, after a hash of the rest of its sentence.
    let mut places = Vec::new();
    for words in &sentences {
        let whole = hash(words.iter().copied());
        places.extend(words.iter().zip(0..).map(|(&word, at)| (whole ^ placed(word, at), word)));
    }
    places.sort_unstable();
    places.dedup();
    let open_places = places.chunk_by(|a, b| a.0 == b.0).filter(|words| words.len() > ALTERNATIVES_MAX);
    let values: HashSet<u64> = open_places.flatten().map(|&(_, word)| word).collect();
    sentences.into_iter().map(|words| hash(words.into_iter().filter(|word| !values.contains(word)))).collect()
}

fn hash(words: impl Iterator<Item = u64>) -> u64 {
    words.zip(0..).fold(0, |hash, (word, at)| hash ^ placed(word, at))
}

fn placed(word: u64, at: u64) -> u64 {
    xxh3_64_with_seed(&word.to_le_bytes(), at)
}

/// Returns the hashes of the words that stand between spaces, as in prose. This leaves out paths, `key=value`, and the
/// threads and user agents in brackets.
fn sentence(tokens: &[Token<'_>]) -> Vec<u64> {
    let is_space = |token: Option<&Token<'_>>| token.is_none_or(|token| token.kind == Kind::Space);
    let is_sign = |token: Option<&Token<'_>>, signs: &[u8]| {
        token.is_some_and(|token| token.kind == Kind::Sign && signs.contains(&token.text[0]))
    };
    let (mut words, mut depth) = (Vec::new(), 0usize);
    for (at, token) in tokens.iter().enumerate() {
        let (before, after) = (tokens[..at].last(), tokens.get(at + 1));
        // The bracket of a colour code is never closed.
        let opens = is_sign(Some(token), b"([") && !is_sign(before, b"\x1b");
        depth = (depth + usize::from(opens)).saturating_sub(usize::from(is_sign(Some(token), b")]")));
        let is_prose = match is_space(before) {
            true => is_space(after) || is_sign(after, b"\"\\:,;!?\x1b"),
            false => is_space(after) && is_sign(before, b"\""),
        };
        if token.is_fixed_word() && is_prose && depth == 0 {
            words.push(xxh3_64(token.text));
        }
    }
    words
}
