//! Tests every tenant limit from the client's side. A small limit rejects a request with the actual value, the allowed
//! value and the setting's name. `0` disables the limit. The process runs with a minimal configuration file.

use std::{collections::BTreeSet, time::Duration};

use anyhow::{Context, Result, bail, ensure};
use serde_json::json;
use skald_testkit::{Binaries, Client, Line, cluster::own_address, load::now};
use tokio::{
    process::Command,
    time::{sleep, timeout},
};

use crate::{TIMEOUT, laptop::Started};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
const HOUR: i64 = 3_600_000_000_000;

/// A tenant's action that exceeds a small limit.
enum Action {
    /// Pushes one line, given the stream's labels, an offset from now, the line's length and its metadata.
    Push(&'static [(&'static str, &'static str)], i64, usize, &'static [(&'static str, &'static str)]),
    /// Pushes a line of 200 kB twice.
    Flood,
    /// Pushes two streams, then sends a request with this path and these parameters.
    Query(&'static str, &'static [(&'static str, &'static str)]),
    /// Writes two groups of two rules.
    Rule,
    /// Opens two live tails.
    Tail,
}

const APP: &[(&str, &str)] = &[("app", "x")];
const ALL: &str = r#"{app=~".+"}"#;

/// A limit's name, its settings with `_` in place of the value, a small value, an action that exceeds it, and the texts
/// that the error must contain besides the name.
type Case = (&'static str, &'static str, &'static str, Action, &'static [&'static str]);

const CASES: [Case; 21] = [
    (
        "per_stream_rate_limit",
        "{per_stream_rate_limit: _, per_stream_rate_limit_burst: 1KB, shard_streams: {enabled: false}}",
        "1KB",
        Action::Flood,
        &["limit: 1KB/sec", "200000B"],
    ),
    (
        "per_stream_rate_limit_burst",
        "{per_stream_rate_limit: 2KB, per_stream_rate_limit_burst: _, shard_streams: {enabled: false}}",
        "1KB",
        Action::Flood,
        &["burst: 1KB", "200000B"],
    ),
    ("max_line_size", "{max_line_size: _}", "1KB", Action::Push(APP, 0, 5000, &[]), &["'1024' bytes", "'5000' bytes"]),
    (
        "max_global_streams_per_user",
        "{max_global_streams_per_user: _}",
        "1",
        Action::Query("/loki/api/v1/labels", &[]),
        &["active on this ingester: 1", "per_user: 1"],
    ),
    (
        "max_label_names_per_series",
        "{max_label_names_per_series: _, demote_labels: {over_limit: false}}",
        "1",
        Action::Push(&[("app", "x"), ("b", "y")], 0, 1, &[]),
        &["2 label names", "limit 1"],
    ),
    (
        "max_label_name_length",
        "{max_label_name_length: _}",
        "2",
        Action::Push(APP, 0, 1, &[]),
        &["3 bytes", "limit: 2"],
    ),
    (
        "max_label_value_length",
        "{max_label_value_length: _, demote_labels: {over_limit: false}}",
        "2",
        Action::Push(&[("app", "long")], 0, 1, &[]),
        &["4 bytes", "limit: 2"],
    ),
    (
        "reject_old_samples_max_age",
        "{reject_old_samples_max_age: _}",
        "1h",
        Action::Push(APP, -2 * HOUR, 1, &[]),
        &["timestamp too old", "oldest acceptable timestamp is"],
    ),
    (
        "max_structured_metadata_size",
        "{max_structured_metadata_size: _}",
        "5B",
        Action::Push(APP, 0, 1, &[("name", "value")]),
        &["'9' bytes", "'5' bytes"],
    ),
    (
        "max_structured_metadata_entries_count",
        "{max_structured_metadata_entries_count: _}",
        "1",
        Action::Push(APP, 0, 1, &[("a", "1"), ("b", "2")]),
        &["'2'", "'1'"],
    ),
    (
        "max_entries_limit_per_query",
        "{max_entries_limit_per_query: _}",
        "5",
        Action::Query("/loki/api/v1/query_range", &[("query", ALL), ("limit", "6000")]),
        &["(6000 > 5)"],
    ),
    (
        "max_query_series",
        "{max_query_series: _}",
        "1",
        Action::Query("/loki/api/v1/query", &[("query", r#"count_over_time({app=~".+"}[1h])"#)]),
        &["maximum number of series (1) reached"],
    ),
    (
        "max_instant_query_series",
        "{max_instant_query_series: _}",
        "1",
        Action::Query("/loki/api/v1/query", &[("query", r#"count_over_time({app=~".+"}[1h])"#)]),
        &["maximum number of series (1) reached"],
    ),
    (
        "max_query_length",
        "{max_query_length: _}",
        "1h",
        Action::Query("/loki/api/v1/query_range", &[("query", ALL), ("since", "800h")]),
        &["query length: 33d8h, limit: 1h"],
    ),
    (
        "max_query_range",
        "{max_query_range: _}",
        "1h",
        Action::Query("/loki/api/v1/query", &[("query", r#"sum(count_over_time({app=~".+"}[2h]))"#)]),
        &["[2h] > [1h]"],
    ),
    (
        "max_query_bytes_read",
        "{max_query_bytes_read: _}",
        "1B",
        Action::Query("/loki/api/v1/query_range", &[("query", ALL)]),
        &["limit: 1B"],
    ),
    (
        "max_query_memory",
        "{max_query_memory: _}",
        "1B",
        Action::Query("/loki/api/v1/query", &[("query", r#"sum by (app) (count_over_time({app=~".+"}[1h]))"#)]),
        &["more than 1B"],
    ),
    (
        "minimum_labels_number",
        "{minimum_labels_number: _}",
        "2",
        Action::Query("/loki/api/v1/query_range", &[("query", ALL)]),
        &["number_present: 1", "matchers: 2"],
    ),
    ("max_concurrent_tail_requests", "{max_concurrent_tail_requests: _}", "1", Action::Tail, &["(2 > 1)"]),
    (
        "ruler_max_rules_per_rule_group",
        "{ruler_max_rules_per_rule_group: _}",
        "1",
        Action::Rule,
        &["limit: 1 actual: 2"],
    ),
    (
        "ruler_max_rule_groups_per_tenant",
        "{ruler_max_rule_groups_per_tenant: _}",
        "1",
        Action::Rule,
        &["limit: 1 actual: 2"],
    ),
];

/// Limits that never reject a request, where `0` means none or all.
const SHAPES: [&str; 7] = [
    "ingestion_tenant_shard_size",
    "max_query_lookback",
    "retention_period",
    "retention_size",
    "ruler_evaluation_delay_duration",
    "split_queries_by_interval",
    "tsdb_max_bytes_per_shard",
];

/// Limits for which `0` is either invalid or allows nothing.
const NEVER_ZERO: [&str; 5] =
    ["creation_grace_period", "ingestion_burst_size_mb", "ingestion_rate_mb", "max_query_parallelism", "query_timeout"];

#[tokio::test(flavor = "multi_thread")]
async fn small_limits_refuse_by_name_and_zero_is_none() -> Result<()> {
    let folder = tempfile::tempdir().context("a folder")?;
    let tenants = CASES.iter().map(|(name, settings, small, ..)| {
        let with = |value: &str| settings.replace(": _", &format!(": {value}"));
        format!("  small-{name}: {}\n  zero-{name}: {}\n", with(small), with("0"))
    });
    let overrides = format!("overrides:\n{}  strict: {{creation_grace_period: 0s}}\n", tenants.collect::<String>());
    std::fs::write(folder.path().join("overrides.yaml"), overrides).context("overrides")?;
    std::fs::write(folder.path().join("skald.yaml"), "runtime_config: {file: overrides.yaml}\n").context("a file")?;

    let address = own_address();
    let url = format!("http://{address}:3100");
    let mut command = Command::new(Binaries::locate()?.all_in_one());
    command.args(["-config.file=skald.yaml", &format!("-server.http_listen_address={address}")]);
    // The test must not depend on how full the host's disk is.
    let skald = Started::new(command.arg("-ingester.wal.disk_full_threshold=1").current_dir(&folder))?;
    let client = |tenant: &str| Client::new(vec![url.clone()], vec![url.clone()], tenant);
    let ready = async {
        while !client("any")?.get("/ready", &[]).await.is_ok_and(|(status, _)| status == 200) {
            sleep(POLL_INTERVAL).await;
        }
        anyhow::Ok(())
    };
    timeout(TIMEOUT, ready).await.context("not ready")??;

    for (name, _, small, action, expected) in &CASES {
        let text = run(&client(&format!("small-{name}"))?, action).await?;
        let text = text.with_context(|| format!("{name}: {small} refuses nothing"))?;
        ensure!(expected.iter().chain([name]).all(|part| text.contains(part)), "{name}: {text}");
        let text = run(&client(&format!("zero-{name}"))?, action).await?;
        ensure!(text.is_none(), "{name}: 0 refuses: {text:?}");
    }
    let soon = Action::Push(APP, HOUR / 60, 1, &[]);
    ensure!(run(&client("strict")?, &soon).await?.is_some_and(|text| text.contains("timestamp too new")), "not strict");
    ensure!(run(&client("any")?, &soon).await?.is_none(), "the default leaves no grace");

    // Check that this test covers every numeric limit.
    let (_, config) = client("any")?.get("/config", &[("mode", "defaults")]).await?;
    let block = config.split("\nlimits_config:\n").nth(1).context("no limits")?;
    let numbers = block.lines().take_while(|line| line.starts_with(' ')).filter_map(|line| {
        let (name, value) = line.strip_prefix("  ")?.split_once(": ")?;
        (!name.starts_with([' ', '-']) && value.starts_with(|c: char| c.is_ascii_digit())).then_some(name)
    });
    let named = CASES.iter().map(|case| case.0).chain(SHAPES).chain(NEVER_ZERO);
    ensure!(numbers.collect::<BTreeSet<_>>() == named.collect(), "other limits than in this test: {block}");
    skald.interrupt().await
}

/// Performs `action` and returns the error text if it is rejected.
async fn run(client: &Client, action: &Action) -> Result<Option<String>> {
    let time = now();
    match action {
        Action::Push(labels, ago, bytes, metadata) => {
            let labels: serde_json::Map<_, _> = labels.iter().map(|(n, v)| ((*n).to_owned(), json!(v))).collect();
            let metadata: serde_json::Map<_, _> = metadata.iter().map(|(n, v)| ((*n).to_owned(), json!(v))).collect();
            let entry = json!([(time + ago).to_string(), "x".repeat(*bytes), metadata]);
            let body = json!({ "streams": [{ "stream": labels, "values": [entry] }] });
            rejection(client.push_body(body.to_string().into_bytes(), "application/json").await?)
        }
        Action::Flood => {
            let lines = [Line { timestamp: time, text: "x".repeat(200_000) }];
            ensure!(rejection(client.push_once(APP, &lines).await?)?.is_none(), "an unused burst takes any push");
            rejection(client.push_once(APP, &lines).await?)
        }
        Action::Query(path, parameters) => {
            for app in ["a", "b"] {
                let line = Line { timestamp: time, text: "a line".to_owned() };
                if let Some(text) = rejection(client.push_once(&[("app", app)], &[line]).await?)? {
                    return Ok(Some(text));
                }
            }
            rejection(client.get(path, parameters).await?)
        }
        Action::Rule => {
            for group in ["g", "h"] {
                let rule = "{record: r, expr: 'sum(count_over_time({a=\"b\"}[1m]))'}";
                let body = format!("{{name: {group}, rules: [{rule}, {rule}]}}").into_bytes();
                let response = client.push_body_to("/loki/api/v1/rules/n", body, "application/yaml").await?;
                if let Some(text) = rejection(response)? {
                    return Ok(Some(text));
                }
            }
            Ok(None)
        }
        Action::Tail => {
            let line = Line { timestamp: time, text: "a line".to_owned() };
            rejection(client.push_once(APP, &[line]).await?)?;
            let mut tails = Vec::new();
            for _ in 0..2 {
                let mut tail = client.tail(r#"{app="x"}"#, time).await?;
                if let Err(error) = tail.next().await {
                    return Ok(Some(format!("{error:#}")));
                }
                tails.push(tail);
            }
            Ok(None)
        }
    }
}

fn rejection((status, text): (u16, String)) -> Result<Option<String>> {
    match status {
        200..300 => Ok(None),
        400..500 => Ok(Some(text)),
        _ => bail!("{status} {text}"),
    }
}
