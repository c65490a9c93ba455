//! Large metric queries are sharded by stream across queriers without changing their results.

use std::{fs, time::Duration};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use skald_testkit::{Client, Line, Topology, load::now};

use crate::{TIMEOUT, cluster_of};

const SECOND: i64 = 1_000_000_000;

/// Queries that cover every way of merging shard results, including mixed ways within one query.
const QUERIES: [&str; 14] = [
    "sum(count_over_time({app=~\".+\"}[10m]))",
    "sum by (app) (rate({app=~\".+\"} |= \"n=\" [10m]))",
    "topk(3, sum by (app) (bytes_over_time({app=~\".+\"}[10m])))",
    "sort_desc(sum by (status) (count_over_time({app=~\".+\"} | logfmt [10m])))",
    "avg by (status) (count_over_time({app=~\".+\"} | logfmt | keep app, status [10m]))",
    "max by (status) (max_over_time({app=~\".+\"} | logfmt | unwrap n [10m]))",
    "min(min_over_time({app=~\".+\"} | logfmt | unwrap n [10m]) by (status))",
    "quantile_over_time(0.9, {app=~\".+\"} | logfmt | unwrap n [10m]) by (status)",
    "last_over_time({app=~\".+\"} | logfmt | keep n | unwrap n [10m])",
    "stddev_over_time({app=~\".+\"} | logfmt | keep app, status, n | unwrap n [10m])",
    "absent_over_time({app=~\".+\"} |= \"nowhere\" [10m])",
    "sum by (app) (count_over_time({app=~\".+\"} |= \"status=201\" [10m])) / on (app) sum by (app) (count_over_time({app=~\".+\"}[10m]))",
    "count_over_time({app=\"a0\"}[10m]) or count_over_time({app=~\"a[1-9].*\"}[10m])",
    "count(sum by (app) (count_over_time({app=~\".+\"}[10m])) > 100) + 1",
];

async fn response(client: &Client, query: &str, range: Option<(i64, i64)>, at: i64) -> Result<(Value, u64)> {
    let body = match range {
        Some((start, end)) => {
            let (start, end) = (start.to_string(), end.to_string());
            let parameters = [("query", query), ("start", &*start), ("end", &*end), ("step", "5")];
            client.json("/loki/api/v1/query_range", &parameters).await?
        }
        None => client.json("/loki/api/v1/query", &[("query", query), ("time", &at.to_string())]).await?,
    };
    let shards = body["data"]["stats"]["summary"]["shards"].as_u64().context("no number of shards")?;
    Ok((body["data"]["result"].clone(), shards))
}

/// Two tenants have the same folded, flushed and in-memory lines. Only one tenant's queries are sharded.
#[tokio::test(flavor = "multi_thread")]
async fn sharded_queries_have_the_same_results() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let overrides = folder.path().join("overrides.yaml");
    // The shard size is so small that the first stored lines suffice. The number stored after those depends on the
    // machine.
    fs::write(&overrides, "overrides:\n  divided:\n    tsdb_max_bytes_per_shard: 128B\n")?;
    let topology = Topology::quick().with("runtime_config.file", &overrides.to_string_lossy());
    let cluster = cluster_of(topology).await;
    let (whole, divided) = (cluster.client("whole")?, cluster.client("divided")?);
    let start = now();
    for prefix in ["seg/", "log/", ""] {
        let time = now();
        for stream in 0..10 {
            let text = |i: i64| format!("n={} status={} wave={prefix}", i * 37 % 101, 200 + i % 3);
            let lines: Vec<_> = (0..20 + stream * 2).map(|i| Line { timestamp: time + i, text: text(i) }).collect();
            let name = format!("a{stream}");
            for client in [&whole, &divided] {
                ensure!(client.push(&[("app", &name)], &lines, 20).await?, "not acknowledged");
            }
        }
        let seen = async {
            while !cluster.s3().objects("skald").iter().any(|(key, _)| key.starts_with(prefix)) {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        tokio::time::timeout(TIMEOUT, seen).await.with_context(|| format!("no object {prefix}…"))?;
    }
    let end = now() + 10 * SECOND;
    let mut shards = 0;
    for query in QUERIES {
        for range in [None, Some((start, end))] {
            let (expect, undivided) = response(&whole, query, range, end).await?;
            let (got, parts) = response(&divided, query, range, end).await?;
            ensure!(undivided == 0, "{query}: {undivided} shards without need");
            ensure!(got == expect, "{query} {range:?}, {parts} shards:\n{got}\nexpected\n{expect}");
            ensure!(query.contains("nowhere") || expect != Value::Array(Vec::new()), "{query}: nothing to compare");
            shards += parts;
        }
    }
    ensure!(shards > 50, "only {shards} shards in {} queries", 2 * QUERIES.len());
    Ok(())
}
