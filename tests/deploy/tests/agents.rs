//! The shipped configurations of agents lose no line to an outage or to the rotation of a token.

use std::{collections::BTreeSet, fs, path::Path};

use anyhow::{Result, ensure};
use regex::Regex;
use serde_json::{Value, json};
use skald_deploy_tests::{
    chart::{find, render},
    pages, read, root,
};

/// Each agent, the pattern of one of its outputs, and that of the setting without which the output gives up.
const OUTPUTS: [(&str, &str, &str); 6] = [
    ("Alloy", r#"loki\.write "\w+" \{"#, r"max_backoff_retries\s*= 0\b"),
    ("Promtail", r"- url: \S+/loki/api/v1/push", r"backoff_config: \{max_retries: 0\}"),
    ("Fluent Bit", r"\bname:? +(loki|es|opentelemetry)\n +match|\| Fluent Bit's `es`", r"retry_limit:? no_limits"),
    ("Fluentd", r"@type loki|\| Fluentd's `elasticsearch`", r"retry_forever true"),
    ("the collector", r"exporters:\n +otlp", r"retry_on_failure: \{[^}]*max_elapsed_time: 0s"),
    ("rsyslog", r#"type="om(fwd|elasticsearch)""#, r#"action\.resumeRetryCount="-1""#),
];

/// Adds the name and the text of each file below `folder`.
fn add_files(folder: &Path, files: &mut Vec<(String, String)>) -> Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            add_files(&path, files)?;
        } else {
            files.push((path.display().to_string(), String::from_utf8_lossy(&fs::read(&path)?).into_owned()));
        }
    }
    Ok(())
}

#[test]
fn every_output_retries_without_a_limit() -> Result<()> {
    let mut files = Vec::new();
    add_files(&root().join("deploy"), &mut files)?;
    for name in pages::names()?.into_iter().chain(["README.md".to_owned()]) {
        files.push((name.clone(), read(&name)?));
    }
    let mut seen = BTreeSet::new();
    for (agent, output, setting) in OUTPUTS {
        let (output, setting) = (Regex::new(output)?, Regex::new(setting)?);
        for (name, text) in &files {
            for rest in output.split(text).skip(1) {
                let block = rest.split_once("```").map_or(rest, |(block, _)| block);
                ensure!(setting.is_match(block), "{name}: an output of {agent} lacks {setting}");
                seen.insert(agent);
            }
        }
    }
    ensure!(seen.len() == OUTPUTS.len(), "the patterns find only {seen:?}");
    Ok(())
}

#[test]
fn every_exporter_of_the_collector_reads_its_token_from_the_mounted_secret() -> Result<()> {
    for more in [
        "collector.tenant=shop",
        "closed.enabled=true,closed.secret=users,closed.tlsSecret=mine",
        "collector.tenants.shop={web},collector.tenants.mail={mail}",
        "collector.config.service.extensions={file_storage,health_check}",
        "collector.config.service.extensions={bearertokenauth,file_storage}",
    ] {
        let all =
            render(&["--set", "mode=replicated,collector.enabled=true,collector.tokenSecret=agent", "--set", more])?;
        let text = find(&all, "ConfigMap", "skald-collector")?.text("/data/collector.yaml");
        let config: Value = yaml_serde::from_str(text)?;
        let exporters = Vec::from_iter(config["exporters"].as_object().into_iter().flat_map(|all| all.values()));
        let is_authenticated = |exporter: &&Value| exporter["auth"]["authenticator"] == "bearertokenauth";
        ensure!(!exporters.is_empty() && exporters.iter().all(is_authenticated), "{more}: {exporters:?}");
        let started = config["service"]["extensions"].as_array().into_iter().flatten();
        ensure!(started.filter(|name| *name == "bearertokenauth").count() == 1, "{more}: {}", config["service"]);
        let login = &config["extensions"]["bearertokenauth"];
        ensure!(login["filename"] == "/etc/collector/token" && login["wait_for_token_file"] == true, "{login}");

        // The kubelet does not renew a mount with `subPath`.
        let pods = find(&all, "DaemonSet", "skald-collector")?;
        let mount = json!({"name": "config", "mountPath": "/etc/collector", "readOnly": true});
        ensure!(pods.list("/spec/template/spec/containers/0/volumeMounts").contains(&mount), "{more}");
        let secret = json!({"secret": {"name": "agent", "items": [{"key": "token", "path": "token"}]}});
        ensure!(pods.list("/spec/template/spec/volumes/0/projected/sources").contains(&secret), "{more}");
    }
    Ok(())
}
