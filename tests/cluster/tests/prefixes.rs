//! Servers and a backup repository that share one bucket through `object_prefix`.

use std::{collections::BTreeSet, fs, net::Ipv4Addr, path::Path};

use anyhow::{Result, ensure};
use skald_blob::{S3Config, StoreConfig, open};
use skald_testkit::{
    Binaries, Client, Line,
    cluster::own_address,
    load::now,
    s3::{ACCESS_KEY_ID, S3Server, SECRET_ACCESS_KEY},
};
use tokio::process::Command;

use crate::{TIMEOUT, laptop::Started, stores::folded};

/// A process with all roles, and its client.
struct Server(Started, Client);

impl Server {
    /// Starts the process of the file `<name>.yaml` in `folder`, with an empty disk.
    async fn start(folder: &Path, name: &str, address: Ipv4Addr) -> Result<Self> {
        let mut command = Command::new(Binaries::locate()?.all_in_one());
        command.current_dir(folder).args([
            format!("-config.file={name}.yaml"),
            format!("-server.http_listen_address={address}"),
            format!("-server.grpc_listen_address={address}"),
            format!("-common.path_prefix=data-{address}"),
        ]);
        let started = Started::new(&mut command)?;
        let url = format!("http://{address}:3100");
        skaldctl(folder, &format!("ready --wait {}s --addr {url}", TIMEOUT.as_secs())).await?;
        Ok(Self(started, Client::new(vec![url.clone()], vec![url], "ignored")?))
    }
}

async fn skaldctl(folder: &Path, arguments: &str) -> Result<()> {
    let mut command = Command::new(Binaries::locate()?.all_in_one().with_file_name("skaldctl"));
    let output = command.args(arguments.split(' ')).current_dir(folder).output().await?;
    ensure!(output.status.success(), "{arguments}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn servers_and_their_backups_share_a_bucket() -> Result<()> {
    let (s3, folder) = (S3Server::start((own_address(), 0).into()).await?, tempfile::tempdir()?);
    let (folder, begun) = (folder.path(), now());
    let names = ["a", "a-b", "backups", "restored"];
    for name in names {
        let config = format!(
            "auth_enabled: false
ingester: {{memtable_age: 1s, wal: {{disk_full_threshold: 1}}}}
compactor: {{compaction_interval: 1s}}
storage_config:
  object_prefix: {name}/
  s3: {{endpoint: '{}', bucketnames: logs, access_key_id: {ACCESS_KEY_ID}, secret_access_key: {SECRET_ACCESS_KEY}}}",
            s3.endpoint
        );
        fs::write(folder.join(format!("{name}.yaml")), config)?;
    }
    let bucket = open(&StoreConfig::S3(Box::new(S3Config {
        bucket: "logs".to_owned(),
        endpoint: Some(s3.endpoint.clone()),
        access_key_id: Some(ACCESS_KEY_ID.to_owned()),
        secret_access_key: Some(SECRET_ACCESS_KEY.to_owned()),
        allow_http: true,
        ..S3Config::default()
    })))?;

    let mut running = Vec::new();
    let (original, restored) = (own_address(), own_address());
    for (name, address) in [("a", original), ("a-b", own_address())] {
        let server = Server::start(folder, name, address).await?;
        let lines: Vec<_> = (0..10).map(|n| Line { timestamp: now(), text: format!("{name} {n}") }).collect();
        ensure!(server.1.push(&[("app", "a")], &lines, 100).await?, "pushes are refused");
        reqwest::Client::new().post(format!("http://{address}:3100/flush/tenant")).send().await?.error_for_status()?;
        skaldctl(folder, &format!("bucket compact --wait --addr http://{address}:3100")).await?;
        folded(bucket.clone(), &format!("{name}/")).await?;
        running.push((server, lines));
    }
    skaldctl(folder, "backup create --config.file a.yaml --repo-config backups.yaml").await?;
    skaldctl(folder, "backup restore --config.file restored.yaml --repo-config backups.yaml").await?;
    running.push((Server::start(folder, "restored", restored).await?, running[0].1.clone()));
    // A restored cluster has the ID of the original, and is still another server.
    skaldctl(folder, &format!("copy {{app=`a`}} --since 1h --addr {restored}:3100 --target-addr {original}:3100"))
        .await?;

    for (Server(process, client), pushed) in running {
        let found = client.lines(r#"{app="a"}"#, begun, now(), 1000).await?;
        ensure!(found == pushed, "{found:?} instead of {pushed:?}");
        process.interrupt().await?;
    }
    for name in ["a", "a-b", "restored"] {
        skaldctl(folder, &format!("bucket verify --config.file {name}.yaml")).await?;
    }
    let listed = bucket.list("", None, usize::MAX).await?;
    let folders: BTreeSet<_> = listed.iter().filter_map(|meta| meta.key.split('/').next()).collect();
    ensure!(folders == names.into(), "{folders:?}");
    Ok(())
}
