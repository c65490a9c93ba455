//! Tests the pages of `docs/`. Commands are run where possible, and otherwise the names in them are checked.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use skald_deploy_tests::{
    chart::{CHART, Object, cases, render},
    pages, read, root, tools,
};

/// Third-party chart repositories, for agents and Grafana.
const EXTERNAL: [&str; 2] = ["grafana-community/", "fluent/"];

/// The Deployments of the minikube guide that are not the chart's.
const OTHER_DEPLOYMENTS: [&str; 2] = ["grafana", "checkout"];

/// Every `sh` block of every page, and the page's name.
fn blocks() -> Result<Vec<(String, pages::Block)>> {
    let mut out = Vec::new();
    for name in pages::names()? {
        out.extend(pages::blocks(&read(&name)?).into_iter().map(|block| (name.clone(), block)));
    }
    Ok(out)
}

#[test]
fn examples_print_what_their_pages_show() -> Result<()> {
    let mut ran = Vec::new();
    for name in pages::names()? {
        let page = read(&name)?;
        if pages::blocks(&page).iter().any(|block| block.runs) {
            pages::check(&page).with_context(|| name.clone())?;
            ran.push(name);
        }
    }
    for page in [
        "getting-started",
        "concepts",
        "logql",
        "troubleshooting",
        "one-server",
        "cluster",
        "metrics",
        "backup-and-repair",
        "minikube",
        "teams",
        "tempo-and-mimir",
        "production-s3",
        "migrating-from-loki",
        "in-lokis-place",
        "upgrade-and-scale-down",
    ] {
        ensure!(ran.contains(&format!("docs/{page}.md")), "nothing of {page} is run");
    }
    Ok(())
}

/// A block may be skipped only if it needs Docker, Kubernetes, a real Loki or root, or if it builds the programs.
#[test]
fn only_commands_that_cannot_run_do_not() -> Result<()> {
    const NEEDED: [&str; 7] = ["sudo ", "docker ", "minikube ", "kubectl ", "helm ", "--against ", "cargo "];
    for (page, block) in blocks()? {
        let excused = block.runs || NEEDED.iter().any(|program| block.text.contains(program));
        ensure!(excused, "{page}: make this a `console` block, so that it is run:\n{}", block.text);
    }
    Ok(())
}

/// `helm install` and `helm upgrade` need a cluster, so their manifests are only rendered.
#[test]
fn installations_render() -> Result<()> {
    let mut found = 0;
    let teams = tempfile::NamedTempFile::new()?;
    std::fs::write(&teams, crate::teams::values()?)?;
    let teams = teams.path().to_str().context("a path")?;
    for (page, block) in blocks()? {
        for command in pages::commands(&block.text) {
            let Some(rest) = command.strip_prefix("helm install ").or_else(|| command.strip_prefix("helm upgrade "))
            else {
                continue;
            };
            let words = rest.split(' ').filter(|word| *word != "--install");
            let words: Vec<_> = words.map(|word| word.trim_matches(['\'', '"'])).collect();
            if words.iter().any(|word| EXTERNAL.iter().any(|repository| word.starts_with(repository))) {
                continue;
            }
            let mut all = vec!["template"];
            // Readers must install a copy of the production values, because the sample's zones are not theirs.
            let sample = format!("{CHART}/values-production-s3.yaml");
            ensure!(!command.contains(&sample), "{page} drops the reader's zones: {command}");
            all.extend(words.into_iter().map(|word| match word {
                "production.yaml" => sample.as_str(),
                "teams.yaml" => teams,
                _ => word,
            }));
            tools::helm(&all).with_context(|| format!("{page}: {command}"))?;
            found += 1;
        }
    }
    ensure!(found >= 3, "{found} installations in all pages");
    Ok(())
}

/// Every `kind/name` in a command refers to an object that some case of the chart renders.
#[test]
fn objects_in_commands_exist() -> Result<()> {
    let mut rendered = BTreeSet::new();
    for (_, all) in cases()? {
        rendered.extend(all.iter().map(|object| (object.kind().to_lowercase(), object.name().to_owned())));
        for set in all.iter().filter(|object| object.kind() == "StatefulSet") {
            let count = set.0.pointer("/spec/replicas").and_then(serde_json::Value::as_u64).unwrap_or(1);
            rendered.extend((0..count).map(|number| ("pod".to_owned(), format!("{}-{number}", set.name()))));
        }
    }
    let kinds: BTreeSet<String> = rendered.iter().map(|(kind, _)| kind.clone()).collect();
    let mut found = 0;
    for (page, block) in blocks()? {
        for command in pages::commands(&block.text).into_iter().filter(|command| command.contains("kubectl ")) {
            for (kind, name) in command.split([' ', '"', '\'']).filter_map(|word| word.split_once('/')) {
                if kinds.contains(kind) && !name.contains('$') && !OTHER_DEPLOYMENTS.contains(&name) {
                    let is_there = rendered.contains(&(kind.to_owned(), name.to_owned()));
                    ensure!(is_there, "{page}: no {kind} {name}: {command}");
                    found += 1;
                }
            }
        }
    }
    ensure!(found >= 5, "{found} objects in all pages");
    Ok(())
}

/// Files named in commands exist.
#[test]
fn files_in_commands_exist() -> Result<()> {
    for (page, block) in blocks()? {
        for command in pages::commands(&block.text) {
            for word in command.split([' ', '=', '"', '\'']) {
                let ours = ["deploy/", "config/", "docs/"].iter().any(|folder| word.starts_with(folder));
                ensure!(!ours || root().join(word).exists(), "{page}: no {word}: {command}");
            }
        }
    }
    Ok(())
}

#[test]
fn links_lead_somewhere() -> Result<()> {
    for name in pages::names()?.into_iter().chain([format!("{CHART}/README.md")]) {
        let page = read(&name)?;
        let folder = root().join(&name).parent().context("a folder")?.to_owned();
        for (target, _) in page.split("](").skip(1).filter_map(|rest| rest.split_once(')')) {
            let file = target.split('#').next().unwrap_or_default();
            let leads = target.contains("://") || file.is_empty() || folder.join(file).exists();
            ensure!(leads, "{name} leads to {target}");
        }
    }
    Ok(())
}

/// The tests that the page on compatibility cites exist.
#[test]
fn proofs_exist() -> Result<()> {
    let page = read("docs/compatibility-tests.md")?;
    let mut proofs = 0;
    for line in page.lines() {
        let quoted: Vec<_> = line.split('`').skip(1).step_by(2).collect();
        for file in quoted.iter().filter(|word| word.starts_with("tests/") && word.ends_with(".rs")) {
            let code = read(file)?;
            for test in quoted.iter().filter_map(|word| word.strip_suffix("()")) {
                ensure!(code.contains(&format!("fn {test}(")), "{file} has no {test}");
                proofs += 1;
            }
        }
    }
    ensure!(proofs >= 4, "{proofs} proofs");
    Ok(())
}

/// The pages refer to the chart's objects by the release name that they install.
#[test]
fn the_chart_is_installed_under_one_name() -> Result<()> {
    let all = render(&[])?;
    ensure!(all.iter().map(Object::name).all(|name| name.starts_with("skald")), "another release");
    Ok(())
}
