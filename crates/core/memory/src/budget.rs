//! The public handle to the memory budget.

use crate::{Part, Share, pool::SharedPool};

/// The memory of one process; clones share it.
#[derive(Clone, Debug)]
pub struct Memory(SharedPool);

impl Memory {
    /// The memory of a process that may use `limit` bytes. A sixth of them is kept free: for the program itself, for
    /// what is freed but not returned, and for the moment that an ended query takes to go.
    pub fn new(limit: u64) -> Self {
        Self(SharedPool::new(limit, limit - limit / 6))
    }

    /// Memory without a limit.
    pub fn unlimited() -> Self {
        Self::new(u64::MAX)
    }

    /// A new share of `part`, which holds nothing yet.
    pub fn share(&self, part: Part) -> Share {
        let account = self.0.with(|pool| pool.open(part));
        Share::new(self.0.clone(), account)
    }

    /// Takes note of the bytes that the process has in use. What they are more than all shares counts as held until the
    /// next note, and the largest query ends when together that is too much.
    pub fn observe(&self, in_use: u64) {
        self.0.with(|pool| {
            pool.uncounted = in_use.saturating_sub(pool.held.iter().sum());
            pool.evict_if_full();
            pool.wake_waiters();
        });
    }

    /// Whether [`Memory::observe`] would find too much in use.
    pub fn is_short_with(&self, in_use: u64) -> bool {
        self.0.with(|pool| in_use.max(pool.held.iter().sum()) > pool.large_share_max())
    }

    /// Bytes that the process may use.
    pub fn limit(&self) -> u64 {
        self.0.with(|pool| pool.limit)
    }

    /// Bytes that shares of `part` hold.
    pub fn held(&self, part: Part) -> u64 {
        self.0.with(|pool| pool.held[part as usize])
    }

    /// Bytes in use that no share holds.
    pub fn uncounted(&self) -> u64 {
        self.0.with(|pool| pool.uncounted)
    }

    /// Queries that were ended for others so far.
    pub fn queries_ended(&self) -> u64 {
        self.0.with(|pool| pool.queries_ended)
    }
}
