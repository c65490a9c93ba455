//! Assembles a ruler.

use std::sync::Arc;

use anyhow::{Context, Result};
use prometheus_client::registry::Registry;
use skald_config::RulerConfig;
use skald_gossip::LifecyclerConfig;
use skald_memory::Memory;
use skald_monitor::{Dependency, Work};
use skald_ring::{RULER_RING, RingConfig};
use skald_ruler::{Ruler, RulerParts};
use skald_server::{Dialer, RulerToken};

use super::{Start, Started};
use crate::{
    alerting::{Alerting, Links, write_rules},
    process::keep,
};

impl Start {
    pub(crate) async fn ruler(self, alerting: Alerting) -> Result<Started> {
        let environment = &self.environment;
        let needs = [Dependency::Gossip, Dependency::BucketReads, Dependency::Frontends, Dependency::Relay];
        let monitor = self.monitor(Work::Rules, &needs).context("a scenario with zones")?;
        let (folder, token) = (tempfile::tempdir()?, RulerToken::random());
        let links = Links::new(alerting, environment.clone(), self.role, token.header.clone());
        let mut config = RulerConfig::default();
        config.alertmanager.alertmanager_url = format!("http://{}", links.serve_alertmanager().await?);
        let frontend_url = format!("http://{}", links.serve_frontends().await?);
        config.evaluation.query_frontend.address.clone_from(&frontend_url);
        config.storage.local.directory = folder.path().join("rules");
        write_rules(&config.storage.local.directory)?;
        let (gossip, ring) = (environment.gossip.clone(), RingConfig { replication_factor: 1, ..environment.ring });
        let mut registry = Registry::default();
        let parts = RulerParts {
            id: self.role.id(),
            config,
            has_tenants: true,
            frontend_url,
            token: token.header,
            dialer: Dialer::default(),
            renewal: ring.heartbeat_timeout,
            failover: ring.heartbeat_timeout,
            wal_dir: folder.path().join("wal"),
            path_prefix: String::new(),
            store: self.probe_bucket(&monitor, Dependency::BucketReads).await?,
            limits: self.limits.clone(),
            ring: Arc::new(move || gossip.view(RULER_RING, &ring)),
            ingesters: Arc::new(|| None),
            monitor: monitor.clone(),
            memory: Memory::new(1 << 30),
            clock: environment.clock.clone(),
            registry: &mut registry,
        };
        let ruler = Ruler::start(parts).await?;
        let http_addr = links.serve_peers(ruler.peer_router(), self.incarnation).await?.to_string();
        let (login, health) = (Some(token.hash), monitor.health(Work::Rules));
        self.join_as(LifecyclerConfig { http_addr, login, health, ..self.member(RULER_RING) }).await?;
        let started = Started { monitor: Some(monitor), ..Started::serving(ruler.router()) };
        keep((ruler, folder));
        Ok(started)
    }
}
