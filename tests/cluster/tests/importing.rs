//! `skaldctl import loki` from each kind of object store, and into a cluster that takes pushes meanwhile.

use std::{
    fs,
    net::SocketAddr,
    path::Path,
    process::Stdio,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
};

use anyhow::{Context, Result, ensure};
use skald_blob::{AzureConfig, AzureLogin, GcsConfig, GcsLogin, S3Config, StoreConfig, StoreTls, open};
use skald_loki_writer::{Bucket, DAY_NS, Entry, Format, Store};
use skald_testkit::{
    Binaries, Client, Emulator, Line, Load, Topology,
    cluster::own_address,
    emulators::{ACCOUNT, ACCOUNT_KEY, BUCKET},
    load::now,
    s3::{ACCESS_KEY_ID, S3Server, SECRET_ACCESS_KEY, Verdict},
};
use tokio::{process::Command, sync::Notify, time::timeout};

use crate::{TIMEOUT, cluster_of, laptop::Started};

const KILLS: i64 = 20;

/// Three days of lines in eight streams from `start` on, cut differently by two replicas.
fn history(store: Store, start: i64) -> (Bucket, Vec<Line>) {
    let (mut bucket, mut lines) = (Bucket::new(Format::v13(store)), Vec::new());
    for pod in 0..8 {
        let line = |n: i64| Line { timestamp: start + n * (DAY_NS / 100) + pod, text: format!("pod={pod} n={n}") };
        let entries: Vec<_> = (0..300).map(line).map(|line| Entry::new(line.timestamp, line.text)).collect();
        for entries in entries.chunks(110).chain(entries.chunks(170)) {
            bucket.chunk("t", &[("service_name", "history"), ("pod", &pod.to_string())], entries);
        }
        lines.extend((0..300).map(line));
    }
    bucket.index(false);
    lines.sort();
    (bucket, lines)
}

/// Uploads `bucket` below the prefix `logs`, and writes a `loki.yaml` with `storage` as the block of its store.
async fn upload(bucket: &Bucket, store: &StoreConfig, storage: &str, folder: &Path) -> Result<()> {
    let store = open(store)?;
    for (key, object) in &bucket.objects {
        store.put(&format!("logs/{key}"), object.clone().into()).await?;
    }
    let config = format!("storage_config: {{object_prefix: logs, {storage}}}\n{}", bucket.schema_config());
    Ok(fs::write(folder.join("loki.yaml"), config)?)
}

fn import(folder: &Path, args: &[&str]) -> Result<Command> {
    let mut command = Command::new(Binaries::locate()?.all_in_one().with_file_name("skaldctl"));
    command.args(["import", "loki", "--config=loki.yaml"]).args(args).current_dir(folder).kill_on_drop(true);
    Ok(command)
}

/// Runs `command` successfully and returns its output.
async fn output(command: &mut Command) -> Result<String> {
    let output = timeout(TIMEOUT, command.output()).await??;
    let text = String::from_utf8([output.stdout, output.stderr].concat())?;
    ensure!(output.status.success(), "{text}");
    Ok(text)
}

