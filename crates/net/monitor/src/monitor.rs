//! The shared handle of the state machine.

use std::{
    fmt,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use futures::FutureExt;
use parking_lot::Mutex;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric},
    metrics::{
        family::Family,
        gauge::{ConstGauge, Gauge},
    },
};
use skald_health::{ClockSpread, Clocks, Dependency, ProcessHealth, Report, Timing, Work};
use skald_ring::{HealthCheck, Incarnation, Rings};
use tokio::{
    sync::Notify,
    time::{Instant, sleep, timeout},
};

/// The health of this process. Clones share it.
#[derive(Clone, Debug)]
pub struct Monitor(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    timing: Timing,
    started: Instant,
    state: Mutex<ProcessHealth>,
    clocks: Mutex<Clocks>,
    suspicions: [Notify; Dependency::ALL.len()],
    /// The number of zones that the replication factor needs beyond those with ingesters.
    missing_zones: AtomicUsize,
}

impl Monitor {
    /// The monitor of a process without work.
    pub fn new(heartbeat_timeout: Duration) -> Self {
        let timing = Timing::new(heartbeat_timeout);
        let state = Mutex::new(ProcessHealth::new(timing));
        let (clocks, suspicions, missing_zones) = Default::default();
        Self(Arc::new(Shared { timing, started: Instant::now(), state, clocks, suspicions, missing_zones }))
    }

    /// The delays.
    pub fn timing(&self) -> &Timing {
        &self.0.timing
    }

    /// Adds a kind of work with its dependencies, and returns [`Monitor::health`] of it.
    pub fn add_work(&self, work: Work, needs: &[Dependency]) -> HealthCheck {
        self.0.state.lock().add_work(work, needs);
        self.health(work)
    }

    /// See [`ProcessHealth::health`].
    pub fn health(&self, work: Work) -> HealthCheck {
        let shared = Arc::clone(&self.0);
        Arc::new(move || shared.state.lock().health(work))
    }

    /// See [`ProcessHealth::has_yielded`].
    pub fn has_yielded(&self, work: Work, dependency: Dependency) -> bool {
        self.0.state.lock().has_yielded(work, dependency)
    }

    /// Checks that the process should get requests.
    ///
    /// # Errors
    /// The text for `/ready`.
    pub fn ready(&self) -> Result<(), String> {
        self.0.state.lock().ready()
    }

    /// The dependencies of this process, each with the cause if it is failing.
    pub fn dependencies(&self) -> Vec<(Dependency, Option<String>)> {
        let state = self.0.state.lock();
        state.dependencies().map(|dependency| (dependency, state.failure(dependency).map(str::to_owned))).collect()
    }

    /// Whether `dependency` keeps failing.
    pub fn is_failing(&self, dependency: Dependency) -> bool {
        self.0.state.lock().failure(dependency).is_some()
    }

    /// Counts `dependency` as failing until a probe passes.
    pub(crate) fn require_proof(&self, dependency: Dependency) {
        self.0.state.lock().require_proof(dependency);
    }

    /// Asks for a probe, because a call has failed or hangs.
    pub fn suspect(&self, dependency: Dependency) {
        self.0.suspicions[dependency as usize].notify_one();
    }

    /// Waits until the next probe of `dependency` is due. Call it from one task, after each probe.
    pub async fn probe_due(&self, dependency: Dependency) {
        let pause = self.0.state.lock().next_probe(dependency);
        // Even if some calls fail all the time, probes add little to the load.
        sleep(pause.unwrap_or(self.0.timing.period)).await;
        if pause.is_none() {
            self.0.suspicions[dependency as usize].notified().await;
        }
    }

    /// Runs a probe that ends within [`Timing::probe_time_max`], and records its result. Its wait counts towards a failure,
    /// but a late answer cancels that: it comes from a process that is only overloaded.
    pub async fn judge(&self, dependency: Dependency, probe: impl Future<Output = Result<(), String>>) {
        let mut probe = pin!(probe);
        if let Ok(result) = timeout(self.0.timing.probe_timeout, &mut probe).await {
            return self.record(dependency, result);
        }
        if !self.is_failing(dependency) {
            self.record(
                dependency,
                Err(format!("a health check has had no answer for {:.1?}", self.0.timing.probe_timeout)),
            );
        }
        self.record(dependency, probe.await);
    }

