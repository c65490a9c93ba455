//! Checks the allowed dependencies between crates, and that each crate is documented.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
};

use super::{crates, section};

/// Returns the names in a manifest's `[dependencies]`.
fn dependencies(manifest: &str) -> BTreeSet<String> {
    let start = manifest.find("[dependencies]").map_or(manifest.len(), |at| at + "[dependencies]".len());
    let body = &manifest[start..];
    let body = &body[..body.find("\n[").unwrap_or(body.len())];
    let name = |line: &str| line.split(['.', ' ', '=']).next().unwrap_or_default().to_owned();
    body.lines().map(name).filter(|n| !n.is_empty() && !n.starts_with('#')).collect()
}

/// Returns, for each crate, the crates of the workspace that its manifest names.
fn edges() -> BTreeMap<String, BTreeSet<String>> {
    let own = |manifest: &str| dependencies(manifest).into_iter().filter(|name| name.starts_with("skald-")).collect();
    crates().into_iter().map(|(name, krate)| (name, own(&krate.manifest))).collect()
}

#[test]
fn no_path_follows_a_forbidden_edge() {
    let (edges, table) = (edges(), section("Forbidden edges"));
    let rows: Vec<_> = table.lines().filter(|line| line.starts_with("| `")).collect();
    assert!(!rows.is_empty(), "no forbidden edge");
    for row in rows {
        let mut names = row.split('`').skip(1).step_by(2);
        let name = names.next().expect("a row begins with its crate");
        let (mut reached, mut pending) = (BTreeSet::new(), vec![name]);
        while let Some(next) = pending.pop() {
            pending.extend(edges[next].iter().map(String::as_str).filter(|used| reached.insert(*used)));
        }
        for forbidden in names {
            assert!(edges.contains_key(forbidden), "there is no crate {forbidden}");
            assert!(!reached.contains(forbidden), "{name} must not use {forbidden}");
        }
    }
}

#[test]
fn every_crate_is_on_the_map() {
    let map = section("Crates");
    for name in crates().into_keys() {
        let is_service = crates()[&name].folder.parent().is_some_and(|group| group.ends_with("service"));
        assert!(is_service || map.contains(&format!("| `{name}` |")), "{name} is not in the table of crates");
    }
}

#[test]
fn arrows_point_down() {
    const LAYERS: [&str; 6] = ["core", "kit", "store", "net", "service", "bin"];
    let crates = crates();
    let layer = |name: &str| {
        let group = crates[name].folder.parent().expect("a crate lies in a group");
        LAYERS.iter().position(|l| group.ends_with(l)).expect("a known group")
    };
    for (name, uses) in edges() {
        for used in uses {
            assert!(layer(&used) <= layer(&name), "{name} must not use {used}, which lies above it");
            let services = LAYERS[layer(&used)] == "service" && LAYERS[layer(&name)] == "service";
            assert!(!services, "the service {name} must not use the service {used}");
        }
    }
}

#[test]
fn pure_crates_have_no_runtime() {
    const BANNED: [&str; 9] =
        ["tokio", "rand", "getrandom", "object_store", "reqwest", "tonic", "axum", "hyper", "async-trait"];
    for (name, krate) in crates() {
        if krate.folder.parent().is_some_and(|group| group.ends_with("core")) {
            let uses = dependencies(&krate.manifest);
            let found: Vec<_> = BANNED.iter().filter(|banned| uses.contains(**banned)).collect();
            assert!(found.is_empty(), "{name}: a pure crate must not use {found:?}");
        }
    }
}

#[test]
fn every_crate_says_what_it_is() {
    for (name, krate) in crates() {
        let entry = ["src/lib.rs", "src/main.rs"].map(|f| krate.folder.join(f)).into_iter().find(|p| p.exists());
        let entry = entry.or_else(|| Some(fs::read_dir(krate.folder.join("src/bin")).ok()?.next()?.ok()?.path()));
        let text = fs::read_to_string(entry.expect("a crate has an entry file")).expect("readable");
        assert!(text.starts_with("//! "), "{name} does not begin with its documentation");
        assert!(krate.manifest.contains("\ndescription = \""), "{name} has no description");
    }
}

#[test]
fn reads_manifests() {
    let manifest = "[package]\nname = \"x\"\n\n[dependencies]\n# a comment\nskald-model.workspace = true\n\
                    tokio = { workspace = true }\n\n[dev-dependencies]\nrand.workspace = true\n";
    let expect = ["skald-model", "tokio"].map(str::to_owned);
    assert_eq!(dependencies(manifest), BTreeSet::from(expect));
    assert_eq!(dependencies("[package]\nname = \"x\"\n"), BTreeSet::new());
}
