//! Tenant isolation.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use skald_testkit::{Line, load::now};

use super::{TIMEOUT, cluster};

#[tokio::test(flavor = "multi_thread")]
async fn tenants_do_not_mix() -> Result<()> {
    let mut cluster = cluster().await;
    let time = now();
    let line = |tenant: &str| Line { timestamp: time, text: format!("of {tenant}") };
    let tenants = ["alpha", "beta"];
    for tenant in tenants {
        let pushed = cluster.client(tenant)?.push(&[("app", "x"), ("of", tenant)], &[line(tenant)], 20).await?;
        ensure!(pushed, "not acknowledged");
    }
    for tenant in tenants {
        let client = cluster.client(tenant)?;
        // Query twice, so that the second response may come from caches.
        for _ in 0..2 {
            let lines = client.lines(r#"{app="x"}"#, time, time + 1, 10).await?;
            ensure!(lines == [line(tenant)], "{tenant} sees {lines:?}");
            let values = client.json("/loki/api/v1/label/of/values", &[]).await?;
            ensure!(values["data"] == serde_json::json!([tenant]), "{tenant} sees {values}");
            let count = client.instant(r#"sum(count_over_time({app="x"}[5m]))"#, time + 1).await?;
            ensure!(count == 1.0, "{tenant} counts {count}");
        }
    }
    let (status, text) = cluster.client("bad/tenant")?.get("/loki/api/v1/labels", &[]).await?;
    ensure!(status == 400 && text.contains("unsupported character"), "{status} {text}");

    // A process that has served neither tenant and has no bucket access still reports their storage usage.
    let url = format!("{}/tenants", cluster.process("query-scheduler-0")?.http_url());
    let flushed = async {
        let mut polling = tokio::time::interval(Duration::from_millis(100));
        let http = cluster.http()?;
        loop {
            polling.tick().await;
            let response = http.get(&url).header("Accept", "application/json").send().await?;
            let rows: Vec<serde_json::Value> = response.json().await?;
            let stored =
                rows.iter().filter(|row| row["stored_lines"].as_u64().min(row["stored_bytes"].as_u64()) > Some(0));
            if stored.map(|row| row["tenant"].as_str()).eq(tenants.map(Some)) {
                return Ok(());
            }
        }
    };
    tokio::time::timeout(TIMEOUT, flushed).await.context("/tenants never shows their lines")?
}
