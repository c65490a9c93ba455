//! The labels of one row: stream labels, structured metadata and parsed labels.

use std::{borrow::Cow, ops::Range};

use skald_go_compat::text::{self, text};
use skald_job::Reservation;
use skald_model::{Labels, LabelsBuilder};
use smallvec::SmallVec;

use super::{ERROR, ERROR_DETAILS, NameId, Names, Nesting, base::BaseLabels, names::is_error, parsed::ParsedLabels};

/// Copies of a row's values that may exist before they are charged to the query: the arena, two keys and a label set.
const COPIES: usize = 4;

/// The changes that stages made to the labels of one row. Reused for each row.
#[derive(Debug, Default)]
pub struct RowLabels {
    parsed: ParsedLabels,
    /// The parsed values, concatenated.
    arena: String,
    reservation: Reservation,
    /// Names of deleted stream labels and metadata.
    deleted: SmallVec<NameId, 8>,
    /// The names among them that only got a new value, as in `label_format zone="b"`, and so stay taken.
    replaced: SmallVec<NameId, 4>,
    /// True if a removed stream label still renames parsed labels, as in delete requests. The same for all rows.
    pub(crate) keeps_removed_names: bool,
    error: Option<&'static str>,
    details: String,
    /// Index of the row in the batch.
    row: usize,
    /// The labels that have the elements of an array, each with its value in the arena.
    arrays: Vec<(NameId, Range<u32>, Nesting)>,
    /// Memory of the nestings in `arrays`.
    nesting_bytes: usize,
}

/// The part of a row's state that changes from one element of its arrays to the next.
pub(crate) struct Checkpoint {
    arena_len: usize,
    arrays_len: usize,
    error: Option<&'static str>,
    details: String,
}

impl RowLabels {
    /// Resets the state for row `row` of a batch.
    pub(crate) fn reset(&mut self, row: usize) {
        self.parsed.clear();
        self.arena.clear();
        self.deleted.clear();
        self.replaced.clear();
        self.error = None;
        self.details.clear();
        self.row = row;
        self.arrays.clear();
        self.nesting_bytes = 0;
    }

    /// Marks the parsed label `name` as having the elements of an array, until it gets another value.
    pub(crate) fn mark_array(&mut self, name: NameId, nesting: Nesting) {
        self.nesting_bytes += size_of_val(&*nesting.lens);
        self.arrays.extend(self.parsed.find(name).map(|range| (name, range.clone(), nesting)));
        // The next value of the label must have another range, even if both are empty.
        self.make_room(1);
        self.arena.push(' ');
    }

    /// Gives a label the empty value, which stands for an array without elements.
    pub(crate) fn set_empty_array(&mut self, name: NameId) {
        self.set_parsed(name, b"");
        self.mark_array(name, Nesting::default());
    }

    /// Returns whether any label was marked as an array.
    #[inline]
    pub(crate) fn has_arrays(&self) -> bool {
        !self.arrays.is_empty()
    }

    /// Returns the nesting of a marked label.
    pub(crate) fn array(&self, name: NameId) -> Option<&Nesting> {
        skald_job::spend(self.arrays.len());
        let range = self.parsed.find(name)?;
        self.arrays.iter().find(|(marked, value, _)| *marked == name && value == range).map(|(.., nesting)| nesting)
    }

    /// Returns the name, nesting and text of each marked label.
    pub(crate) fn arrays(&self) -> impl Iterator<Item = (NameId, &Nesting, &str)> {
        self.parsed.iter().filter_map(|(name, _)| Some((*name, self.array(*name)?, self.parsed_value(*name)?)))
    }

    /// Returns the total length of the values that stages have set.
    pub(crate) fn text_bytes(&self) -> usize {
        self.parsed.iter().map(|(_, range)| 1 + range.len()).sum()
    }

    pub(crate) fn checkpoint(&self) -> Checkpoint {
        Checkpoint {
            arena_len: self.arena.len(),
            arrays_len: self.arrays.len(),
            error: self.error,
            details: self.details.clone(),
        }
    }

    /// Restores the error of `checkpoint`, and frees the later values. Their labels must be set again.
    pub(crate) fn rewind(&mut self, checkpoint: &Checkpoint) {
        self.arena.truncate(checkpoint.arena_len);
        self.arrays.truncate(checkpoint.arrays_len);
        self.error = checkpoint.error;
        self.details.clone_from(&checkpoint.details);
    }

    /// Returns the value of a label of any category.
    #[inline]
    pub fn get<'s>(&'s self, base: &BaseLabels<'s>, name: NameId) -> Option<&'s [u8]> {
        if name == ERROR {
            return self.error.map(str::as_bytes);
        }
        if name == ERROR_DETAILS {
            return (!self.details.is_empty()).then_some(self.details.as_bytes());
        }
        if let Some(value) = self.parsed_value(name) {
            return Some(value.as_bytes());
        }
        if !base.may_have(name) || self.deleted.contains(&name) {
            return None;
        }
        base.metadata_value(name, self.row).or_else(|| base.stream_value(name).map(str::as_bytes))
    }

