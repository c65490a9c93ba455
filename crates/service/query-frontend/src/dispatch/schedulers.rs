//! Calls to the schedulers that are not ejected.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use prometheus_client::metrics::gauge::Gauge;
use skald_outliers::{Outliers, Peers, probe};
use skald_wire::{RpcError, api::SchedulerApi, pb};

/// Interval at which a running task looks whether its scheduler has failed.
const FAILURE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Fewer than a scheduler sends to a querier, so that it ejects a slow querier before it is ejected itself.
const REQUESTS_PER_PROBE: u32 = 2;

/// Returns the live schedulers with their addresses. It is called for every task, so it must be cheap.
pub type Schedulers = Arc<dyn Fn() -> Vec<(String, Arc<dyn SchedulerApi>)> + Send + Sync>;

/// A scheduler with its name.
pub(crate) type Named = (String, Arc<dyn SchedulerApi>);

/// The way to choose a task's scheduler.
#[derive(Clone, Copy)]
pub(crate) enum Turn {
    /// The first by name, on which all frontends agree. A scheduler can limit only the large queries that it sees.
    First,
    /// Round robin.
    Next,
}

/// Spreads tasks over the schedulers.
pub(crate) struct Balancer {
    discovery: Discovery,
    pub(crate) outliers: Outliers,
    next: AtomicUsize,
    next_spare: AtomicUsize,
}

impl Balancer {
    pub(crate) fn new(regular: Schedulers, spare: Schedulers, ejected: Gauge) -> Self {
        let discovery = Discovery { regular, spare };
        let outliers = Outliers::new(discovery.clone(), ejected);
        Self { discovery, outliers, next: 0.into(), next_spare: 0.into() }
    }

    /// Returns the scheduler whose `turn` it is, or a spare if all regular ones have failed.
    pub(crate) fn pick(&self, turn: Turn) -> Option<Named> {
        let turn = match turn {
            Turn::Next => self.next.fetch_add(1, Ordering::Relaxed),
            Turn::First => 0,
        };
        let regular = self.one_of((self.discovery.regular)(), turn)?;
        if self.works(&regular) {
            return Some(regular);
        }
        Some(self.pick_spare().filter(|spare| self.works(spare)).unwrap_or(regular))
    }

    pub(crate) fn pick_spare(&self) -> Option<Named> {
        self.one_of((self.discovery.spare)(), self.next_spare.fetch_add(1, Ordering::Relaxed))
    }

    fn one_of(&self, mut schedulers: Vec<Named>, turn: usize) -> Option<Named> {
        self.outliers.remove_ejected(&mut schedulers, |(name, _)| name);
        schedulers.sort_unstable_by(|left, right| left.0.cmp(&right.0));
        let index = turn.checked_rem(schedulers.len())?;
        Some(schedulers.swap_remove(index))
    }

    fn works(&self, (name, _): &Named) -> bool {
        !self.outliers.has_failed(name)
    }

    /// Sends a task to `scheduler`. If that fails its probes meanwhile, another one gets the task too, as built `again`.
    /// A scheduler that no querier reaches would keep it until its deadline.
    pub(crate) async fn execute(
        &self,
        scheduler: &Named,
        request: pb::ExecuteRequest,
        again: impl FnOnce() -> Option<pb::ExecuteRequest>,
    ) -> Result<pb::TaskOutcome, RpcError> {
        let hedge = async {
            let other = self.replacement_for(scheduler).await;
            self.call(&other, again()?).await.ok().filter(|outcome| probe::check(outcome).is_ok())
        };
        tokio::select! {
            biased;
            response = self.call(scheduler, request) => response,
            Some(outcome) = hedge => Ok(outcome),
        }
    }

    async fn replacement_for(&self, scheduler: &Named) -> Named {
        loop {
            tokio::time::sleep(FAILURE_POLL_INTERVAL).await;
            if !self.works(scheduler)
                && let Some(other) = self.pick(Turn::Next).filter(|other| self.works(other))
            {
                return other;
            }
        }
    }

    async fn call(&self, (name, client): &Named, request: pb::ExecuteRequest) -> Result<pb::TaskOutcome, RpcError> {
        let response = self.outliers.watch(name, client.execute(request)).await;
        match &response {
            Err(RpcError::Unavailable(cause)) => {
                self.outliers.eject(name, cause);
                // The error of a connection does not say where it led.
                return Err(RpcError::Unavailable(format!("{cause}; the call was to query scheduler {name}")));
            }
            // It may have no querier that works.
            Ok(outcome) if probe::check(outcome).is_err() => self.outliers.suspect(name),
            Ok(pb::TaskOutcome { stats: Some(stats), .. }) => {
                self.outliers.note_work(Duration::from_nanos(stats.exec_ns))
            }
            _ => {}
        }
        response
    }
}

#[derive(Clone)]
struct Discovery {
    regular: Schedulers,
    spare: Schedulers,
}

impl Discovery {
    fn all(&self) -> impl Iterator<Item = Named> {
        (self.regular)().into_iter().chain((self.spare)())
    }
}

