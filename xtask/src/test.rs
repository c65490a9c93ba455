//! `cargo xtask test`: runs every check and test, in phases with time budgets.
//!
//! Everything is checked once in the `lint` phase and compiled once in `build`. The test executables are then run
//! directly. [`crate::artifacts`] explains why cargo does not run them.

use std::{
    env,
    io::ErrorKind,
    net::{Ipv4Addr, TcpListener},
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};

use crate::{
    artifacts::{Artifacts, Suite, TestProgram},
    doc_tests, emulators, page_tools,
    phase::{Phase, PhaseResult},
    senders, summary, system, tools,
};

/// The test phases: name, budget in minutes, suite, and whether to stream output because one executable takes minutes.
const SUITES: [(&str, u64, Suite, bool); 5] = [
    ("unit and property tests", 2, Suite::Unit, false),
    ("conformance", 1, Suite::Conformance, false),
    ("simulation", 4, Suite::Simulation, true),
    ("cluster", 6, Suite::Cluster, true),
    ("deployment, documents and search page", 1, Suite::Deploy, false),
];

/// The optional features. Every command has them, so that no crate is compiled a second time without them.
pub(crate) const FEATURES: &str = "--features=skald/kafka";

/// Runs all phases and returns whether they passed.
pub(crate) fn run(long: bool) -> Result<bool> {
    let root = workspace()?;
    let missing = system::missing_for_tests();
    announce(&missing, &tools::target(&root), long);
    ensure_free_ports()?;
    system::install(&missing)?;
    let deploy_tools = tools::ensure_deploy_tools(&root)?;
    let page_tools = page_tools::ensure(&root)?;
    let emulators = emulators::ensure(&root)?;
    let senders = senders::ensure(&root)?;
    let mut done = vec![check("formatting", 1, cargo(&["fmt", "--all", "--check"]))?, check("lint", 5, lint())?];
    let mut build = Phase::begin("build", 18);
    let format = "--message-format=json-render-diagnostics";
    let messages = build.output(cargo(&["build", "--workspace", FEATURES, "--all-targets", format]))?;
    let built = build.is_ok();
    done.push(build.end());
    // After a failed build, later phases would only repeat the compiler's errors.
    if built {
        let artifacts = Artifacts::parse(&messages, &root)?;
        let binaries = artifacts.binaries.clone().context("no program `skald`")?;
        let environment = Environment { binaries, deploy_tools, page_tools, emulators, senders, long };
        for (name, budget, suite, live) in SUITES {
            let mut phase = Phase::begin(name, budget);
            for test in artifacts.of(suite) {
                phase.test(test, environment.command(test), live)?;
            }
            done.push(phase.end());
        }
        done.push(documentation(&root)?);
    }
    Ok(summary::print(&done))
}