    /// Returns whether the row has the label. `name` must not be an error label.
    #[inline]
    pub(crate) fn has(&self, base: &BaseLabels<'_>, name: NameId) -> bool {
        (base.may_have(name) || !self.parsed.is_empty()) && self.get(base, name).is_some()
    }

    /// Returns the value of a label as text.
    #[inline]
    pub fn get_text<'s>(&'s self, base: &BaseLabels<'s>, name: NameId) -> Option<Cow<'s, str>> {
        if !is_error(name)
            && let Some(text) = self.parsed_value(name)
        {
            return Some(Cow::Borrowed(text));
        }
        self.get(base, name).map(text)
    }

    #[inline]
    fn parsed_value(&self, name: NameId) -> Option<&str> {
        let range = self.parsed.find(name)?;
        Some(&self.arena[range.start as usize..range.end as usize])
    }

    pub fn error(&self) -> Option<&'static str> {
        self.error
    }

    /// Sets the error unless one is already set.
    pub(crate) fn set_error(&mut self, error: &'static str, details: impl FnOnce() -> String) {
        if self.error.is_none() {
            self.error = Some(error);
            self.details = details();
        }
    }

    /// Sets the error, replacing any existing one.
    pub(crate) fn replace_error(&mut self, error: &'static str, details: String) {
        self.error = Some(error);
        self.details = details;
    }

    /// Clears the error but keeps its details.
    pub(crate) fn clear_error(&mut self) {
        self.error = None;
    }

    /// Clears the details but keeps the error.
    pub fn clear_details(&mut self) {
        self.details.clear();
    }

    /// Returns the name under which a parser stores `name`.
    ///
    /// The name is taken by visible metadata, and by a stream label until a stage removes that label.
    pub(crate) fn parsed_name(&self, base: &BaseLabels<'_>, names: &mut Names, name: NameId) -> NameId {
        let is_taken = base.may_have(name) && self.is_taken(base, name);
        names.visible(name, is_taken)
    }

    fn is_taken(&self, base: &BaseLabels<'_>, name: NameId) -> bool {
        if self.deleted.contains(&name) {
            return (self.keeps_removed_names || self.replaced.contains(&name)) && base.stream_value(name).is_some();
        }
        base.stream_value(name).is_some() || base.metadata_value(name, self.row).is_some()
    }

    #[inline]
    pub(crate) fn has_parsed(&self, name: NameId) -> bool {
        self.parsed.find(name).is_some()
    }

    /// Returns the number of labels set by stages.
    pub(crate) fn parsed_len(&self) -> usize {
        self.parsed.len()
    }

    /// Keeps only the first `len` labels set by stages.
    pub(crate) fn truncate_parsed(&mut self, len: usize) {
        self.parsed.truncate(len);
    }

    /// Adds a parsed value. Invalid UTF-8 bytes become spaces.
    #[inline]
    pub(crate) fn add_parsed(&mut self, name: NameId, value: &[u8]) {
        let start = self.make_room(value.len());
        match std::str::from_utf8(value) {
            Ok(text) => self.arena.push_str(text),
            Err(_) => text::push(&mut self.arena, value, ' '),
        }
        self.add_value_from(name, start);
    }

    /// Adds a parsed value that is valid UTF-8.
    #[inline]
    pub(crate) fn add_text(&mut self, name: NameId, value: &str) {
        let start = self.make_room(value.len());
        self.arena.push_str(value);
        self.add_value_from(name, start);
    }

    /// Reserves memory for a value of `bytes`, and returns its start in the arena.
    #[inline]
    fn make_room(&mut self, bytes: usize) -> usize {
        self.reservation.grow_to(COPIES * (self.arena.len() + bytes) + self.nesting_bytes);
        self.arena.len()
    }

    /// Adds the label `name`, whose value is the arena from `start` to its end.
    #[inline]
    fn add_value_from(&mut self, name: NameId, start: usize) {
        self.parsed.push(name, start as u32..self.arena.len() as u32);
    }

    /// Sets a parsed value, replacing one that was parsed before.
    pub(crate) fn set_parsed(&mut self, name: NameId, value: &[u8]) {
        self.parsed.retain(|(n, _)| *n != name);
        self.add_parsed(name, value);
    }

    /// Sets a label as `label_format` does: the new value hides any other label with that name.
    pub(crate) fn overwrite(&mut self, name: NameId, value: &[u8]) {
        skald_job::spend(value.len() + self.deleted.len());
        self.parsed.retain(|(n, _)| *n != name);
        if !self.deleted.contains(&name) {
            self.deleted.push(name);
            self.replaced.push(name);
        }
        self.add_text(name, &text(value));
    }

    /// Removes a label of any category.
    pub(crate) fn delete(&mut self, name: NameId) {
        self.parsed.retain(|(n, _)| *n != name);
        self.replaced.retain(|n| *n != name);
        if !self.deleted.contains(&name) {
            self.deleted.push(name);
        }
    }

    /// Removes every label for which `keep` returns false. Error labels are always kept.
    pub(crate) fn retain(&mut self, base: &BaseLabels<'_>, mut keep: impl FnMut(NameId, &[u8]) -> bool) {
        let Self { parsed, arena, deleted, replaced, row, .. } = self;
        parsed.retain(|(name, range)| keep(*name, &arena.as_bytes()[range.start as usize..range.end as usize]));
        replaced.retain(|name| parsed.find(*name).is_some());
        for (name, value) in &base.stream {
            if !deleted.contains(name) && !keep(*name, value.as_bytes()) {
                deleted.push(*name);
            }
        }
        for (name, column) in &base.metadata {
            if let Some(value) = column.get(*row)
                && !deleted.contains(name)
                && !keep(*name, value)
            {
                deleted.push(*name);
            }
        }
        for (name, value) in base.sparse_pairs(*row) {
            if !deleted.contains(&name) && !keep(name, value) {
                deleted.push(name);
            }
        }
    }

    /// Returns the stream labels that are neither deleted nor hidden by a parsed label.
    pub fn stream_pairs<'s>(&'s self, base: &'s BaseLabels<'_>) -> impl Iterator<Item = (NameId, &'s str)> {
        base.stream.iter().copied().filter(|(name, _)| !self.deleted.contains(name) && !self.has_parsed(*name))
    }

    /// Returns the visible metadata.
    pub fn metadata_pairs<'s>(&'s self, base: &'s BaseLabels<'_>) -> impl Iterator<Item = (NameId, &'s [u8])> {
        let visible = |name: NameId| !self.deleted.contains(&name) && !self.has_parsed(name);
        self.stored_metadata(base).filter(move |(name, _)| visible(*name))
    }

    /// Returns all metadata, even if a stage has removed or hidden it.
    pub(crate) fn stored_metadata<'s>(&self, base: &'s BaseLabels<'s>) -> impl Iterator<Item = (NameId, &'s [u8])> {
        let row = self.row;
        let columns = base.metadata.iter().filter_map(move |(name, column)| Some((*name, column.get(row)?)));
        columns.chain(base.sparse_pairs(row))
    }

    /// Returns the parsed labels, including the error labels.
    pub fn parsed_pairs(&self) -> impl ExactSizeIterator<Item = (NameId, &str)> {
        (0..self.pairs_len()).map(|i| (self.pair_name(i), self.pair_value(i)))
    }

    /// Returns the length of [`Self::parsed_pairs`].
    #[inline]
    pub fn pairs_len(&self) -> usize {
        self.parsed.len() + usize::from(self.error.is_some()) + usize::from(!self.details.is_empty())
    }

    /// Returns the name of item `i` of [`Self::parsed_pairs`].
    #[inline]
    pub fn pair_name(&self, i: usize) -> NameId {
        match self.parsed.get(i) {
            Some((name, _)) => *name,
            None if self.error.is_some() && i == self.parsed.len() => ERROR,
            None => ERROR_DETAILS,
        }
    }

    /// Returns the value of item `i` of [`Self::parsed_pairs`].
    #[inline]
    pub fn pair_value(&self, i: usize) -> &str {
        match (self.parsed.get(i), self.error) {
            (Some((_, range)), _) => &self.arena[range.start as usize..range.end as usize],
            (None, Some(error)) if i == self.parsed.len() => error,
            (None, _) => &self.details,
        }
    }

    /// Appends a key to `out`. Two rows have equal keys only if their visible labels, ignoring `without`, are equal.
    pub fn identity(&self, base: &BaseLabels<'_>, without: &[NameId], out: &mut Vec<u8>) {
        out.extend_from_slice(&base.labels.hash64().to_le_bytes());
        out.extend_from_slice(&(self.deleted.len() as u32).to_le_bytes());
        self.deleted.iter().for_each(|name| out.extend_from_slice(&name.0.to_le_bytes()));
        let parsed = self.parsed_pairs().map(|(name, value)| (name, value.as_bytes()));
        for (name, value) in self.metadata_pairs(base).chain(parsed).filter(|(name, _)| !without.contains(name)) {
            out.extend_from_slice(&name.0.to_le_bytes());
            out.extend_from_slice(&(value.len() as u32).to_le_bytes());
            out.extend_from_slice(value);
        }
    }

    /// Builds one label set from all visible labels except `without`. Labels with empty values are omitted.
    pub fn build(&self, base: &BaseLabels<'_>, names: &Names, out: &mut LabelsBuilder, without: &[NameId]) -> Labels {
        out.clear();
        for (name, value) in self.stream_pairs(base).filter(|(n, _)| !without.contains(n)) {
            out.push(names.text(name), value);
        }
        for (name, value) in self.metadata_pairs(base).filter(|(n, _)| !without.contains(n)) {
            out.push(names.text(name), &text(value));
        }
        for (name, value) in self.parsed_pairs().filter(|(n, _)| !without.contains(n)) {
            out.push(names.text(name), value);
        }
        out.build()
    }
}
