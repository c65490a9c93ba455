//! The loops of a process that has peers.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures::{StreamExt, stream::FuturesUnordered};
use skald_gossip::Gossip;
use skald_health::{Dependency, ProcessIdentity, Replicas, Report};
use skald_outliers::probe::{PROBE_BYTES, is_fault};
use skald_ring::{
    AutoForget, FORGET_AFTER_TIMEOUTS, HEALTH_RING, Incarnation, Instance, RingConfig, State, auto_forget,
};
use skald_wire::{
    api::{ClientFactory, IngesterApi},
    pb,
};
use tokio::time::{Instant, sleep, timeout};

use crate::monitor::Monitor;

/// Number of ingesters that a cause names.
const NAMED_MAX: usize = 8;

static PADDING: [u8; PROBE_BYTES] = [0; PROBE_BYTES];

/// A process as a member of a cluster.
#[derive(Clone)]
pub struct Membership {
    /// Its health.
    pub monitor: Monitor,
    /// Its copy of the rings.
    pub gossip: Gossip,
    /// The settings of the ingesters' ring.
    pub ring: RingConfig,
    /// This run of the process.
    pub incarnation: Incarnation,
    /// Its identity in its reports.
    pub identity: ProcessIdentity,
    /// Clients for probes, which raise no suspicions.
    pub ingesters: ClientFactory<dyn IngesterApi>,
    /// Whether all checks of `/ready` pass.
    pub is_ready: Arc<dyn Fn() -> bool + Send + Sync>,
}

impl Membership {
    /// Runs until it is dropped. Call it once all work has been added to the monitor.
    pub async fn run(self) {
        tokio::join!(
            self.exchange_reports(),
            self.watch_ingesters(),
            self.watch_gossip(),
            self.watch_zones(),
            self.watch_clocks()
        );
    }

    /// Withdraws the report of a process that stops.
    pub fn leave(&self) {
        self.publish(Instance {
            state: State::Left,
            ..self.monitor.report(false).to_record(self.incarnation, &self.identity)
        });
    }

    async fn exchange_reports(&self) {
        let timing = self.monitor.timing();
        let mut published: Option<(Report, Instant)> = None;
        loop {
            let peers = Report::of_peers(&self.gossip.snapshot(), self.incarnation, self.gossip.now_ms(), timing);
            self.monitor.compare(&peers);
            let report = self.monitor.report((self.is_ready)());
            if published.is_none_or(|(last, at)| last != report || at.elapsed() >= timing.period) {
                published = Some((report, Instant::now()));
                self.publish(report.to_record(self.incarnation, &self.identity));
                self.forget_crashed();
            }
            sleep(timing.tick).await;
        }
    }

    fn publish(&self, record: Instance) {
        if let Err(error) = self.gossip.update(HEALTH_RING, record) {
            tracing::error!(%error, "cannot publish the health report, so peers and /status do not see this process; check the length of its name, zone and address");
        }
    }

    fn forget_crashed(&self) {
        let RingConfig { heartbeat_timeout, replication_factor, .. } = self.ring;
        let rule =
            AutoForget { silent_for: heartbeat_timeout * FORGET_AFTER_TIMEOUTS, heartbeat_timeout, replication_factor };
        for id in auto_forget(&self.gossip.snapshot(), HEALTH_RING, self.gossip.now_ms(), &rule) {
            self.gossip.forget(HEALTH_RING, &id);
        }
    }

    async fn watch_ingesters(&self) {
        let timing = self.monitor.timing();
        while self.monitor.uses(Dependency::Ingesters) {
            let is_suspected = timeout(timing.idle_period, self.monitor.probe_due(Dependency::Ingesters)).await.is_ok();
            // Routine probes are empty, because bytes between zones cost money.
            let padding: &[u8] = if is_suspected { &PADDING } else { &[] };
            self.monitor.judge(Dependency::Ingesters, self.check_calls(padding)).await;
        }
    }

    async fn check_calls(&self, padding: &'static [u8]) -> Result<(), String> {
        let (replicas, timing) = (self.replicas(), self.monitor.timing());
        let silent = replicas.silent(timing.silence);
        let result = self
            .probe(&replicas, padding, timing.probe_time_max(), |missing| replicas.fail_without(missing, &silent))
            .await;
        result.map_err(|errors| list(errors.iter().map(|(id, error)| format!("{id} ({error})"))))
    }

