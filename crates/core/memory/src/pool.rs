//! Accounting for the budget: admission of growing shares, and eviction of queries.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    task::Waker,
};

use parking_lot::Mutex;

use crate::{Owner, Part, Shortage, grace_period::GracePeriod, owners::Owners};

/// Shares up to this size may take the last eighth of the budget.
pub(crate) const SMALL_BYTES: u64 = 4 << 20;

/// Caches of up to this size are left alone. Emptying them again and again would gain nothing.
const CACHED_BYTES_MIN: u64 = 1 << 20;

/// A [`Pool`] behind a lock. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct SharedPool(Arc<Mutex<Pool>>);

impl SharedPool {
    pub(crate) fn new(limit: u64, max: u64) -> Self {
        let mut pool = Pool { limit, max, ..Pool::default() };
        pool.owners = Part::ALL.map(|part| Owners::new(max / 8 * part.owned_eighths()));
        Self(Arc::new(Mutex::new(pool)))
    }

    /// Runs `work` under the lock, then wakes the affected tasks.
    pub(crate) fn with<T>(&self, work: impl FnOnce(&mut Pool) -> T) -> T {
        let mut pool = self.0.lock();
        let done = work(&mut pool);
        let wakers = std::mem::take(&mut pool.to_wake);
        drop(pool);
        wakers.into_iter().for_each(Waker::wake);
        done
    }
}

/// The account of a share.
#[derive(Debug)]
pub(crate) struct Account {
    number: u64,
    pub(crate) part: Part,
    owner: Option<Owner>,
    /// Written under the pool's lock.
    pub(crate) reserved: AtomicU64,
    /// Bytes held at eviction; 0 if it has not been evicted.
    ended_with: AtomicU64,
}

impl Account {
    pub(crate) fn is_ended(&self) -> bool {
        self.ended_with.load(Relaxed) > 0
    }

    /// The owner whose limit applies. Queries have no such limit, since eviction takes their memory back.
    fn limited_owner(&self) -> Option<Owner> {
        if self.part == Part::Queries { None } else { self.owner }
    }
}

/// A share that can be evicted.
#[derive(Debug)]
struct Query {
    account: Arc<Account>,
    /// Wakes the task that waits for the query's end.
    waker: Option<Waker>,
}

/// See [`Memory`].
#[derive(Debug, Default)]
pub(crate) struct Pool {
    pub(crate) limit: u64,
    /// Bytes that all shares together may hold.
    max: u64,
    pub(crate) reserved: [u64; Part::ALL.len()],
    owners: [Owners; Part::ALL.len()],
    pub(crate) uncounted: u64,
    /// Bytes of caches. They are part of `uncounted`, but shares may take them.
    cached: u64,
    /// Whether a share has found no room since the caches were last observed.
    has_refused: bool,
    /// Wakes the thread that shrinks the caches.
    pub(crate) cache_watcher: Option<Waker>,
    /// True if a share has been opened or has grown since the last call of [`Pool::rest`].
    has_worked: bool,
    /// Wakes the thread that samples the memory, once work begins.
    resting: Option<Waker>,
    pub(crate) grace_period: GracePeriod,
    /// Queries that can be ended, by the numbers of their accounts.
    queries: BTreeMap<u64, Query>,
    /// Waiting shares, by requested size and account number.
    waiting: BTreeMap<(u64, u64), (Arc<Account>, Waker)>,
    to_wake: Vec<Waker>,
    last_number: u64,
    pub(crate) queries_ended: u64,
}

impl Pool {
    /// Opens an empty account in `part`.
    pub(crate) fn open(&mut self, part: Part, owner: Option<Owner>) -> Arc<Account> {
        self.note_work();
        self.last_number += 1;
        let account = Arc::new(Account {
            number: self.last_number,
            part,
            owner,
            reserved: AtomicU64::new(0),
            ended_with: AtomicU64::new(0),
        });
        if part == Part::Queries {
            self.queries.insert(account.number, Query { account: account.clone(), waker: None });
        }
        account
    }

    fn note_work(&mut self) {
        self.has_worked = true;
        self.to_wake.extend(self.resting.take());
    }

    /// See [`Memory::rest`](crate::Memory::rest).
    pub(crate) fn rest(&mut self, waker: &Waker) -> bool {
        let has_worked = std::mem::take(&mut self.has_worked);
        let is_held = [Part::Pushes, Part::Queries, Part::Folds].iter().any(|part| self.reserved[*part as usize] > 0);
        let is_at_rest = !has_worked && !is_held && self.queries.is_empty() && !self.grace_period.is_active();
        self.resting = is_at_rest.then(|| waker.clone());
        is_at_rest
    }

    /// Bytes in use, without caches.
    pub(crate) fn total(&self) -> u64 {
        self.reserved.iter().sum::<u64>().saturating_add(self.uncounted.saturating_sub(self.cached))
    }

