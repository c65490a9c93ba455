//! Installs the tools for the web UI tests. Chromium and its driver come from the distribution. A type checker,
//! a linter and Grafana's grammar of LogQL come from npm and go below the target directory.

use std::path::Path;

use anyhow::Result;

use crate::{
    system::ensure_program,
    tools::{ensure_npm_packages, target},
};

/// Installs the tools if they are missing or outdated.
pub(crate) fn ensure(root: &Path) -> Result<()> {
    // The driver's package depends on the browser.
    ensure_program("chromedriver", "chromium-driver")?;
    let folder = target(root).join("page-tools");
    ensure_npm_packages(&root.join("tests/page"), &folder, "tsc, biome, lezer-logql")
}
