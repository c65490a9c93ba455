//! Follows the catalog's root for the keeper. An ingester without kept files makes no requests for it.

use std::{
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use skald_catalog::{Catalog, CatalogError, GRACE, Root, RootCursor};
use skald_gossip::Gossip;
use skald_runtime::MonotonicClock;
use tokio::time::Instant;

use crate::replication::Replication;

/// Time between two reads of the root while all covered frames are folded. They notice a bucket that was put back.
const IDLE_INTERVAL: Duration = Duration::from_mins(5);

/// Reads the root when gossip announces a new one, and now and then in case it does not.
pub(crate) struct Roots {
    catalog: Catalog,
    clock: MonotonicClock,
    gossip: Gossip,
    cursor: Option<RootCursor>,
    last: Option<Reading>,
}

/// The circumstances of a read.
struct Reading {
    at: Instant,
    at_ms: u64,
    announced: u64,
}

impl Roots {
    pub(crate) fn new(catalog: Catalog, clock: MonotonicClock, gossip: Gossip) -> Self {
        // The keeper needs no pages.
        Self { catalog: catalog.with_memory_limit(0), clock, gossip, cursor: None, last: None }
    }

    /// Passes the newest root to the kept frames, if that is due. Returns it with the monotonic time of the read.
    /// `has_flushed` says whether the ingester's own objects wait for a root.
    pub(super) async fn follow(
        &mut self,
        replication: &Replication,
        has_flushed: bool,
    ) -> Result<Option<(Arc<Root>, Duration)>, CatalogError> {
        let announced = self.gossip.snapshot().generation(&self.catalog.shard().to_string());
        let now = Reading { at: Instant::now(), at_ms: self.gossip.now_ms(), announced };
        let is_needed = has_flushed || !replication.kept.need().is_empty();
        if !is_needed || self.last.as_ref().is_some_and(|last| !is_due(replication, has_flushed, last, &now)) {
            return Ok(None);
        }
        let read_at = self.clock.now();
        let mut cursor =
            self.cursor.take().unwrap_or_else(|| RootCursor::new(self.catalog.clone(), self.clock.clone(), GRACE));
        let root = cursor.refresh().await?.root().clone();
        // A cursor never goes back. In a bucket that was put back it fails or holds a recovered root, so a new one is needed.
        if !root.is_recovered() {
            self.cursor = Some(cursor);
        }
        replication.kept.set_root(root.clone(), now.at_ms, read_at);
        self.last = Some(now);
        Ok(Some((root, read_at)))
    }

    /// Makes the next read due at once.
    pub(super) fn repeat(&mut self) {
        self.last = None;
    }
}

fn is_due(replication: &Replication, has_flushed: bool, last: &Reading, now: &Reading) -> bool {
    // An ingester that lost its disk stays no witness until this one claims to have flushed beyond that time.
    let is_awaited = (last.at_ms..now.at_ms).contains(&replication.flush_up_to_ms.load(Relaxed));
    let is_idle = !has_flushed && replication.kept.is_empty();
    let interval = if is_idle { IDLE_INTERVAL } else { replication.ring.heartbeat_timeout / 2 };
    is_awaited || now.announced != last.announced || now.at - last.at >= interval
}
