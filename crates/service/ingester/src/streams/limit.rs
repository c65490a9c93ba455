//! A tenant's stream limit on one ingester.
//!
//! No process knows all streams of a tenant. So each ingester counts those that the ring places on it, against the same
//! fraction of the limit. It also has others: streams that have moved away, streams for which it is a substitute, and
//! shards of hot streams. Their own replicas count those, so here they only must not exceed the whole limit.

use std::sync::{Arc, OnceLock};

use skald_limits::Limits;
use skald_model::TenantId;
use skald_ring::{RingView, stream_token};

/// A tenant that uses this fraction of its limit is refused nothing.
const SAFE_USE: f64 = 0.8;

/// Few streams are spread unevenly. A share has room for this many standard deviations above [`SAFE_USE`].
const DEVIATIONS: f64 = 4.0;

/// The limit during one push.
pub(crate) struct StreamLimit {
    /// `max_global_streams_per_user`.
    pub(crate) global: usize,
    tenant: TenantId,
    shard_size: usize,
    ring: Arc<RingView>,
    ingester: Arc<str>,
    /// Only a push with new streams needs it.
    share: OnceLock<Share>,
}

struct Share {
    shard: Arc<RingView>,
    streams: usize,
}

impl StreamLimit {
    /// Returns the limit of `tenant` on the member `ingester` of `ring`, or `None` if it has none.
    pub(crate) fn of(tenant: &TenantId, limits: &Limits, ring: Arc<RingView>, ingester: Arc<str>) -> Option<Self> {
        let global = usize::try_from(limits.max_global_streams_per_user).unwrap_or(usize::MAX);
        let shard_size = limits.ingestion_tenant_shard_size as usize;
        (global > 0).then(|| Self {
            global,
            tenant: tenant.clone(),
            shard_size,
            ring,
            ingester,
            share: OnceLock::new(),
        })
    }

    /// The limit on the streams that [`Self::counts`].
    pub(crate) fn local(&self) -> usize {
        self.share().streams
    }

    /// Whether the ring places the stream with this hash of its labels on the ingester.
    pub(super) fn counts(&self, hash: u64) -> bool {
        self.share().shard.places_on(stream_token(self.tenant.as_str(), hash), &self.ingester)
    }

    /// Changes whenever the results of [`Self::counts`] may change.
    pub(super) fn placement_version(&self) -> u64 {
        self.share().shard.placement_version()
    }

    fn share(&self) -> &Share {
        self.share.get_or_init(|| {
            let shard = Arc::clone(&self.ring).for_writes(self.tenant.as_str(), self.shard_size);
            let fraction = shard.share_of(&self.ingester);
            if fraction <= 0.0 {
                return Share { shard, streams: self.global };
            }
            let even = self.global as f64 * fraction;
            let unlucky = SAFE_USE * even + DEVIATIONS * (SAFE_USE * even * (1.0 - fraction)).sqrt();
            Share { shard, streams: (even.max(unlucky).ceil() as usize).min(self.global) }
        })
    }
}
