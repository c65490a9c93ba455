//! Replays the signals of a Kubernetes rollout and scale-down, with the chart's settings. Ingesters keep their ring
//! entry on shutdown (`unregister_on_shutdown: false`). They leave permanently only after
//! `prepare_shutdown`.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use skald_testkit::{Cluster, Load, Service, Topology};

use crate::{TIMEOUT, cluster_of};

/// Interval between polls of the ring.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The stored id of some other cluster.
const FOREIGN_ID: &[u8] = b"SKALDCLU\x01\x02\x01\0\0\0\0\0\0\0\0\0\0\0\0\0\0\xc5\x2e\x63\x3a";

async fn cluster() -> Cluster {
    cluster_of(Topology::quick().with("ingester.lifecycler.unregister_on_shutdown", "false")).await
}

/// Upgrades every service under load. Each process gets SIGTERM, exits, restarts with its data and becomes ready before
/// the next one stops.
#[tokio::test(flavor = "multi_thread")]
async fn rollout_of_every_service() -> Result<()> {
    let mut cluster = cluster().await;
    let load = Load::start(cluster.client("t")?);
    let client = cluster.client("t")?;
    load.wait_for(200, TIMEOUT).await?;
    for service in Service::ALL {
        for name in cluster.names(service) {
            let process = cluster.process(&name)?;
            process.stop().await?;
            let started = Instant::now();
            process.start()?;
            process.wait_ready(TIMEOUT).await?;
            if service == Service::IndexGateway {
                ensure!(started.elapsed() >= Duration::from_secs(2), "it serves before the compactors can know it");
                // There is only one gateway, so queries fail until gossip has announced its return.
                for querier in cluster.names(Service::Querier) {
                    cluster.process(&querier)?.wait_for_ring_state(&name, "ACTIVE", TIMEOUT).await?;
                }
            }
            load.wait_for(60, TIMEOUT).await?;
        }
        load.snapshot().check_counts(&client).await?;
    }
    cluster.s3().put_object("skald", "foreign/cluster/id", FOREIGN_ID.into())?;
    for prefix in ["empty/", "foreign/"] {
        another_store_keeps_new_processes_unready(&mut cluster, prefix).await?;
    }
    let oracle = load.finish().await?;
    oracle.check_lines(&client).await?;
    oracle.check_counts(&client).await
}

/// A rollout then stops before it has replaced a good process.
async fn another_store_keeps_new_processes_unready(cluster: &mut Cluster, prefix: &str) -> Result<()> {
    cluster.set("storage_config.object_prefix", prefix);
    let http = cluster.http()?;
    for service in [Service::IndexGateway, Service::Querier, Service::Compactor] {
        let name = cluster.add(service)?;
        let process = cluster.process(&name)?;
        let explained = async {
            while !process.log_end().contains("names another store") {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        tokio::time::timeout(TIMEOUT, explained).await.with_context(|| process.log_end())?;
        ensure!(http.get(format!("{}/ready", process.http_url())).send().await?.status() == 503, "{name} is ready");
    }
    Ok(())
}

/// Scales down under load. The newest ingester is prepared, gets SIGTERM, flushes and leaves the ring, and its volume
/// is deleted. A cancelled preparation has no effect.
#[tokio::test(flavor = "multi_thread")]
async fn scale_down_with_prepare_shutdown() -> Result<()> {
    let mut cluster = cluster().await;
    let load = Load::start(cluster.client("t")?);
    let client = cluster.client("t")?;
    let newest = cluster.add(Service::Ingester)?;
    cluster.process(&newest)?.wait_ready(TIMEOUT).await?;
    load.wait_for(400, TIMEOUT).await?;

    let http = cluster.http()?;
    let prepare = format!("{}/ingester/prepare_shutdown", cluster.process(&newest)?.http_url());
    for (request, status, body) in [
        (http.get(&prepare), 200, "unset\n"),
        (http.post(&prepare), 204, ""),
        (http.get(&prepare), 200, "set\n"),
        (http.delete(&prepare), 204, ""),
        (http.get(&prepare), 200, "unset\n"),
        (http.post(&prepare), 204, ""),
    ] {
        let response = request.send().await?;
        ensure!(response.status().as_u16() == status && response.text().await? == body, "prepare_shutdown");
    }
    let process = cluster.process(&newest)?;
    process.stop().await?;
    std::fs::remove_dir_all(process.data())?;

    load.snapshot().check_counts(&client).await?;
    load.wait_for(200, TIMEOUT).await?;
    let ring = format!("{}/ring", cluster.process("ingester-0")?.http_url());
    let left = async {
        loop {
            let text = http.get(&ring).header("Accept", "application/json").send().await?.text().await?;
            let ring: serde_json::Value = serde_json::from_str(&text)?;
            let mut members = ring["shards"].as_array().context("no members")?.iter();
            if members.all(|member| member["id"] != newest.as_str() || member["state"] == "LEFT") {
                return anyhow::Ok(());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    tokio::time::timeout(TIMEOUT, left).await.context("it still has a place")??;

    let oracle = load.finish().await?;
    oracle.check_lines(&client).await?;
    oracle.check_counts(&client).await
}

/// A WAL keeps files for its frames only until a fold.
#[tokio::test(flavor = "multi_thread")]
async fn a_fold_releases_the_files_of_frames() -> Result<()> {
    // Beside a bucket, the files would outlast their fold by five minutes.
    let objects = tempfile::tempdir()?;
    let topology = Topology::quick()
        .with("ingester.lifecycler.unregister_on_shutdown", "false")
        .with("storage_config.backend", "filesystem")
        .with("storage_config.filesystem.directory", &objects.path().display().to_string());
    let mut cluster = cluster_of(topology).await;
    let load = Load::start(cluster.client("t")?);
    let client = cluster.client("t")?;
    let http = cluster.http()?;
    load.wait_for(200, TIMEOUT).await?;
    let kept = async {
        while !has_kept_files(&cluster)? {
            for name in cluster.names(Service::Ingester) {
                http.post(format!("{}/flush", cluster.process(&name)?.http_url())).send().await?.error_for_status()?;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        anyhow::Ok(())
    };
    tokio::time::timeout(TIMEOUT, kept).await.context("a new cluster uses no frames")??;

    let oracle = load.finish().await?;
    let fold = format!("{}/compactor/run", cluster.process("compactor-0")?.http_url());
    let released = async {
        while has_kept_files(&cluster)? {
            for name in cluster.names(Service::Ingester) {
                http.post(format!("{}/flush", cluster.process(&name)?.http_url())).send().await?.error_for_status()?;
            }
            http.post(&fold).send().await?.error_for_status()?;
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        anyhow::Ok(())
    };
    tokio::time::timeout(TIMEOUT, released).await.context("a WAL still has frames")??;

    oracle.check_lines(&client).await?;
    oracle.check_counts(&client).await
}

/// Whether the WAL of any ingester keeps a file for its standby frames.
fn has_kept_files(cluster: &Cluster) -> Result<bool> {
    for ingester in cluster.processes().iter().filter(|process| process.service() == Service::Ingester) {
        let wal = ingester.data().join("wal");
        if std::fs::read_to_string(wal.join("writer"))?.contains("\nkept ") {
            return Ok(true);
        }
    }
    Ok(false)
}
