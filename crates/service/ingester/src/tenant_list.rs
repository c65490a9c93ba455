//! The tenants of which this ingester may hold rows. Queriers do not ask it about others.
//!
//! A list that was handed out stays true for [`TENANT_LIST_LEASE`], because the first push of another tenant waits until then.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use skald_model::TenantId;
use skald_ring::tenant_key;
use skald_wire::{api::TENANT_LIST_LEASE, pb};
use tokio::time::Instant;

/// A tenant stays listed until the rows that arrived this long after its last push are flushed. No push takes as long, and
/// a tenant that pauses for less never waits.
const LINGER_MS: u64 = 15 * 60 * 1000;

pub(crate) struct TenantList(Mutex<State>);

#[derive(Default)]
struct State {
    tenants: BTreeMap<u64, Listed>,
    version: u64,
    is_complete: bool,
    /// Whether a frontend has asked for the names.
    is_wanted: bool,
    /// End of the last lease.
    leased_until: Option<Instant>,
}

struct Listed {
    name: TenantId,
    last_push_ms: u64,
    /// End of the last lease on a list without the tenant.
    absent_until: Option<Instant>,
}

impl TenantList {
    /// Versions begin at `now_ns`, so that they differ from those of earlier processes.
    pub(crate) fn new(now_ns: i64) -> Self {
        Self(Mutex::new(State { version: now_ns.unsigned_abs() + 1, ..State::default() }))
    }

    /// Lists `tenant`, and waits until its rows may be stored.
    pub(crate) async fn add(&self, tenant: &TenantId, now_ms: i64) {
        let absent_until = self.0.lock().add(tenant, now_ms.unsigned_abs());
        if let Some(until) = absent_until.filter(|until| *until > Instant::now()) {
            tokio::time::sleep_until(until).await;
        }
    }

    /// Notes that all rows accepted before `flushed_ms` are in the bucket. It is 0 until the replayed ones are.
    pub(crate) fn set_flushed(&self, flushed_ms: u64) {
        let mut state = self.0.lock();
        let count = state.tenants.len();
        state.tenants.retain(|_, listed| listed.last_push_ms + LINGER_MS >= flushed_ms);
        if state.tenants.len() < count {
            state.version += 1;
        }
        state.is_complete |= flushed_ms > 0;
    }

    /// Hands the list out. The caller adds the commit vector, which it must read afterwards.
    pub(crate) fn lease(&self, known_version: u64) -> pb::TenantList {
        let mut state = self.0.lock();
        if state.is_complete {
            state.leased_until = Some(Instant::now() + TENANT_LIST_LEASE);
        }
        let tenants = if known_version == state.version { Vec::new() } else { state.tenants.keys().copied().collect() };
        pb::TenantList {
            need: None,
            version: state.version,
            tenants,
            is_complete: state.is_complete,
            names: Vec::new(),
        }
    }

    /// Whether queries of all tenants fail until the replayed rows are flushed.
    pub(crate) fn is_awaited(&self) -> bool {
        let state = self.0.lock();
        state.is_wanted && !state.is_complete
    }

    /// Returns the names of the tenants, without a lease. The caller adds the commit vector, as for [`Self::lease`].
    pub(crate) fn names(&self) -> pb::TenantList {
        let mut state = self.0.lock();
        state.is_wanted = true;
        let names = state.tenants.values().map(|listed| listed.name.to_string()).collect();
        pb::TenantList { names, is_complete: state.is_complete, ..Default::default() }
    }
}

impl State {
    fn add(&mut self, tenant: &TenantId, now_ms: u64) -> Option<Instant> {
        let listed = self.tenants.entry(tenant_key(tenant.as_str())).or_insert_with(|| {
            self.version += 1;
            Listed { name: tenant.clone(), last_push_ms: now_ms, absent_until: self.leased_until }
        });
        listed.last_push_ms = listed.last_push_ms.max(now_ms);
        listed.absent_until
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures::FutureExt;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_tenant_that_a_leased_list_lacks_waits() {
        let [known, new] = ["known", "new"].map(|name| TenantId::new(name).unwrap());
        let list = TenantList::new(0);
        assert!(!list.lease(0).is_complete && !list.is_awaited());
        assert!(!list.names().is_complete && list.is_awaited());
        list.set_flushed(1);
        assert!(!list.is_awaited());
        assert!(list.add(&known, 5).now_or_never().is_some());
        let first = list.lease(0);
        assert_eq!((first.is_complete, first.tenants), (true, vec![tenant_key("known")]));
        assert!(list.lease(first.version).tenants.is_empty());
        assert!(list.add(&known, 6).now_or_never().is_some());

        let leased_at = Instant::now();
        assert!(list.add(&new, 7).now_or_never().is_none());
        tokio::time::advance(Duration::from_millis(300)).await;
        assert_eq!(list.lease(first.version).tenants.len(), 2);
        list.add(&new, 7).await;
        assert_eq!(leased_at.elapsed(), TENANT_LIST_LEASE);

        let version = list.lease(0).version;
        list.set_flushed(LINGER_MS + 7);
        assert_eq!(list.lease(version).tenants, [tenant_key("new")]);
    }
}
