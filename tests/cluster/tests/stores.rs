//! Azure and Google object stores: lines are pushed, flushed, folded and read back, including by processes with empty
//! disks.

use std::{fs, sync::Arc, time::Duration};

use anyhow::{Context, Result, ensure};
use skald_blob::{AzureConfig, AzureLogin, BlobStore, GcsConfig, GcsLogin, StoreConfig, StoreTls, open};
use skald_testkit::{
    Binaries, Client, Emulator, Line, Load, Service, Topology,
    cluster::own_address,
    emulators::{ACCOUNT, ACCOUNT_KEY, BUCKET},
    load::now,
};
use tokio::{
    process::Command,
    time::{sleep, timeout},
};

use crate::{TIMEOUT, cluster_of, laptop::Started};

/// Interval between polls of the bucket.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Waits until the bucket holds a folded segment below `prefix`. Its source objects remain for a while.
pub(crate) async fn folded(store: Arc<dyn BlobStore>, prefix: &str) -> Result<()> {
    let folding = async {
        while store.list(&format!("{prefix}seg/"), None, 1).await?.is_empty() {
            sleep(POLL_INTERVAL).await;
        }
        anyhow::Ok(())
    };
    timeout(TIMEOUT, folding).await.context("nothing is folded")?
}

/// Uses a cluster, whose processes write to the container concurrently.
#[tokio::test(flavor = "multi_thread")]
async fn azure_serves_a_cluster() -> Result<()> {
    let emulator = Emulator::azure().await?;
    let store = open(&StoreConfig::Azure(AzureConfig {
        account: ACCOUNT.to_owned(),
        container: BUCKET.to_owned(),
        endpoint: format!("{}/{ACCOUNT}", emulator.url()),
        authority: None,
        login: AzureLogin::AccountKey(ACCOUNT_KEY.to_owned()),
        tls: StoreTls::default(),
    }))?;
    let topology = Topology::quick()
        .with("storage_config.backend", "azure")
        .with("storage_config.azure.container_name", BUCKET)
        .with("storage_config.azure.connection_string", &emulator.connection_string());
    let mut cluster = cluster_of(topology).await;
    let load = Load::start(cluster.client("t")?);
    let client = cluster.client("t")?;
    load.wait_for(300, TIMEOUT).await?;
    let oracle = load.finish().await?;
    oracle.check_lines(&client).await?;
    folded(store, "").await?;
    for name in cluster.names(Service::Ingester).into_iter().chain(cluster.names(Service::Querier)) {
        cluster.process(&name)?.restart(TIMEOUT).await?;
    }
    oracle.check_lines(&client).await?;
    oracle.check_counts(&client).await
}

/// Uses a single process, because the emulator ignores create-only conditions. For one process that is only a warning.
#[tokio::test(flavor = "multi_thread")]
async fn google_serves_a_process() -> Result<()> {
    let emulator = Emulator::google().await?;
    let (endpoint, login) = (emulator.url(), GcsLogin::Anonymous);
    let store =
        open(&StoreConfig::Gcs(GcsConfig { bucket: BUCKET.to_owned(), endpoint, login, tls: StoreTls::default() }))?;
    let address = own_address();
    let url = format!("http://{address}:3100");
    let client = Client::new(vec![url.clone()], vec![url], "ignored")?;
    let (begun, data) = (now(), emulator.folder().join("data"));
    let settings = [
        ("server.http_listen_address", address.to_string()),
        ("common.path_prefix", data.display().to_string()),
        ("common.storage.gcs.bucket_name", BUCKET.to_owned()),
        ("ingester.memtable_age", "1s".to_owned()),
        ("ingester.wal.disk_full_threshold", "1".to_owned()),
        ("compactor.compaction_interval", "1s".to_owned()),
    ];
    let mut pushed = Vec::new();
    for life in 0..2 {
        let mut command = Command::new(Binaries::locate()?.all_in_one());
        command.args(settings.clone().map(|(path, value)| format!("-{path}={value}")));
        // Google's own clients read this variable too.
        command.env("STORAGE_EMULATOR_HOST", emulator.url()).current_dir(emulator.folder());
        let mut skald = Started::new(&mut command)?;
        skald.printed("Ctrl-C").await?;
        let found = client.lines(r#"{app="a"}"#, begun, now(), 1000).await?;
        ensure!(found == pushed, "life {life}: {} lines of {}", found.len(), pushed.len());
        let lines: Vec<_> = (0..100).map(|n| Line { timestamp: now(), text: format!("{life} {n}") }).collect();
        ensure!(client.push(&[("app", "a")], &lines, 100).await?, "pushes are refused");
        pushed.extend(lines);
        folded(Arc::clone(&store), "").await?;
        let found = client.lines(r#"{app="a"}"#, begun, now(), 1000).await?;
        ensure!(found == pushed, "life {life}: {} lines of {}", found.len(), pushed.len());
        skald.interrupt().await?;
        fs::remove_dir_all(&data).context("the process's own data")?;
    }
    Ok(())
}