    /// Bytes that caches may hold in a process of `in_use` bytes. They keep an eighth of the budget away from
    /// [`Pool::large_share_max`], since their memory takes a moment to return.
    pub(crate) fn cache_room(&self, in_use: u64) -> u64 {
        // Scattered entries pin more of the allocator's pages than they fill. Only empty caches show what is free.
        if self.has_refused {
            return 0;
        }
        let others = self.total().max(in_use.saturating_sub(self.cached));
        (self.max / 8 * 6).saturating_sub(others)
    }

    /// The size to which the caches must shrink, if they are too large.
    fn cache_target(&self, in_use: u64) -> Option<u64> {
        let room = self.cache_room(in_use);
        (self.cached > room.max(CACHED_BYTES_MIN)).then_some(room)
    }

    /// Records that caches hold `cached` bytes. Returns the size to which they must shrink, if any.
    pub(crate) fn observe_caches(&mut self, cached: u64, in_use: u64) -> Option<u64> {
        self.cached = cached;
        let target = self.cache_target(in_use);
        self.has_refused = false;
        target
    }

    /// Records that caches have freed `bytes`.
    pub(crate) fn release_cached(&mut self, bytes: u64) {
        self.cached = self.cached.saturating_sub(bytes);
        self.uncounted = self.uncounted.saturating_sub(bytes);
    }

    fn wake_cache_watcher(&mut self) {
        if self.cache_target(0).is_some() {
            self.to_wake.extend(self.cache_watcher.take());
        }
    }

    /// Total above which only small shares may grow.
    pub(crate) fn large_share_max(&self) -> u64 {
        self.max / 8 * 7
    }

    pub(crate) fn part_max(&self, part: Part) -> u64 {
        self.max / 8 * part.eighths()
    }

    /// Bytes that `account` may hold at most.
    fn share_max(&self, account: &Account) -> u64 {
        match account.limited_owner() {
            Some(_) => self.part_max(account.part).saturating_mul(2).min(self.limit / 2),
            None => u64::MAX,
        }
    }

    /// Whether `account` may use the last eighth of the budget. An owner that holds a quarter of that may not.
    fn is_small(&self, account: &Account, requested: u64) -> bool {
        let owners = &self.owners[account.part as usize];
        requested <= SMALL_BYTES && account.owner.is_none_or(|owner| owners.held_by(owner) <= self.max / 32)
    }

    fn fits(&self, account: &Account, requested: u64) -> bool {
        let more = requested.saturating_sub(account.reserved.load(Relaxed));
        let of_all = if self.is_small(account, requested) { self.max } else { self.large_share_max() };
        more == 0 || self.fits_part(account, requested) && self.total().saturating_add(more) <= of_all
    }

    /// Whether the limit of its part allows `account` to hold `requested` bytes.
    fn fits_part(&self, account: &Account, requested: u64) -> bool {
        let reserved = account.reserved.load(Relaxed);
        let of_part = self.reserved[account.part as usize];
        if let Some(owner) = account.limited_owner() {
            let owners = &self.owners[account.part as usize];
            return requested <= self.share_max(account) && owners.allow(owner, reserved, requested, of_part);
        }
        // A share that is alone in its part keeps no other one out.
        let max = if of_part == reserved { self.max } else { self.part_max(account.part) };
        let max = if requested <= SMALL_BYTES { max } else { max / 8 * 7 };
        of_part.saturating_add(requested.saturating_sub(reserved)) <= max
    }

    /// Sets the size of `account` to `bytes`, even if there is no room.
    pub(crate) fn set(&mut self, account: &Account, bytes: u64) {
        let before = account.reserved.swap(bytes, Relaxed);
        let reserved = &mut self.reserved[account.part as usize];
        *reserved = *reserved - before + bytes;
        if let Some(owner) = account.owner {
            self.owners[account.part as usize].resize(owner, before, bytes);
        }
        if bytes < before {
            if account.part == Part::Queries {
                self.grace_period.release(before - bytes);
            }
            self.wake_waiters();
        } else {
            self.note_work();
            self.wake_cache_watcher();
        }
    }

    /// Resizes `account` to `requested` bytes if there is room, and returns whether there was.
    pub(crate) fn take_if_free(&mut self, account: &Account, requested: u64) -> bool {
        let fits = self.fits(account, requested);
        if fits {
            self.set(account, requested);
        }
        fits
    }

    /// Resizes `account` to `requested` bytes if there is room. Otherwise evicts a query, unless the request can
    /// wait. Other queries continue in the remaining memory until the evicted one is dropped.
    pub(crate) fn take(&mut self, account: &Account, requested: u64) -> Result<(), Shortage> {
        if self.take_if_free(account, requested) {
            return Ok(());
        }
        if requested > self.share_max(account) {
            return Err(Shortage::TooLarge { max: self.share_max(account), limit: self.limit });
        }
        if self.fits_part(account, requested) {
            self.has_refused = true;
            self.wake_cache_watcher();
        }
        if account.part != Part::Queries {
            // Evicting a query does not help if the limit of the part is the obstacle.
            if account.part.evicts_queries() && self.fits_part(account, requested) {
                self.evict_largest();
            }
            return Err(self.full(account));
        }
        // The query is compared with the others by its requested size.
        let before = account.reserved.load(Relaxed);
        self.set(account, requested);
        self.evict_largest();
        // One query of 40 MB may need the memory of eight queries of 5 MB.
        while !account.is_ended() && self.total() - self.evicted_bytes(|_| true) > self.max && self.evict_largest() {}
        // The query does not fail because another owner is slow to release memory, as far as the limit allows.
        let tolerated = self.evicted_bytes(|other| other.owner != account.owner).min((self.limit - self.max) / 2);
        let shortage = match account.is_ended() {
            true => self.largest(account),
            false if self.total() - tolerated > self.max => self.full(account),
            false => return Ok(()),
        };
        self.set(account, before);
        Err(shortage)
    }