fn s3_block(address: SocketAddr, bucket: &str) -> String {
    format!(
        "s3: {{endpoint: 'http://{address}', bucketnames: {bucket}, access_key_id: {ACCESS_KEY_ID}, \
         secret_access_key: {SECRET_ACCESS_KEY}}}"
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn killed_imports_into_a_busy_cluster_lose_and_duplicate_nothing() -> Result<()> {
    let cluster = cluster_of(
        Topology::quick().with("query_range.cache_results", "true").with("limits_config.discover_log_levels", "false"),
    )
    .await;
    let (client, folder, start) = (cluster.client("t")?, cluster.folder(), (now() / DAY_NS - 4) * DAY_NS);
    let loki = S3Server::start(SocketAddr::from((own_address(), 0))).await?;
    let store = StoreConfig::S3(Box::new(S3Config {
        bucket: "loki".to_owned(),
        endpoint: Some(loki.endpoint.clone()),
        access_key_id: Some(ACCESS_KEY_ID.to_owned()),
        secret_access_key: Some(SECRET_ACCESS_KEY.to_owned()),
        path_style: true,
        allow_http: true,
        ..S3Config::default()
    }));
    let (bucket, lines) = history(Store::S3, start);
    upload(&bucket, &store, &s3_block(loki.address(), "loki"), &folder).await?;
    fs::write(folder.join("skald.yaml"), format!("storage_config: {{{}}}", s3_block(cluster.s3_address(), "skald")))?;
    let load = Load::start(cluster.client("t")?);
    // An agent has pushed the last lines of one stream to both systems. They may be in memory, flushed or folded by the
    // time of the import, so they are equal in every respect.
    let both: Vec<_> = lines.iter().rev().filter(|line| line.text.starts_with("pod=0")).take(30).cloned().collect();
    ensure!(client.push(&[("service_name", "history"), ("pod", "0")], &both, 100).await?, "the push is rejected");
    let count = async || {
        let (start, end) = ((start + DAY_NS - 1_000_000).to_string(), (start + 3 * DAY_NS).to_string());
        let query = r#"sum(count_over_time({service_name="history"}[1d]))"#;
        let parameters = [("query", query), ("start", &start), ("end", &end), ("step", "86400")];
        let response = client.json("/loki/api/v1/query_range", &parameters).await?;
        let points = response.pointer("/data/result/0/values").and_then(|values| values.as_array());
        anyhow::Ok(
            points.into_iter().flatten().filter_map(|point| point[1].as_str()?.parse::<usize>().ok()).sum::<usize>(),
        )
    };
    // The results cache now has a result that the import must invalidate.
    ensure!(count().await? == both.len());

    // The process is killed at a journal record: either before it is written, or when it has just been written.
    let (records_left, reached) = (Arc::new(AtomicI64::new(0)), Arc::new(Notify::new()));
    let args = ["--config.file=skald.yaml", "--commit-kb=1", "--no-wait"];
    for kill in 0..KILLS {
        let (left, notify) = (records_left.clone(), reached.clone());
        records_left.store(1 + kill % 2, Ordering::Relaxed);
        cluster.s3().decide(move |method, path| {
            if method != "PUT" || !path.contains("/import/") || left.fetch_sub(1, Ordering::Relaxed) != 1 {
                return Verdict::Serve;
            }
            notify.notify_one();
            if kill % 4 == 0 { Verdict::HangAfter } else { Verdict::Hang }
        });
        let mut child = import(&folder, &args)?.stdout(Stdio::null()).spawn()?;
        tokio::select! {
            () = reached.notified() => child.kill().await?,
            status = child.wait() => ensure!(status?.success() && kill > 4, "run {kill} has ended by itself"),
        }
    }
    cluster.s3().heal();
    output(&mut import(&folder, &args)?).await?;
    let again = output(&mut import(&folder, &args)?).await?;
    ensure!(again.contains("Lines imported: 0.") && again.contains(": 0 chunks"), "{again}");

    // Gateways learn of the last import with the next fold, which the load causes.
    let visible = async {
        while client.lines(r#"{service_name="history"}"#, start, now(), 5000).await? != lines {
            load.wait_for(20, TIMEOUT).await?;
        }
        anyhow::Ok(())
    };
    timeout(TIMEOUT, visible).await.context("the lines differ from Loki's")??;
    let counted = count().await?;
    ensure!(counted == lines.len(), "{counted} lines counted of {}", lines.len());
    let oracle = load.finish().await?;
    oracle.check_lines(&client).await?;
    oracle.check_counts(&client).await
}

#[tokio::test(flavor = "multi_thread")]
async fn lines_pushed_before_or_after_their_import_appear_once() -> Result<()> {
    let (folder, address) = (tempfile::tempdir().context("a folder")?, own_address());
    let (url, start) = (format!("http://{address}:3100"), (now() / DAY_NS - 2) * DAY_NS);
    let mut command = Command::new(Binaries::locate()?.all_in_one());
    command.args([&format!("-server.http_listen_address={address}"), "-ingester.wal.disk_full_threshold=1"]);
    let rules = r"[{name: a, action: rename, from: ns, to: namespace}, {name: b, action: replace, regex: 'pin=\d+'}]";
    command.args([&format!("-limits_config.ingestion_rules={rules}"), "-limits_config.demote_labels.names=pod"]);
    let config = format!("common: {{path_prefix: data}}\nlimits_config: {{ingestion_rules: {rules}}}");
    fs::write(folder.path().join("skald.yaml"), config)?;
    let mut skald = Started::new(command.current_dir(&folder))?;
    skald.printed("Ctrl-C").await?;

    // Only Loki splits the stream, and the servers detect different levels. Only Skald names the service, renames a
    // label, demotes another and replaces a secret.
    let with = |secret: &str| {
        Vec::from_iter((0..30).map(|n| Line { timestamp: start + n, text: format!("level=notice n={n} {secret}") }))
    };
    let (labels, lines) = ([("app", "a"), ("ns", "shop"), ("pod", "1")], with("pin=1234"));
    let expected = [&lines[..10], &with("<redacted>")[10..]].concat();
    let entry = |line: &Line| Entry::new(line.timestamp, line.text.clone()).with("detected_level", "unknown");
    let mut bucket = Bucket::new(Format::v13(Store::Filesystem));
    bucket.chunk(
        "fake",
        &[&[("__stream_shard__", "1")], &labels[..]].concat(),
        &lines.iter().map(entry).collect::<Vec<_>>(),
    );
    bucket.index(false);
    bucket.write_to(&folder.path().join("loki/chunks"));
    fs::write(folder.path().join("loki.yaml"), format!("common: {{path_prefix: loki}}\n{}", bucket.schema_config()))?;
    let client = Client::new(vec![url.clone()], vec![url.clone()], "fake")?;
    ensure!(client.push(&labels, &lines[10..], 100).await?, "the push is rejected");

    let text = output(&mut import(folder.path(), &["--addr", &url, "--config.file=skald.yaml"])?).await?;
    ensure!(text.contains("Lines imported: 10.") && text.contains("20 already in Skald"), "{text}");
    skald.interrupt().await?;
    // A new process sees the import at once.
    let mut skald = Started::new(&mut command)?;
    skald.printed("Ctrl-C").await?;
    let check = async |when: &str| {
        let found = client.lines(r#"{app="a"}"#, start, now(), 100).await?;
        let parameters = [("query", r#"sum(count_over_time({app="a"}[4d]))"#)];
        let counted = client.json("/loki/api/v1/query", &parameters).await?["data"]["result"][0]["value"][1].clone();
        ensure!(found == expected && counted == "30", "{when}: {counted} counted, {found:?}");
        Ok(())
    };
    check("after the import").await?;

    // An agent that was behind delivers the rest.
    ensure!(client.push(&labels, &lines[..10], 100).await?, "the push is rejected");
    check("in memory").await?;
    skald.interrupt().await?;
    let mut skald = Started::new(&mut command)?;
    skald.printed("Ctrl-C").await?;
    check("after a restart").await?;
    ensure!(client.get("/flush", &[]).await?.0 == 204, "the flush is refused");
    let dropped = async {
        let query = [("query", r#"{app="a"}"#), ("since", "96h")];
        loop {
            let response = client.json("/loki/api/v1/query_range", &query).await?;
            if response["data"]["stats"]["querier"]["store"]["chunk"]["totalDuplicates"] == 0 {
                break;
            }
            check("before the fold").await?;
            client.push_body_to("/compactor/run", Vec::new(), "text/plain").await?;
        }
        anyhow::Ok(())
    };
    timeout(TIMEOUT, dropped).await.context("the late lines stay stored twice")??;
    check("after the fold").await?;
    skald.interrupt().await
}

/// Imports from `store` into a folder, and checks the report.
async fn import_from(kind: Store, store: StoreConfig, storage: &str, emulator: &Emulator) -> Result<()> {
    let (folder, (bucket, lines)) = (tempfile::tempdir().context("a folder")?, history(kind, 20_000 * DAY_NS));
    upload(&bucket, &store, storage, folder.path()).await?;
    let mut command = import(folder.path(), &["--folder=."])?;
    let text = output(command.env("STORAGE_EMULATOR_HOST", emulator.url())).await?;
    let expected = format!("Lines imported: {0}. Lines skipped: {0} duplicates", lines.len());
    ensure!(text.contains(&expected) && text.contains(": 40 chunks, 3 index files"), "{text}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn azure_is_imported() -> Result<()> {
    let emulator = Emulator::azure().await?;
    let store = StoreConfig::Azure(AzureConfig {
        account: ACCOUNT.to_owned(),
        container: BUCKET.to_owned(),
        endpoint: format!("{}/{ACCOUNT}", emulator.url()),
        authority: None,
        login: AzureLogin::AccountKey(ACCOUNT_KEY.to_owned()),
        tls: StoreTls::default(),
    });
    let storage = format!("azure: {{container_name: {BUCKET}, connection_string: '{}'}}", emulator.connection_string());
    import_from(Store::Azure, store, &storage, &emulator).await
}

#[tokio::test(flavor = "multi_thread")]
async fn google_is_imported() -> Result<()> {
    let emulator = Emulator::google().await?;
    let store = StoreConfig::Gcs(GcsConfig {
        bucket: BUCKET.to_owned(),
        endpoint: emulator.url(),
        login: GcsLogin::Anonymous,
        tls: StoreTls::default(),
    });
    import_from(Store::Gcs, store, &format!("gcs: {{bucket_name: {BUCKET}}}"), &emulator).await
}
