//! `cargo xtask test-changed`: runs the tests of the changed crates, and of the crates that use them.
//!
//! Suites outside `crates` run only if they have changed themselves, since most start clusters, browsers or servers.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};

use crate::{cargo::cargo, nextest, system::succeed};

/// Compiling its C library takes longer than all other tests of a change.
const KAFKA: &str = "skald-kafka";

/// A member of the workspace.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Package {
    name: String,
    folder: PathBuf,
}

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

    let inverted: Vec<String> = changed.iter().map(|package| format!("--invert={}", package.name)).collect();
    let dependants = tree(&inverted.iter().map(String::as_str).collect::<Vec<_>>())?;
    let (tested, left): (Vec<_>, Vec<_>) = dependants.iter().partition(|package| is_tested(root, package, &changed));
    let names = |packages: &[&Package]| packages.iter().map(|package| &*package.name).collect::<Vec<_>>().join(" ");
    println!("Testing: {}\nLeft to `cargo xtask test`: {}\n", names(&tested), names(&left));

    nextest::ensure(root)?;
    let mut command = cargo(&["nextest", "run", "--tests", "--no-tests=pass", "--status-level=fail"]);
    command.env("PATH", nextest::path(root));
    // The default filter names a package that may not be built.
    command.arg("--ignore-default-filter");
    succeed(command.args(tested.iter().map(|package| format!("--package={}", package.name))))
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

/// Returns the members that `cargo tree` lists with these `arguments`.
fn tree(arguments: &[&str]) -> Result<BTreeSet<Package>> {
    let mut command = cargo(&["tree", "--quiet", "--workspace", "--prefix=none"]);
    Ok(lines(command.args(arguments))?.iter().filter_map(|line| parse(line)).collect())
}

/// Reads a line such as `skald-model v1.0.0 (/src/crates/core/model) (*)`.
fn parse(line: &str) -> Option<Package> {
    let (name, rest) = line.split_once(' ')?;
    let folder = rest.trim_end_matches(" (*)").split_once(" (")?.1.strip_suffix(')')?;
    Some(Package { name: name.to_owned(), folder: folder.into() })
}

fn lines(command: &mut Command) -> Result<Vec<String>> {
    let output = command.output().with_context(|| format!("starting {command:?}"))?;
    ensure!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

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
        .filter_map(parse)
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
