//! The last known content of a store.
//!
//! The watch and the responses to this process's own requests both update it, so it may briefly be wrong. That costs at
//! most a failed compare-and-set, after which the key is read again.

use std::collections::BTreeMap;

use skald_ring::Rings;

use crate::{
    keys::Content,
    store::{Change, Entry, Listing, Revision},
};

/// The known value of one key.
#[derive(Debug, PartialEq)]
pub(crate) struct Stored {
    pub(crate) revision: Revision,
    pub(crate) content: Content,
}

/// The known keys. Each method that changes them returns the items that it has learned, to be merged into the ring.
#[derive(Debug, Default)]
pub(crate) struct Mirror {
    entries: BTreeMap<String, Stored>,
}

impl Mirror {
    pub(crate) fn get(&self, key: &str) -> Option<&Stored> {
        self.entries.get(key)
    }

    pub(crate) fn revision(&self, key: &str) -> Revision {
        self.get(key).map_or(Revision::ABSENT, |stored| stored.revision)
    }

    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = (&String, &Stored)> {
        self.entries.iter()
    }

    /// Replaces all keys. Revisions are not compared, because the store may have lost its data.
    pub(crate) fn replace(&mut self, listing: &Listing) -> Rings {
        self.entries.retain(|key, _| listing.entries.contains_key(key));
        let mut learned = Rings::new();
        for (key, entry) in &listing.entries {
            self.insert(key, entry, &mut learned);
        }
        learned
    }

    /// Applies those of `changes` that are newer than the known values.
    pub(crate) fn apply(&mut self, changes: &[Change]) -> Rings {
        let mut learned = Rings::new();
        for change in changes {
            match change {
                Change::Put(key, entry) if entry.revision > self.revision(key) => self.insert(key, entry, &mut learned),
                Change::Delete(key, revision) if *revision >= self.revision(key) => _ = self.entries.remove(key),
                Change::Put(..) | Change::Delete(..) => {}
            }
        }
        learned
    }

    /// Sets one key to the result of a request.
    pub(crate) fn set(&mut self, key: &str, entry: Option<&Entry>) -> Rings {
        let mut learned = Rings::new();
        match entry {
            Some(entry) => self.insert(key, entry, &mut learned),
            None => _ = self.entries.remove(key),
        }
        learned
    }

    fn insert(&mut self, key: &str, entry: &Entry, learned: &mut Rings) {
        let stored = Stored { revision: entry.revision, content: Content::decode(key, &entry.value) };
        // Learning a known value again would bring back a tombstone that the ring has dropped.
        if self.get(key) == Some(&stored) {
            return;
        }
        match &stored.content {
            Content::Item(_, state) => _ = learned.merge(state, 0),
            Content::Lease(_) => {}
            Content::Unknown => tracing::debug!(key, "skipped an unreadable value in the ring's store"),
        }
        self.entries.insert(key.to_owned(), stored);
    }
}
