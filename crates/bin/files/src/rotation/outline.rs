//! The times and the hashes of a file's entries, which tell whether two files can share a stream.

use std::{
    collections::{HashSet, VecDeque},
    hash::{DefaultHasher, Hash, Hasher},
};

use crate::entries::Entry;

/// The number of entries that are kept from each end of a file.
const END_ENTRIES: usize = 8192;

/// Around a rotation, some writers still use the old file, and requests are logged with the time of their start.
const HANDOVER_MS_MAX: i64 = 60_000;

/// The time of an entry in milliseconds, which leaves out the shift of repeats, and the hash of its text.
type Key = (i64, u64);

#[derive(Debug, Default)]
pub(super) struct Outline {
    head: Vec<Key>,
    tail: VecDeque<Key>,
    count: usize,
    /// The timestamp of the first entry, with its shift.
    first_ns: i64,
    hasher: DefaultHasher,
    /// The hash of all entries so far, after every [`END_ENTRIES`].
    checkpoints: Vec<u64>,
    pub(super) is_dated: bool,
}

impl Outline {
    pub(super) fn add(&mut self, entry: &Entry) {
        let mut hasher = DefaultHasher::new();
        entry.text.hash(&mut hasher);
        let key = (entry.timestamp / 1_000_000, hasher.finish());
        if self.head.is_empty() {
            self.first_ns = entry.timestamp;
        }
        if self.head.len() < END_ENTRIES {
            self.head.push(key);
        } else {
            self.tail.pop_front();
        }
        self.tail.push_back(key);
        key.hash(&mut self.hasher);
        self.count += 1;
        if self.count.is_multiple_of(END_ENTRIES) {
            self.checkpoints.push(self.hasher.finish());
        }
    }

    /// The time of the first entry.
    pub(super) fn first(&self) -> Option<i64> {
        self.head.first().map(|(time, _)| *time)
    }

    /// The times of the first and the last entry, the earlier first.
    pub(super) fn range(&self) -> Option<(i64, i64)> {
        let (first, last) = (self.first()?, self.tail.back()?.0);
        Some((first.min(last), first.max(last)))
    }

    /// Returns whether `other` is this file, perhaps after it has grown.
    pub(super) fn is_start_of(&self, other: &Self) -> bool {
        let ends_alike = self.count < other.count || self.tail == other.tail;
        self.is_dated
            && ends_alike
            && other.head.starts_with(&self.head)
            && other.checkpoints.starts_with(&self.checkpoints)
    }

    /// The entries of a file's first instant are a nanosecond apart, from an offset that the hash of the first sets.
    /// Returns whether one of them may have the timestamp and the text of one in `other`, whose offset is larger.
    fn runs_into(&self, other: &Self) -> bool {
        let Ok(ahead) = usize::try_from(other.first_ns.saturating_sub(self.first_ns)) else { return false };
        let mut pairs = self.head.iter().skip(ahead).zip(&other.head);
        self.first() == other.first()
            && ahead < self.count
            && (self.count > END_ENTRIES || pairs.any(|(ours, theirs)| ours == theirs))
    }

    /// Returns whether the files were written side by side, so that one stream could take their equal lines for repeats.
    pub(super) fn is_beside(&self, other: &Self) -> bool {
        let (Some(ours), Some(theirs)) = (self.range(), other.range()) else { return false };
        if ours > theirs {
            return other.is_beside(self);
        }
        let overlap = ours.1.min(theirs.1) - theirs.0;
        if overlap <= 0 {
            return self.head.first() == other.head.first() || self.runs_into(other) || other.runs_into(self);
        }
        let tail: HashSet<_> = self.tail.iter().collect();
        let has_equal_lines = other.head.iter().any(|key| key.0 != theirs.0 && tail.contains(key));
        let is_all_compared = (self.count <= END_ENTRIES || self.tail[0].0 < theirs.0)
            && (other.count <= END_ENTRIES || other.head[END_ENTRIES - 1].0 > ours.1);
        has_equal_lines || (ours.1 - theirs.0) * 2 > ours.1 - ours.0 || !is_all_compared && overlap > HANDOVER_MS_MAX
    }
}
