//! The basis of an outcome: the state that it was computed from. The frontend caches a result only if its basis agrees
//! with that of the validators, which another querier may have taken from another gateway.

use skald_wire::pb;
use xxhash_rust::xxh3::Xxh3Default;

use super::Attempt;

/// Summary of the views that an attempt has read.
#[derive(Clone, Copy, Default)]
pub(in crate::snapshot) struct Views {
    oldest_generation: Option<u64>,
    /// A hash of the pending delete requests of the first view.
    deletions: Option<u64>,
    /// True if the result must not be cached, for one of three causes:
    ///
    /// - A replica is lost, and may turn out to have no copy.
    /// - The views differ in their delete requests.
    /// - A snapshot has read only the bucket, because the ingesters are down.
    pub(in crate::snapshot) is_unsettled: bool,
    /// See [`pb::Basis::lacks_ingester`].
    pub(in crate::snapshot) lacks_ingester: bool,
}

impl Views {
    pub(in crate::snapshot) fn add(&mut self, view: &pb::ViewResponse) {
        let oldest = self.oldest_generation.get_or_insert(view.generation);
        *oldest = view.generation.min(*oldest);
        let mut hasher = Xxh3Default::new();
        view.deletions.iter().for_each(|request| hasher.update(&request.number.to_le_bytes()));
        let first = *self.deletions.get_or_insert(hasher.digest());
        self.is_unsettled |= first != hasher.digest() || !view.lost_replicas.is_empty();
    }
}

impl Attempt {
    /// Returns the basis of an attempt that has succeeded, or `None` if its result must not be cached.
    pub(crate) fn basis(&self) -> Option<pb::Basis> {
        let views = *self.views.lock();
        if views.is_unsettled {
            return None;
        }
        let view = views.oldest_generation.zip(views.deletions);
        let retention = &self.storage.retention;
        let horizons = retention.horizons(self.now).chain([self.lookback_start()]);
        Some(pb::Basis {
            view: view.map(|(generation, deletions)| pb::ViewBasis { generation, deletions }),
            lacks_ingester: views.lacks_ingester,
            retention: retention.fingerprint(),
            semantics_version: skald_logql::SEMANTICS_VERSION,
            horizons_ns: horizons.map(|horizon| horizon.0).collect(),
        })
    }
}
