//! An erasure from start to end: what `delete create` counts, a compactor that is cut off, and the check of the bucket.

use std::{io::Write, process::Stdio};

use anyhow::{Context, Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use skald_testkit::{Binaries, Line, Topology, load::now};
use tokio::{process::Command, time::timeout};

use crate::{
    TIMEOUT, cluster_of,
    users::{Skald, token, until, user},
};

const SECOND: i64 = 1_000_000_000;
const DAY: i64 = 86_400 * SECOND;

/// Runs `skaldctl` as `user` for the tenant `t`, in the server's folder. Returns whether it succeeded, and its output.
async fn skaldctl(skald: &Skald, user: &str, args: &[&str], input: &str) -> Result<(bool, String)> {
    let (stdin, mut writer) = std::io::pipe()?;
    writer.write_all(input.as_bytes())?;
    drop(writer);
    let mut command = Command::new(Binaries::locate()?.all_in_one().with_file_name("skaldctl"));
    command.args(["--addr", &skald.url, "--org-id", "t", "--bearer-token", &token(user)]).args(args);
    command.env_clear().current_dir(&skald.folder).stdin(Stdio::from(stdin)).kill_on_drop(true);
    let output = timeout(TIMEOUT, command.output()).await??;
    Ok((output.status.success(), String::from_utf8([output.stdout, output.stderr].concat())?))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_removes_the_lines_that_it_has_counted() -> Result<()> {
    let users = vec![user("eraser", &["t"], &["delete"], &json!({}))];
    let settings = [
        "-compactor.retention_enabled=true",
        "-compactor.delete_request_cancel_period=0s",
        "-limits_config.reject_old_samples=false",
        "-limits_config.max_query_length=30d",
    ];
    let skald = Skald::start(users, &settings).await?;
    let admin = skald.as_user("admin", "t");
    // The range needs three queries. Lines lie on and beside its ends, and where its parts meet.
    let end = (now() / SECOND - 60) * SECOND;
    let start = end - 70 * DAY;
    let times = [start, end - 60 * DAY, end - 30 * DAY, end].into_iter().flat_map(|time| [time - 1, time, time + 1]);
    let lines = [r#"{"to":"ann"}"#, r#"{"to":"bob"}"#, "no JSON for ann"];
    let values: Vec<_> = times.flat_map(|time| lines.map(|line| json!([time.to_string(), line]))).collect();
    admin.push(&[json!({"stream": {"app": "shop"}, "values": values})]).await?;
    ensure!(admin.send(Method::POST, "/flush/tenant", &[], "").await?.0 < 300);

    let query = r#"{app="shop"} |= "ann" | json"#;
    let (from, to) = (format!("--from={start}"), format!("--to={end}"));
    let create = async |user: &str, query: &str, more: &[&str]| {
        let (has_succeeded, text) =
            skaldctl(&skald, user, &[&["delete", "create", query, &from, &to], more].concat(), "").await?;
        ensure!(has_succeeded, "{text}");
        Ok(text)
    };
    let listed =
        async || Ok::<Value, anyhow::Error>(serde_json::from_str(&admin.get("/loki/api/v1/delete", &[]).await?.1)?);
    let verify = async || skaldctl(&skald, "admin", &["bucket", "verify", "--tenant", "t"], query).await;

    let text = create("admin", query, &["--dry-run"]).await?;
    ensure!(text.contains("it covers 10 lines") && text.matches(r#"{"to":"ann"}"#).count() == 5, "{text}");
    ensure!(text.contains("it spares 10 lines") && !text.contains("no JSON"), "{text}");
    let text = create("admin", r#"{app="shop"} |= "nan""#, &["--dry-run"]).await?;
    ensure!(text.contains("it covers 0 lines") && listed().await? == json!([]), "{text}");

    let created: Value = serde_json::from_str(&create("admin", query, &["-o", "jsonl"]).await?)?;
    ensure!(created["lines"] == 10 && created["request_id"] == listed().await?[0]["request_id"], "{created}");
    ensure!(created["spared_lines"] == 10, "{created}");
    let text = create("admin", created["spared_query"].as_str().context("a query for the spared lines")?, &[]).await?;
    ensure!(text.contains("it covers 10 lines") && !text.contains("spares"), "{text}");
    // Queries hide the lines, and a replaced object keeps them after they are removed.
    ensure!(create("admin", query, &["--dry-run"]).await?.contains("it covers 0 lines"));
    let (is_erased, text) = verify().await?;
    ensure!(!is_erased && text.contains("found        log/") && text.contains(": 24 lines"), "{text}");
    ensure!(skaldctl(&skald, "admin", &["bucket", "compact", "--wait"], "").await?.0);
    let (is_erased, text) = verify().await?;
    ensure!(!is_erased && text.contains(": 24 lines") && text.contains("found        seg/"), "{text}");
    let wider = ["delete", "create", query, "--since=80d", "--dry-run"];
    let text = skaldctl(&skald, "admin", &wider, "").await?.1;
    ensure!(text.contains("it covers 2 lines") && text.contains("it spares 2 lines"), "{text}");

    let text = create("eraser", r#"{app="shop"} |= "bob""#, &[]).await?;
    let requests = listed().await?;
    let id = requests[2]["request_id"].as_str().context("a third request")?;
    ensure!(text.contains(id) && text.contains("could not be counted") && text.contains("lacks the right"), "{text}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_compactor_without_its_peers_refuses_delete_requests() -> Result<()> {
    let small = Topology { distributors: 1, ingesters: 1, replication_factor: 1, ..Topology::quick() };
    let topology = Topology { queriers: 1, rulers: 0, redis: false, ..small };
    // With unflushed lines, a compactor learns of the ingester from the bucket.
    let topology = topology.with("compactor.retention_enabled", "true").with("ingester.memtable_age", "1h");
    let mut cluster = cluster_of(topology).await;
    let (client, http, time) = (cluster.client("t")?, cluster.http()?, now() - 10 * SECOND);
    ensure!(client.push(&[("app", "a")], &[Line { timestamp: time, text: "card".to_owned() }], 20).await?);
    let url = cluster.process("compactor-0")?.http_url();
    let send = async |method: Method, path: &str| {
        let response = http.request(method, format!("{url}{path}")).header("x-scope-orgid", "t").send().await;
        response.map_or(0, |response| response.status().as_u16())
    };
    let path = format!(r#"/loki/api/v1/delete?query={{app="a"}}&start={}"#, time / SECOND - 60);

    cluster.set("memberlist.cluster_label", "another");
    let compactor = cluster.reconfigure("compactor-0")?;
    compactor.stop().await?;
    compactor.start()?;
    until("the compactor lists requests", async || Ok(send(Method::GET, &path).await == 200)).await?;
    ensure!(send(Method::GET, "/ready").await == 503);
    for method in [Method::POST, Method::PUT, Method::DELETE] {
        ensure!(send(method, &path).await == 503);
    }
    ensure!(client.lines(r#"{app="a"}"#, time, now(), 10).await?.len() == 1);

    cluster.unset("memberlist.cluster_label");
    cluster.reconfigure("compactor-0")?.restart(TIMEOUT).await?;
    ensure!(send(Method::POST, &path).await == 204);
    ensure!(client.lines(r#"{app="a"}"#, time, now(), 10).await?.is_empty());
    Ok(())
}
