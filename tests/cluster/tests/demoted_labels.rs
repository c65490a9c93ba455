//! Labels stored as structured metadata. Two tenants get the same lines, and one has `namespace` and `pod` demoted.
//! Every endpoint must give both the same response, also for a user whose selector excludes the namespace `secret`.

use anyhow::{Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use skald_testkit::load::now;

use crate::users::{Caller, Skald, Tail, until, user};

const TENANTS: [&str; 2] = ["ordinary", "demoted"];
const MINUTE_NS: i64 = 60_000_000_000;
const PODS: i64 = 9;
const LINES_PER_POD: i64 = 6;

const SELECTORS: [&str; 5] = [
    r#"{app="shop"}"#,
    r#"{pod="pod-4"}"#,
    r#"{namespace=~"secret|dev", pod!~"pod-[01]"}"#,
    r#"{app="shop", namespace!="prod"}"#,
    r#"{namespace="__demoted__"}"#,
];

/// Paths with a parameter, in which `$` stands for a selector.
const REQUESTS: [(&str, &str, &str); 17] = [
    ("query_range", "query", "$"),
    ("query_range", "query", r#"$ |= "error" | logfmt | pod_extracted="inner""#),
    ("query_range", "query", "count_over_time($[30m])"),
    ("query_range", "query", "sum(count_over_time($[30m]))"),
    ("query_range", "query", "sum by (namespace) (bytes_over_time($[30m]))"),
    ("query_range", "query", "absent_over_time($[30m])"),
    ("query", "query", "avg_over_time($ | logfmt | unwrap took [7h])"),
    ("series", "match[]", "$"),
    ("labels", "query", "$"),
    ("label/pod/values", "query", "$"),
    ("label/namespace/values", "query", "$"),
    ("label/app/values", "query", "$"),
    ("index/stats", "query", "$"),
    ("index/volume", "query", "$"),
    ("detected_labels", "query", "$"),
    ("detected_fields", "query", "$"),
    ("patterns", "query", "$"),
];

fn namespace(pod: i64) -> &'static str {
    ["prod", "dev", "secret"][pod as usize % 3]
}

/// Pushes the same lines to both tenants, `step_ns` apart in each pod.
async fn push(skald: &Skald, from_ns: i64, step_ns: i64) -> Result<()> {
    for tenant in TENANTS {
        let stream = |pod: i64| {
            let labels = json!({"app": "shop", "namespace": namespace(pod), "pod": format!("pod-{pod}")});
            let line = |n: i64| {
                let text = format!("level={} pod=inner took={}", ["error", "debug"][n as usize % 2], 10 + n * pod);
                json!([
                    (from_ns + n * step_ns + pod + 1).to_string(),
                    text,
                    if n == 0 { json!({"pod": "of the client"}) } else { json!({}) }
                ])
            };
            json!({"stream": labels, "values": (0..LINES_PER_POD).map(line).collect::<Vec<_>>()})
        };
        skald.as_user("admin", tenant).push(&(0..PODS).map(stream).collect::<Vec<_>>()).await?;
    }
    Ok(())
}

/// Returns the response to a request, without the parts that are estimates or depend on the storage layout.
async fn fetch(caller: &Caller, path: &str, params: &[(&str, &str)]) -> Result<Value> {
    let (status, text) = caller.get(&format!("/loki/api/v1/{path}"), params).await?;
    ensure!(status == 200, "{path} {params:?}: {status} {text}");
    let mut value: Value = serde_json::from_str(&text)?;
    for pointer in ["/data/stats", "/stats", "/chunks", "/bytes"] {
        value.pointer_mut(pointer).map(Value::take);
    }
    Ok(value)
}

/// Compares the tenants' responses to all requests over the six hours from `start_ns`, which contain all lines.
async fn compare(skald: &Skald, start_ns: i64, phase: &str) -> Result<()> {
    let (start, end) = (start_ns.to_string(), (start_ns + 360 * MINUTE_NS).to_string());
    for name in ["admin", "restricted"] {
        let [ordinary, demoted] = TENANTS.map(|tenant| skald.as_user(name, tenant));
        for (selector, (path, key, query)) in SELECTORS.iter().flat_map(|s| REQUESTS.map(|request| (s, request))) {
            let query = query.replace('$', selector);
            let params =
                [(key, &*query), ("start", &start), ("end", &end), ("time", &end), ("step", "20m"), ("limit", "25")];
            let (expect, got) = (fetch(&ordinary, path, &params).await?, fetch(&demoted, path, &params).await?);
            ensure!(got == expect, "{phase}, {name}, {path} {query}:\n{got}\nis not\n{expect}");
            ensure!(name == "admin" || !got.to_string().contains("secret"), "{phase}, {path} {query}: {got}");
        }
    }
    Ok(())
}

/// Returns the number of lines of the tenant with demoted labels that a user sees.
async fn count(skald: &Skald, name: &str) -> Result<i64> {
    let query = [("query", r#"sum(count_over_time({app="shop"}[6h]))"#)];
    let response = fetch(&skald.as_user(name, "demoted"), "query", &query).await?;
    Ok(response["data"]["result"][0]["value"][1].as_str().unwrap_or("0").parse()?)
}

/// Waits for `count` entries of a tail, and returns them with their labels, sorted.
async fn entries(tail: &mut Tail, count: i64) -> Result<Vec<String>> {
    let mut all = Vec::new();
    while all.len() < count as usize {
        for stream in tail.streams().await?.as_array().into_iter().flatten() {
            let values = stream["values"].as_array().into_iter().flatten();
            all.extend(values.map(|value| format!("{} {value}", stream["stream"])));
        }
    }
    all.sort();
    Ok(all)
}

async fn operate(skald: &Skald, path: &str) -> Result<()> {
    let (status, text) = skald.as_user("admin", "demoted").send(Method::POST, path, &[], "").await?;
    ensure!(matches!(status, 200 | 204), "{path}: {status} {text}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn demoted_labels_behave_like_ordinary_ones() -> Result<()> {
    let bound = r#"{namespace!="secret"}"#;
    let restricted = user("restricted", &TENANTS, &["query"], &json!({"ordinary": bound, "demoted": bound}));
    let overrides = tempfile::NamedTempFile::new()?;
    std::fs::write(&overrides, "overrides: {demoted: {demote_labels: {names: [namespace, pod]}}}")?;
    // Use small shards, so that some queries are sharded.
    let settings = [
        &format!("-runtime_config.file={}", overrides.path().display()),
        "-compactor.retention_enabled=true",
        "-compactor.delete_request_cancel_period=0s",
        "-limits_config.tsdb_max_bytes_per_shard=500",
    ];
    let skald = Skald::start(vec![restricted], &settings).await?;
    let start_ns = (now() / (60 * MINUTE_NS) - 5) * 60 * MINUTE_NS + 30 * MINUTE_NS;
    let pushed = PODS * LINES_PER_POD;

    push(&skald, start_ns, 10 * MINUTE_NS).await?;
    let (_, metrics) = skald.as_user("admin", "").get("/metrics", &[]).await?;
    ensure!(metrics.contains(r#"memory_streams{tenant="demoted"} 1"#), "the labels are not demoted: {metrics}");
    compare(&skald, start_ns, "in memory").await?;
    operate(&skald, "/flush").await?;
    operate(&skald, "/compactor/run").await?;
    push(&skald, start_ns + 180 * MINUTE_NS, 10 * MINUTE_NS).await?;
    compare(&skald, start_ns, "folded and in memory").await?;
    ensure!([count(&skald, "admin").await?, count(&skald, "restricted").await?] == [2 * pushed, 2 * pushed / 3 * 2]);

    // Each tail replays the lines of one push, which shows that it is connected, and then gets those of another.
    let live_ns = now() - 2 * MINUTE_NS;
    push(&skald, live_ns, 1_000).await?;
    let (start, mut tails) = (live_ns.to_string(), Vec::new());
    for tenant in TENANTS {
        let params = [("query", r#"{pod=~"pod-[0-5]"} | logfmt"#), ("start", &*start)];
        tails.push(skald.as_user("restricted", tenant).tail(&params).await?);
    }
    for is_live in [false, true] {
        if is_live {
            push(&skald, live_ns + MINUTE_NS, 1_000).await?;
        }
        let expect = entries(&mut tails[0], 4 * LINES_PER_POD).await?;
        let got = entries(&mut tails[1], 4 * LINES_PER_POD).await?;
        ensure!(got == expect && !got.concat().contains("secret"), "live: {is_live}: {got:?} is not {expect:?}");
    }

    // The request covers half of the lines of two pods.
    let params = [("query", r#"{namespace="dev", pod!="pod-1"} |= "error""#), ("start", "1700000000")];
    for tenant in TENANTS {
        let created = skald.as_user("admin", tenant).send(Method::POST, "/loki/api/v1/delete", &params, "").await?;
        ensure!(created.0 == 204, "{created:?}");
    }
    let left = 4 * (pushed - LINES_PER_POD);
    ensure!(count(&skald, "admin").await? == left);
    operate(&skald, "/flush").await?;
    until("the deleted lines are removed", async || {
        operate(&skald, "/compactor/run").await?;
        let params = [("query", r#"{app="shop"}"#), ("since", "6h")];
        Ok(fetch(&skald.as_user("admin", "demoted"), "index/stats", &params).await?["entries"] == left)
    })
    .await?;
    compare(&skald, start_ns, "after the delete request").await
}
