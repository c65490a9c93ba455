//! `cargo xtask dev-cluster`: builds `skald` and runs `skald-dev-cluster`, which starts one process per role.
//!
//! That program belongs to the test kit, so a laptop and the tests run the same cluster. It replaces this process, so
//! that Ctrl-C reaches a single process, which knows the shutdown order.

use std::{os::unix::process::CommandExt, process::Command};

use anyhow::{Context, Result};

use crate::{
    cargo::{BINARIES, TESTED, binaries, cargo},
    system::succeed,
};

/// Returns only on failure.
pub(crate) fn run(debug: bool, tenant: &str, closed: bool) -> Result<()> {
    let folder = if debug {
        succeed(cargo(&["build", "--bins"]).args(TESTED))?;
        binaries("debug")?
    } else {
        // With the default members in the selection, this reuses `cargo build --release`.
        succeed(&mut cargo(&["build", "--release", "-p", "skald", "-p", "skaldctl", "-p", "skald-testkit"]))?;
        binaries("release")?
    };
    let mut command = Command::new(folder.join("skald-dev-cluster"));
    command.args(["--tenant", tenant]).args(closed.then_some("--closed")).env(BINARIES, &folder);
    Err(command.exec()).with_context(|| format!("cannot start {command:?}"))
}
