//! Sends what distributors and query frontends have counted to an index gateway.

use std::{sync::Arc, time::Duration};

use skald_outliers::WatchedUsage;
use skald_ring::{Health, INDEX_GATEWAY_RING, Instance};
use skald_runtime::{Clock, blocking, restarting};
use skald_usage::{Kind, Meter};
use skald_wire::{
    api::{UsageApi, UsageGateways},
    pb,
};
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

use crate::{process::Process, shared::Shared};

/// Counts of a few streams are sent at the short interval. Larger ones wait, because one gateway merges them all.
const SHORT_INTERVAL: Duration = Duration::from_secs(1);
const SMALL_BYTES_MAX: usize = 64 << 10;
const MEDIUM_INTERVAL: Duration = Duration::from_secs(15);
const MEDIUM_BYTES_MAX: usize = 1 << 20;
/// A report costs as much for each stream as a third of a push, however little the stream has sent.
const LONG_INTERVAL: Duration = Duration::from_mins(1);

/// A process that is always busy sends at this interval, once it has used up a burst of reports at the short one.
const BUSY_INTERVAL: Duration = Duration::from_secs(5);
const BURST_REPORTS: u32 = 15;

/// Long, because a batch counts twice if a slow gateway and the next one both take it.
const SEND_TIMEOUT: Duration = Duration::from_secs(30);

/// Time for which gateways that are down may delay a shutdown.
const LAST_SEND_TIMEOUT: Duration = Duration::from_secs(2);

/// The clients of the [`live_gateways`].
pub(crate) fn gateways(shared: Arc<Shared>) -> UsageGateways {
    Arc::new(move || live_gateways(&shared).iter().map(|gateway| client(&shared, gateway)).collect())
}

/// The live gateways in the order of their ids, the sick and the failed ones last. One that is merely slow keeps its
/// place, because it has the counts that are not saved yet.
pub(crate) fn live_gateways(shared: &Shared) -> Vec<Arc<Instance>> {
    let ring = shared.view(INDEX_GATEWAY_RING);
    let live = ring.members().iter().filter(|member| member.takes_writes());
    let mut live: Vec<_> = live.map(|member| Arc::clone(&member.instance)).collect();
    live.sort_by_cached_key(|gateway| {
        (shared.gateway_outliers.has_failed(&gateway.id), gateway.health == Health::Sick)
    });
    live
}

pub(crate) fn client(shared: &Shared, gateway: &Instance) -> Arc<dyn UsageApi> {
    let outliers = shared.gateway_outliers.clone();
    Arc::new(WatchedUsage { outliers, id: gateway.id.clone(), client: shared.peers.usage(gateway) })
}

/// Sends the counts of `meter` until the process has drained the services that are added later.
pub(crate) fn report(process: &Process, meter: Arc<Meter>) {
    let shutdown = CancellationToken::new();
    let clock = process.shared.clock.clone();
    let (step, lost) = match meter.kind() {
        Kind::Usage => (
            "report usage",
            "cannot send the latest usage counts to an index gateway at shutdown; usage reports will lack them",
        ),
        Kind::Refusals => (
            "report refusals",
            "cannot send the latest refusals to an index gateway at shutdown; `skaldctl refusals` will lack them",
        ),
    };
    let reporter = Reporter { meter, clock, gateways: gateways(Arc::clone(&process.shared)), pending: None };
    let state = (reporter, shutdown.clone());
    let task = tokio::spawn(restarting("usage reports", state, |(it, shutdown)| Box::pin(it.run(shutdown.clone()))));
    process.lifecycle.add_drain_step(step, move || async move {
        shutdown.cancel();
        if !matches!(timeout(LAST_SEND_TIMEOUT, task).await, Ok(Ok(true))) {
            tracing::warn!("{lost}");
        }
    });
}

struct Reporter {
    meter: Arc<Meter>,
    clock: Clock,
    gateways: UsageGateways,
    /// A batch that no gateway has confirmed. It keeps its id, by which a gateway recognises a retry.
    pending: Option<pb::UsageBatch>,
}

impl Reporter {
    /// Returns whether everything was sent in the end.
    async fn run(&mut self, shutdown: CancellationToken) -> bool {
        let mut sent_at = Instant::now();
        // The time at which the reports so far would have ended at the busy interval.
        let mut paced_at = sent_at;
        let mut ticks = self.clock.ticks(SHORT_INTERVAL);
        while shutdown.run_until_cancelled(ticks.tick()).await.is_some() {
            let now = Instant::now();
            let is_small = self.meter.memory_bytes() <= SMALL_BYTES_MAX;
            let is_prompt = is_small && paced_at <= now + BUSY_INTERVAL * BURST_REPORTS;
            if is_prompt && self.meter.memory_bytes() > 0 {
                paced_at = paced_at.max(now) + BUSY_INTERVAL;
            }
            let interval = if self.meter.memory_bytes() <= MEDIUM_BYTES_MAX { MEDIUM_INTERVAL } else { LONG_INTERVAL };
            if is_prompt || self.meter.is_half_full() || sent_at.elapsed() >= interval {
                self.flush().await;
                sent_at = Instant::now();
            }
        }
        self.flush().await;
        self.pending.is_none()
    }

    async fn flush(&mut self) {
        self.send_pending().await;
        if self.pending.is_none() && self.meter.memory_bytes() > 0 {
            let meter = Arc::clone(&self.meter);
            let encoded = blocking(move || meter.take().encode()).await.ok();
            self.pending = encoded.map(|encoded| match self.meter.kind() {
                Kind::Usage => pb::UsageBatch { id: rand::random(), table: encoded.into(), ..Default::default() },
                Kind::Refusals => pb::UsageBatch { id: rand::random(), refusals: encoded.into(), ..Default::default() },
            });
            self.send_pending().await;
        }
    }

    async fn send_pending(&mut self) {
        let Some(batch) = self.pending.clone() else { return };
        for gateway in (self.gateways)() {
            match timeout(SEND_TIMEOUT, gateway.record(batch.clone())).await {
                Ok(Ok(())) => {
                    self.pending = None;
                    return;
                }
                failure => tracing::debug!(?failure, "an index gateway does not take usage"),
            }
        }
    }
}
