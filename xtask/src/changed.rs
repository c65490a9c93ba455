//! `cargo xtask test-changed`: runs the tests of the changed crates, and of the crates that use them.
//!
//! Suites outside `crates` run only if they have changed themselves, since most start clusters, browsers or servers.

use std::{collections::BTreeSet, path::Path, process::Command};

use anyhow::Result;

use crate::{
    cargo::cargo,
    members::{Package, tree},
    nextest,
    system::{lines, succeed},
};

/// Compiling its C library takes longer than all other tests of a change.
const KAFKA: &str = "skald-kafka";

/// Tests all that differs from the commit `since`, committed or not.
pub(crate) fn run(root: &Path, since: &str) -> Result<()> {
    let mut files =
        lines(Command::new("git").args(["diff", "--name-only", "--no-renames", since, "--"]).current_dir(root))?;
    files.extend(lines(Command::new("git").args(["ls-files", "--others", "--exclude-standard"]).current_dir(root))?);
    let members = tree(&["--depth=0"])?;
    let changed: BTreeSet<&Package> = files.iter().filter_map(|file| owner(&members, &root.join(file))).collect();
    if changed.is_empty() {
        println!("No crate differs from {since}.");
        return Ok(());
    }

    let dependants = affected(changed.iter().copied())?;
    let (tested, left): (Vec<_>, Vec<_>) = dependants.iter().partition(|package| is_tested(root, package, &changed));
    let names = |packages: &[&Package]| packages.iter().map(|package| &*package.name).collect::<Vec<_>>().join(" ");
    println!("Testing: {}\nLeft to `cargo xtask test`: {}\n", names(&tested), names(&left));

    nextest::ensure(root)?;
    let mut command = cargo(&["nextest", "run", "--tests", "--no-tests=pass", "--status-level=fail"]);
    command.env("PATH", nextest::path(root));
    succeed(command.args(tested.iter().map(|package| format!("--package={}", package.name))))
}

/// Returns the packages whose tests contain code of the `changed` ones. A dev-dependency is only part of its user's
/// tests, so the search ends there.
fn affected<'a>(changed: impl Iterator<Item = &'a Package>) -> Result<BTreeSet<Package>> {
    let mut rebuilt = users(changed, &["--edges=normal,build"])?;
    rebuilt.extend(users(rebuilt.iter(), &["--edges=dev", "--depth=1"])?);
    Ok(rebuilt)
}

/// Returns the `packages`, and their users by the `options` of `cargo tree`.
fn users<'a>(packages: impl Iterator<Item = &'a Package>, options: &[&str]) -> Result<BTreeSet<Package>> {
    let inverted: Vec<String> = packages.map(|package| format!("--invert={}", package.name)).collect();
    tree(&inverted.iter().map(String::as_str).chain(options.iter().copied()).collect::<Vec<_>>())
}

fn is_tested(root: &Path, package: &Package, changed: &BTreeSet<&Package>) -> bool {
    changed.contains(package) || package.folder.starts_with(root.join("crates")) && package.name != KAFKA
}

/// Returns the innermost member that has `file`.
fn owner<'a>(members: &'a BTreeSet<Package>, file: &Path) -> Option<&'a Package> {
    members
        .iter()
        .filter(|member| file.starts_with(&member.folder))
        .max_by_key(|member| member.folder.as_os_str().len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dev_dependency_affects_only_its_own_user() {
        let members = tree(&["--depth=0"]).unwrap();
        // the changed crate, a user of it, a crate with it in its tests, and a crate that it cannot affect
        for [changed, user, tester, other] in [
            ["skald-segment", "skald-querier", "skald-logql-engine", "skald-rules"],
            ["skald-logql-engine", "skald-ruler", "skald-query-frontend", "skald-server"],
            ["skald-logql-oracle", "skald-logql-oracle", "skald-querier", "skald"],
        ] {
            let affected = affected(members.iter().filter(|member| member.name == changed)).unwrap();
            let has = |name| affected.iter().any(|package| package.name == name);
            assert_eq!([user, tester, other].map(has), [true, true, false], "{changed}");
        }
    }

    #[test]
    fn a_change_tests_its_crate_and_dependants_but_no_other_suite() {
        let members: BTreeSet<Package> = [
            "skald-model v1.0.0 (/my src/crates/core/model)",
            "skald-kafka v1.0.0 (/my src/crates/service/kafka) (*)",
            "skald-bench v1.0.0 (/my src/benches)",
            "skald-bench-corpus v1.0.0 (/my src/benches/corpus)",
            "",
        ]
        .into_iter()
        .filter_map(crate::members::parse)
        .collect();
        let root = Path::new("/my src");
        let owner_of = |file: &str| owner(&members, &root.join(file));
        let names = ["crates/core/model/src/lib.rs", "benches/corpus/src/lib.rs", "benches/src/main.rs", "README.md"]
            .map(|file| owner_of(file).map(|package| &*package.name));
        assert_eq!(names, [Some("skald-model"), Some("skald-bench-corpus"), Some("skald-bench"), None]);

        let changed = owner_of("benches/corpus/Cargo.toml").into_iter().collect();
        let tested = members.iter().filter(|package| is_tested(root, package, &changed));
        assert!(tested.map(|package| &*package.name).eq(["skald-bench-corpus", "skald-model"]));
    }
}
