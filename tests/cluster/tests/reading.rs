//! Results are exact whether rows are in memory, in flushed objects or in folded segments.

use std::time::Duration;

use anyhow::{Result, ensure};
use skald_testkit::{Cluster, Line, Topology, load::now};

use crate::{TIMEOUT, cluster, cluster_of};

/// Waits until the bucket holds an object whose key begins with `prefix`.
async fn wait_for_object(cluster: &Cluster, prefix: &str) -> Result<()> {
    let seen = async {
        while !cluster.s3().objects("skald").iter().any(|(key, _)| key.starts_with(prefix)) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    ensure!(tokio::time::timeout(TIMEOUT, seen).await.is_ok(), "no object {prefix}… within {TIMEOUT:?}");
    Ok(())
}

/// A thousand lines with one timestamp keep their order in forward queries and are reversed in backward queries. This
/// holds in memory, after a flush and after a fold.
#[tokio::test(flavor = "multi_thread")]
async fn equal_timestamps_keep_their_order() -> Result<()> {
    let topology = Topology::quick().with("ingester.memtable_age", "4s");
    let cluster = cluster_of(topology).await;
    let client = cluster.client("t")?;
    let time = now();
    let lines: Vec<_> =
        (0..1000).map(|i| Line { timestamp: time, text: format!("line {}", i * 7919 % 1000) }).collect();
    for batch in lines.chunks(100) {
        ensure!(client.push(&[("app", "order")], batch, 20).await?, "not acknowledged");
    }
    let reversed: Vec<_> = lines.iter().rev().cloned().collect();
    for prefix in ["", "log/", "seg/"] {
        wait_for_object(&cluster, prefix).await?;
        let forward = client.page(r#"{app="order"}"#, time, time + 1, 2000, "forward").await?;
        ensure!(forward == lines, "forward, once there is {prefix:?}: {} lines, or another order", forward.len());
        let backward = client.page(r#"{app="order"}"#, time, time + 1, 2000, "backward").await?;
        ensure!(backward == reversed, "backward, once there is {prefix:?}: {} lines, or another order", backward.len());
    }
    Ok(())
}

/// Pushes three waves, so that a query reads folded, flushed and in-memory lines together. Repeated pushes are
/// deduplicated.
#[tokio::test(flavor = "multi_thread")]
async fn exact_across_memory_and_segments() -> Result<()> {
    let cluster = cluster().await;
    let client = cluster.client("t")?;
    let start = now();
    let mut all = Vec::new();
    for (wave, prefix) in ["seg/", "log/", ""].into_iter().enumerate() {
        let time = now();
        let lines: Vec<_> = (0..300)
            .map(|i| Line { timestamp: time + i, text: format!("wave={wave} status={} n={i}", 200 + i % 3) })
            .collect();
        for _retry in 0..2 {
            ensure!(client.push(&[("app", "waves")], &lines, 20).await?, "not acknowledged");
        }
        all.extend(lines);
        wait_for_object(&cluster, prefix).await?;
    }
    let got = client.lines(r#"{app="waves"}"#, start, now(), 1000).await?;
    ensure!(got == all, "{} lines, expected {}", got.len(), all.len());
    let filtered = client.lines(r#"{app="waves"} | logfmt | status="201""#, start, now(), 1000).await?;
    ensure!(filtered.len() == 300, "{} lines with status 201", filtered.len());
    let seconds = (now() - start) / 1_000_000_000 + 60;
    let count =
        client.instant(&format!(r#"sum(count_over_time({{app="waves"}} |= "wave" [{seconds}s]))"#), now()).await?;
    ensure!(count == 900.0, "counted {count}");
    let labels = client.json("/loki/api/v1/label/app/values", &[]).await?;
    ensure!(labels["data"] == serde_json::json!(["waves"]), "label values: {labels}");
    Ok(())
}
