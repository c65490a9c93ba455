//! The roster: the ring records, kept in the bucket, of all ingesters that may hold unflushed rows.
//!
//! Processes that use the bucket restore them into the ring when they start, so the ring is complete after a cold start.
//! They also learn the cluster's id here. Each ingester's lifecycler writes its own record.

mod objects;

pub(crate) use objects::Entry;

use crate::Gossip;
use objects::{BucketObjects, Objects};
use skald_blob::BlobStore;
use skald_catalog::{Catalog, CatalogError, SHARD_ZERO};
use skald_ring::{ClusterTag, INGESTER_RING, RingConfig};
use skald_runtime::Backoff;
use std::{sync::Arc, time::Duration};

/// First delay between reads of the bucket.
const RETRY_DELAY_MIN: Duration = Duration::from_millis(250);

/// A handle on the roster. Clones share the state.
#[derive(Clone)]
pub struct Roster {
    pub(crate) objects: Arc<dyn Objects>,
    pub(crate) config: RingConfig,
    catalog: Catalog,
    gossip: Gossip,
}

impl Roster {
    /// Creates the handle. Reads of the ingesters fail until [`Roster::restore`] has succeeded.
    pub fn new(store: Arc<dyn BlobStore>, gossip: Gossip, config: RingConfig) -> Self {
        gossip.set_awaits_restore(true);
        let catalog = Catalog::new(store, SHARD_ZERO);
        Self { objects: Arc::new(BucketObjects::new(catalog.clone())), config, catalog, gossip }
    }

    /// Merges the stored records into the ring, except those of sealed logs.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn restore(&self) -> Result<(), CatalogError> {
        for entry in self.objects.load().await? {
            if self.is_news(&entry) && !self.objects.is_sealed(&entry.writer).await? {
                self.gossip.restore(INGESTER_RING, entry.record);
            }
        }
        self.gossip.set_awaits_restore(false);
        Ok(())
    }

    /// The id that the running members go by, provided that they use this bucket. A bucket that has lost its id must
    /// get this one back, and that of a new cluster must not take that of another.
    pub fn running_cluster(&self) -> Option<ClusterTag> {
        let rings = self.gossip.snapshot();
        let mut running = rings.records(INGESTER_RING).filter(|record| !record.instance.is_restored());
        let shares_bucket = running.any(|record| self.objects.has_loaded(&record.instance));
        if shares_bucket { self.gossip.cluster() } else { None }
    }

    /// Returns whether the running members have an id that this bucket lacks, and no running ingester uses it.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn lacks_running_cluster(&self) -> Result<bool, CatalogError> {
        let lacks_id = match self.catalog.cluster_id().await? {
            Some(id) => self.gossip.has_joined_other_than(ClusterTag(id.0)),
            None => self.gossip.cluster().is_some(),
        };
        if !lacks_id {
            return Ok(false);
        }
        self.restore().await?;
        Ok(self.running_cluster().is_none())
    }

    fn is_news(&self, entry: &Entry) -> bool {
        let rings = self.gossip.snapshot();
        match rings.get(INGESTER_RING, &entry.record.id).map(|known| &known.instance) {
            Some(known) => {
                known.stamp < entry.record.stamp
                    && (known.is_restored() || known.incarnation != entry.record.incarnation)
            }
            None => !rings.records(INGESTER_RING).any(|other| other.instance.writer == entry.record.writer),
        }
    }

    /// Reads the cluster's id and restores the records, and never returns. While the process `is_isolated` it restores
    /// them once per `period`, because it would otherwise miss ingesters that join.
    pub async fn follow(self, period: Duration, is_isolated: impl Fn() -> bool) {
        let mut has_id = false;
        let mut backoff = Backoff::new(RETRY_DELAY_MIN.min(period), period);
        loop {
            if let Err(error) = self.catch_up(&mut has_id, is_isolated()).await {
                // The process reports an outage of the bucket elsewhere.
                tracing::debug!(%error, "the stored ring records cannot be read");
            }
            backoff.sleep().await;
        }
    }

    async fn catch_up(&self, has_id: &mut bool, is_isolated: bool) -> Result<(), CatalogError> {
        // A bucket has no id until the first ingester has started.
        if !*has_id && let Some(id) = self.catalog.cluster_id().await? {
            self.gossip.set_cluster(ClusterTag(id.0));
            *has_id = true;
        }
        if is_isolated || self.gossip.snapshot().awaits_restore() {
            self.restore().await?;
        }
        Ok(())
    }
}
