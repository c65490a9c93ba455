//! `cargo xtask run`: builds `skald` and `skaldctl`, and replaces this process with the server.

use std::{ffi::OsString, os::unix::process::CommandExt, process::Command};

use anyhow::{Context, Result};

use crate::{
    cargo::{QUICK, binaries, cargo},
    system::succeed,
};

/// Returns only on failure.
pub(crate) fn run(release: bool, flags: &[OsString]) -> Result<()> {
    let (profile, selection) = if release { ("release", &["--release"][..]) } else { ("debug", &QUICK[..]) };
    succeed(cargo(&["build", "--bins"]).args(selection))?;
    let mut server = Command::new(binaries(profile)?.join("skald"));
    Err(server.args(flags).exec()).with_context(|| format!("cannot start {server:?}"))
}
