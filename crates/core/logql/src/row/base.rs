//! The labels that the rows of a run arrive with: stream labels and structured metadata.

use skald_model::{DEMOTED_VALUE, Labels, MetadataColumn, MetadataColumns};

use super::{NameId, Names};

/// The stream labels and the metadata of a run, under their visible names. Metadata is either in columns or sparse.
#[derive(Debug)]
pub struct BaseLabels<'a> {
    pub labels: &'a Labels,
    // `SmallVec` would make the lifetime invariant.
    pub(super) stream: Vec<(NameId, &'a str)>,
    pub(super) metadata: Vec<(NameId, &'a MetadataColumn)>,
    /// Metadata values that have no column, sorted by row.
    sparse: Vec<(u32, NameId, &'a [u8])>,
    /// Bloom filter of all these names. Most lookups are misses.
    names: u64,
}

/// Returns a name's bit in a 64-bit Bloom filter.
pub(super) fn bit(name: NameId) -> u64 {
    1 << (name.0 % u64::BITS)
}

impl<'a> BaseLabels<'a> {
    /// Collects the labels of the ascending `rows` of a stream with these `labels`. If they were restored from a `stored`
    /// stream, the metadata that holds its demoted labels is hidden.
    pub(crate) fn new(
        labels: &'a Labels,
        stored: Option<&Labels>,
        metadata: &'a MetadataColumns,
        rows: &[u32],
        names: &mut Names,
    ) -> Self {
        let stream: Vec<(NameId, &str)> = labels.iter().map(|(name, value)| (names.id(name), value)).collect();
        let mut visible = |name: &str| {
            let id = names.id(name);
            names.visible(id, stream.iter().any(|(name, _)| *name == id))
        };
        let is_shown = |name: &str| stored.is_none_or(|stored| stored.get(name) != Some(DEMOTED_VALUE));
        let columns = metadata.columns().iter().filter(|column| is_shown(&column.name));
        let columns: Vec<(NameId, &MetadataColumn)> = columns.map(|column| (visible(&column.name), column)).collect();
        let values = metadata.sparse();
        let mut sparse: Vec<(u32, NameId, &[u8])> = Vec::new();
        if !values.is_empty() {
            // Restored runs interleave, so the whole range of each would be quadratic.
            for adjacent in rows.chunk_by(|a, b| a + 1 == *b) {
                let first = adjacent[0] as usize;
                let shown = values.within(first..first + adjacent.len()).iter().filter(|value| is_shown(&value.name));
                sparse.extend(shown.map(|value| (value.row, visible(&value.name), values.text(value))));
            }
        }
        let all = stream.iter().map(|(name, _)| *name).chain(columns.iter().map(|(name, _)| *name));
        let all = all.chain(sparse.iter().map(|(_, name, _)| *name));
        Self { labels, names: all.fold(0, |bits, name| bits | bit(name)), metadata: columns, sparse, stream }
    }

    /// Returns false only if neither the stream nor its metadata has the name.
    #[inline]
    pub(super) fn may_have(&self, name: NameId) -> bool {
        self.names & bit(name) != 0
    }

    /// Returns the metadata columns with their visible names.
    pub fn metadata(&self) -> &[(NameId, &'a MetadataColumn)] {
        &self.metadata
    }

    /// Returns the name of each sparse metadata value.
    pub fn sparse_names(&self) -> impl Iterator<Item = NameId> {
        self.sparse.iter().map(|(_, name, _)| *name)
    }

    pub(super) fn sparse_pairs(&self, row: usize) -> impl Iterator<Item = (NameId, &'a [u8])> {
        let start = self.sparse.partition_point(|(of, ..)| (*of as usize) < row);
        let pairs = self.sparse[start..].iter().take_while(move |(of, ..)| *of as usize == row);
        pairs.map(|(_, name, value)| (*name, *value))
    }

    pub(super) fn stream_value(&self, name: NameId) -> Option<&'a str> {
        self.stream.iter().find(|(n, _)| *n == name).map(|(_, value)| *value)
    }

    pub(super) fn metadata_value(&self, name: NameId, row: usize) -> Option<&'a [u8]> {
        match self.metadata.iter().find(|(n, _)| *n == name) {
            Some((_, column)) => column.get(row),
            None => self.sparse_pairs(row).find(|(n, _)| *n == name).map(|(_, value)| value),
        }
    }
}
