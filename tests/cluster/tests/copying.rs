//! `skaldctl copy` and `export` against a real process: what they refuse, what they count, and how much they read.

use std::fs;

use anyhow::{Context, Result, ensure};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use serde_json::{Value, json};
use skald_testkit::{Binaries, Client, Line, cluster::own_address, load::now};
use tokio::{
    net::{TcpListener, TcpStream},
    process::Command,
};

use crate::{TIMEOUT, laptop::Started, users::user};

const SECOND: i64 = 1_000_000_000;
const HOUR: i64 = 3600 * SECOND;

/// A process with all roles.
struct Server {
    url: String,
    folder: tempfile::TempDir,
    _process: Started,
}

impl Server {
    /// Starts it with `config`, which may name the `files`.
    async fn start(config: Value, files: &[(&str, Value)]) -> Result<Self> {
        let (folder, address) = (tempfile::tempdir()?, own_address());
        for (name, content) in files.iter().chain([&("skald.yaml", config)]) {
            fs::write(folder.path().join(name), content.to_string())?;
        }
        let mut command = Command::new(Binaries::locate()?.all_in_one());
        command.args(["-config.file=skald.yaml", "-common.path_prefix=data", "-ingester.wal.disk_full_threshold=1"]);
        command.args(["http", "grpc"].map(|port| format!("-server.{port}_listen_address={address}")));
        let _process = Started::new(command.current_dir(&folder))?;
        let server = Self { url: format!("http://{address}:3100"), folder, _process };
        server.expect(&format!("ready --wait {}s", TIMEOUT.as_secs()), 0, "").await?;
        Ok(server)
    }

    fn client(&self, tenant: &str) -> Result<Client> {
        Client::new(vec![self.url.clone()], vec![self.url.clone()], tenant)
    }

    /// Runs `skaldctl`, which must end with `code` and have `message` on stderr. Returns its stdout.
    async fn expect(&self, arguments: &str, code: i32, message: &str) -> Result<String> {
        let mut command = Command::new(Binaries::locate()?.all_in_one().with_file_name("skaldctl"));
        command.args(arguments.split(' ')).env("SKALD_ADDR", &self.url).current_dir(&self.folder);
        let output = command.output().await?;
        let (status, stderr) = (output.status, String::from_utf8_lossy(&output.stderr));
        ensure!(status.code() == Some(code) && stderr.contains(message), "{arguments}: {status}, {stderr}");
        Ok(String::from_utf8(output.stdout)?)
    }

