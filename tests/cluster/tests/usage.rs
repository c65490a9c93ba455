//! Usage by label and by tenant, and the rules for costly patterns.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use skald_testkit::{Client, Line, cluster::Service, load::now};

use crate::{
    TIMEOUT, cluster,
    users::{Skald, until, user},
};

const USAGE: &str = "/loki/api/v1/usage";

/// The text of a line. The level that Skald adds does not count as received.
const TEXT: &str = "level=info it's ${PATH}";
const LINE_BYTES: usize = TEXT.len();

/// The bytes of one `kind` for each team, largest team first.
async fn by_team(client: &Client, kind: &str) -> Result<Vec<usize>> {
    let report = client.json(USAGE, &[("by", "team"), ("since", "400d")]).await?;
    let rows = report["data"]["rows"].as_array().context("no rows")?;
    Ok(rows.iter().map(|row| row["bytes"][kind].as_u64().unwrap_or(0) as usize).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn usage_counts_once_and_survives_restarts() -> Result<()> {
    let mut cluster = cluster().await;
    let client = cluster.client("t")?;
    let start = now();
    for (team, count) in [("red", 300), ("blue", 100)] {
        let lines: Vec<_> = (0..count).map(|n| Line { timestamp: start + n, text: TEXT.to_owned() }).collect();
        ensure!(client.push(&[("team", team), ("app", team)], &lines, 20).await?, "not acknowledged");
    }
    ensure!(client.lines("{app=`blue`}", start, start + 1000, 1000).await?.len() == 100);
    let received = [300 * LINE_BYTES, 100 * LINE_BYTES];
    until("all is counted", async || {
        let is_stored = matches!(by_team(&client, "stored").await?[..], [red, blue] if red > 2 * blue && blue > 0);
        let is_read = by_team(&client, "read").await?.get(1).is_some_and(|blue| *blue >= 100 * TEXT.len());
        Ok(is_stored && is_read && by_team(&client, "received").await? == received)
    })
    .await?;

    for name in cluster.names(Service::IndexGateway) {
        let gateway = cluster.process(&name)?;
        gateway.stop().await?;
        gateway.start()?;
        gateway.wait_ready(TIMEOUT).await?;
    }
    until("a gateway answers", async || Ok(by_team(&client, "received").await.is_ok())).await?;
    let all = client.json("/tenants/usage", &[]).await?;
    ensure!(all["data"]["rows"][0]["bytes"]["received"] == 400 * LINE_BYTES, "{all}");
    ensure!(by_team(&cluster.client("other")?, "received").await?.is_empty(), "another tenant sees usage");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_printed_rule_drops_its_pattern_within_the_users_streams() -> Result<()> {
    let time = now().to_string();
    let streams = ["red", "blue"]
        .map(|team| json!({"stream": {"team": team}, "values": [[time, TEXT], [time, "bye"], [time, "7".repeat(99)]]}));
    let skald = Skald::start(vec![user("red", &["t"], &["query"], &json!({"t": "{team=`red`}"}))], &[]).await?;
    skald.as_user("admin", "t").push(&streams).await?;
    let red = skald.as_user("red", "t");
    until("the push is counted", async || Ok(red.get(USAGE, &[]).await?.1.contains("tenant"))).await?;
    let (_, report) = red.get(USAGE, &[("by", "team")]).await?;
    ensure!(!report.contains("blue") && report.contains(r#""stored":null,"read":null"#), "{report}");

    let patterns: Value = serde_json::from_str(&red.get("/loki/api/v1/usage/patterns", &[]).await?.1)?;
    // The line of digits is larger, but its pattern would match every line.
    ensure!(patterns["data"][0]["bytes"] == TEXT.len(), "{patterns}");
    let rule = patterns["data"][0]["drop_rule"].as_str().context("no rule")?;
    let overrides = tempfile::NamedTempFile::new()?;
    std::fs::write(&overrides, format!("overrides:\n  t:\n    ingestion_rules:\n      {rule}\n"))?;
    let ruled = Skald::start(Vec::new(), &[&format!("-runtime_config.file={}", overrides.path().display())]).await?;
    let admin = ruled.as_user("admin", "t");
    admin.push(&streams).await?;
    for (team, is_kept) in [("red", false), ("blue", true)] {
        let (_, lines) = admin.get("/loki/api/v1/query_range", &[("query", &format!("{{team=`{team}`}}"))]).await?;
        ensure!(lines.contains("bye") && lines.contains("PATH") == is_kept, "{rule}: {lines}");
    }
    Ok(())
}
