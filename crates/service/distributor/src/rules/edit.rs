//! The actions that change a stream. Each returns the number of lines that it changed.

use std::{borrow::Cow, ops::Range};

use skald_http_formats::push::{Allowance, Pair, PushEntry, stored_name};
use skald_ingestion::{GrowthError, Replacer, RowText};
use skald_limits::Relabeling;
use skald_model::SERVICE_NAME_LABEL;

use super::edited::EditedStream;

/// Copies of a text while it is searched: without escapes, with replacements, and escaped again.
const SCRATCH_COPIES: usize = 4;

/// The text that rules have written for one push.
pub(super) struct Written<'m> {
    memory: &'m Allowance,
    /// Bytes by which replacements may still enlarge the push.
    growth_left: usize,
    /// Bytes reserved for the search in one row.
    scratch: usize,
}

impl<'m> Written<'m> {
    pub(super) fn new(growth_max: usize, memory: &'m Allowance) -> Self {
        Self { memory, growth_left: growth_max, scratch: 0 }
    }

    pub(super) fn reserve(&self, bytes: usize) -> Result<(), GrowthError> {
        self.memory.reserve(bytes).or(Err(GrowthError))
    }

    /// Accounts for the text `new` in the place of `old_len` bytes.
    fn charge(&mut self, old_len: usize, new: &str) -> Result<(), GrowthError> {
        let growth = new.len().saturating_sub(old_len);
        self.growth_left = self.growth_left.saturating_sub(growth);
        // Admission makes two more copies of the added bytes.
        self.reserve(new.len() + 2 * growth)
    }

    /// Reserves the `bytes` that are needed only while one row is searched.
    fn reserve_scratch(&mut self, bytes: usize) -> Result<(), GrowthError> {
        self.reserve(bytes.saturating_sub(self.scratch))?;
        self.scratch = self.scratch.max(bytes);
        Ok(())
    }

    /// Replaces text in a value that many rows have. Returns whether it changed.
    fn replace_value(
        &mut self,
        replacer: &Replacer,
        name: &str,
        value: &mut Cow<'_, str>,
    ) -> Result<bool, GrowthError> {
        self.reserve_scratch(SCRATCH_COPIES * value.len())?;
        let Some(new) = replacer.replace_value(name, value, self.growth_left)? else { return Ok(false) };
        self.charge(value.len(), &new)?;
        *value = Cow::Owned(new);
        Ok(true)
    }

