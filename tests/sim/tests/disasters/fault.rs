//! Faults that destroy nothing: sick processes, wrong clocks and full disks, during an operator's ordinary work.

use std::time::Duration;

use anyhow::Result;

use crate::{
    cluster::{Cluster, Stop},
    environment::{Environment, INGESTERS, Role},
};

/// Long enough for a heartbeat timeout, and for a process to find out that it is sick.
const LASTS: Duration = Duration::from_secs(15);

/// Time that a process runs in a series of short runs. It is less than the age at which objects are folded.
const SHORT_RUN: Duration = Duration::from_millis(1_500);

/// A state that begins and ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fault {
    /// The bucket refuses one process.
    CutOff(Role),
    /// The bucket holds the requests of one process for seconds.
    SlowBucket(Role),
    /// The process does not run, and its connections stay open.
    Hung(Role),
    /// The ingester sends heartbeats, and answers after seconds.
    Slow(Role),
    FullDisk(Role),
    /// The clocks of the bucket and the compactors are a year ahead.
    ClockAhead,
    /// The bucket refuses the requests of a querier beyond a rate.
    Throttling,
    FullBucket,
    Outage,
    /// Each request of each process waits for one of these numbers of seconds, at random.
    RandomDelays(&'static [u64]),
    /// The bucket fails this many thousandths of each process's requests, at random.
    RandomFailures(u16),
    /// A firewall drops the connections that the first process opens to the second.
    NoCalls(Role, Role),
    /// Gossip does not get from the first zone to the second.
    NoGossip(usize, usize),
    /// The ruler does not reach Alertmanager.
    NoAlertmanager(Role),
}

/// Work on the cluster while faults last.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Work {
    Nothing,
    /// Each ingester gets an empty volume as soon as the last one is ready.
    ReplaceVolumes(Stop),
    /// Three empty ingesters start at once.
    ScaleUp,
    /// The distributor and one process of each role that reads are killed and started again.
    Restarts,
    /// The compactors are killed again and again.
    ShortRuns,
}

/// Up to three faults at once, and some work.
#[derive(Debug)]
pub(crate) struct Trouble {
    faults: Vec<Fault>,
    work: Work,
}

impl Trouble {
    /// The `seed` chooses the work and the first fault, so that consecutive seeds have all of them.
    pub(crate) fn choose(seed: u64, environment: &Environment) -> Self {
        let has_replicas = environment.ring.replication_factor > 1;
        let ingester = Role::Ingester(environment.below(INGESTERS));
        let all = [
            Fault::CutOff(Role::IndexGateway(0)),
            Fault::CutOff(Role::Querier(0)),
            Fault::Hung(ingester),
            Fault::ClockAhead,
            Fault::CutOff(Role::Compactor(0)),
            Fault::SlowBucket(Role::IndexGateway(0)),
            Fault::Slow(ingester),
            Fault::Outage,
            Fault::FullDisk(ingester),
            Fault::CutOff(ingester),
            Fault::FullBucket,
        ];
        let last_stop = if has_replicas { Stop::Kill } else { Stop::Terminate };
        let works = [
            Work::ReplaceVolumes(Stop::Terminate),
            Work::ScaleUp,
            Work::ReplaceVolumes(last_stop),
            Work::Restarts,
            Work::ShortRuns,
        ];
        let mut trouble = Self { faults: vec![all[seed as usize % all.len()]], work: Work::Nothing };
        let work = works[seed as usize % works.len()];
        if work.is_possible_during(trouble.faults[0]) {
            trouble.work = work;
        }
        for fault in [environment.choose(&all), environment.choose(&all)] {
            let is_apart = trouble.faults.iter().all(|other| other.victim() != fault.victim());
            if is_apart && trouble.work.is_possible_during(fault) {
                trouble.faults.push(fault);
            }
        }
        trouble
    }

    /// Lets the trouble happen. All processes run again afterwards.
    pub(crate) fn strike(&self, cluster: &mut Cluster) -> Result<()> {
        tracing::info!(trouble = ?self);
        cluster.client.allow_failures(!self.is_tolerated(cluster.has_replicas()));
        let end = cluster.environment.elapsed() + LASTS;
        self.faults.iter().for_each(|fault| cluster.environment.begin(*fault));
        self.work.run(cluster)?;
        cluster.run_for(end.saturating_sub(cluster.environment.elapsed()))?;
        self.faults.iter().for_each(|fault| cluster.environment.end(*fault));
        Ok(())
    }

    /// Whether every query must be answered meanwhile.
    fn is_tolerated(&self, has_replicas: bool) -> bool {
        let stops_ingester = |fault: &Fault| matches!(fault, Fault::Hung(_) | Fault::Slow(_));
        let lacks_ingester = self.faults.iter().any(stops_ingester) || matches!(self.work, Work::ReplaceVolumes(_));
        !self.faults.contains(&Fault::Outage) && self.work != Work::Restarts && (has_replicas || !lacks_ingester)
    }
}

impl Fault {
    /// The process that it befalls, or `None` if there is no single one.
    fn victim(self) -> Option<Role> {
        match self {
            Self::CutOff(role)
            | Self::SlowBucket(role)
            | Self::Hung(role)
            | Self::Slow(role)
            | Self::NoCalls(role, _)
            | Self::NoAlertmanager(role)
            | Self::FullDisk(role) => Some(role),
            Self::ClockAhead | Self::Throttling | Self::FullBucket | Self::Outage | Self::NoGossip(..) => None,
            Self::RandomDelays(_) | Self::RandomFailures(_) => None,
        }
    }
}

impl Work {
    /// Whether the processes that it starts can become ready.
    fn is_possible_during(self, fault: Fault) -> bool {
        match (self, fault.victim()) {
            (Self::Nothing, _) => true,
            (_, None) => fault == Fault::ClockAhead,
            (Self::ReplaceVolumes(_) | Self::ScaleUp, Some(victim)) => !matches!(victim, Role::Ingester(_)),
            (Self::ShortRuns, Some(victim)) => !matches!(victim, Role::Compactor(_)),
            // Faults befall the first process of a role, and this restarts the second.
            (Self::Restarts, Some(_)) => true,
        }
    }

    fn run(self, cluster: &mut Cluster) -> Result<()> {
        match self {
            Self::Nothing => Ok(()),
            Self::ReplaceVolumes(stop) => (0..INGESTERS).try_for_each(|number| cluster.replace_volume(number, stop)),
            Self::ScaleUp => cluster.add_ingesters(3),
            Self::Restarts => {
                for role in [
                    Role::Distributor(0),
                    Role::IndexGateway(1),
                    Role::Querier(1),
                    Role::Compactor(1),
                    Role::Frontend(0),
                ] {
                    cluster.run_for(SHORT_RUN)?;
                    cluster.restart(role)?;
                }
                Ok(())
            }
            Self::ShortRuns => {
                for _ in 0..LASTS.div_duration_f32(SHORT_RUN) as usize {
                    (0..cluster.environment.scenario.peers).try_for_each(|at| cluster.restart(Role::Compactor(at)))?;
                    cluster.run_for(SHORT_RUN)?;
                }
                Ok(())
            }
        }
    }
}
