//! Temporary loss of Redis, the object store and disk space.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use skald_testkit::{Cluster, Line, Load, Service, Topology, load::now, until};

use crate::{TIMEOUT, cluster, cluster_of};

/// The object store's outage lasts until an ingester has failed this many flushes. With their backoff, that spans many flush periods.
const FAILED_FLUSHES: u64 = 5;

/// Disk size: small enough to fill quickly, but many times the data written during an outage.
const VOLUME_BYTES: u64 = 64 << 20;

/// A Redis outage causes no failures.
#[tokio::test(flavor = "multi_thread")]
async fn redis_down() -> Result<()> {
    let mut cluster = cluster().await;
    let load = Load::start(cluster.client("t")?);
    let client = cluster.client("t")?;
    load.wait_for(200, TIMEOUT).await?;
    load.snapshot().check_lines(&client).await?;

    cluster.redis().context("this test needs Redis; `cargo xtask test` installs it")?.kill();
    load.wait_for(200, TIMEOUT).await?;
    load.snapshot().check_lines(&client).await?;
    load.snapshot().check_counts(&client).await?;

    cluster.redis().context("still there")?.restart().await?;
    let oracle = load.finish().await?;
    oracle.check_lines(&client).await?;
    oracle.check_counts(&client).await
}

/// Latency of the object store after the outage, when every process has a backlog.
const LATENCY: Duration = Duration::from_millis(100);

/// During an object store outage, pushes succeed and nothing is lost. Flushes catch up afterwards, even if the store is
/// slow.
#[tokio::test(flavor = "multi_thread")]
async fn object_store_down() -> Result<()> {
    let cluster = cluster().await;
    let load = Load::start(cluster.client("t")?);
    let client = cluster.client("t")?;
    load.wait_for(200, TIMEOUT).await?;

    cluster.s3().fail_all();
    until("flushes have failed", async || Ok(most_failed_flushes(&cluster).await? >= FAILED_FLUSHES)).await?;
    load.wait_for(100, TIMEOUT).await.context("pushes must go on without the object store")?;
    cluster.s3().heal();
    cluster.s3().set_latency(LATENCY);

    load.wait_for(200, TIMEOUT).await?;
    let oracle = load.finish().await?;
    oracle.check_lines(&client).await?;
    oracle.check_counts(&client).await?;

    let flushed = async {
        while !cluster.s3().objects("skald").iter().any(|(key, _)| key.starts_with("seg/")) {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    ensure!(tokio::time::timeout(TIMEOUT, flushed).await.is_ok(), "nothing was folded after the outage");
    oracle.check_lines(&client).await
}

async fn most_failed_flushes(cluster: &Cluster) -> Result<u64> {
    let (http, mut most) = (cluster.http()?, 0);
    for ingester in cluster.processes().iter().filter(|process| process.service() == Service::Ingester) {
        let metrics = http.get(format!("{}/metrics", ingester.http_url())).send().await?.text().await?;
        let count = metrics.lines().find_map(|line| line.strip_prefix("skald_ingester_flush_failures_total "));
        most = most.max(count.context("the metric")?.parse()?);
    }
    Ok(most)
}

/// An ingester with a full disk says so, stays ready and blames no upload. The repair shows without a push.
#[tokio::test(flavor = "multi_thread")]
async fn one_disk_full() -> Result<()> {
    let topology = Topology { volume_bytes: Some(VOLUME_BYTES), ..Topology::quick() };
    let mut cluster = cluster_of(topology.with("ingester.wal.disk_full_threshold", "0.9")).await;
    let (http, load) = (cluster.http()?, Load::start(cluster.client("t")?));
    let url = format!("{}/metrics", cluster.process("ingester-1")?.http_url());
    let is_up = async |value: u8| {
        let metrics = http.get(&url).send().await?.text().await?;
        Ok(metrics.contains(&format!("skald_dependency_up{{dependency=\"wal_disk\"}} {value}")))
    };
    load.wait_for(200, TIMEOUT).await?;
    cluster.process("ingester-1")?.fill_disk()?;
    until("the disk fails", async || is_up(0).await).await?;
    load.wait_for(200, TIMEOUT).await?;
    cluster.process("ingester-1")?.wait_ready(TIMEOUT).await?;
    load.finish().await?;
    ensure!(most_failed_flushes(&cluster).await? == 0, "errors of the disk count as failed uploads");
    cluster.process("ingester-1")?.free_disk()?;
    until("the disk works", async || is_up(1).await).await
}

/// Pushes fail while all ingester disks are full and the object store is down, so that flushes cannot free space. No
/// acknowledged line is lost, even after kill -9, and the cluster recovers once the object store returns.
#[tokio::test(flavor = "multi_thread")]
async fn disks_full() -> Result<()> {
    let mut cluster = cluster_of(Topology { volume_bytes: Some(VOLUME_BYTES), ..Topology::quick() }).await;
    let load = Load::start(cluster.client("t")?);
    let client = cluster.client("t")?;
    load.wait_for(200, TIMEOUT).await?;

    cluster.s3().fail_all();
    let ingesters = cluster.names(Service::Ingester);
    for name in &ingesters {
        cluster.process(name)?.fill_disk()?;
    }
    let (start, mut last_lines) = (now(), Vec::new());
    // The last block of a file may still have room for a few lines.
    let (status, text) = loop {
        let line = Line { timestamp: now(), text: format!("line {}", last_lines.len()) };
        match client.push_once(&[("app", "full")], std::slice::from_ref(&line)).await? {
            (204, _) => last_lines.push(line),
            refusal => break refusal,
        }
    };
    ensure!(status >= 500, "a push to full disks: {status} {text}");

    cluster.process("ingester-1")?.kill();
    cluster.s3().heal();
    let ingester = cluster.process("ingester-1")?;
    ingester.start()?;
    ingester.wait_ready(TIMEOUT).await?;
    load.wait_for(200, TIMEOUT).await.context("flushes must make room")?;
    load.snapshot().check_lines(&client).await?;
    load.snapshot().check_counts(&client).await?;

    for name in &ingesters {
        cluster.process(name)?.free_disk()?;
    }
    load.wait_for(200, TIMEOUT).await?;
    let got = client.lines(r#"{app="full"}"#, start, now(), 1000).await?;
    // The rejected line may or may not have been stored.
    ensure!(got.starts_with(&last_lines) && got.len() <= last_lines.len() + 1, "{got:?}, expected {last_lines:?}");
    let oracle = load.finish().await?;
    oracle.check_lines(&client).await?;
    oracle.check_counts(&client).await
}
