//! The output side of parsers: picks each label's final name and drops unneeded labels.

use super::{
    Needed,
    json_text::unescape,
    keys::{Key, KeyId, Keys},
    line_text::LineText,
};
use crate::{
    label_names,
    row::{BaseLabels, NameId, Names, RowLabels},
};

/// Receives the labels that one parser finds in one line.
pub(super) struct Sink<'a> {
    pub(super) labels: &'a mut RowLabels,
    pub(super) names: &'a mut Names,
    base: &'a BaseLabels<'a>,
    needed: &'a Needed,
    keys: &'a mut Keys,
    scratch: &'a mut Vec<u8>,
    line: LineText<'a>,
    /// Number of needed labels not found yet, or `usize::MAX` if the whole line must be read.
    missing: usize,
}

impl<'a> Sink<'a> {
    pub(super) fn new(
        line: &'a [u8],
        labels: &'a mut RowLabels,
        names: &'a mut Names,
        base: &'a BaseLabels<'a>,
        needed: &'a Needed,
        keys: &'a mut Keys,
        scratch: &'a mut Vec<u8>,
    ) -> Self {
        keys.begin(names);
        let missing = match needed {
            Needed::Some { labels: needed_labels, errors: false } => {
                // A label that the row already has cannot come from this parser, which would add `_extracted`. The
                // exception is metadata whose name ends in `_extracted`, which a parsed value hides.
                needed_labels
                    .iter()
                    .filter(|&&name| {
                        !labels.has(base, name)
                            || label_names::original(names.text(name)).is_some() && !labels.has_parsed(name)
                    })
                    .count()
            }
            Needed::Some { errors: true, .. } | Needed::All => usize::MAX,
        };
        Self { labels, names, base, needed, keys, scratch, line: LineText::new(line, needed), missing }
    }

    /// Returns whether all needed labels have been found.
    pub(super) fn done(&self) -> bool {
        self.missing == 0
    }

    /// Returns the number of parsed labels, as a checkpoint for [`Sink::roll_back`].
    pub(super) fn found(&self) -> usize {
        self.labels.parsed_len()
    }

    /// Removes the labels added since the checkpoint `found`.
    #[cold]
    pub(super) fn roll_back(&mut self, found: usize) {
        self.labels.truncate_parsed(found);
    }

    /// See [`Keys::expected`].
    #[inline(always)]
    pub(super) fn expected(&mut self, rest: &[u8], parent: KeyId) -> Option<(usize, Key)> {
        self.keys.expected(rest, parent)
    }

    /// See [`Keys::find`].
    pub(super) fn key(&mut self, path: &[u8], token: &[u8], parent: KeyId) -> Key {
        self.keys.find(path, token, parent, self.names, self.needed)
    }

    /// Returns the final name for a label, or `None` if that name is not needed or was already parsed.
    #[inline]
    pub(super) fn accept(&mut self, label: Option<NameId>) -> Option<NameId> {
        let name = self.labels.parsed_name(self.base, self.names, label?);
        (self.needed.contains(name) && !self.labels.has_parsed(name)).then_some(name)
    }

    /// Stores the value for an accepted name. A value with an invalid escape is stored as empty.
    #[inline]
    pub(super) fn add(&mut self, name: NameId, value: &[u8], escaped: bool) {
        if escaped {
            self.scratch.clear();
            let valid = unescape(value, self.scratch).is_ok();
            self.labels.add_parsed(name, if valid { &self.scratch[..] } else { &[] });
        } else if let Some(text) = self.line.get(value) {
            self.labels.add_text(name, text);
        } else {
            self.labels.add_parsed(name, value);
        }
        self.missing = self.missing.saturating_sub(usize::from(self.missing != usize::MAX));
    }
}
