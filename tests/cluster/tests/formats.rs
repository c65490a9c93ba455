//! A cluster that began with segment format 1 writes format 2 by default, goes back, and rewrites what it has stored.

use anyhow::{Result, ensure};
use skald_testkit::{Binaries, Cluster, Line, Service, Topology, load::now, until};
use tokio::{process::Command, time::timeout};

use crate::{TIMEOUT, start_unchanged};

const SETTING: &str = "compactor.segment_format";
const SECOND: i64 = 1_000_000_000;
const ERRORS: &str = r#"sum(count_over_time({app="shop"} | json | status >= 500 [1h]))"#;

/// Runs `skaldctl bucket` against the compactor, and returns whether it succeeded and what it printed.
async fn bucket(cluster: &mut Cluster, args: &[&str]) -> Result<(bool, String)> {
    let compactor = cluster.names(Service::Compactor).remove(0);
    let mut command = Command::new(Binaries::locate()?.all_in_one().with_file_name("skaldctl"));
    command.arg("bucket").args(args).args(["--addr", &cluster.process(&compactor)?.http_url()]).kill_on_drop(true);
    let output = timeout(TIMEOUT, command.output()).await??;
    Ok((output.status.success(), String::from_utf8([output.stdout, output.stderr].concat())?))
}

async fn flush(cluster: &mut Cluster) -> Result<()> {
    for ingester in cluster.names(Service::Ingester) {
        let url = cluster.process(&ingester)?.http_url() + "/flush";
        cluster.http()?.post(url).send().await?.error_for_status()?;
    }
    Ok(())
}

async fn restart_writers(cluster: &mut Cluster) -> Result<()> {
    for name in [Service::Ingester, Service::Compactor].map(|service| cluster.names(service)).concat() {
        cluster.reconfigure(&name)?.restart(TIMEOUT).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn format_2_is_written_and_read_and_can_be_undone() -> Result<()> {
    let topology = Topology { distributors: 1, queriers: 1, rulers: 0, redis: false, ..Topology::quick() };
    // The cluster id then names format 1, like that of an old store.
    let mut cluster = start_unchanged(topology.with(SETTING, "1")).await;
    cluster.unset(SETTING);
    restart_writers(&mut cluster).await?;
    let client = cluster.client("t")?;
    let end = now();
    let start = end - 2000 * SECOND;
    let line = |n: i64| Line {
        timestamp: start + n * SECOND,
        text: format!(r#"{{"status":{},"took":{},"id":"{n:032x}"}}"#, 200 + n % 4 * 100, n * 31 % 997),
    };
    let lines: Vec<Line> = (0..2000).map(line).collect();
    let check_answers = async || {
        assert_eq!(client.instant(ERRORS, end).await?, 500.0);
        ensure!(client.page(r#"{app="shop"}"#, start, end, 5000, "forward").await? == lines);
        let search = format!(r#"{{app="shop"}} |= "{:032x}""#, 1234);
        ensure!(client.page(&search, start, end, 10, "backward").await? == lines[1234..1235]);
        Ok::<_, anyhow::Error>(())
    };
    ensure!(client.push(&[("app", "shop")], &lines, 20).await?);
    until("the lines are in the bucket", async || {
        flush(&mut cluster).await?;
        let (is_done, text) = bucket(&mut cluster, &["rewrite", "--check", "--format=2"]).await?;
        assert!(is_done, "all writers take the default: {text}");
        Ok(!text.contains("format 2: 0 sections"))
    })
    .await?;
    check_answers().await?;
    ensure!(bucket(&mut cluster, &["compact", "--wait"]).await?.0);
    check_answers().await?;
    let (is_done, text) = bucket(&mut cluster, &["rewrite", "--format=1"]).await?;
    ensure!(!is_done && text.contains(SETTING), "{text}");

    cluster.set(SETTING, "1");
    restart_writers(&mut cluster).await?;
    flush(&mut cluster).await?;
    let (is_done, text) = bucket(&mut cluster, &["rewrite", "--check"]).await?;
    ensure!(!is_done && text.contains("in another format"), "{text}");
    for args in [&["rewrite", "--format=1"][..], &["rewrite", "--check"]] {
        let (is_done, text) = bucket(&mut cluster, args).await?;
        ensure!(is_done && !text.contains("format 1: 0 sections"), "{text}");
    }
    check_answers().await
}
