//! Installs the tools for the search page tests. Chromium and its driver come from the distribution. A type checker and
//! a linter come from npm and go below the target directory.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result};

use crate::system::{ensure_program, succeed};

/// Files that pin the tools by version and hash.
const PACKAGES: [&str; 2] = ["tests/page/package.json", "tests/page/package-lock.json"];

/// Installs the tools if they are missing or outdated, and returns their directory.
pub(crate) fn ensure(root: &Path) -> Result<PathBuf> {
    // The driver's package depends on the browser.
    ensure_program("chromedriver", "chromium-driver")?;
    ensure_program("npm", "npm")?;
    let target = env::var_os("CARGO_TARGET_DIR").map_or_else(|| root.join("target"), PathBuf::from);
    let folder = target.join("page-tools");
    let programs = folder.join("node_modules/.bin");
    let required = PACKAGES.map(|path| fs::read_to_string(root.join(path)).with_context(|| path.to_owned()));
    let [manifest, lock] = required;
    let (manifest, lock) = (manifest?, lock?);
    let stamp = folder.join("installed");
    if fs::read_to_string(&stamp).is_ok_and(|installed| installed == lock) {
        println!("tsc, biome: found");
        return Ok(programs);
    }
    println!("tsc, biome: installing them below {}", folder.display());
    fs::create_dir_all(&folder).with_context(|| folder.display().to_string())?;
    fs::write(folder.join("package.json"), manifest).context("package.json")?;
    fs::write(folder.join("package-lock.json"), &lock).context("package-lock.json")?;
    let mut npm = Command::new("npm");
    // None of the packages needs a script to be installed.
    npm.args(["ci", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"]).current_dir(&folder);
    succeed(npm).context("npm could not install them; is its registry reachable?")?;
    fs::write(&stamp, lock).with_context(|| stamp.display().to_string())?;
    Ok(programs)
}
