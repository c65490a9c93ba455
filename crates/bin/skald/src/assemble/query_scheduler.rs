//! The query scheduler.

use std::{sync::Arc, time::Duration};

use anyhow::Result;
use skald_config::Role;
use skald_monitor::Work;
use skald_query_scheduler::{QueryScheduler, QuerySchedulerParts};
use skald_ring::SCHEDULER_RING;
use skald_server::MetricRegistry;
use skald_wire::api::{SchedulerApi, scheduler_server};

use super::avoided_queriers::collect;
use crate::process::{AvoidedQueriers, Process};

/// Time that a stopping scheduler gives its tasks to finish. Frontends retry the remaining ones.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum queued tasks per tenant: a thousand queries at full parallelism. Tasks are small.
const QUEUED_TASKS_MAX: usize = 32_000;

pub(super) async fn assemble(process: &mut Process) -> Result<()> {
    let shared = Arc::clone(&process.shared);
    let scheduler = process.metrics.register(|registry| {
        QueryScheduler::start(QuerySchedulerParts { max_outstanding_requests_per_tenant: QUEUED_TASKS_MAX, registry })
    });
    let asked = Arc::clone(&scheduler);
    let avoided: AvoidedQueriers = Arc::new(move || asked.avoided_queriers());
    process.avoided_queriers = Some(Arc::clone(&avoided));
    process.metrics.register(|registry| registry.on_scrape(move |scrape| collect(&avoided(), scrape)));
    let api: Arc<dyn SchedulerApi> = scheduler.clone();
    process.mount.grpc.add_service(scheduler_server(Arc::clone(&api)));
    // Cannot fail: only this role sets it, and each role is added once.
    let _ = shared.peers.scheduler.set(api);
    let mut member = shared.member(SCHEDULER_RING);
    if process.runs(Role::Querier) {
        // The querier of this process serves only this scheduler, which is therefore as well as the querier.
        member.health = shared.add_work(Work::Tasks, &process.needs_of_tasks());
    }
    shared.join_as(member, &process.lifecycle).await?;
    process
        .lifecycle
        .add_drain_step("query scheduler", move || async move { scheduler.shutdown(SHUTDOWN_TIMEOUT).await });
    Ok(())
}
