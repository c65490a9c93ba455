//! Installs the test runner nextest below the target directory.

use std::{
    ffi::OsString,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result};

use crate::{
    cargo::cargo,
    system::{self, succeed},
    tools::target,
};

const VERSION: &str = "0.9.132";

/// Programs that can install a prebuilt nextest from conda-forge.
const CONDA_CLIENTS: [&str; 3] = ["micromamba", "mamba", "conda"];

/// Installs nextest, unless the machine or an earlier run has one that is new enough.
pub(crate) fn ensure(root: &Path) -> Result<()> {
    // This compares the version with the one in `.config/nextest.toml`.
    let probe = cargo(&["nextest", "show-config", "version"]).env("PATH", path(root)).output();
    if probe.is_ok_and(|probe| probe.status.success()) {
        println!("nextest: found");
        return Ok(());
    }
    let folder = folder(root);
    println!("nextest: installing below {}", folder.display());
    if let Err(error) = download(&folder) {
        println!("nextest: {error:#}; compiling it, which takes some minutes");
        compile(&folder)?;
    }
    Ok(())
}

/// Returns a `PATH` on which cargo finds nextest, and tests find their programs.
pub(crate) fn path(root: &Path) -> OsString {
    let mut path = folder(root).join("bin").into_os_string();
    path.push(":");
    path.push(system::path());
    path
}

/// The directory of the program. `nextest` is taken: it holds the reports.
fn folder(root: &Path) -> PathBuf {
    target(root).join("test-runner")
}

fn download(folder: &Path) -> Result<()> {
    let client = CONDA_CLIENTS.into_iter().find(|client| system::is_found(client));
    let mut command = Command::new(client.context("no conda client is installed")?);
    command.args(["create", "--quiet", "--yes", "--override-channels", "--channel=conda-forge"]);
    succeed(command.arg("--prefix").arg(folder).arg(format!("cargo-nextest={VERSION}")))
}

fn compile(folder: &Path) -> Result<()> {
    // A test runner mostly waits, so optimising it would cost more than it saves.
    let mut command = cargo(&["install", "--quiet", "--locked", "--debug", "--force", "cargo-nextest"]);
    succeed(command.args(["--version", VERSION]).arg("--root").arg(folder))
}