    /// Returns the stored bytes that queries have taken from the bucket, and from there or a cache.
    async fn fetched_bytes(&self) -> Result<(f64, f64)> {
        let (_, metrics) = self.client("any")?.get("/metrics", &[]).await?;
        let (mut stored, mut all) = (0.0, 0.0);
        for series in metrics.lines().filter(|line| line.starts_with("loki_querier_fetched_bytes_total")) {
            let bytes: f64 = series.rsplit(' ').next().context("a value")?.parse()?;
            stored += if series.contains("\"bucket\"") { bytes } else { 0.0 };
            all += bytes;
        }
        Ok((stored, all))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_without_tenants_is_no_target_of_its_own() -> Result<()> {
    let server = Server::start(json!({"auth_enabled": false}), &[]).await?;
    // A proxy gives it a second address.
    let listener = TcpListener::bind((own_address(), 0)).await?;
    let (proxy, address) = (listener.local_addr()?, server.url.replace("http://", ""));
    tokio::spawn(async move {
        while let (Ok((mut client, _)), Ok(mut server)) = (listener.accept().await, TcpStream::connect(&address).await)
        {
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut client, &mut server).await });
        }
    });
    for target in ["--target-org-id b".to_owned(), format!("--target-addr {proxy}")] {
        let copy = format!("copy {{a=`b`}} --since 1h --org-id a --unchecked {target}");
        server.expect(&copy, 2, "the target is the source").await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_ends_with_0_only_if_the_target_has_every_line() -> Result<()> {
    let dropping =
        json!({"ingestion_rules": [{"name": "sevens", "action": "drop", "selector": "{app=`shop`} |= `7`"}]});
    let overrides = json!({"overrides": {
        "source": {"max_query_lookback": "4d", "max_query_length": "1d"}, "dropping": dropping, "masking": dropping,
    }});
    let users =
        [("agent", "pushed"), ("owner", "source")].map(|(name, tenant)| user(name, &[tenant], &["push"], &json!({})));
    let users = json!({"users": [user("admin", &["*"], &["push", "query"], &json!({})), users[0], users[1]]});
    let config = json!({"auth": {"users_file": "users.yaml"}, "runtime_config": {"file": "overrides.yaml"}});
    let server = Server::start(config, &[("overrides.yaml", overrides), ("users.yaml", users)]).await?;

    // Some lines lie on the borders of the counts, and some are equal.
    let midnight = now() - now() % (24 * HOUR) - 24 * HOUR;
    let offsets = [-30 * HOUR, -HOUR, -1, 0, 0, 1, 999_999, 1_000_000, HOUR, 23 * HOUR];
    let texts = ["order 0", "order 1", "order 2", "same", "same", r#"{"a":5}"#, "order 6", "order 7", "é", "order 9"];
    let values: Vec<_> =
        offsets.iter().zip(texts).map(|(at, text)| json!([(midnight + at).to_string(), text])).collect();
    let own = json!([[(midnight + 1_000_000).to_string(), "order X"]]);
    for (tenant, values) in [("source", json!(values)), ("masking", own.clone()), ("busy", own)] {
        let push =
            skald_testkit::http_client().build()?.post(format!("{}/loki/api/v1/push", server.url)).timeout(TIMEOUT);
        let push = push
            .bearer_auth("secret-of-admin")
            .header("x-scope-orgid", tenant)
            .header("content-type", "application/json");
        let body = json!({"streams": [{"stream": {"app": "shop"}, "values": values}]});
        push.body(body.to_string()).send().await?.error_for_status()?;
    }
    let as_user = |name: &str| format!("--target-addr {} --target-bearer-token-file {name}", server.url);
    for name in ["agent", "owner"] {
        fs::write(server.folder.path().join(name), format!("secret-of-{name}"))?;
    }
    let to = |tenant: &str| format!("--since 90h --target-org-id {tenant} --state {tenant}.json");
    let (whole, lacking) = ("counted 10 lines in the target", "the target lacks 1 of 10 lines");
    for (options, code, message) in [
        ("--target-org-id empty".to_owned(), 2, "--since"),
        ("--since 5d --target-org-id empty".to_owned(), 1, "max_query_lookback"),
        (to("empty"), 0, whole),
        (to("empty"), 0, whole),
        (to("busy"), 0, whole),
        (to("dropping"), 1, lacking),
        (to("masking"), 1, lacking),
        (format!("{} {}", to("pushed"), as_user("agent")), 1, "cannot be counted"),
        (format!("{} {} --unchecked", to("pushed"), as_user("agent")), 0, "sent 10 lines"),
        // Without a tenant in the request, the login chooses it.
        (format!("--since 90h --target-org-id= {} --unchecked", as_user("owner")), 2, "the target is the source"),
    ] {
        let copy = format!("copy {{app=`shop`}}|json --bearer-token secret-of-admin --org-id source {options}");
        server.expect(&copy, code, message).await?;
    }
    ensure!(!server.folder.path().join("skaldctl-copy.json").exists(), "a refused copy has left its state");
    for tenant in ["empty", "pushed"] {
        let export =
            format!("export {{app=`shop`}} --since 90h --format raw --bearer-token secret-of-admin --org-id {tenant}");
        let copied = server.expect(&export, 0, "").await?;
        ensure!(copied.lines().eq(texts), "{tenant} has {copied}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_equal_line_of_another_pod_does_not_pass_for_a_copy() -> Result<()> {
    let dropping = json!({"ingestion_rules": [{"name": "b", "action": "drop", "selector": "{} | pod=`b`"}]});
    let overrides = json!({"overrides": {"source": {"demote_labels": {"metadata": ["pod"]}}, "target": dropping}});
    let config = json!({"auth_enabled": true, "runtime_config": {"file": "overrides.yaml"}});
    let server = Server::start(config, &[("overrides.yaml", overrides)]).await?;
    let at = (now() - HOUR).to_string();
    let values = ["a", "b"].map(|pod| json!([at, "GET /healthz", {"pod": pod}]));
    let push = skald_testkit::http_client().build()?.post(format!("{}/loki/api/v1/push", server.url)).timeout(TIMEOUT);
    let push = push.header("x-scope-orgid", "source").header("content-type", "application/json");
    let body = json!({"streams": [{"stream": {"app": "shop"}, "values": values}]});
    push.body(body.to_string()).send().await?.error_for_status()?;
    for (number, (query, code, message)) in [
        ("{app=`shop`,pod=`a`}", 0, "counted 1 line"),
        ("{app=`shop`}|pod=`a`", 0, "counted 1 line"),
        ("{app=`shop`,pod=`b`}", 1, "lacks 1 of 1"),
        ("{app=`shop`}|pod=`b`", 1, "lacks 1 of 1"),
    ]
    .into_iter()
    .enumerate()
    {
        let copy = format!("copy {query} --since 2h --org-id source --target-org-id target --state {number}.json");
        server.expect(&copy, code, message).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn exports_and_copies_read_each_stored_byte_at_most_three_times() -> Result<()> {
    const LINES: usize = 24_000;
    const PODS: usize = 300;
    let limits = json!({"ingestion_rate_mb": 1000, "ingestion_burst_size_mb": 1000});
    let server = Server::start(json!({"limits_config": limits}), &[]).await?;
    let (client, mut random) = (server.client("source")?, StdRng::seed_from_u64(1));
    let start = now() - now() % (2 * HOUR) - 6 * HOUR;
    let words: Vec<String> = (0..300).map(|_| format!("{:x}", random.random::<u128>())).collect();
    let mut pods = vec![Vec::new(); PODS];
    for number in 0..LINES {
        let search: Vec<&str> = (0..15).map(|_| words[random.random_range(0..words.len())].as_str()).collect();
        let text = json!({"number": number, "search": search.join("+")}).to_string();
        pods[number % PODS].push(Line { timestamp: start + 2 * HOUR / LINES as i64 * number as i64, text });
    }
    for (pod, lines) in pods.iter().enumerate() {
        ensure!(client.push(&[("app", "shop"), ("pod", &pod.to_string())], lines, 100).await?, "pushes are refused");
    }
    let (status, text) = client.push_body_to("/flush/tenant", Vec::new(), "text/plain").await?;
    ensure!(status == 204, "the flush: {status} {text}");
    server.expect("bucket compact --wait", 0, "").await?;

    let numbers = |text: &str| -> Result<Vec<u64>> {
        text.lines().map(|line| serde_json::from_str::<Value>(line)?["number"].as_u64().context("a number")).collect()
    };
    let (mut stored, mut before) = (None, server.fetched_bytes().await?.1);
    for command in [
        "export {app=`shop`} --format raw",
        "export {app=`shop`} --format raw --backward",
        "export {app=`shop`}|=`search` --format raw",
        "export {app=`shop`}|json|number>=0 --format raw",
        "copy {app=`shop`} --target-org-id target --unchecked",
    ] {
        let mut found = numbers(&server.expect(&format!("{command} --org-id source --since 12h"), 0, "").await?)?;
        if command.ends_with("--backward") {
            found.reverse();
        }
        ensure!(command.starts_with("copy") || found.into_iter().eq(0..LINES as u64), "{command}: wrong lines");
        let (from_bucket, all) = server.fetched_bytes().await?;
        let times = (all - before) / *stored.get_or_insert(from_bucket);
        ensure!((1.0..=3.0).contains(&times), "{command} has read each byte {times:.1} times");
        before = all;
    }
    let copied = server.client("target")?.instant("sum(count_over_time({app=`shop`}[12h]))", now()).await?;
    ensure!(copied as usize == LINES, "{copied} lines were copied");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_has_all_equal_lines_of_a_timestamp_and_keeps_its_limit() -> Result<()> {
    // They exceed the first page, which is only a sample.
    let server = Server::start(json!({"auth_enabled": false}), &[]).await?;
    let (client, lines) =
        (server.client("any")?, vec![Line { timestamp: now() - SECOND, text: "x".repeat(900) }; 1200]);
    ensure!(client.push(&[("app", "shop")], &lines, 100).await?, "pushes are refused");
    for (limit, expect) in [("", 1200), ("5", 5)] {
        let (status, text) = client.get("/loki/api/v1/export", &[("query", "{app=`shop`}"), ("limit", limit)]).await?;
        ensure!(
            (status, text.lines().count()) == (200, expect),
            "{status}, {} lines: {text:.200}",
            text.lines().count()
        );
    }
    Ok(())
}
