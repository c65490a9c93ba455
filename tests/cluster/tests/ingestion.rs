//! Ingestion rules, demoted labels and catch-up in one real process, configured by an overrides file.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use skald_testkit::{Binaries, Client, Line, cluster::own_address, load::now};
use tokio::{
    process::Command,
    time::{sleep, timeout},
};

use crate::{TIMEOUT, laptop::Started};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const HOUR: i64 = 3_600_000_000_000;

const OVERRIDES: &str = r#"
overrides:
  rules:
    ingestion_rules:
      - {name: noise, action: drop, selector: '{service_name="api"} |= "healthz"'}
      - {name: tokens, action: replace, regex: 'token=\S+', replacement: FIRST}
  dynamic:
    max_global_streams_per_user: 30
    demote_labels: {max_values: 1000}
  behind:
    ingestion_rate_mb: 0.1
    ingestion_burst_size_mb: 0.2
"#;

#[tokio::test(flavor = "multi_thread")]
async fn rules_demotion_and_catch_up() -> Result<()> {
    let folder = tempfile::tempdir().context("a folder")?;
    let overrides = folder.path().join("overrides.yaml");
    std::fs::write(&overrides, OVERRIDES).context("overrides")?;
    let config = "auth_enabled: true\nruntime_config: {file: overrides.yaml}\n\
        limits_config: {ingestion_rules: [{name: passwords, action: replace, fields: [password]}]}\n";
    std::fs::write(folder.path().join("skald.yaml"), config).context("a file")?;

    let address = own_address();
    let url = format!("http://{address}:3100");
    let mut command = Command::new(Binaries::locate()?.all_in_one());
    command.args(["-config.file=skald.yaml", &format!("-server.http_listen_address={address}")]);
    // The test must not depend on how full the host's disk is.
    let skald = Started::new(command.arg("-ingester.wal.disk_full_threshold=1").current_dir(&folder))?;
    let client = |tenant: &str| Client::new(vec![url.clone()], vec![url.clone()], tenant);
    let rules = client("rules")?;
    poll("readiness", async || Ok(rules.get("/ready", &[]).await.is_ok_and(|(status, _)| status == 200))).await?;

    ensure!(stored(&rules, &["GET /healthz", "GET /?token=abc"]).await? == ["GET /?FIRST"], "the rules do not apply");
    ensure!(stored(&rules, &["password=abc"]).await? == ["password=<redacted>"], "the common mask does not apply");
    let (_, metrics) = rules.get("/metrics", &[]).await?;
    let dropped = r#"skald_distributor_rule_dropped_lines_total{rule="noise",tenant="rules"} 1"#;
    ensure!(metrics.lines().any(|line| line == dropped), "no {dropped}");
    std::fs::write(&overrides, OVERRIDES.replace("FIRST", "SECOND")).context("overrides")?;

    dynamic_labels_stay_below_the_stream_limit(&client("dynamic")?).await?;
    backlog_is_slowed_down_beside_fresh_lines(&client("behind")?).await?;

    poll("the reload", async || Ok(stored(&rules, &["token=abc"]).await? == ["SECOND"])).await?;
    skald.interrupt().await
}

async fn dynamic_labels_stay_below_the_stream_limit(client: &Client) -> Result<()> {
    let start = now();
    for request in (0..100).map(|request| request.to_string()) {
        push(client, &[("app", "api"), ("request", &request)], &[Line { timestamp: now(), text: request.clone() }])
            .await?;
    }
    let found = client.lines(r#"{app="api"}"#, start, now(), 1000).await?.len();
    ensure!(found == 100, "{found} lines of 100");
    let found = client.lines(r#"{request="77"}"#, start, now(), 1000).await?;
    ensure!(matches!(&found[..], [line] if line.text == "77"), "{found:?}");
    Ok(())
}

async fn backlog_is_slowed_down_beside_fresh_lines(client: &Client) -> Result<()> {
    let (start, started) = (now() - HOUR, Instant::now());
    for batch in 0..10 {
        let line = |i| Line { timestamp: start + batch * 50 + i, text: "x".repeat(1000) };
        push(client, &[("app", "old")], &(0..50).map(line).collect::<Vec<_>>()).await?;
        push(client, &[("app", "fresh")], &[Line { timestamp: now(), text: "x".repeat(10_000) }]).await?;
    }
    // The 300 KB above the burst need that long.
    ensure!(started.elapsed() > Duration::from_millis(2500), "the backlog took {:?}", started.elapsed());
    let found = client.lines(r#"{app=~"old|fresh"}"#, start, now(), 1000).await?.len();
    ensure!(found == 510, "{found} lines of 510");
    Ok(())
}

/// Pushes `texts` and returns the lines that a query then finds of them.
async fn stored(client: &Client, texts: &[&str]) -> Result<Vec<String>> {
    let timestamp = now();
    let lines: Vec<_> = texts.iter().map(|text| Line { timestamp, text: (*text).to_owned() }).collect();
    push(client, &[("app", "api")], &lines).await?;
    Ok(client.lines(r#"{app="api"}"#, timestamp, now(), 1000).await?.into_iter().map(|line| line.text).collect())
}

/// Pushes without retrying, and requires success.
async fn push(client: &Client, labels: &[(&str, &str)], lines: &[Line]) -> Result<()> {
    let (status, text) = client.push_once(labels, lines).await?;
    ensure!(status == 204, "{labels:?}: {status} {text}");
    Ok(())
}

async fn poll(what: &str, condition: impl AsyncFn() -> Result<bool>) -> Result<()> {
    let polling = async {
        while !condition().await? {
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    };
    timeout(TIMEOUT, polling).await.with_context(|| format!("waiting for {what}"))?
}
