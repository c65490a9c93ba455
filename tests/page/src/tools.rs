//! Runs the type checker and the linter for the page's files, and Grafana's grammar. `cargo xtask test` and
//! `cargo xtask page-tools` install them from npm below the target directory.

use std::{path::PathBuf, process::Command};

use anyhow::{Context, Result, ensure};
use skald_testkit::cluster::{installed, workspace_root};

/// Returns the source of the accessibility checker (axe-core), which runs in the page.
///
/// # Errors
/// If it is not installed.
pub fn accessibility_checker() -> Result<String> {
    let path = installed("page-tools", "node_modules/axe-core/axe.min.js")?;
    std::fs::read_to_string(&path).with_context(|| path.display().to_string())
}

/// The folder of the page's crate.
pub fn page() -> PathBuf {
    workspace_root().join("crates/net/page")
}

/// Runs one of the tools in the page's directory.
///
/// # Errors
/// If the tool is not installed or reports problems.
pub fn run(program: &str, arguments: &[&str]) -> Result<()> {
    let program = installed("page-tools", &format!("node_modules/.bin/{program}"))?;
    let output = Command::new(&program).args(arguments).current_dir(page()).output();
    let output = output.with_context(|| program.display().to_string())?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    ensure!(output.status.success(), "{}{}", text(&output.stdout), text(&output.stderr));
    Ok(())
}

/// Returns those of `queries` in which Grafana's grammar finds an error.
///
/// # Errors
/// If the grammar or Node is not installed.
pub fn refused_by_grafana(queries: &[String]) -> Result<Vec<String>> {
    const PRINT_TREES: &str = "process.argv.slice(2).map(q => require(process.argv[1]).parser.parse(q)).join('\\n')";
    const ERROR_NODE: char = '⚠';
    let grammar = installed("page-tools", "node_modules/@grafana/lezer-logql/index.cjs")?;
    let output =
        Command::new("node").args(["--print", PRINT_TREES]).arg(grammar).args(queries).output().context("node")?;
    let trees = String::from_utf8(output.stdout)?;
    ensure!(trees.lines().count() == queries.len(), "{trees}{}", String::from_utf8_lossy(&output.stderr));
    let refused = queries.iter().zip(trees.lines()).filter(|(_, tree)| tree.contains(ERROR_NODE));
    Ok(refused.map(|(query, _)| query.clone()).collect())
}
