//! Positions in the ingesters' logs.
//!
//! Each ingester owns one log in the bucket, named by its [`Writer`] id. Object `seq` of a log is its `seq`-th flush. A
//! [`CommitVector`] holds, for each writer, the position that a reader has seen or requires.

use std::{collections::HashSet, fmt, sync::Arc};

/// Identity of a log. It belongs to a WAL directory and survives restarts of the ingester. Limited to `[A-Za-z0-9_-]`,
/// so it can be a path segment of an object key. Cheap to clone.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Writer(Arc<str>);

impl Writer {
    /// `id` as a writer id; `None` unless it is 1 to 100 characters of `[A-Za-z0-9_-]`.
    pub fn new(id: &str) -> Option<Self> {
        let allowed = |b: u8| b.is_ascii_alphanumeric() || b == b'-' || b == b'_';
        ((1..=100).contains(&id.len()) && id.bytes().all(allowed)).then(|| Self(id.into()))
    }

    /// The id as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Writer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for Writer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Writer({})", self.0)
    }
}

/// A position in a log: object `seq` of `writer`. Sequence numbers start at 1; 0 means "none yet".
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogPosition {
    /// The writer of the log.
    pub writer: Writer,
    /// Sequence number of the object.
    pub seq: u64,
}

/// A sequence number for each writer. Absent writers are at 0.
///
/// Every entry of the catalog has a vector, and most name the same writers. So vectors can [share](WriterLists) that list.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct CommitVector {
    /// Sorted. `None` in place of an empty list.
    writers: Option<Arc<Vec<Writer>>>,
    seqs: Vec<u64>,
}

impl CommitVector {
    /// Creates an empty vector, which requires and covers nothing.
    pub const fn new() -> Self {
        Self { writers: None, seqs: Vec::new() }
    }

    fn writers(&self) -> &[Writer] {
        self.writers.as_deref().map_or(&[], Vec::as_slice)
    }

    /// The number of `writer`, 0 when absent.
    pub fn get(&self, writer: &Writer) -> u64 {
        self.writers().binary_search(writer).map_or(0, |at| self.seqs[at])
    }

    /// Raises `writer` to at least `seq`; never lowers. A `seq` of 0 adds nothing.
    pub fn raise(&mut self, writer: &Writer, seq: u64) {
        match self.writers().binary_search(writer) {
            Ok(at) => self.seqs[at] = self.seqs[at].max(seq),
            Err(at) if seq > 0 => {
                Arc::make_mut(self.writers.get_or_insert_default()).insert(at, writer.clone());
                self.seqs.insert(at, seq);
            }
            Err(_) => {}
        }
    }

    /// Raises every writer to at least its position in `other`.
    pub fn merge(&mut self, other: &Self) {
        for (writer, seq) in other.iter() {
            self.raise(writer, seq);
        }
    }

    /// True if this vector is at or past `need` for every writer.
    pub fn covers(&self, need: &Self) -> bool {
        need.iter().all(|(writer, seq)| self.get(writer) >= seq)
    }

    /// Writers and their numbers in the order of writer ids.
    pub fn iter(&self) -> impl Iterator<Item = (&Writer, u64)> {
        self.writers().iter().zip(self.seqs.iter().copied())
    }

    /// Number of writers.
    pub fn len(&self) -> usize {
        self.seqs.len()
    }

    /// True when no writer is named.
    pub fn is_empty(&self) -> bool {
        self.seqs.is_empty()
    }
}

impl fmt::Debug for CommitVector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

/// Interns the writers of many vectors.
#[derive(Debug, Default)]
pub struct WriterLists {
    lists: HashSet<Arc<Vec<Writer>>>,
    writers: HashSet<Writer>,
}

impl WriterLists {
    /// Makes `vector` share its writers with the earlier ones. Returns the bytes on the heap that it does not share.
    pub fn share(&mut self, vector: &mut CommitVector) -> usize {
        vector.seqs.shrink_to_fit();
        let mut bytes = size_of_val(&*vector.seqs);
        let Some(list) = &mut vector.writers else { return bytes };
        if let Some(known) = self.lists.get(list) {
            *list = known.clone();
            return bytes;
        }
        for writer in list.iter().filter(|writer| self.writers.insert((*writer).clone())) {
            bytes += writer.0.len() + size_of::<[usize; 4]>();
        }
        *list = Arc::new(list.iter().map(|writer| self.writers.get(writer).unwrap_or(writer).clone()).collect());
        self.lists.insert(list.clone());
        bytes + size_of_val(&list[..]) + size_of::<[usize; 8]>()
    }
}

impl FromIterator<(Writer, u64)> for CommitVector {
    fn from_iter<I: IntoIterator<Item = (Writer, u64)>>(iter: I) -> Self {
        let mut vector = Self::new();
        for (writer, seq) in iter {
            vector.raise(&writer, seq);
        }
        vector
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn vector(entries: &[(&str, u64)]) -> CommitVector {
        entries.iter().map(|&(w, s)| (Writer::new(w).expect("valid id"), s)).collect()
    }

    #[test]
    fn covers_is_pointwise() {
        let cases = [
            (&[][..], &[][..], true),
            (&[("a", 2)], &[("a", 2)], true),
            (&[("a", 2)], &[("a", 3)], false),
            (&[("a", 9)], &[("b", 1)], false),
            (&[("a", 9), ("b", 1)], &[("b", 1)], true),
        ];
        for (have, need, expect) in cases {
            assert_eq!(vector(have).covers(&vector(need)), expect, "{have:?} {need:?}");
        }
    }

    #[test]
    fn raise_never_lowers() {
        let mut v = vector(&[("a", 5)]);
        v.merge(&vector(&[("a", 3), ("b", 1)]));
        assert_eq!(v, vector(&[("a", 5), ("b", 1)]));
    }

    #[test]
    fn writer_ids_are_path_segments() {
        for (id, ok) in [("ing-0_x", true), ("", false), ("a/b", false), ("a.b", false), ("é", false)] {
            assert_eq!(Writer::new(id).is_some(), ok, "{id}");
        }
    }
}
