//! The basis of an outcome: the state that it was computed from. The frontend caches a result only if its basis agrees
//! with that of the stamps, which another querier may have taken from another gateway.

use skald_wire::pb;
use xxhash_rust::xxh3::Xxh3Default;

use super::Attempt;

/// Summary of the views that an attempt has read.
#[derive(Clone, Copy, Default)]
pub(in crate::snapshot) struct Views {
    oldest_generation: Option<u64>,
    lacks_replica: bool,
}

impl Views {
    pub(in crate::snapshot) fn add(&mut self, view: &pb::ViewResponse) {
        let oldest = self.oldest_generation.get_or_insert(view.generation);
        *oldest = view.generation.min(*oldest);
        self.lacks_replica |= !view.lost_replicas.is_empty();
    }
}

impl Attempt {
    /// Returns the basis of an attempt that has succeeded. `None` while a replica is lost, which may have no copy.
    pub(crate) fn basis(&self) -> Option<pb::Basis> {
        let views = *self.views.lock();
        if views.lacks_replica {
            return None;
        }
        // An attempt succeeds only if all its views have these requests.
        let mut deletions = Xxh3Default::new();
        for request in self.storage.deletions.iter() {
            deletions.update(&request.number.to_le_bytes());
        }
        let retention = &self.storage.retention;
        let horizons = retention.horizons(self.now).chain([self.lookback_start()]);
        Some(pb::Basis {
            view: views.oldest_generation.map(|generation| pb::ViewBasis { generation, deletions: deletions.digest() }),
            retention: retention.fingerprint(),
            semantics_version: skald_logql::SEMANTICS_VERSION,
            horizons_ns: horizons.map(|horizon| horizon.0).collect(),
        })
    }
}
