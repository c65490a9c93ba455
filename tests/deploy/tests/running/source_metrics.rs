//! The metrics of syslog, Kafka and retention by size. The cluster has none, so a single process is started for each.

use std::{path::Path, process::Stdio};

use anyhow::{Context, Result, ensure};
use rdkafka::{
    ClientConfig,
    mocking::MockCluster,
    producer::{BaseProducer, BaseRecord, Producer},
};
use skald_testkit::{Access, Binaries, cluster::own_address, load::now};
use tokio::{
    process::Command,
    time::{sleep, timeout},
};

use super::{POLL_INTERVAL, TIMEOUT, get};

pub(super) async fn of_syslog() -> Result<String> {
    let listeners = format!("-syslog.listeners=[{{listen_address: '{}:1514'}}]", own_address());
    scrape(tempfile::tempdir()?.path(), &[&listeners], &[], "skald_syslog_", &["skald_syslog_received_messages_total"])
        .await
}

/// Consumes one record from librdkafka's mock broker.
pub(super) async fn of_kafka() -> Result<String> {
    let kafka = MockCluster::new(1)?;
    kafka.create_topic("logs", 1, 1)?;
    let producer: BaseProducer = ClientConfig::new().set("bootstrap.servers", kafka.bootstrap_servers()).create()?;
    producer.send(BaseRecord::<(), _>::to("logs").payload("a line")).map_err(|(error, _)| error)?;
    producer.flush(TIMEOUT)?;

    let arguments = ["-kafka.topics=logs", &format!("-kafka.brokers={}", kafka.bootstrap_servers())];
    scrape(
        tempfile::tempdir()?.path(),
        &arguments,
        &[],
        "skald_kafka_",
        &["skald_kafka_records_total", "skald_kafka_lag_records"],
    )
    .await
}

/// Stores two lines, sets a size under which the older one has to go, and applies that change.
pub(super) async fn of_retention_by_size() -> Result<String> {
    let [old, new] = [120_i64, 60].map(|seconds| now() - seconds * 1_000_000_000);
    let push = format!(r#"{{"streams":[{{"stream":{{"app":"a"}},"values":[["{old}","old"],["{new}","new"]]}}]}}"#);
    let posts = [("/loki/api/v1/push", push.as_str()), ("/flush", ""), ("/compactor/run", "")];
    let folder = tempfile::tempdir()?;
    scrape(folder.path(), &[], &posts, "skald_compactor_", &["skald_compactor_folds_total 1"]).await?;

    let arguments = ["-compactor.retention_enabled=true", "-limits_config.retention_size=1"];
    let metric = "skald_compactor_retention_removal_timestamp_seconds";
    let pending = scrape(folder.path(), &arguments, &posts, metric, &[metric]).await?;
    let change = pending.split("change=\"").nth(1).and_then(|rest| rest.split('"').next()).context("no change")?;

    let apply = format!("/compactor/retention?changes={change}");
    let metric = "skald_compactor_cutoff_age_seconds";
    let cut = scrape(folder.path(), &arguments, &[(&apply, ""), ("/compactor/run", "")], metric, &[metric]).await?;
    Ok(format!("{pending}\n{cut}"))
}

/// Runs `skald` in `folder` with `arguments` until it exposes all `awaited` metrics. Returns the samples that begin with `prefix`.
/// Each poll sends the `posts`, as path and body.
async fn scrape(
    folder: &Path,
    arguments: &[&str],
    posts: &[(&str, &str)],
    prefix: &str,
    awaited: &[&str],
) -> Result<String> {
    let address = own_address();
    let mut skald = Command::new(Binaries::locate()?.all_in_one());
    skald.args(arguments).arg("-ingester.wal.disk_full_threshold=1");
    skald.arg(format!("-server.http_listen_address={address}")).current_dir(folder).kill_on_drop(true);
    let mut skald = skald.stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
    let client = Access::default().http()?.build()?;
    let exposed = async {
        loop {
            ensure!(skald.try_wait()?.is_none(), "skald {arguments:?} has ended");
            for &(path, body) in posts {
                let request = client.post(format!("http://{address}:3100{path}")).body(body.to_owned());
                // These fail until the process is ready.
                let _ =
                    request.header("x-scope-orgid", "deploy").header("content-type", "application/json").send().await;
            }
            let (_, text) = get(format!("http://{address}:3100/metrics")).await.unwrap_or_default();
            let samples = text.lines().filter(|line| line.starts_with(prefix)).collect::<Vec<_>>().join("\n");
            if awaited.iter().all(|metric| samples.contains(metric)) {
                skald.kill().await?;
                return Ok(samples);
            }
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(TIMEOUT, exposed).await.with_context(|| format!("no {awaited:?}"))?
}