    /// See [`Memory::observe`](crate::Memory::observe).
    pub(crate) fn observe(&mut self, in_use: u64) {
        self.grace_period.observe(self.reserved[Part::Queries as usize], self.max);
        let excess = in_use.saturating_sub(self.reserved.iter().sum());
        let is_tolerated = self.grace_period.is_active() && in_use <= self.max;
        self.uncounted = if is_tolerated { excess.min(self.uncounted) } else { excess };
        self.evict_if_full();
        self.wake_waiters();
    }

    /// Evicts a query if too much memory is in use.
    pub(crate) fn evict_if_full(&mut self) {
        if self.total() > self.large_share_max() {
            self.evict_largest();
        }
    }

    /// Bytes that evicted queries still hold, of those for which `counts` is true.
    fn evicted_bytes(&self, counts: impl Fn(&Account) -> bool) -> u64 {
        let accounts = self.queries.values().map(|query| &query.account);
        accounts.filter(|it| it.is_ended() && counts(it)).map(|it| it.reserved.load(Relaxed)).sum()
    }

    /// Evicts the largest query of the owner that holds the most, unless an evicted query still holds memory and there
    /// is room until it is dropped. Returns whether it has evicted one.
    fn evict_largest(&mut self) -> bool {
        if self.total() <= self.max && self.evicted_bytes(|_| true) > 0 {
            return false;
        }
        let owners = &self.owners[Part::Queries as usize];
        let candidates = self.queries.values_mut().filter_map(|query| {
            let reserved = query.account.reserved.load(Relaxed);
            let of_owner = query.account.owner.map_or(reserved, |owner| owners.held_by(owner));
            // Small queries are spared, unless their owner holds more than the eighth that is kept for them.
            let is_spared = reserved <= SMALL_BYTES && of_owner <= SMALL_BYTES.max(self.max / 8);
            (reserved > 0 && !is_spared && !query.account.is_ended()).then_some(((of_owner, reserved), query))
        });
        let Some(((_, reserved), largest)) = candidates.max_by_key(|(rank, _)| *rank) else { return false };
        largest.account.ended_with.store(reserved, Relaxed);
        self.to_wake.extend(largest.waker.take());
        self.queries_ended += 1;
        true
    }

    /// Exempts the query of `account` from eviction.
    pub(crate) fn settle(&mut self, account: &Account) {
        self.queries.remove(&account.number);
    }

    /// Forgets `account`, whose share is dropped.
    pub(crate) fn close(&mut self, account: &Account) {
        self.settle(account);
        self.set(account, 0);
        if account.is_ended() {
            // Waiters that still find no room must evict the next query.
            let waiting = std::mem::take(&mut self.waiting);
            self.to_wake.extend(waiting.into_values().map(|(_, waker)| waker));
        }
    }

    /// Registers `waker` for the eviction of the query of `account`.
    pub(crate) fn watch(&mut self, account: &Account, waker: &Waker) {
        if let Some(query) = self.queries.get_mut(&account.number) {
            query.waker = Some(waker.clone());
        }
    }

    /// Registers `waker` for when `account` may have room for `requested` bytes.
    pub(crate) fn wait(&mut self, account: &Arc<Account>, requested: u64, waker: &Waker) {
        self.waiting.insert((requested, account.number), (account.clone(), waker.clone()));
    }

    /// Cancels the wait of `account` for `requested` bytes.
    pub(crate) fn cancel_wait(&mut self, account: &Account, requested: u64) {
        self.waiting.remove(&(requested, account.number));
    }

    /// Wakes every waiter whose request fits. Each must retry, because they may not all fit together.
    pub(crate) fn wake_waiters(&mut self) {
        if self.waiting.is_empty() {
            return;
        }
        let mut waiting = std::mem::take(&mut self.waiting);
        let woken = waiting.extract_if(.., |(requested, _), (account, _)| self.fits(account, *requested));
        let woken: Vec<Waker> = woken.map(|(_, (_, waker))| waker).collect();
        self.to_wake.extend(woken);
        self.waiting = waiting;
    }

    /// The error for an evicted query.
    pub(crate) fn largest(&self, account: &Account) -> Shortage {
        Shortage::Largest { reserved: account.ended_with.load(Relaxed), limit: self.limit }
    }

    /// The error for an account that cannot grow.
    pub(crate) fn full(&self, account: &Account) -> Shortage {
        Shortage::Full { part: account.part, limit: self.limit }
    }
}
