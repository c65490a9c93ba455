//! Fair division of a part among the owners of its shares, which are usually tenants.
//!
//! An owner may take three quarters of what the others leave. So there is always room for one more owner, however many
//! requests the others keep open. Queries may take more, and are evicted in the order of their owners' holdings.

use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hash, Hasher},
};

/// The client for which memory is held.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Owner(u64);

impl Owner {
    /// The owner with this name.
    pub fn named(name: impl Hash) -> Self {
        let mut hasher = DefaultHasher::new();
        name.hash(&mut hasher);
        Self(hasher.finish())
    }
}

/// The holdings of the owners in one part.
///
/// One share at a time may exceed half of the part. Its excess counts only against the whole budget, so that a large
/// request neither waits for the part to empty nor keeps others out.
#[derive(Debug, Default)]
pub(crate) struct Owners {
    part_max: u64,
    /// Bytes of each owner, without the excess.
    held: BTreeMap<Owner, u64>,
    excess: u64,
}

impl Owners {
    pub(crate) fn new(part_max: u64) -> Self {
        Self { part_max, ..Self::default() }
    }

    pub(crate) fn held_by(&self, owner: Owner) -> u64 {
        self.held.get(&owner).copied().unwrap_or(0)
    }

    /// Whether a share of `owner` may grow from `before` to `after` bytes while the part holds `of_part`.
    pub(crate) fn allow(&self, owner: Owner, before: u64, after: u64, of_part: u64) -> bool {
        if self.excess_of(after) > 0 && self.excess > self.excess_of(before) {
            return false;
        }
        let more = self.counted(after).saturating_sub(self.counted(before));
        let held = self.held_by(owner);
        let of_others = of_part - self.excess - held;
        more == 0 || held + more <= self.part_max.saturating_sub(of_others) / 4 * 3
    }

    /// Records that a share of `owner` has changed from `before` to `after` bytes.
    pub(crate) fn resize(&mut self, owner: Owner, before: u64, after: u64) {
        self.excess = self.excess - self.excess_of(before) + self.excess_of(after);
        match self.held_by(owner) - self.counted(before) + self.counted(after) {
            0 => self.held.remove(&owner),
            held => self.held.insert(owner, held),
        };
    }

    fn counted(&self, bytes: u64) -> u64 {
        bytes.min(self.part_max / 2)
    }

    fn excess_of(&self, bytes: u64) -> u64 {
        bytes - self.counted(bytes)
    }
}
