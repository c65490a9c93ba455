//! State that is kept only for the tenants that use a feature.

use std::{
    collections::HashMap,
    sync::{Arc, Weak},
    time::Duration,
};

use parking_lot::Mutex;
use skald_limits::Limits;
use skald_model::{TenantId, Timestamp};

/// Time without a push after which a tenant's state is removed. It is longer than a label stays demoted.
const IDLE: Duration = Duration::from_hours(26);

/// One `T` for each tenant, each with its own lock.
#[derive(Default)]
pub(crate) struct PerTenant<T>(Mutex<HashMap<TenantId, Entry<T>>>);

struct Entry<T> {
    state: Arc<Mutex<T>>,
    used: Timestamp,
}

impl<T: Default> PerTenant<T> {
    /// Returns the state of `tenant`. A new tenant evicts the idle ones.
    pub(crate) fn get(&self, tenant: &TenantId, now: Timestamp) -> Arc<Mutex<T>> {
        let mut tenants = self.0.lock();
        if let Some(entry) = tenants.get_mut(tenant) {
            entry.used = now;
            return Arc::clone(&entry.state);
        }
        tenants.retain(|_, entry| entry.used > now.earlier_by(IDLE));
        let state = Arc::default();
        tenants.insert(tenant.clone(), Entry { state: Arc::clone(&state), used: now });
        state
    }
}

/// Compiled rules by the address of their limits. Tenants without overrides share their limits, and a reload replaces
/// them. The weak reference prevents the reuse of the address.
pub(crate) struct PerLimits<T>(Mutex<HashMap<usize, (Weak<Limits>, T)>>);

impl<T> Default for PerLimits<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T: Clone> PerLimits<T> {
    /// Returns the rules of `limits`, and calls `compile` on first use.
    ///
    /// # Errors
    /// If the rules are invalid, which the configuration has already ruled out.
    pub(crate) fn get<E>(&self, limits: &Arc<Limits>, compile: impl FnOnce(&Limits) -> Result<T, E>) -> Result<T, E> {
        let key = Arc::as_ptr(limits).addr();
        if let Some((_, rules)) = self.0.lock().get(&key) {
            return Ok(rules.clone());
        }
        // Compiling without the lock does not delay other tenants.
        let rules = compile(limits)?;
        let mut cache = self.0.lock();
        cache.retain(|_, (limits, _)| limits.strong_count() > 0);
        cache.insert(key, (Arc::downgrade(limits), rules.clone()));
        Ok(rules)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_are_compiled_once_for_each_load() {
        let (cache, limits) = (PerLimits::default(), Arc::default());
        let get = |limits: &Arc<Limits>| cache.get(limits, |_| Ok::<_, ()>(Arc::new("rules"))).unwrap();
        let rules = get(&limits);
        assert!(Arc::ptr_eq(&rules, &get(&limits)));
        drop(limits);
        assert!(!Arc::ptr_eq(&rules, &get(&Arc::default())));
        assert_eq!(Arc::strong_count(&rules), 1, "the old rules are still cached");
    }

    #[test]
    fn idle_tenants_are_forgotten() {
        let counts = PerTenant::<u32>::default();
        // (tenant, hour, its pushes so far)
        for (tenant, hour, expect) in [("a", 0, 1), ("b", 0, 1), ("b", 20, 2), ("c", 30, 1), ("a", 30, 1), ("b", 30, 3)]
        {
            let count = counts.get(&TenantId::new(tenant).unwrap(), Timestamp::from_secs(hour * 3600));
            *count.lock() += 1;
            assert_eq!(*count.lock(), expect, "{tenant} at {hour}");
        }
    }
}
