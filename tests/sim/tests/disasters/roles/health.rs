//! The health of a process.

use std::{sync::Arc, time::Duration};

use skald_monitor::{Dependency, Membership, Monitor, Work, watched_ingesters};
use skald_outliers::Outliers;
use skald_ring::{Health, HealthCheck};
use skald_wire::api::{ClientFactory, IngesterApi};

use super::Start;
use crate::fault::Fault;

/// Time after which a process knows that it has lost the bucket.
const NOTICED_AFTER: Duration = Duration::from_secs(3);

impl Start {
    /// Stands in for the program's probe of the bucket, which takes some time to notice a fault.
    pub(super) fn health(&self) -> HealthCheck {
        let (environment, role) = (self.environment.clone(), self.role);
        let faults = [Fault::Outage, Fault::CutOff(role), Fault::SlowBucket(role)];
        let is_noticed = move |fault| environment.age_of(fault).is_some_and(|age| age >= NOTICED_AFTER);
        Arc::new(move || Health::well_if(!faults.into_iter().any(&is_noticed)))
    }

    /// Starts the real health model, if the scenario has zones.
    pub(super) fn monitor(&self, work: Work, needs: &[Dependency]) -> Option<Monitor> {
        let environment = &self.environment;
        let monitor = environment.scenario.has_zones().then(|| Monitor::new(environment.ring.heartbeat_timeout))?;
        monitor.add_work(work, needs);
        let checked = monitor.clone();
        let membership = Membership {
            monitor: monitor.clone(),
            gossip: environment.gossip.clone(),
            ring: environment.ring,
            incarnation: self.incarnation,
            ingesters: environment.network.ingester_clients(self.role),
            is_ready: Arc::new(move || checked.ready().is_ok()),
        };
        tokio::spawn(membership.run());
        Some(monitor)
    }

    pub(super) fn watched_ingesters(&self, monitor: Option<&Monitor>) -> ClientFactory<dyn IngesterApi> {
        let clients = self.environment.network.ingester_clients(self.role);
        match monitor {
            Some(monitor) => watched_ingesters(monitor.clone(), clients),
            None => clients,
        }
    }
}

/// Counts `dependency` as failed while all its processes fail their probes.
pub(super) fn follow(monitor: Option<Monitor>, dependency: Dependency, outliers: Outliers) {
    let Some(monitor) = monitor else { return };
    tokio::spawn(
        async move { monitor.follow(dependency, || outliers.probe_all(), || outliers.have_all_failed()).await },
    );
}