#[async_trait]
impl Peers for Discovery {
    fn role(&self) -> &'static str {
        "query scheduler"
    }

    fn names(&self) -> BTreeSet<String> {
        self.all().map(|(name, _)| name).collect()
    }

    fn requests_per_probe(&self) -> u32 {
        REQUESTS_PER_PROBE
    }

    async fn probe(&self, name: &str) -> Result<(), RpcError> {
        let found = self.all().find(|(other, _)| other == name);
        let (_, client) = found.ok_or_else(|| RpcError::Unavailable("it has left the ring".into()))?;
        probe::check(&client.execute(probe::task()).await?)
    }
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;
    use skald_wire::{api::RpcStream, pb::task_outcome::Outcome};
    use tokio::time::{sleep, timeout};

    use super::*;

    #[derive(Clone, Copy, Debug, PartialEq)]
    enum Fault {
        Unreachable,
        NoQuerier,
        BadQuerier,
    }

    #[derive(Default)]
    struct Fake {
        fault: Mutex<Option<Fault>>,
        users_tasks: AtomicUsize,
    }

    #[async_trait]
    impl SchedulerApi for Fake {
        async fn execute(&self, request: pb::ExecuteRequest) -> Result<pb::TaskOutcome, RpcError> {
            self.users_tasks.fetch_add(usize::from(request.tenant != probe::NAME), Ordering::Relaxed);
            let fault = *self.fault.lock();
            let outcome = match fault {
                None => Outcome::Log(Default::default()),
                Some(Fault::Unreachable) => return Err(RpcError::Unavailable("down".into())),
                Some(Fault::NoQuerier) => std::future::pending().await,
                Some(Fault::BadQuerier) => Outcome::Error(pb::TaskError { status: 500, ..Default::default() }),
            };
            Ok(pb::TaskOutcome { outcome: Some(outcome), ..Default::default() })
        }

        async fn work(&self, _: RpcStream<pb::WorkerMessage>) -> Result<RpcStream<pb::SchedulerMessage>, RpcError> {
            Err(RpcError::Cancelled)
        }
    }

    /// Sends a task each second, and returns how many of them fail.
    async fn failures(balancer: &Balancer, tasks: usize) -> usize {
        let mut failures = 0;
        for _ in 0..tasks {
            let scheduler = balancer.pick(Turn::Next).unwrap();
            let call = balancer.execute(&scheduler, Default::default(), || Some(Default::default()));
            let response = timeout(Duration::from_secs(7), call).await.unwrap();
            failures += usize::from(response.and_then(|outcome| probe::check(&outcome)).is_err());
            sleep(Duration::from_secs(1)).await;
        }
        failures
    }

    #[tokio::test]
    async fn all_queries_go_to_the_first_scheduler_that_is_not_ejected() {
        let all: Vec<Named> = ["b", "a", "c"].map(|name| (name.into(), Arc::new(Fake::default()) as _)).into();
        let balancer = Balancer::new(Arc::new(move || all.clone()), Arc::new(Vec::new), Gauge::default());
        let picks = |turn| [turn; 3].map(|turn| balancer.pick(turn).unwrap().0);
        assert_eq!([picks(Turn::Next), picks(Turn::First)], [["a", "b", "c"], ["a"; 3]]);
        balancer.outliers.eject("a", "no answer");
        assert_eq!(picks(Turn::First), ["b"; 3]);
    }

    #[tokio::test(start_paused = true)]
    async fn probes_that_time_out_beside_completed_work_are_overload() {
        let only: Named =
            ("only".into(), Arc::new(Fake { fault: Mutex::new(Some(Fault::NoQuerier)), ..Fake::default() }));
        let outliers =
            Balancer::new(Arc::new(move || vec![only.clone()]), Arc::new(Vec::new), Gauge::default()).outliers;
        outliers.eject("only", "no answer");
        for (work_ms, have_all_failed) in [(10, true), (2000, false), (10, true)] {
            sleep(Duration::from_secs(20)).await;
            outliers.note_work(Duration::from_millis(work_ms));
            assert_eq!(outliers.have_all_failed(), have_all_failed, "{work_ms}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_failed_scheduler_gets_only_probes_until_it_works() {
        for fault in [Fault::Unreachable, Fault::NoQuerier, Fault::BadQuerier] {
            for regulars in [1, 2] {
                let bad = Arc::new(Fake { fault: Mutex::new(Some(fault)), ..Fake::default() });
                let mut regular: Vec<Named> =
                    vec![("bad".into(), bad.clone()), ("good".into(), Arc::new(Fake::default()))];
                let spare = regular.split_off(regulars);
                let balancer =
                    Balancer::new(Arc::new(move || regular.clone()), Arc::new(move || spare.clone()), Gauge::default());
                assert_eq!(failures(&balancer, 200).await, usize::from(fault != Fault::NoQuerier), "{fault:?}");
                assert_eq!(bad.users_tasks.swap(0, Ordering::Relaxed), 1, "{fault:?}");

                *bad.fault.lock() = None;
                sleep(Duration::from_secs(10)).await;
                assert_eq!(failures(&balancer, 10).await, 0);
                assert_eq!(bad.users_tasks.load(Ordering::Relaxed), 10 / regulars, "{fault:?}");
            }
        }
    }
}
