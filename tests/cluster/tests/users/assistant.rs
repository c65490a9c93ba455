//! The official TypeScript client of the Model Context Protocol calls every tool, as a user with a selector.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use skald_testkit::{
    cluster::{installed, workspace_root},
    load::now,
};
use tokio::{process::Command, time::timeout};

use super::{Skald, token, until, user};
use crate::TIMEOUT;

fn stream(app: &str, env: &str, lines: i64, start_ns: i64) -> Value {
    let values = (0..lines).map(|n| {
        let status = if n % 3 == 0 { 500 } else { 200 };
        json!([(start_ns + n).to_string(), format!("level=info env={env} status={status} order={n}")])
    });
    json!({"stream": {"app": app, "env": env}, "values": values.collect::<Value>()})
}

/// The settings of `config/cluster.yaml` that affect the answers of queries, as flags.
fn shipped_settings() -> Result<Vec<String>> {
    let text = std::fs::read_to_string(workspace_root().join("config/cluster.yaml"))?;
    let config: Value = yaml_serde::from_str(&text)?;
    let mut flags = Vec::new();
    for block in ["query_range", "querier", "limits_config"] {
        for (key, value) in config[block].as_object().context(block)? {
            flags.push(format!("-{block}.{key}={}", value.as_str().map_or_else(|| value.to_string(), str::to_owned)));
        }
    }
    Ok(flags)
}

#[tokio::test(flavor = "multi_thread")]
async fn tools_answer_briefly_within_the_rights_of_the_user() -> Result<()> {
    let users = vec![user("bot", &["t"], &["query"], &json!({"t": "{env=`prod`}"}))];
    let shipped = shipped_settings()?;
    let mut settings: Vec<&str> = shipped.iter().map(String::as_str).collect();
    settings.push("-frontend.mcp_max_query_bytes_read=5000");
    let skald = Skald::start(users, &settings).await?;
    let start_ns = now() - 600_000_000_000;
    let streams = [("shop", "prod", 30), ("shop", "secret", 500), ("big", "prod", 500)];
    skald.as_user("admin", "t").push(&streams.map(|(app, env, lines)| stream(app, env, lines, start_ns))).await?;
    skald.as_user("admin", "t").push(&[stream("new", "prod", 100, now())]).await?;

    let shop = "{app=`shop`}";
    // Tool, arguments, whether it fails, and a part of its answer.
    let cases = [
        ("labels", json!({}), false, "app\nenv\n"),
        ("labels", json!({"name": "env"}), false, "prod\n[range: "),
        ("search", json!({"query": shop, "limit": 2}), false, "order=28\n[cut by the limit after 2 results"),
        ("search", json!({"query": shop, "limit": 30, "direction": "forward"}), false, "order=29\n[range: "),
        (
            "search",
            json!({"query": "{app=`shop`} | logfmt | top 5 by order", "limit": 1, "direction": "forward"}),
            false,
            "order=29\n[cut",
        ),
        ("search", json!({"query": "{app=`shop`} |= `order=15` | context 3", "limit": 1}), false, "order=15\n"),
        ("count", json!({"query": "{app=`big`}"}), false, "500 {}"),
        ("count", json!({"query": "{app=`shop`} | logfmt", "by": "status"}), false, "20 {status=\"200\"}\n10 {"),
        ("count", json!({"query": shop, "step": "5m"}), false, "30 {}\n  until "),
        ("count", json!({"query": "{app=`new`}", "step": "5m"}), false, "100 {}\n  until "),
        ("count", json!({"query": "{app=`new`}", "step": "1h"}), false, "100 {}\n  until "),
        ("fields", json!({"query": shop}), false, "status: int, 2 values, needs | logfmt"),
        ("fields", json!({"query": shop, "name": "status"}), false, "200\n500\n"),
        ("patterns", json!({"query": shop}), false, " info \"level=info env=prod "),
        ("context", json!({"query": shop, "time": (start_ns + 7).to_string(), "limit": 2}), false, "order=6\n"),
        ("search", json!({"query": "{app=`big`} |= `x`"}), true, "refused: the query would read up to "),
        (
            "metrics",
            json!({"query": "max_over_time({app=`shop`} | logfmt | unwrap order [1h]) by ()"}),
            false,
            "29 {}\n[at ",
        ),
        ("metrics", json!({"query": "sum(count_over_time({app=`shop`} [1h]))", "step": "5m"}), false, "Z 30\n"),
        ("metrics", json!({"query": "rate({app=`big`} |= `x` [1h])"}), true, "refused: the query would read up to "),
        ("metrics", json!({"query": shop}), true, "this is a log query"),
        ("search", json!({"query": "{app=`shop`} | a in ({app=`big`})"}), true, "refused: the query would read up to "),
        ("contrast", json!({"query": shop}), false, "20 (66.7%) status=\"200\"\n"),
        ("contrast", json!({"query": shop, "where": "order<15"}), false, "chance]\n[15 selected lines against 15 "),
        ("search", json!({"query": "{app=shop}"}), true, "a query looks like"),
        ("search", json!({"query": "{app=`shop`} order:7"}), false, r#"[LogQL: {app=`shop`} | search "order:7"]"#),
        ("search", json!({"query": "timeout"}), true, "refused: the query would read up to "),
        ("count", json!({"query": "{app=`shop`} order:>26", "by": ["status"]}), false, "2 {status=\"200\"}\n1 {"),
        ("count", json!({"query": shop, "by": "status"}), false, "no stage extracts it: add | logfmt"),
        ("count", json!({"query": shop, "by": 5}), true, "the argument by must be of the type string"),
        ("search", json!({"query": "{env=`dev`}"}), false, "Values of env include \"prod\".]"),
        ("search", json!({"query": "{app=`shop`} stauts:500"}), false, "has the field stauts. Fields include status"),
        ("patterns", json!({"query": shop, "compare": true}), false, " from \"shop\" before: 0 (new)\n"),
        ("search", json!({"query": shop, "from": "1h"}), true, "has no argument \"from\""),
    ];
    let calls: Value =
        cases.iter().map(|(name, arguments, ..)| json!({"name": name, "arguments": arguments})).collect();
    let mut client = Command::new("node");
    client.arg(workspace_root().join("tests/cluster/senders/assistant.js")).kill_on_drop(true);
    client.args([format!("{}/mcp", skald.url), token("bot"), calls.to_string()]);
    let output =
        timeout(TIMEOUT, client.env("NODE_PATH", installed("senders", "node/node_modules")?).output()).await??;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let output: Value = serde_json::from_slice(&output.stdout)?;

    let tools = output["tools"].as_array().context("no tools")?;
    ensure!(tools.len() == 8 && tools.iter().all(|tool| tool["annotations"]["readOnlyHint"] == true), "{tools:?}");
    for (index, (name, arguments, fails, expect)) in cases.into_iter().enumerate() {
        let result = &output["results"][index];
        let text = result["content"][0]["text"].as_str().context("no text")?;
        ensure!(result["isError"] == fails && text.contains(expect), "{name} {arguments}: {text}");
        ensure!(!text.contains("secret"), "{name} shows a hidden stream: {text}");
    }
    let calls = ["call=patterns start=", " baseline_start=", "call=query_range start="];
    let logged = [["msg=audit", "user=bot", "path=/mcp", "tool=patterns"].as_slice(), calls.as_slice()].concat();
    until("the calls are logged", async || {
        Ok(skald.log().lines().any(|line| logged.iter().all(|part| line.contains(part))))
    })
    .await
}
