//! The health of a process.

use std::{sync::Arc, time::Duration};

use anyhow::Result;
use skald_blob::{BlobStore, Pacer};
use skald_monitor::{BucketCheck, Dependency, Membership, Monitor, Operations, Work, watched_ingesters};
use skald_outliers::Outliers;
use skald_ring::{Health, HealthCheck};
use skald_wire::api::{ClientFactory, IngesterApi};

use super::Start;
use crate::fault::Fault;

/// Time after which a process knows that it has lost the bucket.
const NOTICED_AFTER: Duration = Duration::from_secs(3);

impl Start {
    /// Without zones, this stands in for the probes of the bucket, which take some time to notice a fault.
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
            identity: Default::default(),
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

    /// Returns the monitor of a process that needs only the bucket, if the scenario has zones, and the store for its role.
    pub(super) async fn probed_store(
        &self,
        work: Work,
        need: Dependency,
    ) -> Result<(Option<Monitor>, Arc<dyn BlobStore>)> {
        let Some(monitor) = self.monitor(work, &[need]) else { return Ok((None, self.store())) };
        let store = self.probe_bucket(&monitor, need).await?;
        Ok((Some(monitor), store))
    }

    /// Starts the real probes of the bucket, and returns the store whose requests call for them.
    pub(super) async fn probe_bucket(&self, monitor: &Monitor, need: Dependency) -> Result<Arc<dyn BlobStore>> {
        let writes = need == Dependency::BucketWrites;
        let needs = Operations { writes, reads: !writes, deletes: false, other_writers: true };
        let check = BucketCheck::start(self.store(), Pacer::default(), needs, monitor.clone()).await;
        let mut check = check.map_err(anyhow::Error::msg)?;
        let store = check.watched_store();
        tokio::spawn(async move { check.run().await });
        Ok(store)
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
