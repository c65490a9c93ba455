//! Ingesters are replaced one or one zone at a time, with empty volumes. The operator waits only for `/ready`.

use anyhow::{Result, ensure};
use skald_testkit::{Client, Cluster, Line, Topology, load::now, until};

use crate::{TIMEOUT, cluster_of};

const STREAMS: i64 = 30;

/// The chart's setting, and no flush by age.
async fn cluster(topology: Topology) -> Cluster {
    let topology = topology.with("ingester.lifecycler.unregister_on_shutdown", "false");
    cluster_of(topology.with("ingester.memtable_age", "1h")).await
}

/// Pushes one line to each of many streams, and adds them to `pushed`.
async fn push(client: &Client, pushed: &mut Vec<Line>) -> Result<()> {
    for stream in 0..STREAMS {
        let line = Line { timestamp: now(), text: format!("line {}", pushed.len()) };
        let labels = [("app", "replaced"), ("stream", &stream.to_string())];
        ensure!(client.push(&labels, std::slice::from_ref(&line), 100).await?, "not acknowledged");
        pushed.push(line);
    }
    Ok(())
}

async fn check(client: &Client, pushed: &[Line]) -> Result<()> {
    let mut got = client.lines(r#"{app="replaced"}"#, pushed[0].timestamp, now(), 1000).await?;
    got.sort();
    ensure!(got == pushed, "{} of {} lines", got.len(), pushed.len());
    Ok(())
}

fn start_empty(cluster: &mut Cluster, name: &str) -> Result<()> {
    let process = cluster.process(name)?;
    std::fs::remove_dir_all(process.data())?;
    process.start()
}

#[tokio::test(flavor = "multi_thread")]
async fn zones_that_are_killed_and_replaced_in_turn_lose_nothing() -> Result<()> {
    let mut cluster = cluster(Topology { ingesters: 6, zones: 3, ..Topology::quick() }).await;
    let client = cluster.client("t")?;
    let mut pushed = Vec::new();
    for zone in 0..3 {
        push(&client, &mut pushed).await?;
        let names = [zone, zone + 3].map(|number| format!("ingester-{number}"));
        for name in &names {
            cluster.process(name)?.kill();
        }
        for name in &names {
            start_empty(&mut cluster, name)?;
        }
        cluster.wait_ready().await?;
    }
    check(&client, &pushed).await
}

#[tokio::test(flavor = "multi_thread")]
async fn sigterm_saves_the_lines_of_the_only_replica() -> Result<()> {
    let mut cluster = cluster(Topology { replication_factor: 1, ..Topology::quick() }).await;
    let client = cluster.client("t")?;
    let mut pushed = Vec::new();
    for name in ["ingester-0", "ingester-1", "ingester-2"] {
        push(&client, &mut pushed).await?;
        cluster.process(name)?.stop().await?;
        start_empty(&mut cluster, name)?;
        cluster.wait_ready().await?;
    }
    check(&client, &pushed).await
}

#[tokio::test(flavor = "multi_thread")]
async fn readiness_names_those_that_run_and_does_not_wait_for_the_dead() -> Result<()> {
    // Long enough for a start on a busy machine, so that the wait can be seen.
    let mut cluster = cluster(Topology::quick().with("common.ring.heartbeat_timeout", "15s")).await;
    let client = cluster.client("t")?;
    let mut pushed = Vec::new();
    push(&client, &mut pushed).await?;

    cluster.process("ingester-2")?.pause()?;
    cluster.process("ingester-0")?.kill();
    start_empty(&mut cluster, "ingester-0")?;
    let http = cluster.http()?;
    let ready = format!("{}/ready", cluster.process("ingester-0")?.http_url());
    until("/ready names a running ingester", async || {
        let Ok(response) = http.get(&ready).send().await else { return Ok(false) };
        Ok(response.text().await?.contains("waits for ingester-1"))
    })
    .await?;
    cluster.process("ingester-0")?.wait_ready(TIMEOUT).await?;

    cluster.process("ingester-2")?.resume()?;
    for querier in ["querier-0", "querier-1"] {
        cluster.process(querier)?.wait_for_ring_state("ingester-2", "ACTIVE", TIMEOUT).await?;
        cluster.process(querier)?.wait_for_ring_state("ingester-0", "ACTIVE", TIMEOUT).await?;
    }
    check(&client, &pushed).await
}
