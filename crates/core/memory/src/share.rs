//! A reservation within the memory budget.

use std::{
    future::poll_fn,
    sync::{Arc, atomic::Ordering::Relaxed},
    task::{Poll, Waker},
};

use crate::{
    Shortage,
    pool::{Account, Pool, SharedPool},
};

/// A reservation in a process's [`Memory`](crate::Memory), released on drop.
#[derive(Debug)]
pub struct Share {
    pool: SharedPool,
    account: Arc<Account>,
}

impl Share {
    pub(crate) fn new(pool: SharedPool, account: Arc<Account>) -> Self {
        Self { pool, account }
    }

    /// Resizes the share to `bytes` in total.
    ///
    /// # Errors
    /// When there is no room, or the share belongs to an evicted query.
    pub fn hold(&self, bytes: u64) -> Result<(), Shortage> {
        if self.account.is_ended() {
            return Err(self.pool.with(|pool| pool.largest(&self.account)));
        }
        match self.change(bytes) {
            Some(requested) => self.pool.with(|pool| pool.take(&self.account, requested)),
            None => Ok(()),
        }
    }

    /// Resizes the share to `bytes` if that evicts nothing. For memory that the caller can do without.
    pub fn hold_if_free(&self, bytes: u64) -> bool {
        self.change(bytes).is_none_or(|requested| self.pool.with(|pool| pool.take_if_free(&self.account, requested)))
    }

    /// Resizes the share to `bytes` even if there is no room. This may evict queries.
    pub fn force_hold(&self, bytes: u64) {
        if let Some(requested) = self.change(bytes) {
            self.pool.with(|pool| {
                let grows = requested > self.reserved();
                pool.set(&self.account, requested);
                if grows {
                    pool.evict_if_full();
                }
            });
        }
    }

    /// Waits for room, then resizes the share to `bytes`. Cancelling the wait leaves the size unchanged.
    pub async fn wait_for(&self, bytes: u64) {
        let Some(requested) = self.change(bytes) else { return };
        let guard = WaitGuard { share: self, requested };
        poll_fn(|context| {
            self.pool.with(|pool| {
                if pool.take(&self.account, requested).is_ok() {
                    return Poll::Ready(());
                }
                pool.wait(&self.account, requested, context.waker());
                Poll::Pending
            })
        })
        .await;
        drop(guard);
    }

    /// Waits until this query's share is evicted. Only one task may wait at a time.
    pub async fn ended(&self) -> Shortage {
        let check = |pool: &mut Pool, waker: &Waker| {
            if self.account.is_ended() {
                return Poll::Ready(pool.largest(&self.account));
            }
            pool.watch(&self.account, waker);
            Poll::Pending
        };
        poll_fn(|context| self.pool.with(|pool| check(pool, context.waker()))).await
    }

    /// Exempts a query's share from eviction, because its memory cannot be released early.
    pub fn settle(&self) {
        self.pool.with(|pool| pool.settle(&self.account));
    }

    /// Bytes it holds.
    pub fn reserved(&self) -> u64 {
        self.account.reserved.load(Relaxed)
    }

    /// Rounds `bytes` up to whole steps. Returns `None` if the share already has about that size.
    fn change(&self, bytes: u64) -> Option<u64> {
        let reserved = self.reserved();
        let step = self.account.part.step_bytes();
        let requested = bytes.checked_next_multiple_of(step).unwrap_or(u64::MAX);
        // Hysteresis: oscillating around a step boundary changes nothing.
        (requested > reserved || requested.saturating_add(step) < reserved || bytes == 0 && reserved > 0)
            .then_some(requested)
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.pool.with(|pool| pool.close(&self.account));
    }
}

/// Removes a share from the waiters on drop.
struct WaitGuard<'a> {
    share: &'a Share,
    requested: u64,
}

impl Drop for WaitGuard<'_> {
    fn drop(&mut self) {
        self.share.pool.with(|pool| pool.cancel_wait(&self.share.account, self.requested));
    }
}
