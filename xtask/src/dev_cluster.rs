//! `cargo xtask dev-cluster`: builds `skald` and runs `skald-dev-cluster`, which starts one process per role.
//!
//! That program belongs to the test kit, so a laptop and the tests run the same cluster. It replaces this process, so
//! that Ctrl-C reaches a single process, which knows the shutdown order.

use std::{convert::Infallible, os::unix::process::CommandExt, process::Command};

use anyhow::{Context, Result};

use crate::{
    artifacts::Artifacts,
    phase::Phase,
    test::{BINARIES, FEATURES, cargo},
};

/// The build that reuses `cargo build --release`: the default members and the test kit.
const RELEASE_BUILD: &[&str] = &["build", "--release", "-p", "skald", "-p", "skaldctl", "-p", "skald-testkit"];

/// The build that reuses `cargo xtask test`. With `--examples`, cargo unifies features as it does for tests.
const DEBUG_BUILD: &[&str] = &["build", "--workspace", "--bins", "--examples", FEATURES];

/// Returns only on failure: `false` if the build failed.
pub(crate) fn run(debug: bool, tenant: &str, closed: bool) -> Result<bool> {
    let mut build = Phase::begin("build", 12);
    let mut command = cargo(if debug { DEBUG_BUILD } else { RELEASE_BUILD });
    command.arg("--message-format=json-render-diagnostics");
    let messages = build.output(command)?;
    if !build.is_ok() {
        return Ok(false);
    }
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR"));
    let binaries = Artifacts::parse(&messages, root)?.binaries.context("no program `skald`")?;
    let mut command = Command::new(binaries.join("skald-dev-cluster"));
    command.args(["--tenant", tenant]).args(closed.then_some("--closed")).env(BINARIES, &binaries);
    let failed: Result<Infallible, _> = Err(command.exec());
    match failed.with_context(|| format!("cannot start {command:?}"))? {}
}
