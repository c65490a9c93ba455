//! Runs cargo from within `cargo xtask`, and finds its directories.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

/// The packages and features that the tests are built from. The fuzz targets are left out, because each would link a
/// program that no test runs.
pub(crate) const TESTED: [&str; 3] = ["--workspace", "--exclude=skald-fuzz", "--features=skald/kafka"];

/// The packages of the quick build. `skald-features` is not compiled: it only gives the dependencies the features that they
/// have in tests, so that the tests reuse this build. One of them is `tokio/test-util`, which no release may have.
pub(crate) const QUICK: [&str; 3] = ["--package=skald", "--package=skaldctl", "--package=skald-features"];

/// Variable with the binaries' directory, so that the test kit need not run cargo.
pub(crate) const BINARIES: &str = "SKALD_BIN_DIR";

/// Variable with the options of jemalloc, the allocator of rustc, clippy and rustdoc. Tests inherit it: Skald
/// ignores it, and Redis takes a few more megabytes.
const JEMALLOC_OPTIONS: &str = "MALLOC_CONF";

/// Lists Linux's modes of transparent huge pages, with the active one in brackets.
const HUGE_PAGE_MODES: &str = "/sys/kernel/mm/transparent_hugepage/enabled";

/// Returns a cargo command that runs in the workspace root.
pub(crate) fn cargo(arguments: &[&str]) -> Command {
    let mut command = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args(arguments).current_dir(workspace());
    // `cargo run` sets these for xtask. Build scripts watch them, so passing them on would compile their crates
    // and everything above those again after a build from a shell.
    for (name, _) in env::vars_os() {
        if name.to_str().is_some_and(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")) {
            command.env_remove(name);
        }
    }
    if env::var_os(JEMALLOC_OPTIONS).is_none() {
        let modes = fs::read_to_string(HUGE_PAGE_MODES).unwrap_or_default();
        command.envs(huge_page_options(&modes).map(|options| (JEMALLOC_OPTIONS, options)));
    }
    command
}

/// Returns the options that make jemalloc ask for huge pages, if the kernel gives them only on request. They spare the
/// compiler page faults, and cost some memory. The kernel clears a whole huge page at each fault, so freed pages are kept.
fn huge_page_options(modes: &str) -> Option<&'static str> {
    modes.contains("[madvise]").then_some("thp:always,dirty_decay_ms:-1")
}

/// The workspace root.
pub(crate) fn workspace() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("xtask lies in the workspace")
}

/// The directory of the programs that are built with `profile`, which is `debug` or `release`.
pub(crate) fn binaries(profile: &str) -> anyhow::Result<PathBuf> {
    // This program lies in `debug`, wherever cargo's configuration has put that.
    let mut folder = env::current_exe()?;
    folder.pop();
    Ok(folder.with_file_name(profile))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nested_cargo_does_not_inherit_the_package_variables() {
        // Both cargo and nextest set this variable for test programs.
        let command = cargo(&["build"]);
        assert!(command.get_envs().any(|(name, value)| name == "CARGO_MANIFEST_DIR" && value.is_none()));
    }

    #[test]
    fn huge_pages_are_requested_only_where_the_kernel_waits_for_a_request() {
        assert!(huge_page_options("always [madvise] never\n").is_some());
        for modes in ["[always] madvise never\n", "always madvise [never]\n", ""] {
            assert_eq!(huge_page_options(modes), None, "{modes:?}");
        }
    }
}
