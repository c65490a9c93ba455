//! Emulators of Azure's and Google's object stores, for the tests of both: Azurite from npm, `gcp-storage-emulator`
//! from PyPI, both below the target folder.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result};

use crate::{
    system::ensure_program,
    tools::{is_current, pip, succeed, target, virtual_environment},
};

/// The last release that runs on the Node of Debian 12 and 13.
const AZURITE: &str = "azurite@3.35.0";

/// What that needs is taken as it was on this day, so that every machine gets the same.
const NPM_DAY: &str = "2026-12-01";

/// The packages of the other one, with their versions.
const PYTHON_PACKAGES: &str = "tests/testkit/emulators.txt";

/// Installs both unless they are there; their folder.
pub(crate) fn ensure(root: &Path) -> Result<PathBuf> {
    let folder = target(root).join("emulators");
    azurite(&folder.join("azurite"))?;
    google(root, &folder.join("google"))?;
    Ok(folder)
}

fn azurite(folder: &Path) -> Result<()> {
    let stamp = folder.join("installed");
    if is_current(&stamp, AZURITE, "azurite") {
        return Ok(());
    }
    ensure_program("node", "nodejs")?;
    ensure_program("npm", "npm")?;
    fs::create_dir_all(folder).with_context(|| folder.display().to_string())?;
    let mut command = Command::new("npm");
    command.args(["install", "--no-audit", "--no-fund", "--ignore-scripts", "--omit=dev", "--loglevel=error"]);
    command.args(["--before", NPM_DAY, "--prefix"]).arg(folder).arg(AZURITE);
    succeed(command).context("npm could not install it; is its registry reachable?")?;
    fs::write(&stamp, AZURITE).with_context(|| stamp.display().to_string())
}

fn google(root: &Path, folder: &Path) -> Result<()> {
    let packages = root.join(PYTHON_PACKAGES);
    let wanted = fs::read_to_string(&packages).with_context(|| packages.display().to_string())?;
    let stamp = folder.join("installed");
    if is_current(&stamp, &wanted, "gcp-storage-emulator") {
        return Ok(());
    }
    virtual_environment(folder)?;
    pip(root, folder, &["--no-deps", "-r", PYTHON_PACKAGES])?;
    fs::write(&stamp, wanted).with_context(|| stamp.display().to_string())
}
