//! The text to search for, and its replacement.

use std::{borrow::Cow, ops::Range};

use skald_go_compat::regexp::TextRegex;

use super::splice::{Bounds, Replaced, Splice};

/// Default of `replacement`.
pub(super) const REDACTED: &str = "<redacted>";

/// A search that knows nothing of a text's structure. Its matches are never empty.
#[derive(Clone, Copy)]
pub(super) struct Pattern<'p> {
    pub(super) needle: Needle<'p>,
    pub(super) replacement: &'p str,
}

#[derive(Clone, Copy)]
pub(super) enum Needle<'p> {
    /// An anchored one may match a value without matching the text around it.
    Regex { regex: &'p TextRegex, is_anchored: bool },
    /// This text, unless it is a part of a longer word.
    Word(&'p str),
}

impl<'p> Pattern<'p> {
    /// Finds the first match that begins at or after `from`.
    pub(super) fn find(self, text: &str, from: usize) -> Option<Range<usize>> {
        match self.needle {
            Needle::Regex { regex, .. } => regex.find_at(text, from).map(|found| found.range()),
            Needle::Word(word) if word.len() > text.len() => None,
            Needle::Word(word) => {
                let mut places = text[from..].match_indices(word).map(|(at, _)| from + at..from + at + word.len());
                places.find(|place| {
                    !text[..place.start].ends_with(is_in_word) && !text[place.end..].starts_with(is_in_word)
                })
            }
        }
    }

    /// Returns false only if neither `text` nor any value inside it has a match.
    pub(super) fn may_match(self, text: &str) -> bool {
        text.contains('\\')
            || match self.needle {
                Needle::Regex { regex, is_anchored } => is_anchored || regex.is_match(text),
                Needle::Word(word) => text.contains(word),
            }
    }

    /// The replacement for the match that begins at `start`.
    pub(super) fn expand(self, text: &str, start: usize) -> Cow<'p, str> {
        if let Needle::Regex { regex, .. } = self.needle
            && self.replacement.contains('$')
            && let Some(groups) = regex.captures_at(text, start)
        {
            return Cow::Owned(regex.expand(&groups, text, self.replacement));
        }
        Cow::Borrowed(self.replacement)
    }

    /// The text for a value that is hidden as a whole. A replacement with groups or quotes makes sense only for a match.
    pub(super) fn mask(self) -> &'p str {
        if self.replacement.contains(['$', '"', '=']) { REDACTED } else { self.replacement }
    }

    pub(super) fn replace_all(self, text: &str, bounds: Bounds) -> Replaced {
        let mut splice = Splice::new(text, bounds);
        let mut from = 0;
        while let Some(found) = self.find(text, from) {
            from = found.end;
            splice.put(found.clone(), &self.expand(text, found.start))?;
        }
        Ok(splice.finish())
    }
}

/// Other scripts may have no spaces between words.
fn is_in_word(c: char) -> bool {
    c.is_ascii_alphanumeric()
}
