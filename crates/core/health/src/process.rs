//! Decides whether a process keeps its work while a dependency fails.
//!
//! If one process cannot reach the bucket, its peers should take over. If none can, all must keep working, or the
//! cluster would have no ready pod. So health is relative, as in outlier detection: a process yields only to a peer
//! with fewer failing dependencies. Of three queriers, one that alone cannot read the bucket yields. If all three
//! cannot, none does.

use std::{collections::BTreeMap, time::Duration};

use skald_ring::Health;

use crate::{
    check::Check,
    clocks::ClockFault,
    dependency::{Dependencies, Dependency, Work},
    report::Report,
    status::Status,
    timing::Timing,
};

/// Only the evaluation of rules needs these, and no request.
const NOT_FOR_REQUESTS: [Dependency; 3] = [Dependency::Receivers, Dependency::Relay, Dependency::Frontends];

/// A bucket that is slow, or fails at random, lets some processes pass their probes by luck.
const BUCKET: [Dependency; 2] = [Dependency::BucketReads, Dependency::BucketWrites];

/// These answer from the bucket, directly or through each other, and so pass its faults on.
const BEFORE_BUCKET: [Dependency; 3] = [Dependency::IndexGateways, Dependency::Schedulers, Dependency::Frontends];

/// The health of one process. The caller records the results of probes, and calls [`ProcessHealth::compare`] every tick.
#[derive(Debug)]
pub struct ProcessHealth {
    timing: Timing,
    checks: BTreeMap<Dependency, Check>,
    /// The time of the last trouble with each part of the [`BUCKET`], until that is [`Timing::suspicion`] ago.
    troubles: BTreeMap<Dependency, Duration>,
    works: BTreeMap<Work, Standing>,
    /// The requests from a load balancer, which go to all roles or to none.
    requests: Standing,
    /// Time at which the quorum was lost or regained, while peers may not have noticed the same yet.
    gossip_changed_at: Option<Duration>,
    /// The fault of the clock that counts, and the time at which it was last found.
    clock_fault: Option<(ClockFault, Duration)>,
}

/// The standing of a process among the peers that could do some of its work.
#[derive(Debug, Default)]
struct Standing {
    needs: Dependencies,
    has_peer: bool,
    has_worse_peer: bool,
    better_peer_since: Option<Duration>,
    has_yielded: bool,
}

impl Standing {
    fn compare<'a>(&mut self, own: Report, peers: impl Iterator<Item = &'a Report>, timing: &Timing, now: Duration) {
        let failing = own.failing & self.needs;
        let mut has_better_peer = false;
        (self.has_peer, self.has_worse_peer) = (false, false);
        for peer in peers {
            self.has_peer = true;
            // Processes notice the start and the end of a common outage at different times. So the last probes must
            // agree before work moves, but a single probe does not move it back.
            has_better_peer |= match self.has_yielded {
                true => (peer.failing & self.needs) < failing,
                false => ((peer.failing | peer.suspected) & self.needs) < (failing & own.suspected),
            };
            self.has_worse_peer |= (peer.failing & self.needs) > failing;
        }
        self.better_peer_since = has_better_peer.then(|| self.better_peer_since.unwrap_or(now));
        self.has_yielded = self.better_peer_since.is_some_and(|since| now.saturating_sub(since) >= timing.period);
    }
}

fn most_gateways_suspect_bucket(peers: &[Report]) -> bool {
    let gateways = peers.iter().filter(|peer| peer.works & Work::Views.bit() != 0);
    let suspecting = gateways.clone().filter(|peer| (peer.failing | peer.suspected).contains(Dependency::BucketReads));
    suspecting.count() * 2 > gateways.count()
}

impl ProcessHealth {
    /// A process without work.
    pub fn new(timing: Timing) -> Self {
        Self {
            timing,
            checks: BTreeMap::new(),
            troubles: BTreeMap::new(),
            works: BTreeMap::new(),
            requests: Standing::default(),
            gossip_changed_at: None,
            clock_fault: None,
        }
    }