    async fn watch_gossip(&self) {
        let timing = self.monitor.timing();
        // Until then, a check at startup keeps the process unready.
        let mut has_had_contact = false;
        while self.monitor.uses(Dependency::Gossip) {
            let silence_ms = self.gossip.snapshot().silence_ms(self.incarnation, self.gossip.now_ms(), &self.ring);
            if Duration::from_millis(silence_ms) <= timing.isolation {
                has_had_contact = true;
                self.monitor.record(Dependency::Gossip, self.check_heartbeats().await);
            } else if has_had_contact {
                self.monitor.record(Dependency::Gossip, Err("no heartbeat of another process arrives".to_owned()));
            }
            sleep(timing.tick).await;
        }
    }

    async fn check_heartbeats(&self) -> Result<(), String> {
        let (replicas, timing) = (self.replicas(), self.monitor.timing());
        let silent = replicas.silent(timing.silence);
        if !replicas.lack_quorum_without(&silent) {
            return Ok(());
        }
        // Gossip that is merely slow, as it is without UDP, must not make all processes unready.
        let expiring = replicas.silent(timing.silence_max);
        let fails = |missing: &BTreeSet<&str>| replicas.lack_quorum_without(&(&(&silent & missing) | &expiring));
        let result = self.probe(&replicas, &PADDING, timing.probe_timeout, fails).await;
        result.map_err(|_| {
            format!("no heartbeat of the ingesters {} arrives", list(silent.iter().map(ToString::to_string)))
        })
    }

    /// Reports too few zones once that has lasted, because the zones of a new cluster join one by one.
    async fn watch_zones(&self) {
        if !self.ring.zone_awareness {
            return;
        }
        let mut enough_at = Instant::now();
        loop {
            let missing = self.replicas().missing_zones();
            if missing == 0 {
                enough_at = Instant::now();
            }
            self.monitor.set_missing_zones(if enough_at.elapsed() >= self.ring.heartbeat_timeout {
                missing
            } else {
                0
            });
            sleep(self.monitor.timing().period).await;
        }
    }

    fn replicas(&self) -> Replicas {
        Replicas::new(&self.gossip.snapshot(), self.gossip.now_ms(), self.ring)
    }

    /// Probes all ingesters, and waits while the dependency `fails` without those that have not answered.
    ///
    /// # Errors
    /// The errors by id, if it still fails in the end.
    async fn probe(
        &self,
        replicas: &Replicas,
        padding: &'static [u8],
        limit: Duration,
        fails: impl Fn(&BTreeSet<&str>) -> bool,
    ) -> Result<(), BTreeMap<String, String>> {
        let (mut missing, mut errors, mut probes) = (BTreeSet::new(), BTreeMap::new(), FuturesUnordered::new());
        for instance in replicas.instances() {
            missing.insert(instance.id.as_str());
            probes.push(async move { (instance.id.as_str(), self.probe_one(instance, padding, limit).await) });
        }
        while fails(&missing) {
            match probes.next().await {
                Some((id, Ok(()))) => _ = missing.remove(id),
                Some((id, Err(error))) => _ = errors.insert(id.to_owned(), error),
                None => return Err(errors),
            }
        }
        Ok(())
    }

    async fn probe_one(&self, instance: &Instance, padding: &'static [u8], limit: Duration) -> Result<(), String> {
        match timeout(limit, (self.ingesters)(instance).probe(pb::Padding { bytes: padding.into() })).await {
            Ok(Err(error)) if is_fault(&error) => Err(error.to_string()),
            Ok(_) => Ok(()),
            Err(_) => Err(format!("no answer within {limit:.1?}")),
        }
    }
}

fn list(items: impl ExactSizeIterator<Item = String>) -> String {
    let more = (items.len() > NAMED_MAX).then(|| format!("and {} more", items.len() - NAMED_MAX));
    items.take(NAMED_MAX).chain(more).collect::<Vec<_>>().join(", ")
}
