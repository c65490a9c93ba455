//! `server.log_query_text`: every way in which a query reaches a process, against its log and its traces.

use std::{fs, sync::Arc};

use anyhow::{Result, ensure};
use axum::{Router, body::Bytes};
use parking_lot::Mutex;
use reqwest::Method;
use serde_json::json;
use skald_testkit::{Topology, cluster::own_address, load::now};
use tokio::net::TcpListener;

use super::{Skald, answer, until};
use crate::cluster_of;

/// Each request has this word, followed by the name of its kind.
const WORD: &str = "erased";

/// The kinds that the log has by default.
const KINDS: [&str; 14] = [
    "Range", "Invalid", "Series", "Export", "Where", "Plain", "Volume", "Tail", "Delete", "Search", "Rule", "Failing",
    "File", "Tool",
];

/// Sends all kinds of requests, and returns the log and the exported traces.
async fn log_and_traces(setting: &str) -> Result<(String, String)> {
    let traces: Arc<Mutex<String>> = Arc::default();
    let received = traces.clone();
    let collect = move |body: Bytes| async move { received.lock().push_str(&String::from_utf8_lossy(&body)) };
    let listener = TcpListener::bind((own_address(), 0)).await?;
    let collector = format!("http://{}", listener.local_addr()?);
    let collecting = tokio::spawn(axum::serve(listener, Router::new().fallback(collect)).into_future());

    let rules = tempfile::tempdir()?;
    fs::create_dir(rules.path().join("other"))?;
    let file = json!({"groups": [{"name": "g", "rules": [{"alert": "A", "expr": "rate({a=~`(erasedFile`}[1m])"}]}]});
    fs::write(rules.path().join("other/rules.yaml"), file.to_string())?;
    let settings = [
        setting,
        "-server.log_level=trace",
        "-frontend.log_queries_longer_than=1ns",
        "-compactor.retention_enabled=true",
        &format!("-ruler.rules_directory={}", rules.path().display()),
    ];
    let variables = [
        ("OTEL_EXPORTER_OTLP_ENDPOINT", collector.as_str()),
        ("OTEL_EXPORTER_OTLP_PROTOCOL", "http/protobuf"),
        ("OTEL_TRACES_SAMPLER", "always_on"),
        ("OTEL_BSP_SCHEDULE_DELAY", "50"),
    ];
    let skald = Skald::start_with(Vec::new(), &settings, &variables).await?;
    let admin = skald.as_user("admin", "t");
    let time = (now() - 120_000_000_000).to_string();
    admin.push(&[json!({"stream": {"app": "a"}, "values": [[time, "no JSON"]]})]).await?;

    for (path, name, value) in [
        ("query_range", "query", "{app=`a`} |= `erasedRange`"),
        ("query_range", "query", "{app=`a`} |~ `(erasedInvalid`"),
        ("series", "match[]", "{app=`erasedSeries`}"),
        ("export", "query", "{app=`a`} |= `erasedExport`"),
        ("contrast", "where", "user=`erasedWhere`"),
        ("search/query", "query", "erasedPlain"),
        ("index/volume", "targetLabels", "erasedVolume"),
    ] {
        admin.get(&format!("/loki/api/v1/{path}"), &[(name, value)]).await?;
    }
    drop(admin.tail(&[("query", "{app=`a`} |= `erasedTail`")]).await?);
    let delete = [("query", "{app=`a`} |= `erasedDelete`"), ("start", "1700000000")];
    ensure!(admin.send(Method::POST, "/loki/api/v1/delete", &delete, "").await?.0 == 204);
    ensure!(admin.send(Method::POST, "/loki/api/v1/searches/s", &[], "{app=`erasedSearch`}").await?.0 < 300);
    // The error of the pipeline names the labels, so only it has the second word in one piece.
    let expr =
        "count_over_time({app=`a`} != `erasedRule` | label_format x=`erased{{ print \"Failing\" }}` | json [1h])";
    let group = json!({"name": "g", "interval": "1s", "rules": [{"alert": "A", "expr": expr}]});
    ensure!(admin.send(Method::POST, "/loki/api/v1/rules/n", &[], &group.to_string()).await?.0 == 202);
    for tool in ["search", "erasedName"] {
        let params = json!({"name": tool, "arguments": {"query": "{app=`a`} |= `erasedTool`"}});
        let call = json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params});
        let request = admin.request(Method::POST, "/mcp", &[])?.json(&call);
        answer(request.header("accept", "application/json, text/event-stream")).await?;
    }

    for message in ["a rule cannot be evaluated", "a rule file cannot be read", "tool=search", "path=/loki/api/v1/tail"]
    {
        until(message, async || Ok(skald.log().contains(message))).await?;
    }
    // Spans are exported in the order in which they end.
    answer(admin.request(Method::GET, "/loki/api/v1/labels", &[])?.header("x-request-id", "the-last-one")).await?;
    until("the traces are exported", async || Ok(traces.lock().contains("the-last-one"))).await?;
    collecting.abort();
    let traces = traces.lock().clone();
    Ok((skald.log(), traces))
}

#[tokio::test(flavor = "multi_thread")]
async fn one_setting_keeps_queries_out_of_logs_and_traces() -> Result<()> {
    let (shown, hidden) =
        tokio::join!(log_and_traces("-server.log_format=logfmt"), log_and_traces("-server.log_query_text=false"));
    let (log, traces) = shown?;
    for kind in KINDS {
        ensure!(log.contains(&format!("{WORD}{kind}")), "by default, the log lacks {kind}");
    }
    ensure!(traces.contains("erasedRange"), "by default, the traces lack the query");

    let (log, traces) = hidden?;
    let leak = log.lines().find(|line| line.contains(WORD));
    ensure!(leak.is_none() && !traces.contains(WORD), "{leak:?}");
    let audited = "user=admin tenant=t login=token";
    let delete = "method=POST path=/loki/api/v1/delete query=<hidden> start=1700000000";
    ensure!(log.lines().any(|line| line.contains(audited) && line.contains(delete)), "the audit log lacks the request");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn failures_between_processes_quote_no_query() -> Result<()> {
    let small = Topology { distributors: 1, ingesters: 1, replication_factor: 1, ..Topology::quick() };
    let topology = Topology { queriers: 1, rulers: 0, redis: false, ..small }
        .with("server.log_query_text", "false")
        .with("server.log_level", "debug")
        .with("limits_config.query_timeout", "1s");
    let mut cluster = cluster_of(topology).await;
    cluster.process("querier-0")?.kill();
    let (client, query) = (cluster.client("t")?, format!("{{app=`a`}} |= `{WORD}`"));
    ensure!(client.get("/loki/api/v1/query_range", &[("query", &query)]).await?.0 >= 500);
    ensure!(client.tail(&query, now()).await.is_err());
    let frontend = cluster.process("query-frontend-0")?.log();
    for message in ["query failed", "cannot open a live tail"] {
        until(message, async || Ok(fs::read_to_string(&frontend)?.contains(message))).await?;
    }
    for process in cluster.processes() {
        let log = fs::read_to_string(process.log())?;
        ensure!(!log.contains(WORD), "{log}");
    }
    Ok(())
}
