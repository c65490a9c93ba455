//! The public handle to the memory budget.

use std::{sync::Arc, task::Waker};

use crate::{Owner, Part, Share, Shrinkable, caches::Caches, pool::SharedPool};

/// The memory of one process; clones share it.
#[derive(Clone, Debug)]
pub struct Memory(SharedPool, Caches);

impl Memory {
    /// Creates the budget of a process that may use `limit` bytes. A sixth is kept free for the program itself, for
    /// freed memory that the allocator retains, and for evicted queries that have not stopped yet.
    pub fn new(limit: u64) -> Self {
        Self(SharedPool::new(limit, limit - limit / 6), Caches::default())
    }

    /// Memory without a limit.
    pub fn unlimited() -> Self {
        Self::new(u64::MAX)
    }

    /// Creates an empty share of `part`.
    pub fn share(&self, part: Part) -> Share {
        let account = self.0.with(|pool| pool.open(part, None));
        Share::new(self.0.clone(), account)
    }

    /// Creates an empty share of `part` for a client's request. The shares of one `owner` cannot fill the part, and none
    /// can exceed twice the part or half the limit. [`Part::Queries`] has neither limit: there, the owner that holds the
    /// most is the first to have a share evicted.
    pub fn share_for(&self, part: Part, owner: Owner) -> Share {
        let account = self.0.with(|pool| pool.open(part, Some(owner)));
        Share::new(self.0.clone(), account)
    }

    /// Bytes that the shares of `part` may hold together.
    pub fn part_max(&self, part: Part) -> u64 {
        self.0.with(|pool| pool.part_max(part))
    }

    /// Records the bytes that the process uses. The excess over all shares counts against the budget until the next
    /// call. Evicts a query if the total is too high.
    ///
    /// In a [grace period](Memory::in_grace_period), a rise of the excess counts only if the process uses more
    /// than all shares together may hold.
    pub fn observe(&self, in_use: u64) {
        self.0.with(|pool| pool.observe(in_use));
    }

    /// Makes `cache` give way to shares, for as long as it exists.
    pub fn add_cache<C: Shrinkable + 'static>(&self, cache: &Arc<C>) {
        self.1.add(Arc::<C>::downgrade(cache));
    }

    /// Returns true if no push, query or fold is under way, and no share has been opened or has grown since the last call.
    /// In that case `waker` is woken once that changes, so that usage need not be [observed](Memory::observe) meanwhile.
    pub fn rest(&self, waker: &Waker) -> bool {
        self.0.with(|pool| pool.rest(waker))
    }

    /// Wakes `waker` once, when a share needs the memory of caches. The caller then runs [`Memory::shrink_caches`].
    pub fn watch_caches(&self, waker: &Waker) {
        self.0.with(|pool| pool.cache_watcher = Some(waker.clone()));
    }

    /// Shrinks the caches to the room that a process of `in_use` bytes has for them, and returns whether they had to.
    /// Call it before each [`Memory::observe`]. It blocks while entries are freed.
    pub fn shrink_caches(&self, in_use: u64) -> bool {
        let held = self.1.held_bytes();
        let Some(room) = self.0.with(|pool| pool.observe_caches(held, in_use)) else { return false };
        self.1.shrink_to(room);
        let left = self.1.held_bytes();
        self.0.with(|pool| pool.release_cached(held.saturating_sub(left)));
        true
    }

    /// Lets shrunk caches grow by one step, if there is room.
    pub fn grow_caches(&self) {
        let room = self.0.with(|pool| pool.cache_room(0));
        self.1.grow_within(room);
    }

    /// Evicts the entries of caches that were neither added nor used since the last call. It blocks while they are freed.
    pub fn evict_unused(&self) {
        self.1.evict_unused();
    }

    /// Returns true during the grace period after a large query. The caller should return freed memory to the system
    /// now, because that memory counts again when the period ends.
    pub fn in_grace_period(&self) -> bool {
        self.0.with(|pool| pool.grace_period.is_active())
    }

    /// Whether [`Memory::observe`] would find too much in use.
    pub fn is_short_with(&self, in_use: u64) -> bool {
        self.0.with(|pool| in_use.max(pool.reserved.iter().sum()) > pool.large_share_max())
    }

    /// Bytes that the process may use.
    pub fn limit(&self) -> u64 {
        self.0.with(|pool| pool.limit)
    }

    /// Bytes that a large share could take now without evicting a query.
    pub fn free(&self) -> u64 {
        self.0.with(|pool| pool.large_share_max().saturating_sub(pool.total()))
    }

    /// Bytes that shares of `part` hold.
    pub fn reserved(&self, part: Part) -> u64 {
        self.0.with(|pool| pool.reserved[part as usize])
    }

    /// Bytes in use that no share holds, including those of caches.
    pub fn uncounted(&self) -> u64 {
        self.0.with(|pool| pool.uncounted)
    }

    /// Number of queries evicted so far.
    pub fn queries_ended(&self) -> u64 {
        self.0.with(|pool| pool.queries_ended)
    }
}
