//! The preview of retention against real queries, for generated rules and lines.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use serde_json::{Value, json};
use skald_testkit::{Cluster, Topology, load::now, until};

const DAY: i64 = 86_400_000_000_000;
const TENANTS: usize = 12;
const LINES: i64 = 80;
const COUNT: &str = r#"sum(count_over_time({app=~".+"}[7d]))"#;
const SELECTORS: [&str; 6] = [
    r#"{app="a"}"#,
    r#"{detected_level=~"error|fatal"}"#,
    r#"{app=~"a|b", detected_level!="error"}"#,
    r#"{pod="1"}"#,
    r#"{app="b", pod!="2"}"#,
    r#"{zone="x"}"#,
];

fn pick<T: Copy>(random: &mut StdRng, choices: &[T]) -> T {
    choices[random.random_range(0..choices.len())]
}

fn limits(random: &mut StdRng) -> Value {
    let rule = |_| {
        let period = format!("{}d", random.random_range(1..6));
        json!({"selector": pick(random, &SELECTORS), "priority": pick(random, &[0, 1]), "period": period})
    };
    let rules: Vec<Value> = (0..3).map(rule).collect();
    let demoted = json!({"names": ["zone"], "metadata": pick(random, &[&[][..], &["pod"]])});
    json!({"retention_period": pick(random, &["2d", "4d", "30d"]), "retention_stream": rules, "demote_labels": demoted})
}

/// Returns a stream with one line, an hour before or after the end of a period. It does not expire during the test.
fn stream(random: &mut StdRng, now: i64, number: i64) -> Value {
    let time = now - random.random_range(1..6) * DAY + pick(random, &[-1, 1]) * DAY / 24 + number;
    let line = format!("level={} number={number}", pick(random, &["debug", "info", "error", "fatal"]));
    let labels = json!({"app": pick(random, &["a", "b"]), "zone": pick(random, &["x", "y"])});
    json!({"stream": labels, "values": [[time.to_string(), line, {"pod": pick(random, &["1", "2", "3"])}]]})
}

#[tokio::test(flavor = "multi_thread")]
async fn the_lines_that_go_are_those_that_queries_then_hide() -> Result<()> {
    let mut random = StdRng::seed_from_u64(1);
    let overrides: Value = (0..TENANTS).map(|tenant| (format!("t{tenant}"), limits(&mut random))).collect();
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("overrides.yaml");
    // The first tenant has no entry, and its limits are the defaults.
    let mut listed = overrides.as_object().context("no tenants")?.clone();
    std::fs::write(&file, json!({"defaults": listed.remove("t0"), "overrides": listed}).to_string())?;
    let topology = Topology::single_process().with("runtime_config.file", &file.to_string_lossy());
    let mut cluster = Cluster::start(topology).await?;
    let now = now();
    for tenant in 0..TENANTS {
        let streams: Vec<Value> = (0..LINES).map(|number| stream(&mut random, now, number)).collect();
        let body = json!({"streams": streams}).to_string().into_bytes();
        let (status, text) = cluster.client(&format!("t{tenant}"))?.push_body(body, "application/json").await?;
        ensure!(status == 204, "{status} {text}");
    }

    let (name, url) = (cluster.processes()[0].name().to_owned(), cluster.processes()[0].http_url());
    let (http, mut tenants) = (cluster.http()?, Vec::new());
    let lines = |tenant: &Value, part: &str| tenant[part]["lines"].as_i64().unwrap_or(0);
    until("all lines are folded", async || {
        for path in ["/flush", "/compactor/run"] {
            http.post(format!("{url}{path}")).send().await?.error_for_status()?;
        }
        let preview = http.get(format!("{url}/compactor/retention")).send().await?.text().await?;
        tenants = serde_json::from_str::<Value>(&preview)?["tenants"].as_array().context("no tenants")?.clone();
        Ok(tenants.iter().map(|it| lines(it, "goes") + lines(it, "stays")).sum::<i64>() == TENANTS as i64 * LINES)
    })
    .await?;
    ensure!(tenants.iter().filter(|it| lines(it, "goes") > 0 && lines(it, "stays") > 0).count() > TENANTS / 2);

    ensure!(tenants.iter().any(|it| it["tenant"] == "t0" && lines(it, "goes") > 0));

    cluster.set("compactor.retention_enabled", "true");
    cluster.reconfigure(&name)?.restart(Duration::from_secs(60)).await?;
    for is_compacted in [false, true] {
        if is_compacted {
            cluster.http()?.post(format!("{url}/compactor/run")).send().await?.error_for_status()?;
        }
        for tenant in &tenants {
            let id = tenant["tenant"].as_str().context("no tenant")?;
            let shown = cluster.client(id)?.instant(COUNT, now + i64::from(is_compacted)).await?;
            assert_eq!(shown as i64, lines(tenant, "stays"), "{is_compacted} {}", overrides[id]);
        }
    }
    Ok(())
}
