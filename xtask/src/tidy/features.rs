//! Selecting other packages never compiles a dependency again.
//!
//! Cargo unifies the features of the selected packages. A selection that changes the features of a shared dependency
//! compiles that dependency again, with everything above it.

use std::collections::BTreeSet;

use crate::cargo::{QUICK, TESTED, cargo};

/// Packages that documented release builds select beside the default members.
const COMPANIONS: [&str; 3] = ["skald-bench", "skald-roles", "skald-testkit"];

/// The packages that `cargo tree` lists, each with its features.
fn tree(arguments: &[&str]) -> BTreeSet<String> {
    let output = cargo(&["tree", "--locked", "--prefix=none", "--format={p} {f}"]).args(arguments).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout).unwrap();
    let lines = text.lines().filter(|line| !line.is_empty());
    let packages: BTreeSet<_> = lines.map(|line| line.trim_end_matches(" (*)").to_owned()).collect();
    assert!(!packages.is_empty(), "{arguments:?}");
    packages
}

#[test]
fn companions_reuse_the_release_build() {
    let programs = tree(&["--edges=no-dev"]);
    for companion in COMPANIONS {
        let with_companion = tree(&["--edges=no-dev", "-p", "skald", "-p", "skaldctl", "-p", companion]);
        let rebuilt: Vec<_> = programs.difference(&with_companion).collect();
        assert!(rebuilt.is_empty(), "{companion} adds features to these; enable them for `skald` too: {rebuilt:#?}");
    }
}

/// `cargo install` builds one package after the other.
#[test]
fn each_program_alone_has_the_features_of_both() {
    // Without a target, the tree omits what a macro depends on if a program has the same dependency.
    let both = tree(&["--edges=no-dev", "--target=host-tuple"]);
    for program in ["skald", "skaldctl"] {
        let alone = tree(&["--edges=no-dev", "--target=host-tuple", "-p", program]);
        let rebuilt: Vec<_> = alone.difference(&both).collect();
        assert!(rebuilt.is_empty(), "{program} lacks features that the other program gives these: {rebuilt:#?}");
    }
}

#[test]
fn the_crate_of_features_has_all_that_the_workspace_enables() {
    let all = tree(&TESTED);
    let shared = tree(&["-p", "skald-features"]);
    let rebuilt: Vec<_> = shared.difference(&all).collect();
    assert!(rebuilt.is_empty(), "a member adds features to these; add them to tests/features: {rebuilt:#?}");
}

#[test]
fn the_tests_reuse_the_quick_build() {
    let (quick, tested) = (tree(&[&["--edges=no-dev"], &QUICK[..]].concat()), tree(&["--workspace"]));
    let rebuilt: Vec<_> = quick.difference(&tested).collect();
    assert!(rebuilt.is_empty(), "a test adds features to these; add them to tests/features: {rebuilt:#?}");
}

#[test]
fn a_release_has_no_clock_for_tests() {
    let release = tree(&["--edges=no-dev", "--features=skald/kafka"]);
    let tokio = release.iter().find(|package| package.starts_with("tokio ")).unwrap();
    assert!(!tokio.contains("test-util"), "{tokio}");
}

#[test]
fn every_member_is_tested_with_the_crate_of_features() {
    let members = tree(&["--workspace", "--depth=0"]);
    let dependents = tree(&["--workspace", "--invert=skald-features", "--depth=1"]);
    let others: Vec<_> = members.difference(&dependents).collect();
    assert!(others.is_empty(), "these lack the dev-dependency skald-features: {others:#?}");
}
