//! The ingesters' lists of their tenants, which tell whether one outside a tenant's shard has rows of it.
//!
//! The ring cannot tell: distributors may have used another ring or shard size, and a flush may take any time. A list is
//! leased, so all tasks and tenants together cost an ingester about one call a second.

use std::{collections::HashMap, sync::Arc, time::Duration};

use skald_model::CommitVector;
use skald_ring::{Incarnation, Instance, Member};
use skald_wire::{
    api::{ClientFactory, IngesterApi, TENANT_LIST_LEASE},
    pb,
};
use tokio::{
    sync::watch,
    time::{Instant, timeout, timeout_at},
};

/// A lease ends this much earlier here than on the ingester, whose clock may run faster.
const LEASE_MARGIN: Duration = Duration::from_millis(50);
/// Timeout of a call. A later answer would have no lease left.
const CALL_TIMEOUT: Duration = TENANT_LIST_LEASE;
/// Time from the start of a call for which tasks wait for it, unless the last one was slower. After that they ask the
/// ingester itself, which is more work but does not delay them.
const CALL_WAIT: Duration = Duration::from_millis(50);
/// Pause after a failed call.
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// With more ingesters, most of which must have left, all lists are dropped.
const INGESTERS_MAX: usize = 4096;

/// What is known about an ingester's rows of a tenant.
pub(crate) enum Holding {
    Possibly,
    /// It has none beyond these log positions.
    Nothing(Arc<CommitVector>),
    /// It has not answered in time. Its last list, if there is one, lacks the tenant.
    Unknown,
}

/// The last list of each ingester, by id.
#[derive(Default)]
pub struct TenantLists(parking_lot::Mutex<HashMap<String, watch::Sender<Known>>>);

#[derive(Default)]
struct Known {
    list: Option<pb::TenantList>,
    need: Arc<CommitVector>,
    incarnation: Option<Incarnation>,
    leased_until: Option<Instant>,
    retry_at: Option<Instant>,
    /// Start of the call that is under way.
    asked_at: Option<Instant>,
    /// Whether the last call failed or took longer than [`CALL_WAIT`].
    was_slow: bool,
}

impl TenantLists {
    /// Tells whether `member` has rows that were acknowledged before this call, of the tenant with this key.
    pub(crate) async fn holding(
        &self,
        clients: &ClientFactory<dyn IngesterApi>,
        member: &Member,
        tenant_key: u64,
    ) -> Holding {
        let now = Instant::now();
        let slot = self.slot(&member.instance);
        if member.healthy && slot.send_if_modified(|known| known.begin_call(now)) {
            tokio::spawn(renew(slot.clone(), clients(&member.instance), now));
        }
        let wait_until = slot.borrow().wait_until();
        if let Some(deadline) = wait_until {
            // The slot has the outcome in either case.
            let _ = timeout_at(deadline, slot.subscribe().wait_for(|known| known.asked_at.is_none())).await;
        }
        let known = slot.borrow();
        match &known.list {
            Some(list) if !list.is_complete || list.tenants.binary_search(&tenant_key).is_ok() => Holding::Possibly,
            Some(_) if known.leased_until > Some(now) => Holding::Nothing(known.need.clone()),
            _ => Holding::Unknown,
        }
    }

    fn slot(&self, instance: &Instance) -> watch::Sender<Known> {
        let mut slots = self.0.lock();
        if slots.len() > INGESTERS_MAX {
            slots.clear();
        }
        let slot = slots.entry(instance.id.clone()).or_insert_with(|| watch::Sender::new(Known::default()));
        if slot.borrow().incarnation != instance.incarnation {
            // A call to the earlier process may still end, and must give no lease.
            let list = slot.borrow().list.clone();
            *slot = watch::Sender::new(Known { list, incarnation: instance.incarnation, ..Known::default() });
        }
        slot.clone()
    }
}

/// Makes the call that `slot` has noted at `asked_at`.
async fn renew(slot: watch::Sender<Known>, client: Arc<dyn IngesterApi>, asked_at: Instant) {
    let known_version = slot.borrow().list.as_ref().map_or(0, |list| list.version);
    let response =
        timeout(CALL_TIMEOUT, client.tenants(pb::TenantsRequest { known_version, wants_names: false })).await;
    let list = response.ok().and_then(Result::ok);
    slot.send_modify(|known| {
        let has_failed = list.and_then(|list| known.accept(list, asked_at)).is_none();
        known.retry_at = has_failed.then(|| Instant::now() + RETRY_DELAY);
        known.was_slow = has_failed || asked_at.elapsed() > CALL_WAIT;
        known.asked_at = None;
    });
}

impl Known {
    /// Returns whether a call is due, and notes it if so.
    fn begin_call(&mut self, now: Instant) -> bool {
        let is_due = self.asked_at.is_none() && self.leased_until <= Some(now) && self.retry_at <= Some(now);
        if is_due {
            self.asked_at = Some(now);
        }
        is_due
    }

    /// Time until which tasks wait for the call under way.
    fn wait_until(&self) -> Option<Instant> {
        self.asked_at.filter(|_| !self.was_slow).map(|asked_at| asked_at + CALL_WAIT)
    }

    /// Returns `None` if the list is malformed.
    fn accept(&mut self, mut list: pb::TenantList, asked_at: Instant) -> Option<()> {
        self.need = Arc::new(CommitVector::try_from(&list.need.take().unwrap_or_default()).ok()?);
        if let Some(earlier) = self.list.take().filter(|earlier| earlier.version == list.version) {
            list.tenants = earlier.tenants;
        }
        self.list = Some(list);
        self.leased_until = Some(asked_at + TENANT_LIST_LEASE - LEASE_MARGIN);
        Some(())
    }
}
