//! Replacement texts that refer to groups: `$1`, `$name`, `${name}`, and `$$` for a dollar sign.

use super::{Regex, groups::Groups};

/// A parsed replacement text.
#[derive(Debug)]
pub struct Replacement<'a> {
    /// Each reference to a group, with the text before it. `None` expands to nothing.
    references: Vec<(&'a str, Option<usize>)>,
    suffix: &'a str,
}

impl<'a> Replacement<'a> {
    /// Creates a replacement in which `$` has no meaning.
    pub fn literal(text: &'a str) -> Self {
        Self { references: Vec::new(), suffix: text }
    }

    /// Parses `text`. Groups that `regex` lacks are empty, and a `$` without a name stands for itself.
    pub fn parse(regex: &Regex, text: &'a str) -> Self {
        let mut references = Vec::new();
        let mut suffix = text;
        while let Some((before, after)) = suffix.split_once('$') {
            if let Some((name, rest)) = split_name(after) {
                let group = name.parse::<usize>().ok().or_else(|| regex.group_named(name));
                references.push((before, group.filter(|group| *group < regex.groups_len())));
                suffix = rest;
            } else {
                references.push((&suffix[..=before.len()], None));
                suffix = after.strip_prefix('$').unwrap_or(after);
            }
        }
        Self { references, suffix }
    }

    /// Returns the number of references.
    pub fn references(&self) -> usize {
        self.references.len()
    }

    /// Returns the length of the expansion for a match.
    pub fn expanded_len(&self, groups: &Groups) -> usize {
        skald_job::spend(self.references.len());
        let parts = self.references.iter().map(|(text, group)| text.len() + group.map_or(0, |i| groups.range(i).len()));
        parts.sum::<usize>() + self.suffix.len()
    }

    /// Appends the expansion for a match in `source`.
    pub fn expand(&self, groups: &Groups, source: &str, out: &mut String) {
        for (text, group) in &self.references {
            out.push_str(text);
            out.push_str(group.and_then(|group| source.get(groups.range(group))).unwrap_or_default());
        }
        out.push_str(self.suffix);
    }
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
