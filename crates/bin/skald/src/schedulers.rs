//! Discovery of query schedulers: in this process, or in their ring.

use std::sync::Arc;

use skald_ring::SCHEDULER_RING;
use skald_server::Lifecycle;
use skald_wire::api::SchedulerApi;

use crate::shared::Shared;

/// Keeps the process unready until it first sees a scheduler, since it cannot run queries before.
pub(crate) fn await_one(shared: &Arc<Shared>, lifecycle: &Lifecycle) {
    let shared = Arc::clone(shared);
    lifecycle.add_start_check(move || match discover(&shared).is_empty() {
        true => Err("no query scheduler in the ring yet".to_owned()),
        false => Ok(()),
    });
}

/// The healthy schedulers and their addresses. Cheap to call.
pub(crate) fn discover(shared: &Shared) -> Vec<(String, Arc<dyn SchedulerApi>)> {
    if let Some(own) = shared.peers.scheduler.get() {
        return vec![(shared.identity.grpc.clone(), Arc::clone(own))];
    }
    let view = shared.view(SCHEDULER_RING);
    let healthy = view.members().iter().filter(|member| member.healthy).map(|member| &member.instance.addr);
    healthy.map(|addr| (addr.clone(), shared.peers.scheduler(addr))).collect()
}