    /// Adds a kind of work with the dependencies that it needs.
    pub fn add_work(&mut self, work: Work, needs: &[Dependency]) {
        self.works.entry(work).or_default().needs = Dependencies::of(needs.iter().copied());
        let all = self.works.values().fold(Dependencies::default(), |all, standing| all | standing.needs);
        // Of all requests, only pushes are judged by the clock. An ingester stays ready anyway, because queries need it.
        let needs_clock = self.works.contains_key(&Work::Pushes) && !self.works.contains_key(&Work::Flushes);
        self.requests.needs = all.without(NOT_FOR_REQUESTS).without((!needs_clock).then_some(Dependency::Clock));
        for &need in needs {
            self.checks.entry(need).or_default();
        }
    }

    /// Counts `dependency` as failing until a probe passes.
    pub fn require_proof(&mut self, dependency: Dependency) {
        self.checks.insert(dependency, Check::unproven());
    }

    /// Records that a probe of the bucket has failed, is slow or has needed retries. For a while, peers then do not take
    /// this process to be better off.
    pub fn record_trouble(&mut self, dependency: Dependency, now: Duration) {
        if BUCKET.contains(&dependency) {
            self.troubles.insert(dependency, now);
        }
    }

    /// Records the result of a probe.
    pub fn record(&mut self, dependency: Dependency, result: Result<(), String>, now: Duration) {
        if result.is_err() {
            self.record_trouble(dependency, now);
        }
        let failure = match dependency {
            // Silence has lasted already when it is noticed.
            Dependency::Gossip => Duration::ZERO,
            Dependency::Kafka => self.timing.rebalance,
            _ => self.timing.failure,
        };
        let check = self.checks.entry(dependency).or_default();
        let was_failing = check.is_failing();
        check.record(result, &Timing { failure, ..self.timing }, now);
        if dependency == Dependency::Gossip && check.is_failing() != was_failing {
            self.gossip_changed_at = Some(now);
        }
    }

    /// Records the result of [`crate::Clocks::compare`].
    pub fn record_clock(&mut self, result: Result<(), ClockFault>, now: Duration) {
        let is_failing = self.failure(Dependency::Clock).is_some();
        let result = result.map_err(|found| match self.clock_fault {
            // The peers' reports show a change one by one, so a majority comes and goes meanwhile.
            Some((last, at))
                if is_failing && last.is_outvoted != found.is_outvoted && now < at + self.timing.failure =>
            {
                last
            }
            _ => self.clock_fault.insert((found, now)).0,
        });
        self.record(Dependency::Clock, result.map_err(ClockFault::cause), now);
    }

    /// The pause before the next probe of `dependency`. `None` while it works, and only a suspicion calls for one.
    pub fn next_probe(&self, dependency: Dependency) -> Option<Duration> {
        let check = self.checks.get(&dependency)?;
        match check.status {
            Status::Working => None,
            Status::Degraded if check.has_last_failed => Some(self.timing.tick),
            // Half a period, so that it notices the end of a common outage before a peer has been better off for one.
            _ => Some(self.timing.period / 2),
        }
    }

    /// Decides on the work of this process, given the current reports of all others.
    pub fn compare(&mut self, peers: &[Report], now: Duration) {
        self.gossip_changed_at.take_if(|at| now.saturating_sub(*at) >= self.timing.period);
        self.troubles.retain(|_, at| now.saturating_sub(*at) < self.timing.suspicion);
        // A process gives work up only while its own probes fail. Probes that reach the bucket may be failing by chance.
        let blames_bucket = most_gateways_suspect_bucket(peers);
        let suspected = self.checks.iter().filter(|(dependency, check)| {
            if BUCKET.contains(dependency) {
                return check.keeps_failing;
            }
            check.has_last_failed && !(blames_bucket && BEFORE_BUCKET.contains(dependency))
        });
        let suspected = Dependencies::of(suspected.map(|(it, _)| *it));
        let own = Report { failing: self.reasons_to_yield(), suspected, ..self.report(true) };
        for (work, standing) in &mut self.works {
            standing.compare(own, peers.iter().filter(|peer| peer.works & work.bit() != 0), &self.timing, now);
        }
        let behind_same_balancer = peers.iter().filter(|peer| peer.works == own.works && peer.is_ready);
        self.requests.compare(own, behind_same_balancer, &self.timing, now);
        // While no peer takes the requests, a longer recovery is only a longer outage.
        if !self.requests.has_peer
            && let Some(gossip) = self.checks.get_mut(&Dependency::Gossip)
        {
            gossip.forget_relapses(&self.timing, now);
        }
    }

