//! The part of the memory that one user of it holds.

use std::{
    future::poll_fn,
    sync::{Arc, atomic::Ordering::Relaxed},
    task::{Poll, Waker},
};

use crate::{
    Shortage,
    pool::{Account, Pool, SharedPool},
};

/// Shares change in steps of so many bytes, so that growing row by row costs next to nothing.
const STEP_BYTES: u64 = 64 << 10;

/// A part of a process's [`Memory`]; dropping it gives back all it holds.
#[derive(Debug)]
pub struct Share {
    pool: SharedPool,
    account: Arc<Account>,
}

impl Share {
    pub(crate) fn new(pool: SharedPool, account: Arc<Account>) -> Self {
        Self { pool, account }
    }

    /// Says that it is `bytes` large in all, more or less than before.
    ///
    /// # Errors
    /// When there is no room, or the share was a query's and had to go for others.
    pub fn hold(&self, bytes: u64) -> Result<(), Shortage> {
        if self.account.is_ended() {
            return Err(self.pool.with(|pool| pool.largest(&self.account)));
        }
        match self.change(bytes) {
            Some(requested) => self.pool.with(|pool| pool.take(&self.account, requested)),
            None => Ok(()),
        }
    }

    /// Sets the size to `bytes`, whether there is room or not; queries may be ended for it.
    pub fn note(&self, bytes: u64) {
        if let Some(requested) = self.change(bytes) {
            self.pool.with(|pool| {
                let grows = requested > self.held();
                pool.set(&self.account, requested);
                if grows {
                    pool.evict_if_full();
                }
            });
        }
    }

    /// Waits until there is room for it to be `bytes` large. A wait that is given up changes nothing.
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

    /// Waits until the share, which is a query's, has to go for others. One task at a time may wait for it.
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

    /// Keeps the share of a query from being ended for others: its answer is on its way.
    pub fn settle(&self) {
        self.pool.with(|pool| pool.settle(&self.account));
    }

    /// Bytes it holds.
    pub fn held(&self) -> u64 {
        self.account.held.load(Relaxed)
    }

    /// The size to hold for `bytes`, in whole steps; `None` where the share has about that size.
    fn change(&self, bytes: u64) -> Option<u64> {
        let held = self.held();
        let requested = bytes.checked_next_multiple_of(STEP_BYTES).unwrap_or(u64::MAX);
        // Going up and down around a step's edge changes nothing.
        (requested > held || requested.saturating_add(STEP_BYTES) < held || bytes == 0 && held > 0).then_some(requested)
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.pool.with(|pool| pool.close(&self.account));
    }
}

/// A place among those who wait; left when it is dropped.
struct WaitGuard<'a> {
    share: &'a Share,
    requested: u64,
}

impl Drop for WaitGuard<'_> {
    fn drop(&mut self) {
        self.share.pool.with(|pool| pool.cancel_wait(&self.share.account, self.requested));
    }
}
