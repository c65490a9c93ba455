//! Replacement texts that refer to groups: `$1`, `$name`, `${name}`, and `$$` for a dollar sign.

use std::{collections::HashMap, ops::Range, sync::Arc};

use super::{Regex, groups::Groups};

/// A parsed replacement text.
#[derive(Debug)]
pub struct Replacement<'a> {
    /// Each reference, with the text before it. It expands to the first of its groups that took part in the match.
    references: Vec<(&'a str, Arc<[usize]>)>,
    suffix: &'a str,
    /// Number of references and of their groups.
    cost: usize,
}

impl<'a> Replacement<'a> {
    /// Creates a replacement in which `$` has no meaning.
    pub fn literal(text: &'a str) -> Self {
        Self { references: Vec::new(), suffix: text, cost: 0 }
    }

    /// Parses `text`. Groups that `regex` lacks are empty, and a `$` without a name stands for itself.
    pub fn parse(regex: &Regex, text: &'a str) -> Self {
        Self::with_names(&regex.0.translated.names, regex.groups_len(), text)
    }

    /// Parses `text` for an expression with `groups_len` groups, some of which have `names`.
    pub(super) fn with_names(names: &[(usize, String)], groups_len: usize, text: &'a str) -> Self {
        let mut references = Vec::new();
        let mut known: HashMap<&str, Arc<[usize]>> = HashMap::new();
        let mut suffix = text;
        while let Some((before, after)) = suffix.split_once('$') {
            if let Some((name, rest)) = split_name(after) {
                let groups = known.entry(name).or_insert_with(|| groups_called(name, names, groups_len));
                references.push((before, Arc::clone(groups)));
                suffix = rest;
            } else {
                references.push((&suffix[..=before.len()], Arc::default()));
                suffix = after.strip_prefix('$').unwrap_or(after);
            }
        }
        let cost = references.iter().map(|(_, groups)| groups.len().max(1)).sum();
        Self { references, suffix, cost }
    }

    /// Returns the number of references.
    pub fn references(&self) -> usize {
        self.references.len()
    }

    /// Returns the length of the expansion for a match.
    pub fn expanded_len(&self, groups: &Groups) -> usize {
        skald_job::spend(self.cost);
        self.parts(|group| groups.get(group)).map(|(text, range)| text.len() + range.len()).sum()
    }

    /// Appends the expansion for a match in `source`.
    pub fn expand(&self, groups: &Groups, source: &str, out: &mut String) {
        self.expand_with(|group| groups.get(group), source, out);
    }

    /// Like [`Replacement::expand`], for a match whose groups `range_of` returns.
    pub(super) fn expand_with(&self, range_of: impl Fn(usize) -> Option<Range<usize>>, source: &str, out: &mut String) {
        for (text, range) in self.parts(range_of) {
            out.push_str(text);
            out.push_str(source.get(range).unwrap_or_default());
        }
    }

    /// Returns the fixed texts, each with the bytes of the source that follow it.
    fn parts(&self, range_of: impl Fn(usize) -> Option<Range<usize>>) -> impl Iterator<Item = (&'a str, Range<usize>)> {
        let references = self.references.iter().map(move |(text, groups)| {
            let range = groups.iter().find_map(|&group| range_of(group));
            (*text, range.unwrap_or(0..0))
        });
        references.chain([(self.suffix, 0..0)])
    }
}

/// Returns a warning if `replacement` refers to a group as sed or Python do: `\1`, `\g<name>` or `\k<name>`.
pub fn backslash_mistake(replacement: &str) -> Option<&'static str> {
    let is_reference = |after: &str| matches!(after.as_bytes(), [b'0'..=b'9', ..] | [b'g' | b'k', b'<', ..]);
    let has_reference = replacement.split('\\').skip(1).any(is_reference);
    has_reference
        .then_some(r"a backslash is plain text in a replacement, so \1 inserts no group; write ${1} or ${name}")
}

/// Returns the groups that the number or the name in a reference stands for.
pub(super) fn groups_called(name: &str, names: &[(usize, String)], groups_len: usize) -> Arc<[usize]> {
    if let Ok(number) = name.parse::<usize>() {
        return (number < groups_len).then_some(number).into_iter().collect();
    }
    skald_job::spend(names.len());
    names.iter().filter(|(_, own)| own == name).map(|(group, _)| *group).collect()
}

/// Splits the text after a `$` into the name of a group and the rest.
fn split_name(text: &str) -> Option<(&str, &str)> {
    let braced = text.strip_prefix('{');
    let text = braced.unwrap_or(text);
    let end = text.find(|c: char| c != '_' && !c.is_ascii_alphanumeric()).unwrap_or(text.len());
    let (name, rest) = text.split_at(end);
    let rest = if braced.is_some() { rest.strip_prefix('}')? } else { rest };
    (!name.is_empty()).then_some((name, rest))
}
