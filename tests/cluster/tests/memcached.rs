//! A single process with Loki's Memcached settings: two servers for chunks, and one for results.

use anyhow::{Result, ensure};
use skald_testkit::{Binaries, Client, Line, Memcached, cluster::own_address, load::now, until};
use tokio::process::Command;

use crate::laptop::Started;

const MINUTE: i64 = 60_000_000_000;

/// The value of `loki_cache_hits_total` for `tier`.
async fn hits(client: &Client, tier: &str) -> Result<u64> {
    let (metrics, name) = (client.get("/metrics", &[]).await?.1, format!("loki_cache_hits_total{{tier=\"{tier}\"}} "));
    Ok(metrics.lines().find_map(|line| line.strip_prefix(&name)).unwrap_or("0").parse()?)
}

async fn shows(client: &Client, text: &str) -> Result<()> {
    let is_shown = async || Ok(client.get("/services", &[]).await.is_ok_and(|(_, page)| page.contains(text)));
    until(&format!("/services has {text}"), is_shown).await
}

#[tokio::test(flavor = "multi_thread")]
async fn lokis_caches_are_used_and_may_fail() -> Result<()> {
    let mut chunks = [Memcached::start(&[]).await?, Memcached::start(&[]).await?];
    let mut results = Memcached::start(&[]).await?;
    let (folder, address) = (tempfile::tempdir()?, own_address());
    let (first, second, for_results) = (chunks[0].address(), chunks[1].address(), results.address());
    let config = format!(
        "
auth_enabled: false
server: {{http_listen_address: {address}}}
ingester: {{memtable_age: 1s, wal: {{disk_full_threshold: 1}}}}
cache: {{memory_size: 0}}
chunk_store_config: {{chunk_cache_config: {{memcached_client: {{addresses: '{first},dns+{second}', timeout: 2s}}}}}}
query_range:
  cache_results: true
  results_cache: {{cache: {{memcached_client: {{addresses: '{for_results}', max_item_size: 1048576}}}}}}
"
    );
    std::fs::write(folder.path().join("loki.yaml"), config)?;
    let mut command = Command::new(Binaries::locate()?.all_in_one());
    let skald = Started::new(command.arg("-config.file=loki.yaml").current_dir(folder.path()))?;
    let url = format!("http://{address}:3100");
    let client = Client::new(vec![url.clone()], vec![url], "fake")?;
    until("it is ready", async || Ok(client.get("/ready", &[]).await.is_ok_and(|(status, _)| status == 200))).await?;
    shows(&client, "cache.memcached => Running").await?;
    shows(&client, "cache.results_memcached => Running").await?;

    // Results are cached only for older data.
    let start = (now() / MINUTE - 180) * MINUTE;
    let lines: Vec<Line> = (1..=50).map(|n| Line { timestamp: start + n * MINUTE, text: format!("n={n}") }).collect();
    ensure!(client.push(&[("app", "cached")], &lines, 10).await?, "the push failed");
    let (end, query) = (start + 60 * MINUTE, r#"sum(count_over_time({app="cached"} |= "n=" [1m]))"#);
    let (from, to) = (start.to_string(), end.to_string());
    let check = async || {
        ensure!(client.lines(r#"{app="cached"}"#, start, end, 1000).await? == lines, "other lines came back");
        let range = [("query", query), ("start", &from), ("end", &to), ("step", "60")];
        let response = client.json("/loki/api/v1/query_range", &range).await?;
        let values = response["data"]["result"][0]["values"].as_array().into_iter().flatten();
        ensure!(values.filter(|value| value[1] == "1").count() == lines.len(), "{response}");
        Ok(())
    };
    until("both caches have hits", async || {
        check().await?;
        Ok(hits(&client, "memcached").await? > 0 && hits(&client, "memcached_results").await? > 0)
    })
    .await?;
    let chunk_keys = [chunks[0].keys().await?, chunks[1].keys().await?].concat();
    for (keys, are_results) in [(chunk_keys, false), (results.keys().await?, true)] {
        ensure!(!keys.is_empty() && keys.iter().all(|key| key.starts_with("skald/result/") == are_results), "{keys:?}");
    }
    let fetched = "loki_querier_fetched_bytes_total{tier=\"memcached\"} ";
    let metrics = client.get("/metrics", &[]).await?.1;
    ensure!(metrics.lines().any(|line| line.strip_prefix(fetched).is_some_and(|bytes| bytes != "0")), "{metrics}");

    chunks[0].daemon.kill();
    chunks[1].daemon.pause()?;
    results.daemon.kill();
    check().await?;
    shows(&client, "cache.results_memcached => Failed: 1 of 1 servers fail").await?;
    results.daemon.restart().await?;
    shows(&client, "cache.results_memcached => Running").await?;
    check().await?;
    skald.interrupt().await
}
