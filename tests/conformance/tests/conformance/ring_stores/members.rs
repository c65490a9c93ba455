//! Rings whose members use a store, gossip or both.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::Result;
use skald_gossip::{Gossip, GossipConfig, Lifecycler, LifecyclerConfig};
use skald_ring::{INGESTER_RING, RingConfig, State};
use skald_ring_store::{RingStores, Store, SyncConfig};
use skald_runtime::Clock;
use skald_testkit::{
    ring_stores::{Consul, Etcd, KeyValueServer},
    until,
};

use super::client;

const PERIOD: Duration = Duration::from_millis(250);
const TIMEOUT: Duration = Duration::from_secs(4);

/// One process. Dropping it looks like a crash.
struct Member {
    gossip: Gossip,
    stores: RingStores,
    lifecycler: Lifecycler,
}

impl Member {
    async fn start(id: &str, gossip: Gossip, servers: &[&dyn KeyValueServer]) -> Result<Self> {
        let clients = servers.iter().map(|server| Ok(client(*server, PERIOD)?.into()));
        let clients: Vec<Arc<dyn Store>> = clients.collect::<Result<_>>()?;
        let config = SyncConfig { instance: id.to_owned(), heartbeat_period: PERIOD, left_timeout: TIMEOUT / 2 };
        let stores = RingStores::start(&gossip, &clients, &config);
        stores.loaded().await;
        let config = LifecyclerConfig { heartbeat_period: PERIOD, ..LifecyclerConfig::new(INGESTER_RING, id, "x:1") };
        let lifecycler = Lifecycler::start(gossip.clone(), config).await?;
        lifecycler.activate();
        Ok(Self { gossip, stores, lifecycler })
    }

    async fn without_gossip(id: &str, servers: &[&dyn KeyValueServer]) -> Result<Self> {
        Self::start(id, Gossip::in_process(Clock::system()), servers).await
    }

    /// The active members in this process's view. Unhealthy ones are in parentheses.
    fn view(&self) -> String {
        let view = self.gossip.view(INGESTER_RING, &RingConfig { heartbeat_timeout: TIMEOUT, ..RingConfig::default() });
        let active = view.members().iter().filter(|member| member.instance.state == State::Active);
        let names = active.map(|it| if it.healthy { it.instance.id.clone() } else { format!("({})", it.instance.id) });
        names.collect::<Vec<_>>().join(" ")
    }

    async fn sees(&self, expect: &str) -> Result<()> {
        until(&format!("the ring is {expect}"), async || Ok(self.view() == expect)).await
    }

    fn heartbeat_of(&self, id: &str) -> u64 {
        self.gossip.snapshot().get(INGESTER_RING, id).map_or(0, |record| record.instance.heartbeat_ms)
    }

    /// Waits for a heartbeat that `id` sends at least `delay` from now.
    async fn hears(&self, id: &str, delay: Duration) -> Result<()> {
        let time = self.gossip.now_ms() + delay.as_millis() as u64;
        until(&format!("a heartbeat of {id} arrives"), async || Ok(self.heartbeat_of(id) > time)).await
    }
}

async fn gossip(seed: Option<&Member>) -> Result<Gossip> {
    let config = GossipConfig {
        bind_addr: ([127, 0, 0, 1], 0).into(),
        join_members: seed.and_then(|seed| seed.gossip.advertise_addr()).iter().map(ToString::to_string).collect(),
        gossip_interval: PERIOD / 8,
        heartbeat_timeout: TIMEOUT,
        ..GossipConfig::default()
    };
    Ok(Gossip::start(config, Clock::system()).await?)
}

