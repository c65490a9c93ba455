//! Interning of label names.

use std::sync::Arc;

use hashbrown::HashMap;
use skald_go_compat::text::text;
use skald_job::Reservation;
use xxhash_rust::xxh3::{xxh3_64, xxh3_128_with_seed};

use crate::label_names::{self, ERROR_DETAILS_NAME, ERROR_NAME};

/// Id of a label name within one pipeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NameId(pub u32);

/// Id of [`ERROR_NAME`].
pub const ERROR: NameId = NameId(0);
/// Id of [`ERROR_DETAILS_NAME`].
pub const ERROR_DETAILS: NameId = NameId(1);

/// Number of names from data above which they are cleared between batches. Keys in lines may be random.
const DATA_NAMES_MAX: usize = 50_000;
/// The same for their memory. The name of a nested key repeats all keys above it.
const DATA_BYTES_MAX: usize = 16 << 20;
/// Memory of a name or key in the tables, apart from its text.
const ENTRY_BYTES: usize = 80;

/// The interned names of a pipeline: first those of its stages, then those seen in data.
#[derive(Debug)]
pub struct Names {
    ids: HashMap<Arc<str>, NameId, rapidhash::fast::RandomState>,
    texts: Vec<Arc<str>>,
    hashes: Vec<u64>,
    /// Map from raw keys in parsed data to their sanitized names. `None` if the sanitized name is empty.
    keys: HashMap<Box<[u8]>, Option<NameId>, rapidhash::fast::RandomState>,
    /// Id of `<name>_extracted` for each name, filled on demand.
    extracted: Vec<Option<NameId>>,
    /// Number of names used by the stages. These are never cleared.
    fixed: usize,
    /// Number of times the names from data were cleared.
    generation: u64,
    /// Memory of the names and keys added since then.
    bytes: usize,
    reservation: Reservation,
}

impl Default for Names {
    fn default() -> Self {
        Self::new()
    }
}

impl Names {
    pub fn new() -> Self {
        let mut names = Self {
            ids: HashMap::default(),
            texts: Vec::new(),
            hashes: Vec::new(),
            keys: HashMap::default(),
            extracted: Vec::new(),
            fixed: usize::MAX,
            generation: 0,
            bytes: 0,
            reservation: Reservation::default(),
        };
        names.id(ERROR_NAME);
        names.id(ERROR_DETAILS_NAME);
        names
    }

    /// Returns a table for another pipeline, in which the same names have the same ids.
    pub fn duplicate(&self) -> Self {
        let mut names = Self::new();
        for text in &self.texts {
            names.id(text);
        }
        names
    }

    /// Returns the id of `name`, interning it if necessary.
    pub fn id(&mut self, name: &str) -> NameId {
        if let Some(id) = self.ids.get(name) {
            return *id;
        }
        self.make_room(name.len());
        let id = NameId(self.texts.len() as u32);
        let text: Arc<str> = name.into();
        self.texts.push(text.clone());
        self.hashes.push(Self::hash_of(name));
        self.extracted.push(None);
        self.ids.insert(text, id);
        id
    }

    /// Reserves memory for an entry that is dropped when the names from data are cleared.
    pub(crate) fn make_room(&mut self, text_bytes: usize) {
        skald_job::spend(ENTRY_BYTES + text_bytes);
        self.bytes += ENTRY_BYTES + text_bytes;
        self.reservation.grow_to(self.bytes);
    }

    /// Returns the id of `name` if it is interned.
    pub fn find(&self, name: &str) -> Option<NameId> {
        self.ids.get(name).copied()
    }

    pub fn text(&self, id: NameId) -> &Arc<str> {
        &self.texts[id.0 as usize]
    }

    /// Returns [`Names::hash_of`] the name's text.
    #[inline]
    pub fn hash(&self, id: NameId) -> u64 {
        self.hashes[id.0 as usize]
    }

    /// Returns a hash of `name`. Unlike its id, it does not depend on the names seen before.
    pub fn hash_of(name: &str) -> u64 {
        xxh3_64(name.as_bytes())
    }

    /// Returns the label for a key in parsed data, or `None` if the sanitized key is empty.
    pub(crate) fn key(&mut self, key: &[u8]) -> Option<NameId> {
        if let Some(id) = self.keys.get(key) {
            return *id;
        }
        self.make_room(key.len());
        let name = label_names::sanitize(&text(key));
        let id = (!name.is_empty()).then(|| self.id(&name));
        self.keys.insert(key.into(), id);
        id
    }

    /// Returns the name under which metadata or a parsed label is visible. `is_taken` tells whether the row already has
    /// a label `id`. See [`label_names`] for the rules.
    #[inline]
    pub(crate) fn visible(&mut self, id: NameId, is_taken: bool) -> NameId {
        if is_taken || is_error(id) { self.extracted(id) } else { id }
    }

    /// Returns the id of `<name>_extracted`.
    fn extracted(&mut self, id: NameId) -> NameId {
        if let Some(extracted) = self.extracted[id.0 as usize] {
            return extracted;
        }
        let name = label_names::renamed(self.text(id));
        let extracted = self.id(&name);
        self.extracted[id.0 as usize] = Some(extracted);
        extracted
    }

    /// Returns a counter that changes whenever the ids of names from data are reset.
    pub(crate) fn generation(&self) -> u64 {
        self.generation
    }

    /// Makes all names so far permanent. Must be called once all stages are compiled.
    pub(crate) fn fix(&mut self) {
        self.fixed = self.texts.len();
    }

    /// Clears the names from data if there are too many, and returns whether it did. Must only be called between
    /// batches, when their ids are not in use.
    pub(crate) fn trim(&mut self) -> bool {
        let many = self.texts.len().max(self.keys.len()) > self.fixed.saturating_add(DATA_NAMES_MAX)
            || self.bytes > DATA_BYTES_MAX;
        if many {
            self.generation += 1;
            self.bytes = 0;
            self.texts.truncate(self.fixed);
            self.hashes.truncate(self.fixed);
            self.extracted.truncate(self.fixed);
            self.extracted.fill(None);
            self.keys.clear();
            let fixed = self.fixed as u32;
            self.ids.retain(|_, id| id.0 < fixed);
        }
        many
    }
}

/// Returns whether `name` is reserved for stage errors. Such names hide a row's own labels.
pub(super) fn is_error(name: NameId) -> bool {
    name == ERROR || name == ERROR_DETAILS
}

/// Returns the hash of a label, given [`Names::hash_of`] its name. The hash of a set of labels is the wrapping sum of
/// theirs. An empty label is the same as none.
#[inline]
pub fn label_hash(name_hash: u64, value: &[u8]) -> u128 {
    if value.is_empty() { 0 } else { xxh3_128_with_seed(value, name_hash) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trimming_keeps_the_names_of_stages() {
        let mut names = Names::new();
        let kept = names.id("kept");
        names.fix();
        for i in 0..=DATA_NAMES_MAX {
            names.key(format!("k{i}").as_bytes());
        }
        assert!(names.trim());
        assert_eq!((names.find("kept"), names.find("k7")), (Some(kept), None));
        assert_eq!(names.key(b"k7").map(|id| names.text(id).to_string()).as_deref(), Some("k7"));
    }
}
