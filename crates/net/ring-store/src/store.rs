//! The contract of a key-value store.

use std::collections::BTreeMap;

use async_trait::async_trait;

/// Maximum size of a response. A record has less than 1 KB, so this holds tens of thousands of members.
pub(crate) const RESPONSE_BYTES_MAX: usize = 32 << 20;

/// A point in a store's history: etcd's revision or Consul's index. It restarts if the store loses its data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Revision(pub u64);

impl Revision {
    /// The revision of a key that does not exist.
    pub const ABSENT: Self = Self(0);
}

/// The value of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The revision of the key's last write.
    pub revision: Revision,
    /// The bytes.
    pub value: Vec<u8>,
}

/// All keys at one revision.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Listing {
    /// The revision after which a watch continues.
    pub revision: Revision,
    /// The entries by key.
    pub entries: BTreeMap<String, Entry>,
}

/// A change of one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// The key was written.
    Put(String, Entry),
    /// The key was deleted, at or before this revision.
    Delete(String, Revision),
}

/// A failed request. A failed write may still have taken effect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct StoreError(String);

impl StoreError {
    /// An error with this message, on one line.
    pub fn new(text: impl AsRef<str>) -> Self {
        Self(text.as_ref().trim().replace(['\r', '\n'], " "))
    }

    /// An error of the server at `endpoint`, described by the innermost cause of `error`.
    pub(crate) fn caused_by(endpoint: &str, error: &(dyn std::error::Error + 'static)) -> Self {
        let cause = std::iter::successors(Some(error), |error| error.source()).last().unwrap_or(error);
        Self::new(format!("{endpoint}: {cause}"))
    }
}

/// The keys of one cluster in a key-value store. Keys are relative to a prefix that the implementation adds.
///
/// Every method but `watch` returns within a bounded time. Writes are atomic and totally ordered.
#[async_trait]
pub trait Store: Send + Sync + 'static {
    /// The kind of store: `consul` or `etcd`.
    fn name(&self) -> &'static str;

    /// The address of the server in use.
    fn endpoint(&self) -> String;

    /// Reads all keys.
    async fn list(&self) -> Result<Listing, StoreError>;

    /// Reports the changes after `since`, in order. Intermediate values of a key may be skipped. Returns `Ok` when the
    /// caller must list again, for example because the store has dropped that part of its history.
    async fn watch(&self, since: Listing, report: &(dyn Fn(Vec<Change>) + Sync)) -> Result<(), StoreError>;

    /// Reads one key.
    async fn get(&self, key: &str) -> Result<Option<Entry>, StoreError>;

    /// Writes `key` if its revision is `expected`. Returns the new revision, or `None` on a conflict.
    async fn put(&self, key: &str, value: &[u8], expected: Revision) -> Result<Option<Revision>, StoreError>;

    /// Deletes `key` if its revision is `expected`. Returns false if it has another revision, and either result if it
    /// does not exist.
    async fn delete(&self, key: &str, expected: Revision) -> Result<bool, StoreError>;
}
