//! The distributor.

use std::{sync::Arc, time::Duration};

use anyhow::Result;
use skald_distributor::{Distributor, DistributorParts, RingPosition, Shares};
use skald_model::Timestamp;
use skald_monitor::{Dependency, Work};
use skald_ring::{DISTRIBUTOR_RING, INGESTER_RING, Rings};
use skald_runtime::restarting;
use skald_wire::api::distributor_server;

use crate::{process::Process, usage};

/// Timeout of a push to an ingester. It is many times the latency of a busy disk, and shorter than agents' timeouts.
const INGESTER_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) async fn assemble(process: &mut Process) -> Result<()> {
    let distributor = get_or_start(process).await?;
    process.route(distributor.router());
    process.mount.external_grpc = distributor.grpc_router();
    process.mount.on_denied_push = Some(distributor.on_denied_push());
    // Drain steps run in reverse order, so the listeners drain while the distributor still stores lines.
    super::syslog::assemble(process, &distributor).await
}

/// Returns the distributor of the process. The first call creates it without routes, and joins the ring whose members
/// share the global rate limits.
pub(super) async fn get_or_start(process: &mut Process) -> Result<Arc<Distributor>> {
    if let Some(distributor) = process.distributor.clone().and_then(|erased| erased.downcast().ok()) {
        return Ok(distributor);
    }
    let shared = Arc::clone(&process.shared);
    shared.await_quorum(&process.lifecycle);
    shared.add_work(Work::Pushes, &[Dependency::Gossip, Dependency::Ingesters, Dependency::Clock]);
    shared.join(DISTRIBUTOR_RING, &process.lifecycle).await?;
    let (rings, members) = (Arc::clone(&shared), Arc::clone(&shared));
    let own = Arc::clone(&shared);
    let ring_position = Arc::new(move || {
        let view = own.view(DISTRIBUTOR_RING);
        let index = view.members().iter().position(|member| member.instance.id == own.identity.id);
        index.map_or_else(RingPosition::default, |index| RingPosition { index, count: view.members().len() })
    });
    let zone = &shared.config.ingester.lifecycler.availability_zone;
    let quorum_only_zone = (shared.config.distributor.send_quorum_only && !zone.is_empty()).then(|| zone.clone());
    let distributor = process.metrics.register(|registry| {
        Distributor::new(DistributorParts {
            id: shared.identity.id.clone(),
            limits: shared.limits.clone(),
            ingester_ring: Arc::new(move || Arc::new(rings.view(INGESTER_RING))),
            healthy_distributors: Arc::new(move || members.view(DISTRIBUTOR_RING).healthy_count()),
            ring_position,
            ingesters: shared.watched_ingesters(),
            remote_timeout: INGESTER_TIMEOUT,
            quorum_only_zone,
            body_bytes_max: shared.config.distributor.max_recv_msg_size.as_usize(),
            elasticsearch_labels: shared.config.distributor.elasticsearch_labels.clone(),
            retention_enabled: shared.config.compactor.retention_enabled,
            replication_factor: shared.ring.replication_factor,
            memory: shared.memory.clone(),
            workers: shared.workers.clone(),
            clock: shared.clock.clone(),
            registry,
        })
    });
    let gossip = shared.gossip.clone();
    distributor.add_time_witness(Arc::new(move || last_heartbeat(&gossip.snapshot())));
    let witnessed = process.trusted_time.clone();
    distributor.add_time_witness(Arc::new(move || witnessed.get()?()));
    let monitor = shared.monitor.clone();
    distributor.set_clock_readings(Box::new(move |now| {
        let spread = monitor.clock_spread(now.as_millis());
        now.earlier_by(spread.behind)..=now.later_by(spread.ahead)
    }));
    share_limits(process, distributor.shares());
    usage::report(process, distributor.meter());
    usage::report(process, distributor.refusals());
    let drained = Arc::clone(&distributor);
    process.lifecycle.add_drain_step("distributor", move || async move { drained.shutdown().await });
    process.distributor = Some(distributor.clone());
    Ok(distributor)
}

/// Answers the other distributors, and asks them until this one has drained.
fn share_limits(process: &mut Process, shares: Arc<Shares>) {
    process.mount.grpc.add_service(distributor_server(shares.clone()));
    let shared = Arc::clone(&process.shared);
    let peers = move || {
        let view = shared.view(DISTRIBUTOR_RING);
        let others =
            view.members().iter().filter(|member| member.takes_writes() && member.instance.id != shared.identity.id);
        others.map(|member| shared.peers.distributor(&member.instance)).collect()
    };
    let task = tokio::spawn(restarting("rate limit shares", (shares, peers), |(it, peers)| Box::pin(it.run(peers))));
    process.lifecycle.add_drain_step("rate limit shares", move || async move { task.abort() });
}

/// The time by the clocks of the ingesters.
fn last_heartbeat(rings: &Rings) -> Option<Timestamp> {
    let millis = rings.records(INGESTER_RING).map(|record| record.instance.heartbeat_ms).max()?;
    Some(Timestamp::from_millis(i64::try_from(millis).ok()?))
}
