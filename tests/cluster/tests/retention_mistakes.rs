//! Every slip in the retention settings of a real server can be undone: each key is removed, misspelt or shortened in turn.

use std::{fs, net::Ipv4Addr, path::PathBuf, process::Stdio};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use skald_testkit::{Access, Binaries, cluster::own_address, load::now, until};
use tokio::process::{Child, Command};

const DAY: i64 = 86_400_000_000_000;

/// Each line is kept by one setting alone: its tenant, `app`, level, `pod` and age in days.
const LINES: [(&str, &str, &str, &str, i64); 12] = [
    ("plain", "web", "info", "a", 0),
    ("plain", "web", "info", "a", 25),
    ("plain", "audit", "info", "a", 300),
    ("plain", "audit", "debug", "a", 300),
    ("plain", "web", "error", "a", 80),
    ("plain", "web", "debug", "a", 2),
    ("shop", "web", "info", "a", 0),
    ("shop", "web", "info", "a", 50),
    ("shop", "audit", "info", "a", 300),
    ("shop", "pay", "info", "a", 500),
    ("shop", "web", "info", "vip", 200),
    ("shop", "dev", "info", "a", 4),
];

/// The configuration and the overrides, with every setting of retention.
fn settings() -> Value {
    let rule = |selector, priority, period| json!({"selector": selector, "priority": priority, "period": period});
    json!({
        "config": {
            "compactor": {"retention_enabled": true, "retention_disk_percent": 99},
            "runtime_config": {"file": "overrides.yaml"},
            "limits_config": {
                "retention_period": "10d",
                "retention_size": "1GB",
                "retention_stream": [rule(r#"{app="audit"}"#, 2, "365d"), rule(r#"{detected_level="debug"}"#, 1, "3d")],
            },
        },
        "overrides": {
            "defaults": {
                "retention_period": "30d",
                "retention_stream": [rule(r#"{detected_level="error"}"#, 0, "90d")],
            },
            "overrides": {"shop": {
                "retention_period": "60d",
                "retention_size": "2GB",
                "demote_labels": {"metadata": ["pod"]},
                "retention_stream": [
                    rule(r#"{app="pay"}"#, 1, "600d"), rule(r#"{pod="vip"}"#, 1, "250d"), rule(r#"{app="dev"}"#, 1, "5d"),
                ],
            }},
        },
    })
}

/// Returns the results of `change` for each key and each item below `value`, with the path of that key or item.
fn variants(value: &Value, change: fn(&Value, &str) -> Option<Value>) -> Vec<(String, Value)> {
    let keys: Vec<String> = match value {
        Value::Object(fields) => fields.keys().cloned().collect(),
        Value::Array(items) => (0..items.len()).map(|index| index.to_string()).collect(),
        _ => Vec::new(),
    };
    let mut found = Vec::new();
    for key in keys {
        let pointer = format!("/{key}");
        found.extend(change(value, &key).map(|changed| (pointer.clone(), changed)));
        for (path, child) in variants(value.pointer(&pointer).unwrap(), change) {
            found.push((format!("{pointer}{path}"), with(value, &key, child)));
        }
    }
    found
}

fn with(parent: &Value, key: &str, child: Value) -> Value {
    let mut parent = parent.clone();
    *parent.pointer_mut(&format!("/{key}")).unwrap() = child;
    parent
}

fn remove(parent: &Value, key: &str) -> Option<Value> {
    let mut parent = parent.clone();
    match &mut parent {
        Value::Array(items) => items.remove(key.parse().ok()?),
        fields => fields.as_object_mut()?.remove(key)?,
    };
    Some(parent)
}

fn misspell_key(parent: &Value, key: &str) -> Option<Value> {
    let mut parent = parent.clone();
    let value = parent.as_object_mut()?.remove(key)?;
    parent[format!("{key}s")] = value;
    Some(parent)
}

/// Shortens a period, a size or a number, empties a list, and misspells any other text.
fn spoil_value(parent: &Value, key: &str) -> Option<Value> {
    let spoilt = match parent.pointer(&format!("/{key}"))? {
        Value::String(text) if text.ends_with("GB") => json!("1B"),
        Value::String(text) if text.starts_with(char::is_numeric) => json!("1d"),
        Value::String(text) => json!(text.replacen(['a', 'e', 'o'], "u", 1)),
        Value::Number(number) => json!(number.as_i64()? / 90),
        Value::Array(_) => json!([]),
        _ => return None,
    };
    Some(with(parent, key, spoilt))
}

struct Server {
    folder: tempfile::TempDir,
    process: Option<Child>,
    address: Ipv4Addr,
    url: String,
    http: reqwest::Client,
    /// The retention record once the right settings have held.
    settled: Vec<u8>,
}

impl Server {
    /// A server with all [`LINES`], whose settings have held.
    async fn new() -> Result<Self> {
        let (folder, http) = (tempfile::tempdir()?, Access::default().http()?.build()?);
        let address = own_address();
        let url = format!("http://{address}:3100");
        let mut server = Self { folder, process: None, address, url, http, settled: Vec::new() };
        ensure!(server.restart(&settings()).await?, "the right settings are refused");
        let now = now();
        // Only a line that has expired makes the first day of a new server a pending change.
        let expired = ["plain", "shop"].map(|tenant| (tenant, "web", "info", "a", 900));
        for (tenant, app, level, pod, days) in LINES.into_iter().chain(expired) {
            let value = json!([(now - days * DAY - 1).to_string(), format!("level={level}"), {"pod": pod}]);
            let body = json!({"streams": [{"stream": {"app": app}, "values": [value]}]}).to_string();
            let push = server.http.post(format!("{}/loki/api/v1/push", server.url)).body(body);
            let push = push.header("x-scope-orgid", tenant).header("content-type", "application/json");
            push.send().await?.error_for_status()?;
        }
        until("all lines are folded", async || {
            server.post("/flush").await?;
            server.post("/compactor/run").await?;
            Ok(server.stored().await? == LINES.len() + expired.len())
        })
        .await?;
        ensure!(server.lines().await? == LINES.len());
        ensure!(
            !server.get("/metrics").await?.contains("retention_removal_timestamp_seconds{"),
            "the first day alerts"
        );
        server.apply().await?;
        ensure!(server.stored().await? == LINES.len());
        server.settled = fs::read(server.record())?;
        Ok(server)
    }

    fn record(&self) -> PathBuf {
        self.folder.path().join("store/objects/cluster/retention")
    }

    async fn stop(&mut self) -> Result<()> {
        if let Some(mut process) = self.process.take() {
            process.kill().await?;
        }
        Ok(())
    }

    /// Returns false if the server refuses the `settings`.
    async fn restart(&mut self, settings: &Value) -> Result<bool> {
        self.stop().await?;
        for name in ["config", "overrides"] {
            let text = settings.get(name).map(Value::to_string).unwrap_or_default();
            fs::write(self.folder.path().join(format!("{name}.yaml")), text)?;
        }
        let mut command = Command::new(Binaries::locate()?.all_in_one());
        command.args(["-config.file=config.yaml", "-storage_config.filesystem.directory=store"]);
        command.args(["-limits_config.reject_old_samples=false", "-limits_config.max_query_length=0s"]);
        command.args(["-ingester.wal.disk_full_threshold=1", "-limits_config.split_queries_by_interval=0s"]);
        command.arg(format!("-server.http_listen_address={}", self.address)).current_dir(self.folder.path());
        let mut process = command.kill_on_drop(true).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        until("the server is ready or has ended", async || {
            Ok(process.try_wait()?.is_some() || self.get("/ready").await.is_ok())
        })
        .await?;
        self.process = process.try_wait()?.is_none().then_some(process);
        Ok(self.process.is_some())
    }

    async fn get(&self, path: &str) -> Result<String> {
        Ok(self.http.get(format!("{}{path}", self.url)).send().await?.error_for_status()?.text().await?)
    }

    async fn post(&self, path: &str) -> Result<()> {
        self.http.post(format!("{}{path}", self.url)).send().await?.error_for_status()?;
        Ok(())
    }

    /// The number of lines that queries show.
    async fn lines(&self) -> Result<usize> {
        let url = format!("{}/loki/api/v1/query_range?since=1000d&query=%7Bapp%3D~%22.%2B%22%7D", self.url);
        let mut count = 0;
        for tenant in ["plain", "shop"] {
            let response = self.http.get(&url).header("x-scope-orgid", tenant).send().await?.error_for_status()?;
            count += response.text().await?.matches("\"level=").count();
        }
        Ok(count)
    }

    async fn tenants(&self) -> Result<Vec<Value>> {
        let preview: Value = serde_json::from_str(&self.get("/compactor/retention").await?)?;
        preview["tenants"].as_array().cloned().context("no tenants")
    }

    /// The number of folded lines, visible or not.
    async fn stored(&self) -> Result<usize> {
        let tenants = self.tenants().await?;
        let counts = tenants.iter().flat_map(|tenant| ["goes", "stays"].map(|part| tenant[part]["lines"].as_u64()));
        Ok(counts.flatten().sum::<u64>() as usize)
    }

    async fn skaldctl(&self, arguments: &[&str]) -> Result<String> {
        let mut command = Command::new(Binaries::locate()?.all_in_one().with_file_name("skaldctl"));
        let output = command.env("SKALD_ADDR", &self.url).args(arguments).output().await?;
        ensure!(output.status.success(), "{output:?}");
        Ok(String::from_utf8([output.stdout, output.stderr].concat())?)
    }

    /// Runs the command that the preview shows, and the compactor.
    async fn apply(&self) -> Result<()> {
        let preview = self.skaldctl(&["retention", "preview"]).await?;
        let command = preview.split('`').find_map(|text| text.strip_prefix("skaldctl retention apply "));
        let changes = command.with_context(|| preview.clone())?.split(' ');
        self.skaldctl(&Vec::from_iter(["retention", "apply"].into_iter().chain(changes))).await?;
        self.post("/compactor/run").await
    }
}

/// Makes each mistake that `change` gives, and undoes it. Returns the number of those that have hidden lines.
async fn undo_each(change: fn(&Value, &str) -> Option<Value>) -> Result<usize> {
    let mut server = Server::new().await?;
    let mut hiding = 0;
    for (path, mistaken) in variants(&settings(), change) {
        server.stop().await?;
        // An earlier mistake that lengthened a period would protect the lines from this one.
        fs::write(server.record(), &server.settled)?;
        if !server.restart(&mistaken).await? {
            continue;
        }
        server.post("/compactor/run").await?;
        if server.lines().await? < LINES.len() {
            hiding += 1;
            let tenants = server.tenants().await?;
            let (status, metrics) = (server.get("/status").await?, server.get("/metrics").await?);
            for tenant in tenants.iter().filter(|tenant| tenant["goes"]["lines"] != 0) {
                let name = tenant["tenant"].as_str().context("no name")?;
                ensure!(tenant["pending"][0]["cause"] == "changed", "{path}: {tenant}");
                ensure!(status.contains(&format!("tenant {name} at 20")), "{path}: {status}");
                ensure!(metrics.contains(&format!("removal_timestamp_seconds{{tenant=\"{name}\"")), "{path}");
            }
        }
        ensure!(server.restart(&settings()).await?);
        server.post("/compactor/run").await?;
        ensure!(server.lines().await? == LINES.len(), "{path} has cost lines");
    }
    Ok(hiding)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_key_costs_no_line() -> Result<()> {
    let hiding = undo_each(remove).await?;
    ensure!(hiding >= 10, "only {hiding} mistakes have hidden a line");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_misspelt_key_costs_no_line() -> Result<()> {
    // All but the names of the tenant and of the files are refused.
    ensure!(undo_each(misspell_key).await? >= 2);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shortened_or_misspelt_value_costs_no_line() -> Result<()> {
    let hiding = undo_each(spoil_value).await?;
    ensure!(hiding >= 10, "only {hiding} mistakes have hidden a line");
    Ok(())
}

/// Shows that the tests above can fail.
#[tokio::test(flavor = "multi_thread")]
async fn a_mistake_that_is_applied_costs_its_lines() -> Result<()> {
    let mut server = Server::new().await?;
    ensure!(server.restart(&with(&settings(), "overrides", json!({}))).await?);
    server.apply().await?;
    let left = server.lines().await?;
    ensure!(server.restart(&settings()).await?);
    ensure!(left < LINES.len() && server.stored().await? < LINES.len());
    Ok(())
}
