//! A window of recently stored pushes, so that a retried push is acknowledged without being stored again.
//!
//! This is only an optimisation. A retry that arrives after its push has left the window stores duplicate rows, which
//! reads and flushes deduplicate.

use std::{
    collections::VecDeque,
    hash::{BuildHasher, RandomState},
};

use hashbrown::HashSet;
use parking_lot::Mutex;
use skald_model::{BatchId, TenantId};

/// Size of the window: about ten seconds at 5,000 pushes per second, in about 2 MB.
const PUSHES_MAX: usize = 1 << 16;

type Key = (u64, u64);

#[derive(Default)]
struct Keys {
    stored: HashSet<Key>,
    order: VecDeque<Key>,
}

/// Ids of recently stored pushes. Thread-safe.
#[derive(Default)]
pub(crate) struct RecentPushes {
    keys: Mutex<Keys>,
    hasher: RandomState,
}

impl RecentPushes {
    /// Returns true if the push is in the window.
    pub(crate) fn contains(&self, tenant: &TenantId, id: &BatchId) -> bool {
        let key = self.key(tenant, id);
        self.keys.lock().stored.contains(&key)
    }

    /// Records a push. All of its streams must be durable.
    pub(crate) fn add(&self, tenant: &TenantId, id: &BatchId) {
        let key = self.key(tenant, id);
        let mut keys = self.keys.lock();
        if !keys.stored.insert(key) {
            return;
        }
        keys.order.push_back(key);
        if keys.order.len() > PUSHES_MAX
            && let Some(oldest) = keys.order.pop_front()
        {
            keys.stored.remove(&oldest);
        }
    }

    fn key(&self, tenant: &TenantId, id: &BatchId) -> Key {
        (self.hasher.hash_one((tenant.as_str(), &id.distributor)), id.number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remembers_the_latest_pushes_per_tenant_and_distributor() {
        let pushes = RecentPushes::default();
        let tenant = |t: &str| TenantId::new(t).unwrap();
        let id = |d: &str, number| BatchId { distributor: d.to_owned(), number };
        pushes.add(&tenant("a"), &id("d", 1));
        for (t, d, n, stored) in [("a", "d", 1, true), ("b", "d", 1, false), ("a", "e", 1, false), ("a", "d", 2, false)]
        {
            assert_eq!(pushes.contains(&tenant(t), &id(d, n)), stored, "{t} {d} {n}");
        }
        (2..=PUSHES_MAX as u64).for_each(|n| pushes.add(&tenant("a"), &id("d", n)));
        assert!(pushes.contains(&tenant("a"), &id("d", 1)));
        pushes.add(&tenant("a"), &id("d", 0));
        assert!(!pushes.contains(&tenant("a"), &id("d", 1)));
        assert!(pushes.contains(&tenant("a"), &id("d", 2)));
    }
}
