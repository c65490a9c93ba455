//! A second ingester under one name, and a cold start with only some ingesters.

use std::time::Duration;

use anyhow::{Result, ensure};
use skald_testkit::{Line, Service, Topology, load::now};
use tokio::time::{sleep, timeout};

use crate::{TIMEOUT, cluster_of};

#[tokio::test(flavor = "multi_thread")]
async fn a_namesake_is_refused_and_a_cold_start_names_the_missing() -> Result<()> {
    let mut cluster = cluster_of(Topology::quick().with("ingester.memtable_age", "1h")).await;
    let names: Vec<String> = cluster.processes().iter().map(|process| process.name().to_owned()).collect();
    let client = cluster.client("t")?;

    cluster.set("common.ring.instance_id", "ingester-1");
    let namesake = cluster.add(Service::Ingester)?;
    let namesake = cluster.process(&namesake)?;
    ensure!(namesake.wait_ready(TIMEOUT).await.is_err(), "the namesake is ready");
    ensure!(namesake.log_end().contains("its own common.ring.instance_id"), "{}", namesake.log_end());
    namesake.kill();

    cluster.process("ingester-0")?.kill();
    let time = now();
    let lines: Vec<_> = (0..50).map(|i| Line { timestamp: time + i, text: format!("line {i}") }).collect();
    ensure!(client.push(&[("app", "cold")], &lines, 20).await?, "not acknowledged");
    for name in &names {
        cluster.process(name)?.kill();
    }
    for name in names.iter().filter(|name| !["ingester-1", "ingester-2"].contains(&name.as_str())) {
        cluster.process(name)?.start()?;
    }
    for name in cluster.names(Service::QueryFrontend) {
        cluster.process(&name)?.wait_ready(TIMEOUT).await?;
    }
    for name in cluster.names(Service::Querier) {
        // A querier is not ready without a quorum of ingesters.
        let url = format!("{}/ring", cluster.process(&name)?.http_url());
        timeout(TIMEOUT, until_served(&cluster.http()?, &url)).await?;
        cluster.process(&name)?.wait_for_ring_state("ingester-0", "ACTIVE", TIMEOUT).await?;
        cluster.process(&name)?.wait_for_ring_state("ingester-2", "UNHEALTHY", TIMEOUT).await?;
    }
    let (status, text) = client.get("/loki/api/v1/query_range", &[("query", r#"{app="cold"}"#)]).await?;
    ensure!(status >= 500 && text.contains("ingester-1 (no heartbeat), ingester-2 (no heartbeat)"), "{status} {text}");

    cluster.process("ingester-1")?.start()?;
    cluster.wait_ready().await?;
    let got = client.lines(r#"{app="cold"}"#, time, time + 100, 1000).await?;
    ensure!(got == lines, "with two back: {} of {} lines", got.len(), lines.len());
    Ok(())
}

async fn until_served(client: &reqwest::Client, url: &str) {
    while !client.get(url).send().await.is_ok_and(|response| response.status().is_success()) {
        sleep(Duration::from_millis(100)).await;
    }
}
