//! Runs the type checker and the linter for the page's files. `cargo xtask test` and `cargo xtask page-tools` install
//! them from npm below the target directory.

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};

/// Environment variable with the tools' directory, set by `cargo xtask test`.
const FOLDER: &str = "SKALD_PAGE_TOOLS";

/// Returns the source of the accessibility checker (axe-core), which runs in the page.
///
/// # Errors
/// If it is not installed.
pub fn accessibility_checker() -> Result<String> {
    let path = folder().join("../axe-core/axe.min.js");
    std::fs::read_to_string(&path)
        .with_context(|| format!("{} is not there; `cargo xtask page-tools` installs it", path.display()))
}

/// The folder of the page's crate.
pub fn page() -> PathBuf {
    root().join("crates/net/page")
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

fn folder() -> PathBuf {
    let target = || env::var_os("CARGO_TARGET_DIR").map_or_else(|| root().join("target"), PathBuf::from);
    env::var_os(FOLDER).map_or_else(|| target().join("page-tools/node_modules/.bin"), PathBuf::from)
}

/// Runs one of the tools in the page's directory.
///
/// # Errors
/// If the tool is not installed or reports problems.
pub fn run(program: &str, arguments: &[&str]) -> Result<()> {
    let program = folder().join(program);
    ensure!(program.exists(), "{} is not there; `cargo xtask page-tools` installs it", program.display());
    let output = Command::new(&program).args(arguments).current_dir(page()).output();
    let output = output.with_context(|| program.display().to_string())?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    ensure!(output.status.success(), "{}{}", text(&output.stdout), text(&output.stderr));
    Ok(())
}
