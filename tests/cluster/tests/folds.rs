//! A querier's cache while a compactor folds, deletes and merges the lines beneath it.

use anyhow::{Result, ensure};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use skald_testkit::{Cluster, Line, Topology, load::now, until};

use crate::cluster_of;

const SECOND: i64 = 1_000_000_000;
const WINDOW: i64 = 7200 * SECOND;
/// Enough for a section that a fold adopts.
const FLUSHED_LINES: i64 = 2200;

async fn post(cluster: &Cluster, path: &str) -> Result<String> {
    let request = cluster.http()?.post(cluster.processes()[0].http_url() + path).header("x-scope-orgid", "t");
    Ok(request.send().await?.error_for_status()?.text().await?)
}

/// Checks that the tenant has exactly `lines`, and returns the bytes that this took from the bucket.
async fn read(cluster: &Cluster, lines: &[Line], start: i64) -> Result<f64> {
    const FETCHED: &str = r#"loki_querier_fetched_bytes_total{tier="bucket"}"#;
    let before = cluster.processes()[0].metric(FETCHED).await?;
    let found = cluster.client("t")?.page(r#"{app="shop"}"#, start, start + 600 * SECOND, 5000, "forward").await?;
    ensure!(found == lines, "{} lines instead of {}", found.len(), lines.len());
    Ok(cluster.processes()[0].metric(FETCHED).await? - before)
}

#[tokio::test(flavor = "multi_thread")]
async fn adopted_sections_stay_cached_and_rewritten_ones_are_read_anew() -> Result<()> {
    let topology = Topology::single_process()
        .with("ingester.wal.disk_full_threshold", "1")
        .with("compactor.compaction_interval", "1h")
        .with("compactor.retention_enabled", "true")
        .with("compactor.delete_request_cancel_period", "0s");
    let cluster = cluster_of(topology).await;
    let start = (now() / WINDOW - 1) * WINDOW;
    let mut random = StdRng::seed_from_u64(1);
    let mut lines = Vec::new();
    let mut flush = async |lines: &mut Vec<Line>, count: i64, second: i64| {
        let first = lines.len();
        lines.extend((0..count).map(|number| Line {
            timestamp: start + second * SECOND + number,
            text: format!("number={number} token={:032x} note={}", random.random::<u128>(), "x".repeat(950)),
        }));
        ensure!(cluster.client("t")?.push(&[("app", "shop")], &lines[first..], 20).await?, "not acknowledged");
        post(&cluster, "/flush").await?;
        until("the lines are flushed", async || {
            let frozen = cluster.processes()[0].metric("skald_ingester_frozen_memtables").await?;
            Ok(frozen + cluster.processes()[0].metric("skald_ingester_memtable_bytes").await? == 0.0)
        })
        .await
    };
    flush(&mut lines, FLUSHED_LINES, 0).await?;
    flush(&mut lines, FLUSHED_LINES, 60).await?;
    let cold = read(&cluster, &lines, start).await?;

    post(&cluster, "/compactor/run").await?;
    ensure!(cluster.processes()[0].metric("skald_compactor_adopted_rows_total").await? == lines.len() as f64);
    let mut warm = 0.0;
    until("a query reads the indexes of the pack", async || {
        warm = read(&cluster, &lines, start).await?;
        Ok(warm > 0.0)
    })
    .await?;
    ensure!(warm < cold / 10.0, "{warm} bytes after the fold, and {cold} before it");

    // The request rewrites the first section, which keeps its sources and its times.
    let query = "%7Bapp%3D%22shop%22%7D%20%7C%3D%20%22number%3D7%20%22";
    let second = start / SECOND;
    post(&cluster, &format!("/loki/api/v1/delete?query={query}&start={second}&end={}", second + 30)).await?;
    lines.remove(7);
    until("the section without the line is read", async || {
        post(&cluster, "/compactor/run").await?;
        Ok(read(&cluster, &lines, start).await? > cold / 4.0)
    })
    .await?;

    flush(&mut lines, 590, 120).await?;
    read(&cluster, &lines, start).await?;
    until("the merged window is read", async || {
        post(&cluster, "/compactor/run").await?;
        Ok(read(&cluster, &lines, start).await? > cold / 2.0)
    })
    .await?;
    ensure!(
        cluster.processes()[0].metric("loki_querier_tasks_redone_total").await? == 0.0,
        "the cache had bytes of another section"
    );
    Ok(())
}
