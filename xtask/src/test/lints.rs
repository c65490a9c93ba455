//! The checks that run no test: formatting, lints and documentation.

use std::{path::Path, process::Command};

use anyhow::Result;

use super::suites::{LIBRDKAFKA, lacking};
use crate::{
    cargo::{TESTED, cargo},
    doc_tests,
    phases::Phases,
    senders,
    system::{lines, succeed},
};

/// Arguments of clippy itself.
const DENY_WARNINGS: [&str; 2] = ["-D", "warnings"];

/// Runs each check but that of the formatting, unless the check needs one of the `missing` Debian packages.
pub(super) fn run(phases: &mut Phases, root: &Path, missing: &[&str]) {
    let mut check = |name, needs, work: &dyn Fn() -> Result<()>| match lacking(&[needs], missing) {
        Some(reason) => phases.skip(name, reason),
        None => _ = phases.run(name, work),
    };
    check("lint", LIBRDKAFKA, &lint);
    check("default build", &[], &check_default_build);
    check("documentation", LIBRDKAFKA, &check_documentation);
    check("Python", &[], &|| check_python(root));
}

pub(super) fn check_formatting() -> Result<()> {
    succeed(&mut cargo(&["fmt", "--all", "--check"]))
}

/// Lints all Rust, including benchmarks, examples and fuzz targets.
fn lint() -> Result<()> {
    let mut clippy = cargo(&["clippy", "--workspace", "--all-targets", "--features=skald/kafka"]);
    // The only default feature of a member is the one that compiles libFuzzer.
    clippy.arg("--no-default-features");
    succeed(clippy.args(["--keep-going", "--"]).args(DENY_WARNINGS))
}

/// Checks the programs as a release selects them: without `kafka`, and without the features that only tests enable.
fn check_default_build() -> Result<()> {
    succeed(cargo(&["clippy", "--"]).args(DENY_WARNINGS))
}

/// The documentation builds without warnings, and its tests pass.
fn check_documentation() -> Result<()> {
    let mut doc = cargo(&["doc", "--no-deps", "--quiet", "--lib"]);
    doc.env("RUSTDOCFLAGS", "-D warnings -A rustdoc::private_intra_doc_links");
    reuse_lint(&mut doc)?;
    succeed(doc.args(TESTED))?;
    let selection = doc_tests::packages()?.into_iter().map(|package| format!("--package={package}"));
    succeed(cargo(&["test", "--doc"]).args(selection))
}

/// Gives `command` the environment that `cargo clippy` has in [`lint`], so that it finds the crates already checked.
/// If a later clippy sets other values, the crates are only checked again.
fn reuse_lint(command: &mut Command) -> Result<()> {
    let sysroot = lines(Command::new("rustc").arg("--print=sysroot"))?.concat();
    let driver = Path::new(&sysroot).join("bin/clippy-driver");
    if driver.is_file() {
        let arguments = DENY_WARNINGS.map(|argument| format!("{argument}__CLIPPY_HACKERY__")).concat();
        command.env("RUSTC_WORKSPACE_WRAPPER", driver).env("CLIPPY_ARGS", arguments);
    }
    Ok(())
}

/// Lints and type-checks all Python, in the environment that has the libraries that it imports.
fn check_python(root: &Path) -> Result<()> {
    let programs = senders::ensure_python(root)?.join("bin");
    for (program, arguments) in [
        ("ruff", &["check", "--no-cache"][..]),
        ("ruff", &["format", "--no-cache", "--diff"]),
        ("mypy", &["--strict", "--cache-dir=/dev/null", "--exclude=^target/", "."]),
    ] {
        succeed(Command::new(programs.join(program)).args(arguments).current_dir(root))?;
    }
    Ok(())
}
