//! Every documented release build reuses `cargo build --release`.
//!
//! Cargo unifies the features of the selected packages. A selection that adds a feature to a shared dependency compiles
//! that dependency again, with everything above it.

use std::collections::BTreeSet;

use super::{pages::markdown_files, read};
use crate::test::cargo;

/// Packages that documented commands build beside the default members.
const COMPANIONS: [&str; 3] = ["skald-bench", "skald-roles", "skald-testkit"];

/// The dependencies of `packages`, each with its features.
fn dependencies(packages: &[&str]) -> BTreeSet<String> {
    let mut tree = cargo(&["tree", "--frozen", "--edges=normal,build", "--prefix=none", "--format={p} {f}"]);
    let output = tree.args(packages.iter().flat_map(|package| ["-p", package])).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap().lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

#[test]
fn companions_change_no_feature() {
    let programs = dependencies(&["skald", "skaldctl"]);
    assert!(programs.len() > 100, "{programs:?}");
    for companion in COMPANIONS {
        let with_companion = dependencies(&["skald", "skaldctl", companion]);
        let rebuilt: Vec<_> = programs.difference(&with_companion).collect();
        assert!(rebuilt.is_empty(), "{companion} adds features to these; enable them for `skald` too: {rebuilt:#?}");
    }
}

#[test]
fn documented_builds_select_both_programs() {
    assert!(read("Cargo.toml").contains(r#"default-members = ["crates/bin/skald", "crates/bin/skaldctl"]"#));
    assert!(read("crates/bin/skald/Cargo.toml").contains(r#"default-run = "skald""#));
    for page in markdown_files() {
        for line in read(&page).lines().filter(|line| line.contains("--release") && line.contains(" -p ")) {
            assert!(line.contains("--release -p skald -p skaldctl"), "{}: {line}", page.display());
        }
    }
}
