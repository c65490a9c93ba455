//! Connects the monitor of this process to its roles, to gossip and to `/ready`.

use std::sync::Arc;

use skald_health::{ProcessIdentity, Roles};
use skald_monitor::{Dependency, Membership, Monitor, Work, watched_ingesters};
use skald_outliers::Outliers;
use skald_ring::HealthCheck;
use skald_runtime::restarting;
use skald_server::Lifecycle;
use skald_wire::api::{ClientFactory, IngesterApi};
use tokio::time::sleep;

use super::Shared;

impl Shared {
    /// Adds the work of a role, and returns its health.
    pub(crate) fn add_work(&self, work: Work, needs: &[Dependency]) -> HealthCheck {
        let applies = |need: &Dependency| match need {
            // An outage of Consul or etcd hits all processes, which keep serving.
            Dependency::Gossip => self.config.gossips(),
            Dependency::Ingesters | Dependency::Relay | Dependency::Clock => !self.config.is_standalone(),
            _ => true,
        };
        self.monitor.add_work(work, &Vec::from_iter(needs.iter().copied().filter(applies)))
    }

    /// Clients of ingesters, for a role whose work needs them.
    pub(crate) fn watched_ingesters(&self) -> ClientFactory<dyn IngesterApi> {
        match self.config.is_standalone() {
            true => self.peers.ingesters(),
            false => watched_ingesters(self.monitor.clone(), self.peers.ingesters()),
        }
    }

    /// Counts `dependency` as failed while all its processes fail their probes.
    pub(crate) fn follow_outliers(&self, dependency: Dependency, outliers: Outliers, lifecycle: &Lifecycle) {
        if self.config.is_standalone() {
            return;
        }
        let following = restarting("health of peers", (self.monitor.clone(), outliers), move |(monitor, outliers)| {
            Box::pin(monitor.follow(dependency, || outliers.probe_all(), || outliers.have_all_failed()))
        });
        tokio::spawn(lifecycle.shutdown_token().run_until_cancelled_owned(following));
    }

    /// Counts `dependency` as failed while the role's own `check` fails, with or without peers.
    pub(crate) fn follow_check(
        &self,
        dependency: Dependency,
        lifecycle: &Lifecycle,
        check: impl Fn() -> Result<(), String> + Send + Sync + 'static,
    ) {
        let state = (self.monitor.clone(), self.clock.clone(), check);
        let following = restarting("health of a dependency", state, move |(monitor, clock, check)| {
            Box::pin(async move {
                loop {
                    monitor.record(dependency, check());
                    sleep(clock.until_multiple(monitor.timing().tick)).await;
                }
            })
        });
        tokio::spawn(lifecycle.shutdown_token().run_until_cancelled_owned(following));
    }

    /// Calls `step` as often as the monitor decides, unless the process has no peers.
    pub(crate) fn each_tick(&self, lifecycle: &Lifecycle, step: impl Fn(&Monitor) + Send + Sync + 'static) {
        if self.config.is_standalone() {
            return;
        }
        let ticks = restarting("health of a role", (self.monitor.clone(), step), |(monitor, step)| {
            Box::pin(tick(monitor, step))
        });
        tokio::spawn(lifecycle.shutdown_token().run_until_cancelled_owned(ticks));
    }

    /// The identity of this process in its health reports.
    pub(crate) fn process_identity(&self) -> ProcessIdentity {
        ProcessIdentity {
            name: self.identity.id.clone(),
            roles: Roles::named(self.config.roles().into_iter().map(|role| role.name())),
            addr: self.identity.grpc.clone(),
            zone: self.config.ingester.lifecycler.availability_zone.clone(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
        }
    }

    /// Starts comparing this process with its peers. Call it once all roles are added.
    pub(crate) fn report_health(&self, lifecycle: &Lifecycle) {
        if self.config.is_standalone() {
            return;
        }
        let (monitor, checked) = (self.monitor.clone(), lifecycle.clone());
        lifecycle.add_ready_check(move || monitor.ready());
        let membership = Membership {
            monitor: self.monitor.clone(),
            gossip: self.gossip.clone(),
            ring: self.ring,
            incarnation: self.identity.incarnation,
            identity: self.process_identity(),
            ingesters: self.peers.ingesters(),
            is_ready: Arc::new(move || checked.ready().is_ok()),
        };
        let running = tokio::spawn(restarting("health", membership.clone(), |it| Box::pin(it.clone().run())));
        lifecycle.add_drain_step("health report", move || async move {
            running.abort();
            // The error is that of the abort. No report may follow the withdrawal.
            let _ = running.await;
            membership.leave();
        });
    }
}

async fn tick(monitor: &Monitor, step: &impl Fn(&Monitor)) {
    loop {
        step(monitor);
        sleep(monitor.timing().tick).await;
    }
}
