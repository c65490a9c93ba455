//! The budget itself: how much is held, which shares may grow, and which query ends.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    task::Waker,
};

use parking_lot::Mutex;

use crate::{Part, Shortage};

/// Shares up to this size may take the last eighth of the budget.
pub(crate) const SMALL_BYTES: u64 = 4 << 20;

/// A [`Pool`] behind a lock. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct SharedPool(Arc<Mutex<Pool>>);

impl SharedPool {
    pub(crate) fn new(limit: u64, max: u64) -> Self {
        Self(Arc::new(Mutex::new(Pool { limit, max, ..Pool::default() })))
    }

    /// Does `work` under the lock, and wakes whom it concerns after that.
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
    /// Written under the pool's lock.
    pub(crate) held: AtomicU64,
    /// Bytes that it held when it was ended as the largest query; 0: it goes on.
    ended_with: AtomicU64,
}

impl Account {
    pub(crate) fn is_ended(&self) -> bool {
        self.ended_with.load(Relaxed) > 0
    }
}

/// A share that can be ended for others.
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
    pub(crate) held: [u64; Part::ALL.len()],
    pub(crate) uncounted: u64,
    /// Queries that can be ended, by the numbers of their accounts.
    queries: BTreeMap<u64, Query>,
    /// Shares that wait for room, by the size that they want and the number of their accounts.
    waiting: BTreeMap<(u64, u64), (Arc<Account>, Waker)>,
    to_wake: Vec<Waker>,
    last_number: u64,
    pub(crate) queries_ended: u64,
}

impl Pool {
    /// Opens an empty account in `part`.
    pub(crate) fn open(&mut self, part: Part) -> Arc<Account> {
        self.last_number += 1;
        let account = Arc::new(Account {
            number: self.last_number,
            part,
            held: AtomicU64::new(0),
            ended_with: AtomicU64::new(0),
        });
        if part == Part::Queries {
            self.queries.insert(account.number, Query { account: account.clone(), waker: None });
        }
        account
    }

    fn total(&self) -> u64 {
        self.held.iter().sum::<u64>().saturating_add(self.uncounted)
    }

    /// Bytes that all shares together may hold before only small ones find room.
    pub(crate) fn large_share_max(&self) -> u64 {
        self.max / 8 * 7
    }

    fn fits(&self, account: &Account, requested: u64) -> bool {
        let more = requested.saturating_sub(account.held.load(Relaxed));
        let of_all = if requested <= SMALL_BYTES { self.max } else { self.large_share_max() };
        more == 0 || self.fits_part(account, requested) && self.total().saturating_add(more) <= of_all
    }

    /// Whether others of its kind leave room for `account` to hold `requested` bytes.
    fn fits_part(&self, account: &Account, requested: u64) -> bool {
        let (held, of_part) = (account.held.load(Relaxed), self.held[account.part as usize]);
        // A share that is alone in its part keeps no other one out.
        let max = if of_part == held { self.max } else { self.max / 8 * account.part.eighths() };
        let max = if requested <= SMALL_BYTES { max } else { max / 8 * 7 };
        of_part.saturating_add(requested.saturating_sub(held)) <= max
    }

    /// Notes that `account` holds `bytes`, whether there is room or not.
    pub(crate) fn set(&mut self, account: &Account, bytes: u64) {
        let before = account.held.swap(bytes, Relaxed);
        let held = &mut self.held[account.part as usize];
        *held = *held - before + bytes;
        if bytes < before {
            self.wake_waiters();
        }
    }

    /// Lets `account` hold `requested` bytes if there is room for them. Else the largest query ends, unless they are for
    /// something that can wait; other queries go on in what is left until it has gone.
    pub(crate) fn take(&mut self, account: &Account, requested: u64) -> Result<(), Shortage> {
        if self.fits(account, requested) {
            self.set(account, requested);
            return Ok(());
        }
        if account.part != Part::Queries {
            // Where others of its kind are in the way, no query makes room by going.
            if account.part.evicts_queries() && self.fits_part(account, requested) {
                self.evict_largest();
            }
            return Err(self.full(account));
        }
        // The query is compared with others by the size that it wants to have.
        let before = account.held.load(Relaxed);
        self.set(account, requested);
        self.evict_largest();
        let shortage = match account.is_ended() {
            true => self.largest(account),
            false if self.total() > self.max => self.full(account),
            false => return Ok(()),
        };
        self.set(account, before);
        Err(shortage)
    }

    /// Ends the largest query if more is in use than there should be.
    pub(crate) fn evict_if_full(&mut self) {
        if self.total() > self.large_share_max() {
            self.evict_largest();
        }
    }

    /// Ends the largest query, unless one that was ended has still to go and there is room until then.
    fn evict_largest(&mut self) {
        let held = |query: &Query| query.account.held.load(Relaxed);
        let is_ended = |query: &Query| query.account.is_ended();
        if self.total() <= self.max && self.queries.values().any(|query| is_ended(query) && held(query) > 0) {
            return;
        }
        let alive = self.queries.values_mut().filter(|query| !is_ended(query));
        let Some(largest) = alive.max_by_key(|query| held(query)).filter(|query| held(query) > SMALL_BYTES) else {
            return;
        };
        largest.account.ended_with.store(held(largest), Relaxed);
        self.to_wake.extend(largest.waker.take());
        self.queries_ended += 1;
    }

    /// Keeps the query of `account` from being ended for others.
    pub(crate) fn settle(&mut self, account: &Account) {
        self.queries.remove(&account.number);
    }

    /// Forgets `account`, whose share is dropped.
    pub(crate) fn close(&mut self, account: &Account) {
        self.settle(account);
        self.set(account, 0);
        if account.is_ended() {
            // Those who still find no room have to end the next query.
            let waiting = std::mem::take(&mut self.waiting);
            self.to_wake.extend(waiting.into_values().map(|(_, waker)| waker));
        }
    }

    /// Lets `waker` know when the query of `account` is ended.
    pub(crate) fn watch(&mut self, account: &Account, waker: &Waker) {
        if let Some(query) = self.queries.get_mut(&account.number) {
            query.waker = Some(waker.clone());
        }
    }

    /// Lets `waker` know when there may be room for `account` to hold `requested` bytes.
    pub(crate) fn wait(&mut self, account: &Arc<Account>, requested: u64, waker: &Waker) {
        self.waiting.insert((requested, account.number), (account.clone(), waker.clone()));
    }

    /// Ends the wait of `account` for `requested` bytes.
    pub(crate) fn cancel_wait(&mut self, account: &Account, requested: u64) {
        self.waiting.remove(&(requested, account.number));
    }

    /// Wakes all that wait and would find room. Each has to try: there may not be room for all of them together.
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

    /// Why the query of `account` was ended.
    pub(crate) fn largest(&self, account: &Account) -> Shortage {
        Shortage::Largest { held: account.ended_with.load(Relaxed), limit: self.limit }
    }

    /// Why `account` cannot have more.
    pub(crate) fn full(&self, account: &Account) -> Shortage {
        Shortage::Full { part: account.part, limit: self.limit }
    }
}