/// Prints the run's time, disk and installation requirements before anything is changed.
fn announce(missing: &[&str], target: &Path, long: bool) {
    let time = if long { "more than an hour" } else { "about 50 minutes, 18 once it is built" };
    let packages = match missing {
        [] => "nothing, so root is not needed".to_owned(),
        _ => format!("{} (needs root; their services are stopped and disabled)", missing.join(", ")),
    };
    println!("Every check and test of Skald.");
    println!("  time      {time}, on two cores");
    println!("  disk      about 15 GB below {}", target.display());
    println!("  installs  there: helm, kubernetes-validate, gcp-storage-emulator, ruff (PyPI); tsc, biome, azurite");
    println!("            (npm); OpenTelemetry's SDKs and Elasticsearch's clients (both)");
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

/// The documentation builds without warnings, and its tests pass.
fn documentation(root: &Path) -> Result<PhaseResult> {
    let mut phase = Phase::begin("documentation", 2);
    // `--examples` makes cargo unify features as for the lints, so that no dependency is checked twice.
    let mut doc = cargo(&["doc", "--workspace", FEATURES, "--no-deps", "--quiet", "--lib", "--examples"]);
    doc.env("RUSTDOCFLAGS", "-D warnings -A rustdoc::private_intra_doc_links");
    phase.check(doc)?;
    match doc_tests::exist_below(&root.join("crates"))? {
        true => phase.cargo_test(cargo(&["test", "--workspace", FEATURES, "--doc"]))?,
        false => println!("no tests in documentation"),
    }
    Ok(phase.end())
}

fn lint() -> Command {
    cargo(&["clippy", "--workspace", FEATURES, "--all-targets", "--", "-D", "warnings"])
}

fn check(name: &'static str, budget: u64, command: Command) -> Result<PhaseResult> {
    let mut phase = Phase::begin(name, budget);
    phase.check(command)?;
    Ok(phase.end())
}

/// The environment of test executables.
struct Environment {
    /// The programs that cluster tests start.
    binaries: PathBuf,
    /// Helm and the validator of Kubernetes objects.
    deploy_tools: PathBuf,
    /// Checkers for the search page's files.
    page_tools: PathBuf,
    /// Emulators of object stores.
    emulators: PathBuf,
    /// Libraries of the senders in Python and Node.
    senders: PathBuf,
    /// More cases in random tests.
    long: bool,
}

impl Environment {
    /// Returns a command that starts `test` as cargo would.
    fn command(&self, test: &TestProgram) -> Command {
        let mut command = Command::new(&test.executable);
        command.current_dir(&test.package).env("CARGO_MANIFEST_DIR", &test.package);
        command.env(BINARIES, &self.binaries).env(DEPLOY_TOOLS, &self.deploy_tools);
        command.env(PAGE_TOOLS, &self.page_tools).env(EMULATORS, &self.emulators).env(SENDERS, &self.senders);
        command.env("PATH", system::path());
        if self.long {
            command.env(LONG, LONG_FACTOR);
        }
        command
    }
}

/// Variable with the binaries' directory, so that the test kit need not run cargo.
pub(crate) const BINARIES: &str = "SKALD_BIN_DIR";

/// Multiplies the cases of random tests; see `tests/effort`.
const LONG: &str = "SKALD_TEST_LONG";

/// Multiplier for `--long`. Tests that normally take ten minutes then take over an hour.
const LONG_FACTOR: &str = "10";

/// Variable with helm's directory, for the chart tests.
const DEPLOY_TOOLS: &str = "SKALD_DEPLOY_TOOLS";

/// Variable with the directory of the search page tools.
const PAGE_TOOLS: &str = "SKALD_PAGE_TOOLS";

/// Variable with the directory of the object store emulators.
const EMULATORS: &str = "SKALD_EMULATORS";

/// Variable with the directory of the senders' libraries.
const SENDERS: &str = "SKALD_SENDERS";

/// Returns a cargo command that runs in the workspace root.
pub(crate) fn cargo(arguments: &[&str]) -> Command {
    let mut command = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args(arguments).current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join(".."));
    // `cargo run` sets these for xtask. The build script of `ring` watches them, so passing them on would compile it
    // and everything above it again after a build from a shell.
    for (name, _) in env::vars_os() {
        if name.to_str().is_some_and(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")) {
            command.env_remove(name);
        }
    }
    command
}

/// The workspace root, spelled as in cargo's messages.
pub(crate) fn workspace() -> Result<PathBuf> {
    let own = Path::new(env!("CARGO_MANIFEST_DIR"));
    Ok(own.parent().context("xtask lies in the workspace")?.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nested_cargo_does_not_inherit_the_package_variables() {
        // Both cargo and `cargo xtask test` set this variable for test programs.
        let command = cargo(&["build"]);
        assert!(command.get_envs().any(|(name, value)| name == "CARGO_MANIFEST_DIR" && value.is_none()));
    }

    #[test]
    fn shares_stay_below_forty_minutes() {
        let suites: u64 = SUITES.iter().map(|(_, budget, ..)| budget).sum();
        // Formatting, lint, build and documentation.
        assert!(suites + 1 + 5 + 18 + 2 <= 40);
    }

    #[test]
    fn test_programs_run_where_cargo_would_run_them() {
        let test = TestProgram {
            name: "crates/core/model lib skald_model".to_owned(),
            package: "/w/crates/core/model".into(),
            executable: "/t/deps/model-1".into(),
            suite: Suite::Unit,
        };
        for long in [false, true] {
            let environment = Environment {
                binaries: "/t/debug".into(),
                deploy_tools: "/t/deploy-tools/bin".into(),
                page_tools: "/t/page-tools/bin".into(),
                emulators: "/t/emulators".into(),
                senders: "/t/senders".into(),
                long,
            };
            let command = environment.command(&test);
            let variable = |name: &str| {
                command.get_envs().find(|(key, _)| *key == name).and_then(|(_, value)| value.map(|v| v.to_owned()))
            };
            assert_eq!(command.get_current_dir(), Some(Path::new("/w/crates/core/model")));
            assert_eq!(variable("CARGO_MANIFEST_DIR"), Some("/w/crates/core/model".into()));
            assert_eq!(variable(BINARIES), Some("/t/debug".into()));
            assert_eq!(variable(DEPLOY_TOOLS), Some("/t/deploy-tools/bin".into()));
            assert_eq!(variable(PAGE_TOOLS), Some("/t/page-tools/bin".into()));
            assert_eq!(variable(EMULATORS), Some("/t/emulators".into()));
            assert_eq!(variable(SENDERS), Some("/t/senders".into()));
            assert_eq!(variable(LONG).is_some(), long);
        }
    }
}
