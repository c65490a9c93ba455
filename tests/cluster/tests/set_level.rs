//! Rules that set the level: `skaldctl try-rules` shows what a real process stores, and selectors find that level.

use std::{collections::BTreeSet, fs, time::Duration};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use skald_testkit::{Binaries, Client, Line, cluster::own_address, load::now};
use tokio::{
    process::Command,
    time::{sleep, timeout},
};

use crate::{TIMEOUT, laptop::Started};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const HTTP_PORT: u16 = 24000;
const GRPC_PORT: u16 = 24001;

const CONFIG: &str = r#"
limits_config:
  ingestion_rules:
    - {name: http, action: set_level, field: status, mapping: {5xx: error, 4xx: warn, 404: debug}}
    - {name: crash, action: set_level, selector: '{} |= "!!"', level: fatal}
    - {name: quiet, action: drop, selector: '{} | detected_level="debug"'}
"#;

/// Each line with its level, which is empty if it is dropped.
const SAMPLES: [(&str, &str); 8] = [
    (r#"{"level":"debug","status":503}"#, "error"),
    ("level=info status=429", "warn"),
    (r#"10.0.0.1 - - [01/Mar/2026:11:00:00 +0000] "GET /debug HTTP/1.1" 500 12"#, "error"),
    ("level=error status=404", ""),
    ("level=debug status=200", ""),
    ("level=info status=200", "info"),
    ("!! status=404", "fatal"),
    ("plain", "unknown"),
];

#[tokio::test(flavor = "multi_thread")]
async fn the_trial_shows_the_stored_level() -> Result<()> {
    let folder = tempfile::tempdir().context("a folder")?;
    fs::write(folder.path().join("skald.yaml"), CONFIG).context("the configuration")?;
    fs::write(folder.path().join("lines.txt"), SAMPLES.map(|(line, _)| line).join("\n")).context("the samples")?;
    let program = Binaries::locate()?.all_in_one();

    let mut trial = Command::new(program.with_file_name("skaldctl"));
    trial.args(["try-rules", "--config.file=skald.yaml", "--labels=app=web", "--output=jsonl", "lines.txt"]);
    let output = trial.current_dir(&folder).output().await.context("skaldctl")?;
    ensure!(output.status.success(), "{output:?}");
    let records =
        serde_json::Deserializer::from_slice(&output.stdout).into_iter().collect::<Result<Vec<Value>, _>>()?;
    let shown = Vec::from_iter(records.iter().map(|it| it["metadata"]["detected_level"].as_str().unwrap_or_default()));
    ensure!(shown == SAMPLES.map(|(_, level)| level), "{records:?}");

    let address = own_address();
    let url = format!("http://{address}:{HTTP_PORT}");
    let mut command = Command::new(&program);
    command.args(["-config.file=skald.yaml", &format!("-server.http_listen_address={address}")]);
    command.args([format!("-server.http_listen_port={HTTP_PORT}"), format!("-server.grpc_listen_port={GRPC_PORT}")]);
    // The test must not depend on how full the host's disk is.
    let skald = Started::new(command.arg("-ingester.wal.disk_full_threshold=1").current_dir(&folder))?;
    let client = Client::new(vec![url.clone()], vec![url], "fake")?;
    let readiness = async {
        while !client.get("/ready", &[]).await.is_ok_and(|(status, _)| status == 200) {
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(TIMEOUT, readiness).await.context("waiting for readiness")?;

    let start = now();
    let lines = SAMPLES.map(|(line, _)| Line { timestamp: start, text: line.to_owned() });
    let (status, text) = client.push_once(&[("app", "web")], &lines).await?;
    ensure!(status == 204, "{status} {text}");
    for level in ["debug", "info", "warn", "error", "fatal", "unknown"] {
        let found = client.lines(&format!(r#"{{app="web", detected_level="{level}"}}"#), start, now(), 100).await?;
        let found = BTreeSet::from_iter(found.iter().map(|line| &*line.text));
        let expect = BTreeSet::from_iter(SAMPLES.iter().filter(|(_, own)| *own == level).map(|(line, _)| *line));
        ensure!(found == expect, "{level}: {found:?}");
    }
    skald.interrupt().await
}
