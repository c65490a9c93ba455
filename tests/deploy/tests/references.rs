//! The reference pages match the code: they are up to date, list every route, and their examples work. No name of the
//! last release is gone.

use std::{collections::BTreeSet, fs, path::Path};

use anyhow::{Context, Result, ensure};
use reqwest::Url;
use serde_json::Value;
use skald_deploy_tests::{
    http_api::{self, example::Example},
    monitoring, names, read, root,
};
use skald_testkit::{Cluster, load::now};

use crate::running::get;

#[test]
fn they_are_up_to_date() -> Result<()> {
    for (page, text) in skald_deploy_tests::references()? {
        ensure!(read(page)? == text, "{page} is out of date: cargo run -p skald-deploy-tests");
    }
    Ok(())
}

/// The names that go in the next release, on purpose. Each has an upgrade step in the changelog.
const REMOVED: [&str; 1] = ["metric loki_query_scheduler_displaced_tasks counter"];

#[test]
fn every_name_of_the_last_release_is_kept() -> Result<()> {
    let (released, ours) = (read(names::RELEASED)?, names::all()?);
    for kind in ["route ", "setting ", "metric ", "command "] {
        let count = released.lines().filter(|name| name.starts_with(kind)).count();
        ensure!(count > 100, "{} has only {count} of the kind {kind}", names::RELEASED);
    }
    let gone = Vec::from_iter(released.lines().filter(|name| !ours.contains(*name)));
    ensure!(gone == REMOVED, "users of the last release rely on {gone:#?}");
    Ok(())
}

/// Checks that the reference has every metric of an `exposition`, with its type and help text.
pub(crate) fn metrics_are_listed(exposition: &str) -> Result<()> {
    let page = read(monitoring::PAGE)?;
    let lines: Vec<&str> = exposition.lines().collect();
    for pair in lines.windows(2) {
        let Some((name, help)) = pair[0].strip_prefix("# HELP ").and_then(|rest| rest.split_once(' ')) else {
            continue;
        };
        let kind = pair[1].rsplit(' ').next().unwrap_or_default();
        let suffix = if kind == "counter" { "_total" } else { "" };
        let row = format!("| `{name}{suffix}` | {kind} | {} |", help.trim_end_matches('.'));
        ensure!(page.contains(&row), "{} lacks {row}", monitoring::PAGE);
    }
    Ok(())
}

/// Collects routes written as string literals. Routes built at run time are covered by the examples.
fn routes(folder: &Path, found: &mut BTreeSet<String>) -> Result<()> {
    for entry in fs::read_dir(folder).with_context(|| folder.display().to_string())? {
        let path = entry?.path();
        if path.file_stem().is_some_and(|stem| stem == "tests") {
            continue;
        }
        if path.is_dir() {
            routes(&path, found)?;
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let source = fs::read_to_string(&path)?;
            let product = source.split("#[cfg(test)]").next().unwrap_or_default();
            let texts = product.split(".route(\"").skip(1).filter_map(|rest| rest.split('"').next());
            found.extend(texts.map(str::to_owned));
        }
    }
    Ok(())
}

/// Sends every example of the reference to a process with the documented role.
pub(crate) async fn examples_are_answered(cluster: &Cluster) -> Result<()> {
    let first = cluster.processes().first().context("no process")?;
    let (status, text) = get(format!("{}/openapi.json", first.http_url())).await?;
    ensure!(status == 200, "{status} {text}");
    let served: Value = serde_json::from_str(&text).context("/openapi.json")?;
    let known = served["paths"].as_object().context("no paths")?;
    let mut routed = BTreeSet::new();
    routes(&root().join("crates"), &mut routed)?;
    ensure!(routed.len() > 30, "the routes were not found");
    for route in routed {
        // The web UI and its parts are for browsers.
        let is_page = route == "/" || route.starts_with("/assets/");
        ensure!(is_page || known.contains_key(&route), "{route} is missing in openapi.yaml");
    }

    let document = http_api::document()?;
    let client = reqwest::Client::new();
    let mut sent = 0;
    for operation in http_api::operations(&document) {
        let roles: Vec<&str> =
            operation.node["x-roles"].as_sequence().into_iter().flatten().filter_map(|role| role.as_str()).collect();
        let plays = |name: &str| roles.is_empty() || roles.contains(&name);
        let process = cluster.processes().iter().find(|process| plays(process.service().name()));
        for example in Example::all(&operation)? {
            let location = format!("{} {}", example.method, example.path);
            let process = process.with_context(|| format!("{location}: nobody plays {roles:?}"))?;
            let method = example.method.to_uppercase().parse()?;
            let url = Url::parse_with_params(&format!("{}{}", process.http_url(), example.path), &example.params)?;
            let mut request = client.request(method, url).header("x-scope-orgid", "references");
            if let Some((kind, body)) = example.body_at(now()) {
                request = request.header("content-type", kind).body(body);
            }
            let response = request.send().await.with_context(|| location.clone())?;
            let status = response.status().as_u16();
            ensure!(status == example.status, "{location}: {status} {}", response.text().await?);
            sent += 1;
        }
    }
    ensure!(sent > 40, "{sent} examples");
    Ok(())
}
