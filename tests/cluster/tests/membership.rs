//! Adding and removing ingesters.

use std::time::Duration;

use anyhow::{Result, ensure};
use skald_testkit::{Line, Load, Service, load::now};

use crate::{TIMEOUT, cluster};

/// Scales from three ingesters to four and back, with queries throughout.
#[tokio::test(flavor = "multi_thread")]
async fn scale_out_and_in() -> Result<()> {
    let mut cluster = cluster().await;
    let load = Load::start(cluster.client("t")?);
    let client = cluster.client("t")?;
    load.wait_for(200, TIMEOUT).await?;

    let newcomer = cluster.add(Service::Ingester)?;
    cluster.process(&newcomer)?.wait_ready(TIMEOUT).await?;
    load.snapshot().check_counts(&client).await?;
    load.wait_for(200, TIMEOUT).await?;
    load.snapshot().check_lines(&client).await?;

    cluster.process("ingester-0")?.stop().await?;
    load.snapshot().check_counts(&client).await?;
    load.wait_for(200, TIMEOUT).await?;

    let oracle = load.finish().await?;
    oracle.check_lines(&client).await?;
    oracle.check_counts(&client).await
}

/// Three ingesters join at once, and a slow bucket keeps them PENDING for a while.
#[tokio::test(flavor = "multi_thread")]
async fn ingesters_that_join_together_fail_no_query() -> Result<()> {
    let mut cluster = cluster().await;
    let client = cluster.client("t")?;
    let time = now();
    let lines = [Line { timestamp: time, text: "line".to_owned() }];
    ensure!(client.push(&[("app", "join")], &lines, 20).await?, "not acknowledged");

    cluster.s3().set_latency(Duration::from_millis(300));
    for _ in 0..3 {
        cluster.add(Service::Ingester)?;
    }
    let queries = async {
        loop {
            let got = client.lines(r#"{app="join"}"#, time, time + 1, 10).await?;
            ensure!(got == lines, "{got:?}");
        }
    };
    tokio::select! {
        ready = cluster.wait_ready() => ready,
        failure = queries => failure,
    }
}
