//! Keeps a second ingester from taking the name of a running one.

use std::{sync::Arc, time::Duration};

use anyhow::{Result, bail};
use skald_gossip::LifecyclerConfig;
use skald_ingester::Ingester;
use skald_ring::{INGESTER_RING, Instance, State};
use skald_server::NO_AUTH_TENANT;
use skald_wire::pb;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::{process::Process, shared::Shared};

/// Timeout of the call to the holder of the name. If a slower one is alive, the heartbeats reveal it.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// Time that an ingester gets for flushing after it has given up its name.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(30);

const REMEDY: &str = "stop one of them, or give each its own common.ring.instance_id";

/// Fails if the ring has an ingester of this name that still answers.
pub(super) async fn check_free(shared: &Shared, member: &LifecyclerConfig) -> Result<()> {
    shared.gossip.joined(member.join_wait).await;
    let holder = shared.gossip.snapshot().get(INGESTER_RING, &member.id).map(|record| Arc::clone(&record.instance));
    let Some(holder) = holder.filter(|holder| holder.state != State::Left || holder.forgotten) else { return Ok(()) };
    if holder.addr != member.addr && is_running(shared, &holder).await {
        bail!("an ingester named {} already runs at {}; {REMEDY}", holder.id, holder.addr);
    }
    Ok(())
}

async fn is_running(shared: &Shared, holder: &Instance) -> bool {
    let client = shared.peers.ingesters()(holder);
    let call = client.bounds(pb::BoundsRequest { tenant: NO_AUTH_TENANT.to_owned(), standby: None });
    matches!(timeout(PROBE_TIMEOUT, call).await, Ok(Ok(_)))
}

/// Flushes and stops the process with an error once the ingester is `displaced` by an older one of its name.
pub(super) fn stop_when_displaced(process: &Process, ingester: Arc<Ingester>, displaced: CancellationToken) {
    let shared = Arc::clone(&process.shared);
    let lifecycle = process.lifecycle.clone();
    tokio::spawn(async move {
        if lifecycle.shutdown_token().run_until_cancelled(displaced.cancelled()).await.is_none() {
            return;
        }
        shared.fatal_error.get_or_init(|| format!("another ingester is named {}; {REMEDY}", shared.identity.id));
        if timeout(FLUSH_TIMEOUT, ingester.flush()).await.is_err() {
            tracing::warn!(
                "another ingester has the same name, and this one stops before everything is flushed; keep its WAL \
                 disk, which has the rest"
            );
        }
        lifecycle.request_stop();
    });
}
