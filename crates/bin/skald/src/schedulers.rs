//! Discovery of query schedulers: in this process, or in their ring.

use std::sync::Arc;

use skald_ring::{Instance, SCHEDULER_RING};
use skald_server::Lifecycle;
use skald_wire::api::SchedulerApi;

use crate::shared::Shared;

/// Schedulers with their names.
type Named = Vec<(String, Arc<dyn SchedulerApi>)>;

/// Keeps the process unready until it first sees a scheduler, since it cannot run queries before.
pub(crate) fn await_one(shared: &Arc<Shared>, lifecycle: &Lifecycle) {
    let watched = Arc::clone(shared);
    lifecycle.add_start_check(move || match discover(&watched).is_empty() {
        true => Err("no query scheduler in the ring yet".to_owned()),
        false => Ok(()),
    });
    shared.await_contact(lifecycle);
}

/// The schedulers for a frontend's tasks. Cheap to call.
pub(crate) fn discover(shared: &Shared) -> Named {
    match own(shared) {
        Some(_) if shared.view(SCHEDULER_RING).has_yielded(&shared.identity.id) => spares(shared),
        Some(own) => own,
        None => healthy(shared),
    }
}

/// The schedulers of other processes whose queriers are well, if this process has a scheduler of its own.
pub(crate) fn spares(shared: &Shared) -> Named {
    if shared.peers.scheduler.get().is_none() {
        return Vec::new();
    }
    let well = shared.view(SCHEDULER_RING).well_peers(&shared.identity.id);
    well.iter().map(|member| (name(member), shared.peers.scheduler(member))).collect()
}

/// The schedulers from which a querier takes tasks.
pub(crate) fn for_querier(shared: &Shared) -> Named {
    own(shared).unwrap_or_else(|| healthy(shared))
}

fn own(shared: &Shared) -> Option<Named> {
    shared.peers.scheduler.get().map(|own| vec![(shared.identity.grpc.clone(), Arc::clone(own))])
}

fn healthy(shared: &Shared) -> Named {
    let view = shared.view(SCHEDULER_RING);
    let healthy = view.members().iter().filter(|member| member.healthy).map(|member| &member.instance);
    healthy.map(|member| (name(member), shared.peers.scheduler(member))).collect()
}

/// Queriers keep one client for each name, so the name changes when the scheduler restarts.
fn name(member: &Instance) -> String {
    match member.incarnation {
        Some(incarnation) => format!("{} ({incarnation})", member.addr),
        None => member.addr.clone(),
    }
}