    /// Judges a dependency whose processes another mechanism probes, and passes suspicions on to it. Runs until it is dropped.
    pub async fn follow(&self, dependency: Dependency, probe_all: impl Fn(), have_all_failed: impl Fn() -> bool) {
        loop {
            if self.0.suspicions[dependency as usize].notified().now_or_never().is_some() {
                probe_all();
            }
            let cause = "none of them passes a health check; check that they run, and the network to them";
            self.record(dependency, if have_all_failed() { Err(cause.to_owned()) } else { Ok(()) });
            sleep(self.0.timing.tick).await;
        }
    }

    /// Records the result of a probe.
    pub fn record(&self, dependency: Dependency, result: Result<(), String>) {
        self.change(dependency, |state, now| state.record(dependency, result, now));
    }

    /// Judges the clock of the process `own`, which reads `now_ms`, by the reports in `rings`.
    pub fn compare_clocks(&self, rings: &Rings, own: Incarnation, now_ms: u64) {
        let result = self.0.clocks.lock().compare(rings, own, now_ms, &self.0.timing, self.0.started.elapsed());
        self.change(Dependency::Clock, |state, now| state.record_clock(result, now));
    }

    /// See [`Clocks::spread`].
    pub fn clock_spread(&self, now_ms: i64) -> ClockSpread {
        self.0.clocks.lock().spread(now_ms, self.0.started.elapsed())
    }

    /// See [`Clocks::is_confirmed`].
    pub fn is_clock_confirmed(&self, now_ms: i64) -> bool {
        self.0.clocks.lock().is_confirmed(now_ms, self.0.started.elapsed())
    }

    /// Applies a result, and logs if `dependency` begins or ceases to fail.
    fn change(&self, dependency: Dependency, record: impl FnOnce(&mut ProcessHealth, Duration)) {
        let mut state = self.0.state.lock();
        let was_failing = state.failure(dependency).is_some();
        record(&mut state, self.0.started.elapsed());
        match state.failure(dependency) {
            Some(cause) if !was_failing => {
                let (dependency, effect) = (dependency.name(), dependency.effect());
                tracing::warn!(dependency, cause, "a dependency keeps failing: {effect}; see /status");
            }
            // The first proof, at startup, is no news.
            None if was_failing && self.0.started.elapsed() > self.0.timing.failure => {
                tracing::info!(dependency = dependency.name(), "a dependency works again");
            }
            _ => {}
        }
    }

    /// See [`ProcessHealth::record_trouble`].
    pub(crate) fn record_trouble(&self, dependency: Dependency) {
        self.0.state.lock().record_trouble(dependency, self.0.started.elapsed());
    }

    /// Describes the lack of zones, if there is one.
    pub fn zone_problem(&self) -> Option<String> {
        let missing = self.0.missing_zones.load(Relaxed);
        (missing > 0).then(|| {
            format!(
                "The ingesters are in too few zones (common.replication_factor needs {missing} more), so lines get fewer \
                 replicas, and pushes can fail whenever an ingester restarts."
            )
        })
    }

    pub(crate) fn set_missing_zones(&self, missing: usize) {
        if self.0.missing_zones.swap(missing, Relaxed) != missing {
            match self.zone_problem() {
                Some(problem) => tracing::warn!("{problem}"),
                None => tracing::info!("the ingesters are in enough zones again"),
            }
        }
    }

    pub(crate) fn uses(&self, dependency: Dependency) -> bool {
        self.0.state.lock().dependencies().any(|used| used == dependency)
    }

    pub(crate) fn compare(&self, peers: &[Report]) {
        self.0.state.lock().compare(peers, self.0.started.elapsed());
        for dependency in Dependency::ALL {
            if peers.iter().any(|peer| peer.suspects(dependency)) {
                self.suspect(dependency);
            }
        }
    }

    /// See [`ProcessHealth::report`].
    pub fn report(&self, is_ready: bool) -> Report {
        self.0.state.lock().report(is_ready)
    }
}

impl Collector for Monitor {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let up = Family::<[(&str, &str); 1], Gauge>::default();
        for (dependency, failure) in self.dependencies() {
            up.get_or_create(&[("dependency", dependency.name())]).set(i64::from(failure.is_none()));
        }
        let help = "0 while a dependency of this process keeps failing, otherwise 1";
        up.encode(encoder.encode_descriptor("skald_dependency_up", help, None, up.metric_type())?)?;
        let zones = ConstGauge::new(self.0.missing_zones.load(Relaxed) as i64);
        let help = "Zones that the replication factor needs beyond those with ingesters";
        zones.encode(encoder.encode_descriptor("skald_ring_missing_zones", help, None, zones.metric_type())?)
    }
}
