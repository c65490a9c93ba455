//! A single Aho-Corasick search for a filter with many literals, which avoids one search per literal and line.

use aho_corasick::AhoCorasick;
use skald_go_compat::text::REPLACEMENT;

use super::TEXTS_MAX;
use crate::{
    plain_texts::plain_texts,
    syntax::ast::{LineFilter, LineFilterOp, LineFilterText},
};

/// Builds a search for any literal of `filter`. Returns `None` if there are few, or if it has anything but literals.
pub(super) fn many_texts(filter: &LineFilter) -> Option<AhoCorasick> {
    let mut texts = Vec::new();
    for alternative in &filter.alternatives {
        match (filter.op, alternative) {
            (LineFilterOp::Contains | LineFilterOp::NotContains, LineFilterText::Text(text))
                if !text.contains(REPLACEMENT) =>
            {
                texts.push(text.clone());
            }
            (LineFilterOp::Regex | LineFilterOp::NotRegex, LineFilterText::Text(pattern)) => {
                texts.extend(plain_texts(pattern)?);
            }
            _ => return None,
        }
    }
    // The automaton does not deduplicate its patterns.
    texts.sort_unstable();
    texts.dedup();
    // Building fails only for more text than a query can contain. The fallback searches for the literals one by one.
    if texts.len() > TEXTS_MAX { AhoCorasick::new(texts).ok() } else { None }
}
