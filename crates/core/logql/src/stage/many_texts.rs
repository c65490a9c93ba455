//! One search for all texts of a filter that has many of them: trying each on every line would cost their number times
//! the lines.

use aho_corasick::AhoCorasick;
use skald_template::go::text::FOREIGN;

use super::TEXTS_MAX;
use crate::{
    plain_texts::plain_texts,
    syntax::ast::{LineFilter, LineFilterOp, LineFilterText},
};

/// Finds any of the texts of a line filter. `None` where these are few, or where it looks for more than plain texts.
pub(super) fn many_texts(filter: &LineFilter) -> Option<AhoCorasick> {
    let mut texts = Vec::new();
    for alternative in &filter.alternatives {
        match (filter.op, alternative) {
            (LineFilterOp::Contains | LineFilterOp::NotContains, LineFilterText::Text(text))
                if !text.contains(FOREIGN) =>
            {
                texts.push(text.clone());
            }
            (LineFilterOp::Regex | LineFilterOp::NotRegex, LineFilterText::Text(pattern)) => {
                texts.extend(plain_texts(pattern)?);
            }
            _ => return None,
        }
    }
    // The search keeps the same text as often as it is given.
    texts.sort_unstable();
    texts.dedup();
    // Building the search fails only for more text than a query can have; without it the texts are looked for one by
    // one.
    if texts.len() > TEXTS_MAX { AhoCorasick::new(texts).ok() } else { None }
}
