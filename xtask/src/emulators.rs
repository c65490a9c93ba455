//! Installs the Azure and Google object store emulators below the target directory: Azurite from npm and
//! `gcp-storage-emulator` from PyPI.

use std::{fs, path::Path, process::Command};

use anyhow::{Context, Result};

use crate::{
    system::{ensure_program, succeed},
    tools::{ensure_python_packages, is_current, target},
};

/// The last release that runs on the Node of Debian 12 and 13.
const AZURITE: &str = "azurite@3.35.0";

/// Azurite's dependencies are resolved as of this date, so that every machine gets the same versions.
const NPM_DAY: &str = "2026-12-01";

/// Pinned packages of the Google emulator.
const PYTHON_PACKAGES: &str = "tests/testkit/emulators.txt";

/// Installs both emulators if needed.
pub(crate) fn ensure(root: &Path) -> Result<()> {
    let folder = target(root).join("emulators");
    azurite(&folder.join("azurite"))?;
    ensure_python_packages(root, PYTHON_PACKAGES, &folder.join("google"), "gcp-storage-emulator")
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
    succeed(&mut command).context("npm could not install it; is its registry reachable?")?;
    fs::write(&stamp, AZURITE).with_context(|| stamp.display().to_string())
}
