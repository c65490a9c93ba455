//! Reserves the memory of the indexes that a job holds, before it decodes them.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use skald_memory::{Memory, Part, Share};
use skald_segment::SectionIndex;
use tokio::{sync::Mutex, time::timeout};

/// Timeout for a reservation.
pub(super) const MEMORY_TIMEOUT: Duration = Duration::from_mins(1);

/// Indexes up to this size are part of the memory that every task reserves.
const INCLUDED_BYTES: u64 = 4 << 20;

/// Resizes `share`. After a timeout it exceeds the budget, because unfolded objects slow every query. Returns false then.
pub(super) async fn hold(share: &Share, bytes: u64) -> bool {
    let fits = share.hold(bytes).is_ok() || timeout(MEMORY_TIMEOUT, share.wait_for(bytes)).await.is_ok();
    if !fits {
        tracing::info!(bytes, "memory is scarce, a job goes on all the same");
        share.force_hold(bytes);
    }
    fits
}

/// The memory of the indexes that one reader has decoded, and that are not dropped yet.
pub(super) struct IndexMemory {
    share: Share,
    /// A larger reservation can never be granted, so it does not wait.
    bytes_max: u64,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    claims: Vec<(u64, Weak<()>, Weak<SectionIndex>)>,
    has_timed_out: bool,
}

/// The memory of an index that is being decoded, or of the labels that a merge has built from indexes.
pub(crate) struct Claim(Arc<()>);

impl IndexMemory {
    pub(super) fn new(memory: &Memory) -> Self {
        Self { share: memory.share(Part::Folds), bytes_max: memory.part_max(Part::Folds) / 2, state: Mutex::default() }
    }

    /// Waits for room for another `bytes`. That evicts queries if it has to.
    pub(super) async fn claim(&self, bytes: u64) -> Claim {
        let mut state = self.state.lock().await;
        state.claims.retain(|(_, claim, index)| claim.strong_count() + index.strong_count() > 0);
        let claim = Claim(Arc::new(()));
        state.claims.push((bytes, Arc::downgrade(&claim.0), Weak::new()));
        let total = state.claims.iter().fold(0u64, |sum, (bytes, ..)| sum.saturating_add(*bytes));
        let total = total.saturating_sub(INCLUDED_BYTES);
        if state.has_timed_out || total > self.bytes_max {
            self.share.force_hold(total);
        } else {
            state.has_timed_out = !hold(&self.share, total).await;
        }
        claim
    }

    /// Keeps the memory of `claim` for as long as `index` exists.
    pub(super) async fn assign(&self, claim: Claim, index: &Arc<SectionIndex>) {
        let mut state = self.state.lock().await;
        if let Some((.., held)) = state.claims.iter_mut().find(|(_, own, _)| own.as_ptr() == Arc::as_ptr(&claim.0)) {
            *held = Arc::downgrade(index);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MB: u64 = 1 << 20;

    #[tokio::test(start_paused = true)]
    async fn claims_wait_for_room_and_end_with_their_holders() {
        let memory = Memory::new(600 * MB);
        let indexes = IndexMemory::new(&memory);
        let first = indexes.claim(34 * MB).await;
        assert_eq!(indexes.share.reserved(), 30 * MB);

        let other = memory.share(Part::Folds);
        other.hold(120 * MB).unwrap();
        let mut second = Box::pin(indexes.claim(40 * MB));
        assert!(timeout(MEMORY_TIMEOUT / 2, &mut second).await.is_err());
        drop(other);
        let _second = second.await;
        assert_eq!(indexes.share.reserved(), 70 * MB);

        drop(first);
        let _third = indexes.claim(MB).await;
        assert_eq!(indexes.share.reserved(), 37 * MB);
    }
}
