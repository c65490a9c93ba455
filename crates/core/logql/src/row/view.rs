//! The labels that the rows of a run arrive with: stream labels and structured metadata.

use std::ops::Range;

use skald_model::{Labels, MetadataColumn, MetadataColumns};

use super::{ERROR, ERROR_DETAILS, NameId, Names};

/// What all rows of a run share: stream labels and the metadata columns under their visible names; and the metadata
/// of rows that has no columns.
#[derive(Debug)]
pub(crate) struct StreamView<'a> {
    pub(crate) labels: &'a Labels,
    // Vectors, not small ones: those would make the lifetime invariant.
    pub(super) stream: Vec<(NameId, &'a str)>,
    pub(super) metadata: Vec<(NameId, &'a MetadataColumn)>,
    /// Values of metadata without columns, sorted by row.
    sparse: Vec<(u32, NameId, &'a [u8])>,
    /// The bits of all names in these: most names that are looked for are in neither.
    names: u64,
}

/// The bit of a name, which it shares with some others.
pub(super) fn bit(name: NameId) -> u64 {
    1 << (name.0 % u64::BITS)
}

/// True for the names under which the errors of stages are seen: what rows bring along gives way.
pub(super) fn is_error(name: NameId) -> bool {
    name == ERROR || name == ERROR_DETAILS
}

impl<'a> StreamView<'a> {
    /// The view of the rows `range` of a run with these `labels`.
    pub(crate) fn new(
        labels: &'a Labels,
        metadata: &'a MetadataColumns,
        range: Range<usize>,
        names: &mut Names,
    ) -> Self {
        let stream: Vec<(NameId, &str)> = labels.iter().map(|(name, value)| (names.id(name), value)).collect();
        let mut visible = |name: &str| {
            let id = names.id(name);
            let clashes = is_error(id) || stream.iter().any(|(name, _)| *name == id);
            if clashes { names.extracted(id) } else { id }
        };
        let columns: Vec<(NameId, &MetadataColumn)> =
            metadata.columns().iter().map(|column| (visible(&column.name), column)).collect();
        let values = metadata.sparse();
        let sparse: Vec<(u32, NameId, &[u8])> =
            values.within(range).iter().map(|value| (value.row, visible(&value.name), values.text(value))).collect();
        let all = stream.iter().map(|(name, _)| *name).chain(columns.iter().map(|(name, _)| *name));
        let all = all.chain(sparse.iter().map(|(_, name, _)| *name));
        Self { labels, names: all.fold(0, |bits, name| bits | bit(name)), metadata: columns, sparse, stream }
    }

    /// False where neither the stream nor its metadata has the name.
    #[inline]
    pub(super) fn may_have(&self, name: NameId) -> bool {
        self.names & bit(name) != 0
    }

    /// Metadata columns and the names under which they are seen.
    pub(crate) fn metadata(&self) -> &[(NameId, &'a MetadataColumn)] {
        &self.metadata
    }

    /// Names of metadata that rows have beside these, one for each value.
    pub(crate) fn sparse_names(&self) -> impl Iterator<Item = NameId> {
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
