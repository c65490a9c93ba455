//! `cargo xtask test`: installs the tools, then runs every check and test.

use std::{
    io::ErrorKind,
    net::{Ipv4Addr, TcpListener},
    path::Path,
    process::Command,
    thread,
};

use anyhow::{Result, anyhow, ensure};

use crate::{
    cargo::{BINARIES, TESTED, binaries, cargo},
    doc_tests, emulators, nextest, page_tools,
    phases::Phases,
    senders,
    system::{self, succeed},
    tools,
};

/// Multiplies the cases of random tests; see `tests/effort`.
pub(crate) const LONG: &str = "SKALD_TEST_LONG";

/// Multiplier for `--long`.
const LONG_FACTOR: &str = "10";

/// Runs all phases, and fails unless they pass.
pub(crate) fn run(root: &Path, long: bool) -> Result<()> {
    let missing = system::missing_for_tests();
    announce(&missing, &tools::target(root), long);
    ensure_free_ports()?;
    system::install(&missing)?;

    let mut phases = Phases::default();
    phases.run("formatting", || succeed(&mut cargo(&["fmt", "--all", "--check"])));
    // After a failed build, later phases would only repeat the compiler's errors.
    if phases.run("tools and build", || install_and_build(root)) {
        phases.run("tests", || test(root, long));
        phases.run("lint", lint);
        phases.run("default build", check_default_build);
        phases.run("documentation", || check_documentation(root));
        phases.run("Python", || check_python(root));
    }
    ensure!(phases.finish(), "not all phases have passed");
    Ok(())
}

/// Prints the run's time, disk and installation requirements before anything is changed.
fn announce(missing: &[&str], target: &Path, long: bool) {
    let time = if long { "some hours" } else { "about an hour, 25 minutes once it is built" };
    let packages = match missing {
        [] => "nothing, so root is not needed".to_owned(),
        _ => format!("{} (needs root; their services are stopped and disabled)", missing.join(", ")),
    };
    println!("Every check and test of Skald.");
    println!("  time      {time}, on two cores");
    println!("  disk      up to 10 GB below {}", target.display());
    println!("  installs  there: helm, kubernetes-validate, gcp-storage-emulator, ruff, mypy (PyPI); tsc, biome,");
    println!("            lezer-logql, azurite (npm); OpenTelemetry's SDKs and Elasticsearch's clients (both);");
    println!("            nextest, MinIO (conda-forge)");
    println!("            with apt-get: {packages}\n");
}

/// Checks that no server has bound Skald's default ports on all addresses. Some tests use those ports on their own
/// loopback addresses and would reach that server.
fn ensure_free_ports() -> Result<()> {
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

/// Builds the programs and the tests. The tools are installed meanwhile, since that mostly waits for the network.
fn install_and_build(root: &Path) -> Result<()> {
    thread::scope(|scope| {
        let installing = scope.spawn(|| install_tools(root));
        build()?;
        installing.join().map_err(|_| anyhow!("installing the tools has panicked"))?
    })
}

/// Builds the programs and the tests.
pub(crate) fn build() -> Result<()> {
    let mut build = cargo(&["build", "--bins", "--tests", "--keep-going"]);
    // librdkafka's makefile ignores cargo's profile. Plain `CFLAGS` would also reach the other C libraries.
    build.env("GNUMAKEFLAGS", r"--eval=%.o:CFLAGS+=-O0\ -g0");
    succeed(build.args(TESTED))
}

fn install_tools(root: &Path) -> Result<()> {
    nextest::ensure(root)?;
    tools::ensure_deploy_tools(root)?;
    page_tools::ensure(root)?;
    emulators::ensure(root)?;
    senders::ensure(root)
}

/// Lints all Rust, including benchmarks, examples and fuzz targets.
fn lint() -> Result<()> {
    let mut clippy = cargo(&["clippy", "--workspace", "--all-targets", "--features=skald/kafka"]);
    // The only default feature of a member is the one that compiles libFuzzer.
    clippy.arg("--no-default-features");
    succeed(clippy.args(["--keep-going", "--", "-D", "warnings"]))
}

/// Checks the programs as `cargo run` selects them: without `kafka`, and without the features that only tests enable.
fn check_default_build() -> Result<()> {
    succeed(&mut cargo(&["clippy", "--", "-D", "warnings"]))
}

/// The documentation builds without warnings, and its tests pass.
fn check_documentation(root: &Path) -> Result<()> {
    let mut doc = cargo(&["doc", "--no-deps", "--quiet", "--lib"]);
    doc.env("RUSTDOCFLAGS", "-D warnings -A rustdoc::private_intra_doc_links");
    succeed(doc.args(TESTED))?;
    if doc_tests::exist_below(&root.join("crates"))? {
        succeed(cargo(&["test", "--doc"]).args(TESTED))?;
    }
    Ok(())
}

/// Lints and type-checks all Python, in the environment that has the libraries that it imports.
fn check_python(root: &Path) -> Result<()> {
    let programs = senders::python(root).join("bin");
    for (program, arguments) in [
        ("ruff", &["check", "--no-cache"][..]),
        ("ruff", &["format", "--no-cache", "--diff"]),
        ("mypy", &["--strict", "--cache-dir=/dev/null", "--exclude=^target/", "."]),
    ] {
        succeed(Command::new(programs.join(program)).args(arguments).current_dir(root))?;
    }
    Ok(())
}

/// Runs the tests as `.config/nextest.toml` schedules them. Ignored tests run too, so that none can be switched off.
fn test(root: &Path, long: bool) -> Result<()> {
    let mut command = cargo(&["nextest", "run", "--tests", "--run-ignored=all"]);
    command.env("PATH", nextest::path(root));
    command.env(BINARIES, binaries("debug")?);
    if long {
        command.env(LONG, LONG_FACTOR).arg("--profile=long");
    }
    succeed(command.args(TESTED))
}
