//! The tests that need only Rust and a C compiler. They run under plain `cargo test`, since nextest would need installing.

use std::{
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::Command,
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
    thread,
    time::Instant,
};

use anyhow::{Context, Result, ensure};

use super::suites::{self, Suite, UNTESTED};
use crate::{
    cargo::cargo,
    members,
    system::{self, succeed},
    tools::target,
};

/// The only programs on the tests' `PATH`. A test that needs another one thus fails on every machine, until it is in a suite.
const PROGRAMS: [&str; 6] = ["cargo", "rustc", "sh", "uname", "true", "false"];

/// Packages that are tested at the same time, so that the last test of one leaves no core idle.
const PACKAGES_AT_ONCE: usize = 2;

/// These take minutes, so they start first.
const SLOWEST: [&str; 2] = ["skald-querier", "skald-sim"];

/// Builds the tests.
pub(super) fn build() -> Result<()> {
    let selection = packages()?.into_iter().map(|package| format!("--package={package}"));
    succeed(cargo(&["build", "--tests", "--keep-going"]).args(selection))
}

/// Runs the tests, and prints a line for each package. `effort` is the variable that lengthens random tests.
pub(super) fn test(root: &Path, effort: Option<(&str, &str)>) -> Result<()> {
    let path = format!("PATH={}", bare_path(root)?.display());
    let mut runner = time_limit(if effort.is_some() { "8h" } else { "30m" });
    // Some tests run `cargo tree`, which would not find a wrapper such as sccache.
    runner.extend(["env", &path, "RUSTC_WRAPPER="]);
    let (packages, next) = (packages()?, AtomicUsize::new(0));
    println!("Testing {} packages. The first ones take some minutes: {}", packages.len(), SLOWEST.join(", "));
    let work = || {
        let own = std::iter::from_fn(|| packages.get(next.fetch_add(1, Relaxed)));
        own.map(|package| (package, test_package(package, command(package, &runner).envs(effort)))).collect::<Vec<_>>()
    };
    let outcomes: Vec<_> = thread::scope(|scope| {
        let workers = [(); PACKAGES_AT_ONCE].map(|()| scope.spawn(work));
        workers.into_iter().flat_map(|worker| worker.join().expect("a worker does not panic")).collect()
    });
    let failed: Vec<_> =
        outcomes.iter().filter(|(_, passed)| passed.is_none()).map(|(name, _)| name.as_str()).collect();
    ensure!(failed.is_empty(), "tests have failed in {}", failed.join(", "));
    println!("{} tests have passed", outcomes.iter().filter_map(|(_, passed)| *passed).sum::<usize>());
    Ok(())
}

/// The command that ends a hanging test program. It is empty on a machine without GNU's `timeout`.
fn time_limit(duration: &str) -> Vec<&str> {
    // Without `--foreground`, Ctrl-C would not reach the tests.
    let words = vec!["timeout", "--foreground", "--verbose", duration];
    let works = system::lines(Command::new(words[0]).args(&words[1..]).arg("env")).is_ok();
    if works { words } else { Vec::new() }
}

/// The packages that have tests in this stage.
fn packages() -> Result<Vec<String>> {
    let mut names: Vec<_> = members::tree(&["--depth=0"])?.into_iter().map(|package| package.name).collect();
    names.retain(|name| !UNTESTED.contains(&&**name) && suites::of(name).is_none_or(|suite| suite.tests.is_some()));
    names.sort_by_key(|name| !SLOWEST.contains(&&**name));
    Ok(names)
}

fn command(package: &str, runner: &[&str]) -> Command {
    let mut command = cargo(&["test", "--quiet", "--tests", "--no-fail-fast", "--package", package]);
    command.arg(format!("--config=target.'cfg(unix)'.runner={runner:?}"));
    // Ignored tests run too, so that none can be switched off.
    command.args(["--", "--include-ignored"]).args(suites::of(package).into_iter().flat_map(Suite::skip_arguments));
    command
}

/// Returns the number of tests if all pass, and otherwise prints their output.
fn test_package(package: &str, command: &mut Command) -> Option<usize> {
    let start = Instant::now();
    let output = command.output().inspect_err(|error| println!("FAILED  {package}: {error}")).ok()?;
    let (text, errors) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    if !output.status.success() {
        println!("FAILED  {package}\n{text}{errors}");
        return None;
    }
    let count = |line: &str| line.strip_prefix("test result: ok. ")?.split(' ').next()?.parse::<usize>().ok();
    let passed = text.lines().filter_map(count).sum();
    if passed > 0 {
        println!("ok      {package:<24} {passed:>4} tests {:>5} s", start.elapsed().as_secs());
    }
    Some(passed)
}

/// Returns a folder with links to [`PROGRAMS`].
fn bare_path(root: &Path) -> Result<PathBuf> {
    let folder = target(root).join("first-stage-path");
    let link_all = || {
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        fs::create_dir_all(&folder)?;
        PROGRAMS.iter().try_for_each(|name| system::find(name).map_or(Ok(()), |file| symlink(file, folder.join(name))))
    };
    link_all().with_context(|| folder.display().to_string())?;
    Ok(folder)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_exit_status_decides_whatever_was_printed() {
        for (status, expect) in [(0, Some(5)), (101, None)] {
            let script = format!("echo test result: ok. 2 passed; echo test result: ok. 3 passed; exit {status}");
            assert_eq!(test_package("p", Command::new("sh").args(["-c", &script])), expect);
        }
        assert_eq!(test_package("p", &mut Command::new("no-such-program")), None);
    }

    #[test]
    fn nothing_needs_librdkafka() {
        let selection = packages().unwrap().into_iter().map(|package| format!("--package={package}"));
        let tree = system::lines(cargo(&["tree", "--prefix=none"]).args(selection)).unwrap();
        let has = |name: &str| tree.iter().any(|line| line.starts_with(name));
        assert!(has("zstd-sys ") && !has("rdkafka-sys ") && !has("openssl-sys "));
    }
}
