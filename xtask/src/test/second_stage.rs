//! Installs tools, and runs every suite whose programs the machine has.

use std::{
    io::ErrorKind,
    net::{Ipv4Addr, TcpListener},
    path::Path,
    thread,
};

use anyhow::{Result, anyhow, ensure};

use super::suites::{LIBRDKAFKA, SUITES, Suite, lacking};
use crate::{
    cargo::{BINARIES, TESTED, binaries, cargo},
    emulators, nextest, page_tools,
    phases::Phases,
    senders,
    system::succeed,
    tools,
};

/// `missing` are the Debian packages that could not be installed. `effort` is the variable that lengthens random tests.
pub(super) fn run(phases: &mut Phases, root: &Path, missing: &[&str], effort: Option<(&str, &str)>) {
    let mut suites = Vec::new();
    for suite in SUITES {
        match lacking(suite.needs, missing) {
            Some(reason) => phases.skip(suite.name, reason),
            None => suites.push(suite),
        }
    }
    if suites.is_empty() {
        return;
    }
    // Installing mostly waits for the network.
    let is_built = thread::scope(|scope| {
        let installing = scope.spawn(|| install_tools(root, missing));
        let is_built = phases.run("stage 2: build", || build(&suites, missing));
        phases.run("stage 2: tools", || installing.join().map_err(|_| anyhow!("installing has panicked"))?);
        is_built
    });
    const TESTS: &str = "stage 2: tests";
    if !is_built {
        phases.skip(TESTS, "the build has failed");
    } else if let Err(error) = ensure_free_ports() {
        phases.skip(TESTS, error.to_string());
    } else {
        phases.run(TESTS, || test(root, &suites, effort));
    }
}

/// Checks that no server has bound Skald's default ports on all addresses. Some tests use those ports on their own
/// loopback addresses and would reach that server.
pub(super) fn ensure_free_ports() -> Result<()> {
    for port in [3100, 9095, 7946] {
        let bound = TcpListener::bind((Ipv4Addr::new(127, 255, 0, 1), port));
        ensure!(
            !bound.is_err_and(|error| error.kind() == ErrorKind::AddrInUse),
            "a Skald or another server has port {port} on all addresses; stop it, or start it with \
             -server.http_listen_address=127.0.0.1"
        );
    }
    Ok(())
}

fn build(suites: &[&Suite], missing: &[&str]) -> Result<()> {
    // The suites that do without Kafka can use the programs of the first stage.
    if lacking(&[LIBRDKAFKA], missing).is_none() {
        build_programs()?;
    }
    succeed(cargo(&["build", "--tests", "--keep-going"]).args(selection(suites)))
}

/// Builds all programs, with Kafka.
pub(crate) fn build_programs() -> Result<()> {
    let mut build = cargo(&["build", "--bins", "--keep-going"]);
    // librdkafka's makefile ignores cargo's profile. Plain `CFLAGS` would also reach the other C libraries.
    build.env("GNUMAKEFLAGS", r"--eval=%.o:CFLAGS+=-O0\ -g0");
    succeed(build.args(TESTED))
}

fn selection(suites: &[&Suite]) -> impl Iterator<Item = String> {
    suites.iter().map(|suite| format!("--package={}", suite.package))
}

/// Leaves out the tools that need a `missing` package, as their suites do too. Goes on after a failure, since most tests need
/// only some of the tools.
fn install_tools(root: &Path, missing: &[&str]) -> Result<()> {
    let mut errors = Vec::new();
    let mut install = |needs: &[&[&str]], ensure: fn(&Path) -> Result<()>| {
        if lacking(needs, missing).is_none() {
            errors.extend(ensure(root).err().map(|error| format!("{error:#}")));
        }
    };
    install(&[], nextest::ensure);
    install(&[], tools::ensure_deploy_tools);
    install(&[&["chromium-driver"]], page_tools::ensure);
    install(&[], emulators::ensure);
    install(&[], senders::ensure);
    ensure!(errors.is_empty(), "{}", errors.join("\n"));
    Ok(())
}

/// Runs the suites as `.config/nextest.toml` schedules them. Ignored tests run too, so that none can be switched off.
fn test(root: &Path, suites: &[&Suite], effort: Option<(&str, &str)>) -> Result<()> {
    let mut command = cargo(&["nextest", "run", "--tests", "--run-ignored=all"]);
    command.env("PATH", nextest::path(root)).env(BINARIES, binaries("debug")?);
    command.envs(effort).args(effort.map(|_| "--profile=long"));
    command.args(suites.iter().map(|suite| format!("--filterset={}", suite.filter())));
    succeed(command.args(selection(suites)))
}
