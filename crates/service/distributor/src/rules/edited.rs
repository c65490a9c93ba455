//! A stream while rules are applied to it.

use std::{borrow::Cow, ops::Range};

use skald_http_formats::push::{Pair, PushEntry, PushStream};
use skald_ingestion::{LineId, Rule, with_service_name};
use skald_limits::Limits;
use skald_model::{DETECTED_LEVEL, Labels, LabelsBuilder};

use crate::admission::{EntryRules, RuleLevels};

/// A changeable copy of a stream that borrows the original's lines and values.
pub(super) struct EditedStream<'a> {
    pub(super) stream: PushStream<'a>,
    /// The labels that selectors see, including a derived `service_name`.
    pub(super) labels: Labels,
    /// The original position of each entry.
    pub(super) positions: Vec<u32>,
    /// The levels that rules have set.
    pub(super) levels: RuleLevels,
    had_entries: bool,
    limits: &'a Limits,
}

impl<'a> EditedStream<'a> {
    pub(super) fn new(original: &'a PushStream<'a>, limits: &'a Limits) -> Self {
        let pair = |(name, value): &'a Pair<'a>| (Cow::Borrowed(&**name), Cow::Borrowed(&**value));
        let entry = |entry: &'a PushEntry<'a>| PushEntry {
            timestamp: entry.timestamp,
            line: Cow::Borrowed(&*entry.line),
            metadata: entry.metadata.clone(),
            shared: entry.shared.clone(),
        };
        let stream = PushStream {
            labels: original.labels.iter().map(pair).collect(),
            entries: original.entries.iter().map(entry).collect(),
            metadata: original.metadata.iter().map(pair).collect(),
        };
        let (labels, positions) = (label_set(&stream.labels, limits), (0..stream.entries.len() as u32).collect());
        Self { stream, labels, positions, levels: Vec::new(), had_entries: !original.entries.is_empty(), limits }
    }

    /// Returns whether rules apply. A stream without labels is left for admission to reject.
    ///
    /// They apply even if all its lines have been dropped, because its labels enter the record of refusals.
    pub(super) fn is_selectable(&self) -> bool {
        self.had_entries && self.has_labels()
    }

    pub(super) fn has_labels(&self) -> bool {
        self.stream.labels.iter().any(|(_, value)| !value.is_empty())
    }

    /// Updates [`EditedStream::labels`] after a change of the stream's pairs.
    pub(super) fn update_labels(&mut self) {
        self.labels = label_set(&self.stream.labels, self.limits);
    }

    /// Returns the value of a label or of structured metadata that a query would see in the entry at `index`, or the empty
    /// string.
    pub(super) fn field<'s>(&'s self, entries: &EntryRules<'s>, index: usize, name: &str) -> Cow<'s, str> {
        match self.levels.get(index) {
            Some(&Some(level)) if name == DETECTED_LEVEL => Cow::Borrowed(self.labels.get(name).unwrap_or(level)),
            _ => entries.field(&self.stream, &self.stream.entries[index], name),
        }
    }

    /// Identifies the entry at `index`. Shared metadata is left out, because it may be far larger than the entries.
    pub(super) fn line_id(&self, rule: &Rule, index: usize) -> LineId {
        let entry = &self.stream.entries[index];
        let own = self.stream.metadata_of(entry).take(entry.metadata.len());
        LineId::new(&rule.name, &self.labels, entry.timestamp, &entry.line, own.map(|(n, v)| (&**n, &**v)))
    }

    /// Removes the entries at the ascending `indexes`. Returns the bytes of their lines.
    pub(super) fn remove(&mut self, indexes: &[usize]) -> u64 {
        let bytes = indexes.iter().map(|&index| self.stream.entries[index].line.len() as u64).sum();
        if !indexes.is_empty() {
            remove(&mut self.stream.entries, indexes);
            remove(&mut self.positions, indexes);
            remove(&mut self.levels, indexes);
        }
        bytes
    }
}

/// Measures the entries of one stream as rate limits do: their lines, and the names and values of their metadata.
#[derive(Default)]
pub(super) struct Sizes {
    /// The shared metadata of the last entry, and its size. It may be far larger than the entries that share it.
    shared: (Range<u32>, usize),
}

impl Sizes {
    pub(super) fn of(&mut self, stream: &PushStream<'_>, index: usize) -> u64 {
        let bytes = |range: &Range<u32>| -> usize {
            let pairs = &stream.metadata[range.start as usize..range.end as usize];
            pairs.iter().map(|(name, value)| name.len() + value.len()).sum()
        };
        let entry = &stream.entries[index];
        if self.shared.0 != entry.shared {
            self.shared = (entry.shared.clone(), bytes(&entry.shared));
        }
        (entry.line.len() + bytes(&entry.metadata) + self.shared.1) as u64
    }
}

/// The labels that selectors see for a stream with these `pairs`, which may be invalid.
pub(crate) fn label_set(pairs: &[Pair<'_>], limits: &Limits) -> Labels {
    let mut builder = LabelsBuilder::new();
    pairs.iter().for_each(|(name, value)| builder.push(name, value));
    with_service_name(&mut builder, limits)
}

fn remove<T>(items: &mut Vec<T>, indexes: &[usize]) {
    let (mut removed, mut index) = (indexes.iter().peekable(), 0);
    items.retain(|_| {
        index += 1;
        removed.next_if(|&&next| next == index - 1).is_none()
    });
}