    /// Replaces text in a line and its own metadata. Returns whether any changed.
    fn replace_row(
        &mut self,
        replacer: &Replacer,
        line: &mut Cow<'_, [u8]>,
        pairs: &mut [Pair<'_>],
        named_labels: &[(&str, &str)],
    ) -> Result<bool, GrowthError> {
        let values: usize = pairs.iter().map(|(_, value)| size_of::<RowText<'_>>() + value.len()).sum();
        self.reserve_scratch(SCRATCH_COPIES * (line.len() + values))?;
        let values = pairs.iter().map(|(name, value)| RowText::value(name, Cow::Borrowed(&**value)));
        let mut row: Vec<_> = std::iter::once(RowText::line(line)).chain(values).collect();
        row.extend(named_labels.iter().map(|&(name, value)| RowText::value(name, value.into())));
        replacer.replace_row(&mut row, self.growth_left)?;
        row.truncate(1 + pairs.len());
        if row.iter().all(|text| text.new.is_none()) {
            return Ok(false);
        }
        let mut changes: Vec<Option<String>> = row.into_iter().map(|text| text.new).collect();
        if let Some(new) = changes.remove(0) {
            self.charge(line.len(), &new)?;
            *line = Cow::Owned(new.into_bytes());
        }
        for ((_, value), new) in pairs.iter_mut().zip(changes) {
            if let Some(new) = new {
                self.charge(value.len(), &new)?;
                *value = Cow::Owned(new);
            }
        }
        Ok(true)
    }
}

/// Replaces text in the `selected` entries and their metadata, and in the labels if `with_labels` is set.
pub(super) fn replace(
    edited: &mut EditedStream<'_>,
    replacer: &Replacer,
    selected: &[usize],
    with_labels: bool,
    written: &mut Written<'_>,
) -> Result<u64, GrowthError> {
    let old_labels = edited.labels.clone();
    let named_labels = replacer.named_labels(&old_labels);
    let mut has_new_labels = false;
    if with_labels {
        for (name, value) in &mut edited.stream.labels {
            has_new_labels |= written.replace_value(replacer, name, value)?;
        }
    }
    if has_new_labels {
        edited.update_labels();
    }
    let mut new_pairs = Vec::new();
    for index in shared_pairs(selected.iter().map(|&index| &edited.stream.entries[index])) {
        let (name, value) = &mut edited.stream.metadata[index as usize];
        if written.replace_value(replacer, name, value)? {
            new_pairs.push(index);
        }
    }
    let mut changed = 0;
    for &index in selected {
        let entry = &mut edited.stream.entries[index];
        let own = &mut edited.stream.metadata[entry.metadata.start as usize..entry.metadata.end as usize];
        let is_new = written.replace_row(replacer, &mut entry.line, own, &named_labels)?;
        changed += u64::from(has_new_labels || is_new || has_any(entry, &new_pairs));
    }
    Ok(changed)
}

/// Renames the label and the metadata `from`. The label replaces an existing label `to`.
pub(super) fn rename(
    edited: &mut EditedStream<'_>,
    from: &str,
    to: &str,
    written: &mut Written<'_>,
) -> Result<u64, GrowthError> {
    let stream = &mut edited.stream;
    let mut new_pairs = Vec::new();
    for (index, (name, _)) in (0..).zip(&mut stream.metadata).filter(|(_, (name, _))| stored_name(name) == from) {
        written.reserve(to.len())?;
        *name = Cow::Owned(to.to_owned());
        new_pairs.push(index);
    }
    if !stream.labels.iter().any(|(name, value)| name == from && !value.is_empty()) {
        return Ok(stream.entries.iter().filter(|entry| has_any(entry, &new_pairs)).count() as u64);
    }
    stream.labels.retain(|(name, _)| name != to);
    stream.labels.iter_mut().filter(|(name, _)| name == from).for_each(|(name, _)| *name = Cow::Owned(to.to_owned()));
    edited.update_labels();
    Ok(edited.stream.entries.len() as u64)
}

/// Relabels the stream. Returns `None` if a step drops it or no label is left.
pub(super) fn relabel(edited: &mut EditedStream<'_>, relabeling: &Relabeling) -> Option<u64> {
    let is_derived = !edited.stream.labels.iter().any(|(name, value)| name == SERVICE_NAME_LABEL && !value.is_empty());
    let kept = skald_ingestion::relabel(relabeling, &edited.labels, is_derived);
    let is_kept = kept.is_some();
    // The record of refusals must not show a label that a later step removes.
    let labels = kept.unwrap_or_else(|| skald_ingestion::relabel_dropped(relabeling, &edited.labels, is_derived));
    let before = edited.labels.clone();
    edited.stream.labels = labels.into_iter().map(|(name, value)| (name.into(), value.into())).collect();
    edited.update_labels();
    is_kept.then_some(if edited.labels == before { 0 } else { edited.stream.entries.len() as u64 })
}

/// Returns the indexes of the shared pairs of `entries` in ascending order, each once however many entries share it.
fn shared_pairs<'e>(entries: impl Iterator<Item = &'e PushEntry<'e>>) -> Vec<u32> {
    let mut ranges: Vec<&Range<u32>> = entries.map(|entry| &entry.shared).collect();
    ranges.retain(|range| !range.is_empty());
    ranges.sort_unstable_by_key(|range| range.start);
    let mut indexes: Vec<u32> = Vec::new();
    for range in ranges {
        indexes.extend(range.start.max(indexes.last().map_or(0, |last| last + 1))..range.end);
    }
    indexes
}

/// Returns whether `entry` has one of the metadata pairs at the ascending `indexes`.
fn has_any(entry: &PushEntry<'_>, indexes: &[u32]) -> bool {
    [&entry.metadata, &entry.shared].into_iter().any(|range| {
        indexes.get(indexes.partition_point(|&index| index < range.start)).is_some_and(|index| range.contains(index))
    })
}