async fn the_ring_outlives_its_store(server: &mut dyn KeyValueServer) -> Result<()> {
    let a = Member::without_gossip("a", &[server]).await?;
    let b = Member::without_gossip("b", &[server]).await?;
    let dead = Member::without_gossip("dead", &[server]).await?;
    a.gossip.raise_generation("0", 7);
    a.sees("a b dead").await?;
    drop(dead);
    a.sees("a b (dead)").await?;

    server.kill().await;
    let status = || a.stores.status().remove(0);
    until("the outage outlasts the timeout", async || Ok(status().silent_seconds > TIMEOUT.as_secs_f64() + 0.5))
        .await?;
    a.sees("a b (dead)").await?;
    let problem = status().problem.expect("the outage is reported");
    assert!(problem.contains("cannot be read") && problem.contains(&server.address().to_string()), "{problem}");
    assert!(status().requests.failures > 0);

    // A new process must learn of the dead member, which only the others remember.
    server.restart_empty().await?;
    let c = Member::without_gossip("c", &[server]).await?;
    for member in [&c, &a] {
        member.sees("a b c (dead)").await?;
    }
    until("the generation is restored", async || Ok(c.gossip.snapshot().generation("0") == 7)).await?;
    until("the store counts as up", async || Ok(status().problem.is_none())).await?;

    b.lifecycler.leave(0).await;
    b.stores.leave().await;
    assert!(a.gossip.forget(INGESTER_RING, "dead"));
    c.sees("a c").await?;
    let rest =
        ["generations/0", "members/ingester/a", "members/ingester/c"].map(|key| format!("collectors/skald/{key}"));
    until("the tombstones are gone", async || {
        Ok(server.entries().await?.keys().eq(&rest) && c.gossip.snapshot().records(INGESTER_RING).count() == 2)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_ring_outlives_etcd() -> Result<()> {
    the_ring_outlives_its_store(&mut Etcd::start(&[]).await?).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_ring_outlives_consul() -> Result<()> {
    the_ring_outlives_its_store(&mut Consul::start().await?).await
}

async fn one_bridge_joins_gossip_and(server: &dyn KeyValueServer) -> Result<()> {
    let g = Member::start("g", gossip(None).await?, &[]).await?;
    let s = Member::without_gossip("s", &[server]).await?;
    let mut both = Vec::new();
    for id in ["b0", "b1", "b2", "b3"] {
        both.push(Member::start(id, gossip(Some(&g)).await?, &[server]).await?);
    }
    for member in [&g, &s] {
        member.sees("b0 b1 b2 b3 g s").await?;
    }

    let attempts = || -> u64 {
        let requests = both.iter().chain([&s]).map(|member| member.stores.status()[0].requests);
        requests.map(|requests| requests.writes + requests.conflicts).sum()
    };
    let (before, start) = (attempts(), Instant::now());
    g.hears("s", PERIOD * 10).await?;
    s.hears("g", Duration::ZERO).await?;
    // Six heartbeats and the lease need 7 writes. On a slow machine the bridge repeats some, but if every process in
    // gossip relayed them, there would be about 20.
    let per_period = (attempts() - before) as f64 / start.elapsed().div_duration_f64(PERIOD);
    assert!(per_period < 12.0, "{per_period} writes per period");

    let bridge = |both: &[Member]| both.iter().position(|member| member.stores.status()[0].is_bridge);
    both.remove(bridge(&both).expect("one process holds the lease"));
    until("another process is the bridge", async || Ok(bridge(&both).is_some())).await?;
    s.hears("g", Duration::ZERO).await?;

    // Departures cross in both directions.
    s.lifecycler.leave(0).await;
    s.stores.leave().await;
    until("s has left gossip", async || Ok(!g.view().contains('s'))).await?;
    let t = Member::without_gossip("t", &[server]).await?;
    t.hears("g", Duration::ZERO).await?;
    g.lifecycler.leave(0).await;
    g.gossip.leave().await;
    until("g has left the store", async || Ok(!t.view().contains('g'))).await
}

#[tokio::test(flavor = "multi_thread")]
async fn one_bridge_joins_gossip_and_etcd() -> Result<()> {
    one_bridge_joins_gossip_and(&Etcd::start(&[]).await?).await
}

#[tokio::test(flavor = "multi_thread")]
async fn one_bridge_joins_gossip_and_consul() -> Result<()> {
    one_bridge_joins_gossip_and(&Consul::start().await?).await
}

#[tokio::test(flavor = "multi_thread")]
async fn one_bridge_joins_consul_and_etcd() -> Result<()> {
    let (consul, etcd) = (Consul::start().await?, Etcd::start(&[]).await?);
    let c = Member::without_gossip("c", &[&consul]).await?;
    let e = Member::without_gossip("e", &[&etcd]).await?;
    let bridge = Member::without_gossip("b", &[&consul, &etcd]).await?;
    for (member, other) in [(&c, "e"), (&e, "c")] {
        member.sees("b c e").await?;
        member.hears(other, PERIOD).await?;
    }
    bridge.stores.leave().await;
    for keys in [consul.entries().await?, etcd.entries().await?] {
        assert!(keys.keys().all(|key| !key.contains("bridges")), "the lease was not released: {keys:?}");
    }
    Ok(())
}
