//! `cargo xtask run`: builds `skald`, and replaces this process with it. A child process builds `skaldctl` meanwhile.
//!
//! The server takes this process's place, so that signals and the exit status are the server's own.

use std::{
    env,
    ffi::OsString,
    os::unix::process::{CommandExt, parent_id},
    process::{self, Command, Stdio},
    thread,
    time::Duration,
};

use anyhow::{Context, Result, ensure};

use crate::{
    cargo::{QUICK, binaries, cargo},
    system::succeed,
};

/// Tells the server that `skaldctl` will appear beside it, so that its banner names that place.
const CLIENT_FOLLOWS: &str = "SKALD_CLIENT_FOLLOWS";

/// How often the client's build checks that the server still runs.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Returns only on failure.
pub(crate) fn run(release: bool, flags: &[OsString]) -> Result<()> {
    succeed(&mut build(release, "--bin=skald"))?;
    let mut client = Command::new(env::current_exe()?);
    client.args(["build-client", &process::id().to_string()]).args(release.then_some("--release"));
    client.stdin(Stdio::null()).spawn().context("cannot start the build of skaldctl")?;
    let mut server = Command::new(binaries(if release { "release" } else { "debug" })?.join("skald"));
    Err(server.args(flags).env(CLIENT_FOLLOWS, "1").exec()).with_context(|| format!("cannot start {server:?}"))
}

/// Builds `skaldctl`, and says when it is ready. Gives up once the parent process `server` has ended.
pub(crate) fn build_client(release: bool, server: u32) -> Result<()> {
    // Cargo's progress would push the server's banner off the screen.
    let mut building = build(release, "--bin=skaldctl").arg("--quiet").spawn().context("cannot start cargo")?;
    while parent_id() == server {
        if let Some(status) = building.try_wait()? {
            ensure!(status.success(), "skaldctl could not be built; the server keeps running");
            println!("skaldctl is ready.");
            return Ok(());
        }
        thread::sleep(POLL_INTERVAL);
    }
    Ok(building.kill()?)
}

/// Both builds select the same packages. Otherwise the features of their dependencies would differ, and those would be
/// compiled twice.
fn build(release: bool, program: &str) -> Command {
    let mut command = cargo(&["build", program]);
    command.args(if release { &["--release"][..] } else { &QUICK[..] });
    command
}
