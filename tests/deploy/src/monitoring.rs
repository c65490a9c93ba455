//! Generates the reference of metrics and alerts, from the sources and the chart's rules.

pub mod registrations;

use std::{collections::BTreeMap, fmt::Write as _, fs, path::Path};

use anyhow::{Context, Result};
use yaml_serde::Value;

use self::registrations::Metric;
use crate::{read, root};

/// The generated page.
pub const PAGE: &str = "docs/metrics.md";

/// Its text before the tables.
const INTRODUCTION: &str = include_str!("monitoring/introduction.md");

/// The files with alerts. The chart has the alert of the first in a template.
const RULES: [&str; 2] = ["deploy/docker/cluster/rules.yaml", "deploy/helm/skald/files/rules.yaml"];

/// The heading of the metrics that no single service registers.
const SHARED: &str = "Several roles";

/// The types of the metrics that are declared in another file than they are registered in.
const DECLARED_ELSEWHERE: [(&str, &str); 4] = [
    ("skald_auth_failures", "counter"),
    ("skald_auth_last_reload_successful", "gauge"),
    ("skald_connections_evicted", "counter"),
    ("skald_tls_handshake_failures", "counter"),
];

/// Returns the page.
///
/// # Errors
/// If a file cannot be read, or the type of a metric is unknown.
pub fn page() -> Result<String> {
    let mut out =
        format!("{INTRODUCTION}\n## Alerts\n\n| Alert and runbook | Severity | Pending for |\n|---|---|---|\n");
    for file in RULES {
        let rules: Value = yaml_serde::from_str(&read(file)?).context(file)?;
        for rule in items(&rules["groups"]).flat_map(|group| items(&group["rules"])) {
            let alert = rule["alert"].as_str().context("a rule without a name")?;
            let severity = rule["labels"]["severity"].as_str().context("a rule without a severity")?;
            let wait = rule["for"].as_str().unwrap_or("0m");
            writeln!(out, "| [{alert}](runbooks.md#{}) | {severity} | {wait} |", alert.to_lowercase())?;
        }
    }
    for (heading, metrics) in metrics()? {
        write!(out, "\n## {heading}\n\n| Metric | Type | Meaning |\n|---|---|---|\n")?;
        for Metric { name, kind, help } in metrics {
            let kind = kind.with_context(|| format!("name the type of {name} where it is registered"))?;
            let suffix = if kind == "counter" { "_total" } else { "" };
            writeln!(out, "| `{name}{suffix}` | {kind} | {help} |")?;
        }
    }
    Ok(out)
}

/// Returns the name of each metric with its type.
///
/// # Errors
/// If the sources cannot be read.
pub fn names() -> Result<Vec<String>> {
    let all = metrics()?.into_values().flatten();
    Ok(all.map(|Metric { name, kind, .. }| format!("{name} {}", kind.unwrap_or_default())).collect())
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_sequence().into_iter().flatten()
}

/// Returns the sorted metrics of each service, and the others, by the heading of their table.
///
/// # Errors
/// If the sources cannot be read.
pub fn metrics() -> Result<BTreeMap<String, Vec<Metric>>> {
    let mut tables: BTreeMap<String, Vec<Metric>> = BTreeMap::new();
    for layer in ["bin", "net", "service"] {
        for entry in fs::read_dir(root().join("crates").join(layer))? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().replace('-', " ");
            let heading = if layer == "service" { name[..1].to_uppercase() + &name[1..] } else { SHARED.to_owned() };
            collect(&entry.path().join("src"), tables.entry(heading).or_default())?;
        }
    }
    for metric in tables.values_mut().flatten() {
        let declared = DECLARED_ELSEWHERE.into_iter().find(|(name, _)| *name == metric.name);
        metric.kind = metric.kind.or(declared.map(|(_, kind)| kind));
    }
    tables.values_mut().for_each(|metrics| metrics.sort());
    Ok(tables)
}

fn collect(folder: &Path, found: &mut Vec<Metric>) -> Result<()> {
    for entry in fs::read_dir(folder).with_context(|| folder.display().to_string())? {
        let path = entry?.path();
        if path.file_stem().is_some_and(|stem| stem == "tests") {
            continue;
        }
        if path.is_dir() {
            collect(&path, found)?;
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.extend(registrations::find(&fs::read_to_string(&path)?));
        }
    }
    Ok(())
}
