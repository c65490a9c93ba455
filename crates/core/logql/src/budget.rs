//! The memory budget of a query.
//!
//! Evaluators charge all memory that grows with the data: series and their labels, window buckets, retained samples,
//! row identities, buffered lines and step values. Growth is charged after the fact, so a query can exceed its budget by
//! the cost of one row and a few kilobytes. The row in the pipeline is not charged here: stages reserve it from the current
//! [job](skald_job).
//!
//! With [`Budget::within`] the usage also counts against the memory of the process, which may cancel the query to make
//! room for others.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use skald_memory::Share;

use crate::error::QueryError;

/// The memory budget of one query. Clones share it.
#[derive(Clone, Debug)]
pub struct Budget(Arc<Usage>);

/// The bytes charged by all clones of a budget, and their limits.
#[derive(Debug)]
struct Usage {
    used: AtomicU64,
    /// The bytes of all reservations.
    reserved: AtomicU64,
    max: u64,
    share: Option<Share>,
}

impl Budget {
    /// Creates a budget of `max` bytes.
    pub fn new(max: u64) -> Self {
        Self(Arc::new(Usage { used: AtomicU64::new(0), reserved: AtomicU64::new(0), max, share: None }))
    }

    /// Creates a budget of `max` bytes whose usage is also charged to `share`.
    pub fn within(share: Share, max: u64) -> Self {
        Self(Arc::new(Usage { used: AtomicU64::new(0), reserved: AtomicU64::new(0), max, share: Some(share) }))
    }

    /// Returns the query's share of the process's memory, if it has one.
    pub fn share(&self) -> Option<&Share> {
        self.0.share.as_ref()
    }

    /// Creates a budget without a limit.
    pub fn unlimited() -> Self {
        Self::new(u64::MAX)
    }

    /// Returns the bytes in use.
    pub fn used(&self) -> u64 {
        self.0.used.load(Ordering::Relaxed)
    }

    /// Adds `bytes` to the usage.
    ///
    /// # Errors
    /// [`QueryError::Memory`] if the limit is exceeded, or [`QueryError::Shortage`] if the process is out of memory.
    /// The bytes stay charged in both cases.
    pub fn charge(&self, bytes: usize) -> Result<(), QueryError> {
        let Usage { used, max, share, .. } = &*self.0;
        let used = used.fetch_add(bytes as u64, Ordering::Relaxed).saturating_add(bytes as u64);
        if used > *max {
            return Err(QueryError::Memory { limit: *max });
        }
        share.as_ref().map_or(Ok(()), |share| Ok(share.hold(self.held())?))
    }

    /// Releases `bytes` that were charged earlier.
    pub fn release(&self, bytes: usize) {
        self.0.used.fetch_sub(bytes as u64, Ordering::Relaxed);
        if let Some(share) = &self.0.share {
            share.force_hold(self.held());
        }
    }

    /// Returns the bytes in use and those of all reservations.
    pub fn held(&self) -> u64 {
        self.used().saturating_add(self.0.reserved.load(Ordering::Relaxed))
    }

    /// Creates an empty reservation.
    pub fn reservation(&self) -> Reservation {
        Reservation { budget: self.clone(), bytes: AtomicU64::new(0) }
    }
}

/// Memory that counts against the process, but not against the limit of the query. It is released on drop.
#[derive(Debug)]
pub struct Reservation {
    budget: Budget,
    bytes: AtomicU64,
}

impl Reservation {
    /// Reserves further `bytes`, before they are allocated.
    ///
    /// # Errors
    /// [`QueryError::Shortage`] if the process is out of memory. Nothing is added then.
    pub fn grow(&self, bytes: u64) -> Result<(), QueryError> {
        /// More than any machine has, and small enough that sums do not overflow.
        const BYTES_MAX: u64 = 1 << 48;
        let Some(share) = self.budget.share() else { return Ok(()) };
        let bytes = bytes.min(BYTES_MAX);
        share.hold(self.budget.held().saturating_add(bytes))?;
        self.budget.0.reserved.fetch_add(bytes, Ordering::Relaxed);
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
        Ok(())
    }

    /// Grows to `bytes` in total, unless it is larger already.
    ///
    /// # Errors
    /// As [`Reservation::grow`].
    pub fn grow_to(&self, bytes: u64) -> Result<(), QueryError> {
        self.grow(bytes.saturating_sub(self.bytes.load(Ordering::Relaxed)))
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let bytes = *self.bytes.get_mut();
        if bytes > 0 {
            self.budget.0.reserved.fetch_sub(bytes, Ordering::Relaxed);
            self.budget.release(0);
        }
    }
}

/// The bytes charged by one part of an evaluator. They are released on drop.
#[derive(Debug)]
pub struct Account {
    budget: Budget,
    charged: usize,
    /// The sum of small amounts that are not charged yet.
    pending: usize,
}

impl Account {
    pub fn new(budget: Budget) -> Self {
        Self { budget, charged: 0, pending: 0 }
    }

    /// Charges `bytes`.
    ///
    /// # Errors
    /// The budget is exceeded.
    #[inline]
    pub fn add(&mut self, bytes: usize) -> Result<(), QueryError> {
        if bytes == 0 {
            return Ok(());
        }
        self.charged += bytes;
        self.budget.charge(bytes)
    }

    /// Charges `bytes` that are never released on their own, together with others once they are worth the shared counter.
    ///
    /// # Errors
    /// The budget is exceeded.
    #[inline]
    pub fn add_small(&mut self, bytes: usize) -> Result<(), QueryError> {
        const PENDING_BYTES_MAX: usize = 4096;
        self.pending += bytes;
        if self.pending < PENDING_BYTES_MAX {
            return Ok(());
        }
        let pending = std::mem::take(&mut self.pending);
        self.add(pending)
    }

    /// Releases `bytes` that were added earlier.
    pub fn sub(&mut self, bytes: usize) {
        self.charged -= bytes;
        self.budget.release(bytes);
    }

    pub fn budget(&self) -> &Budget {
        &self.budget
    }
}

impl Drop for Account {
    fn drop(&mut self) {
        self.budget.release(self.charged);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accounts_share_a_budget_and_release_on_drop() {
        let budget = Budget::new(100);
        let (mut a, mut b) = (Account::new(budget.clone()), Account::new(budget.clone()));
        assert_eq!((a.add(60), b.add(40), budget.used()), (Ok(()), Ok(()), 100));
        assert_eq!(b.add(1), Err(QueryError::Memory { limit: 100 }));
        a.sub(50);
        assert_eq!((b.add(10), budget.used()), (Ok(()), 61));
        drop(a);
        drop(b);
        assert_eq!(budget.used(), 0);
    }
}
