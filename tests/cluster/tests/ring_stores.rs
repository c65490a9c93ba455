//! Clusters whose ring is in etcd or Consul, and the change-over from and to gossip.

use anyhow::{Result, ensure};
use skald_testkit::{
    Client, Cluster, Load, Service, Topology,
    ring_stores::{Consul, Etcd, KeyValueServer},
    until,
};

use crate::{TIMEOUT, cluster_of};

const JOIN_MEMBERS: &str = "memberlist.join_members";
const STORE: &str = "common.ring.kvstore.store";

/// The heartbeat timeout of [`Topology::quick`], and a second more.
const OUTAGE_SECONDS: f64 = 6.0;

fn topology() -> Topology {
    Topology { queriers: 1, rulers: 0, redis: false, ..Topology::quick() }
}

/// The text of a page of the process `name`, or an empty one if it does not respond.
async fn page(cluster: &mut Cluster, name: &str, path: &str) -> Result<String> {
    let request = cluster.http()?.get(format!("{}{path}", cluster.process(name)?.http_url()));
    let Ok(response) = request.header("accept", "application/json").send().await else { return Ok(String::new()) };
    Ok(response.text().await?)
}

async fn shows(cluster: &mut Cluster, name: &str, path: &str, text: &str) -> Result<()> {
    until(&format!("{path} of {name} has {text}"), async || Ok(page(cluster, name, path).await?.contains(text))).await
}

/// Waits until all processes that route requests see `id` in `state`.
async fn all_see(cluster: &Cluster, id: &str, state: &str) -> Result<()> {
    let routers = cluster.processes().iter().filter(|p| matches!(p.service(), Service::Distributor | Service::Querier));
    for process in routers {
        process.wait_for_ring_state(id, state, TIMEOUT).await?;
    }
    Ok(())
}

/// Kills an ingester, then etcd for longer than the heartbeat timeout. etcd returns without its data.
#[tokio::test(flavor = "multi_thread")]
async fn cluster_on_etcd_survives_an_ingester_and_etcd() -> Result<()> {
    let mut etcd = Etcd::start(&[]).await?;
    let topology = topology().with(JOIN_MEMBERS, "").with(STORE, "etcd");
    let topology = topology.with("common.ring.kvstore.etcd.endpoints", &etcd.address().to_string());
    let mut cluster = cluster_of(topology).await;
    let (load, client) = (Load::start(cluster.client("t")?), cluster.client("t")?);
    load.wait_for(200, TIMEOUT).await?;
    shows(&mut cluster, "querier-0", "/metrics", "loki_memberlist_client_cluster_members_count 0").await?;
    shows(&mut cluster, "querier-0", "/metrics", "skald_ring_store_up{store=\"etcd\"} 1").await?;

    cluster.process("ingester-1")?.kill();
    all_see(&cluster, "ingester-1", "UNHEALTHY").await?;
    load.snapshot().check_lines(&client).await?;

    etcd.kill().await;
    until("the outage outlasts the heartbeat timeout", async || {
        let status: serde_json::Value = serde_json::from_str(&page(&mut cluster, "querier-0", "/memberlist").await?)?;
        Ok(status["stores"][0]["silent_seconds"].as_f64() > Some(OUTAGE_SECONDS))
    })
    .await?;
    shows(&mut cluster, "querier-0", "/metrics", "skald_ring_store_up{store=\"etcd\"} 0").await?;
    load.wait_for(100, TIMEOUT).await?;
    load.snapshot().check_lines(&client).await?;

    // A process that starts now waits for the store, and says so.
    cluster.process("ingester-1")?.start()?;
    shows(&mut cluster, "ingester-1", "/services", "common.ring.kvstore.etcd => Failed: it cannot be read").await?;
    etcd.restart_empty().await?;
    cluster.wait_ready().await?;
    all_see(&cluster, "ingester-1", "ACTIVE").await?;
    shows(&mut cluster, "ingester-1", "/services", "common.ring.kvstore.etcd => Running").await?;

    cluster.process("ingester-2")?.stop().await?;
    all_see(&cluster, "ingester-2", "").await?;
    load.wait_for(100, TIMEOUT).await?;
    let oracle = load.finish().await?;
    oracle.check_lines(&client).await?;
    oracle.check_counts(&client).await
}

/// Follows the steps in `docs/ring.md` from gossip to Consul and back, under load.
#[tokio::test(flavor = "multi_thread")]
async fn change_over_to_consul_and_back() -> Result<()> {
    let consul = Consul::start().await?;
    let topology = topology()
        .with("ingester.lifecycler.unregister_on_shutdown", "false")
        .with("common.ring.kvstore.consul.host", &consul.address().to_string())
        .with("common.ring.kvstore.consul.acl_token", Consul::TOKEN)
        .with("common.ring.kvstore.multi.primary", "memberlist")
        .with("common.ring.kvstore.multi.secondary", "consul");
    let mut cluster = cluster_of(topology).await;
    let (load, client) = (Load::start(cluster.client("t")?), cluster.client("t")?);
    for (store, gossips) in [("multi", true), ("consul", false), ("multi", true), ("memberlist", true)] {
        cluster.set(STORE, store);
        if gossips {
            cluster.unset(JOIN_MEMBERS)
        } else {
            cluster.set(JOIN_MEMBERS, "")
        }
        roll(&mut cluster, &load, &client).await?;
        let status: serde_json::Value = serde_json::from_str(&page(&mut cluster, "querier-0", "/memberlist").await?)?;
        let uses = (status["name"] != "", status["stores"][0]["store"] == "consul");
        ensure!(uses == (gossips, store != "memberlist"), "{store}: {status}");
    }
    let oracle = load.finish().await?;
    oracle.check_lines(&client).await?;
    oracle.check_counts(&client).await
}

/// Restarts every process with the current settings, and queries while they differ.
async fn roll(cluster: &mut Cluster, load: &Load, client: &Client) -> Result<()> {
    for service in Service::ALL {
        for name in cluster.names(service) {
            cluster.reconfigure(&name)?.restart(TIMEOUT).await?;
            if matches!(service, Service::Ingester | Service::IndexGateway) {
                all_see(cluster, &name, "ACTIVE").await?;
            }
        }
        if service == Service::Ingester {
            load.wait_for(60, TIMEOUT).await?;
            load.snapshot().check_counts(client).await?;
        }
    }
    Ok(())
}
