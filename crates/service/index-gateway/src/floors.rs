//! Keeps a view from being older than its tenant's last delete request or cutoff.
//!
//! Floors come from notices, gossip and the caller, none of which needs the bucket. A gateway that cannot read the root
//! of a floor refuses that tenant, and serves the others from the view that it has.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use skald_catalog::CatalogError;
use skald_ring::{FLOOR_SLOTS, Floors, Rings};
use skald_wire::{RpcError, pb};
use tokio::{
    sync::{Notify, watch},
    time::timeout,
};

use crate::shard::ShardReader;

/// Time that a request waits for the root of its floor. All retries of a query must fit into its timeout, so that it
/// fails with the cause.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

/// Void floors that are remembered: one from gossip and one from notices for each slot.
const VOID_MAX: usize = 2 * FLOOR_SLOTS as usize;

/// The floors that a gateway knows.
pub(crate) struct FloorGuard {
    rings: watch::Receiver<Arc<Rings>>,
    noted: Mutex<Floors>,
    /// The highest floor that a request has waited for.
    wanted: AtomicU64,
    /// Floors that turned out to be above the newest root. They stem from a catalog that has been replaced or put back,
    /// and would refuse their tenants for ever.
    void: Mutex<BTreeSet<u64>>,
    /// Notified when a request has given up waiting.
    is_behind: Notify,
}

impl FloorGuard {
    pub(crate) fn new(rings: watch::Receiver<Arc<Rings>>) -> Self {
        Self {
            rings,
            noted: Mutex::default(),
            wanted: AtomicU64::new(0),
            void: Mutex::default(),
            is_behind: Notify::new(),
        }
    }

    /// Notes the floors of a notice.
    pub(crate) fn note(&self, floors: &[pb::Floor]) {
        let mut noted = self.noted.lock();
        for floor in floors {
            noted.raise(floor.slot, floor.generation);
        }
    }

    /// Brings `shard` up to the floor of the request's tenant, and returns that floor.
    ///
    /// # Errors
    /// If it is behind, and the bucket fails or is slow.
    pub(crate) async fn enforce(&self, shard: &ShardReader, request: &pb::ViewRequest) -> Result<u64, RpcError> {
        let gossiped = self.rings.borrow().floor(&request.tenant);
        let noted = self.noted.lock().of(&request.tenant);
        let floors = [request.floor, gossiped, noted];
        for floor in floors {
            self.reach_in_time(shard, floor).await?;
        }
        Ok(floors.into_iter().fold(0, u64::max))
    }

    async fn reach_in_time(&self, shard: &ShardReader, floor: u64) -> Result<(), RpcError> {
        let cause = match timeout(CATCH_UP_TIMEOUT, self.reach(shard, floor)).await {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(error)) => error.to_string(),
            Err(_) => {
                self.wanted.fetch_max(floor, Ordering::Relaxed);
                self.is_behind.notify_one();
                format!("the object store does not answer within {CATCH_UP_TIMEOUT:?}")
            }
        };
        Err(RpcError::Unavailable(format!(
            "cannot read the tenant's latest delete request or retention cutoff (generation {floor}): {cause}"
        )))
    }

    /// Finishes the reads that requests have given up, so that a slow bucket is enough to catch up. Runs until dropped.
    pub(crate) async fn run(&self, shard: &ShardReader) {
        loop {
            self.is_behind.notified().await;
            if let Err(error) = self.reach(shard, self.wanted.load(Ordering::Relaxed)).await {
                tracing::warn!(
                    %error,
                    "cannot read the catalog version with the latest delete request or retention cutoff; until it \
                     can, this index gateway rejects the queries that need that version: check the object store"
                );
            }
        }
    }

    async fn reach(&self, shard: &ShardReader, floor: u64) -> Result<(), CatalogError> {
        let is_above_view = || shard.with_view(|view| view.root().generation) < floor;
        if !is_above_view() || self.void.lock().contains(&floor) {
            return Ok(());
        }
        shard.refresh_root(floor - 1).await?;
        if is_above_view() {
            let mut void = self.void.lock();
            if void.len() >= VOID_MAX {
                void.pop_first();
            }
            void.insert(floor);
        }
        Ok(())
    }
}