    /// The report for the peers. `is_ready` is the result of all checks of `/ready`.
    pub fn report(&self, is_ready: bool) -> Report {
        Report {
            works: self.works.keys().fold(0, |bits, work| bits | work.bit()),
            is_ready,
            failing: self.those(Check::is_failing),
            suspected: self.those(|check| check.has_last_failed) | Dependencies::of(self.troubles.keys().copied()),
        }
    }

    /// The health to announce for `work`. Rings and schedulers move work only from sick members to well ones.
    pub fn health(&self, work: Work) -> Health {
        let Some(standing) = self.works.get(&work) else { return Health::Unknown };
        let failing = self.reasons_to_yield() & standing.needs;
        let unproven = self.those(|check| check.is_unproven) & standing.needs;
        let must_give_up = standing.has_yielded || !unproven.is_empty();
        // If ingesters have crashed, groups would visit the last ruler to lose the quorum, and the first to regain it.
        if work == Work::Rules && standing.has_peer && self.gossip_changed_at.is_some() && !must_give_up {
            return Health::Unknown;
        }
        if failing.is_empty() {
            // The bucket's client has retried before a probe fails, and only rules cost anything to move.
            let degraded =
                self.those(|check| check.status == Status::Degraded) & Dependencies::of(BUCKET) & standing.needs;
            return Health::well_if(degraded.is_empty() || work == Work::Rules);
        }
        if must_give_up || failing.contains(Dependency::Gossip) {
            Health::Sick
        } else if standing.has_worse_peer && standing.better_peer_since.is_none() {
            Health::Well
        } else if work == Work::Rules && standing.has_peer {
            // Groups would visit the ruler that notices a common outage last, and a move may repeat messages to webhooks.
            Health::Unknown
        } else {
            Health::Sick
        }
    }

    /// Whether `dependency` fails, and a peer that is better off has taken `work`.
    pub fn has_yielded(&self, work: Work, dependency: Dependency) -> bool {
        self.failure(dependency).is_some() && self.works.get(&work).is_some_and(|standing| standing.has_yielded)
    }

    /// Checks that the process should get requests.
    ///
    /// # Errors
    /// A line for each dependency that fails, the worst first.
    pub fn ready(&self) -> Result<(), String> {
        let failing = self.reasons_to_yield() & self.requests.needs;
        // A process that is cut off cannot see who is better off.
        let gives_up = self.requests.has_yielded || failing.contains(Dependency::Gossip);
        if failing.is_empty() || !gives_up {
            return Ok(());
        }
        let checks = self.checks.iter().rev().filter(|(dependency, _)| failing.contains(**dependency));
        let mut lines: Vec<_> = checks.map(|(it, check)| format!("{}: {}", it.headline(), check.cause)).collect();
        lines.dedup();
        Err(lines.join("\n"))
    }

    /// The dependencies that this process uses.
    pub fn dependencies(&self) -> impl Iterator<Item = Dependency> {
        self.checks.keys().copied()
    }

    /// The cause, if `dependency` is failing.
    pub fn failure(&self, dependency: Dependency) -> Option<&str> {
        self.checks.get(&dependency).filter(|check| check.is_failing()).map(|check| check.cause.as_str())
    }

    /// The failing dependencies, except a clock that may be the right one.
    fn reasons_to_yield(&self) -> Dependencies {
        let is_outvoted = self.clock_fault.is_some_and(|(fault, _)| fault.is_outvoted);
        self.those(Check::is_failing).without((!is_outvoted).then_some(Dependency::Clock))
    }

    fn those(&self, is_included: impl Fn(&Check) -> bool) -> Dependencies {
        Dependencies::of(self.checks.iter().filter(|(_, check)| is_included(check)).map(|(dependency, _)| *dependency))
    }
}
