//! Installs the tests' object stores below the target directory: MinIO from conda-forge, Azurite from npm and
//! `gcp-storage-emulator` from PyPI.

use std::{fs, path::Path};

use anyhow::{Context, Result};

use crate::{
    conda, system,
    tools::{ensure_python_packages, is_current, npm, target},
};

const MINIO: &str = "minio-server=2025.01.20.14.49.07";

const AZURITE: &str = "azurite@3.38.0";

/// Azurite's dependencies are resolved as of this date, so that every machine gets the same versions.
const NPM_DAY: &str = "2027-01-08";

/// Pinned packages of the Google emulator.
const PYTHON_PACKAGES: &str = "tests/testkit/emulators.txt";

/// Installs all three if needed.
pub(crate) fn ensure(root: &Path) -> Result<()> {
    let folder = target(root).join("emulators");
    minio(root, &folder.join("minio"))?;
    azurite(&folder.join("azurite"))?;
    ensure_python_packages(root, PYTHON_PACKAGES, &folder.join("google"), "gcp-storage-emulator")
}

fn minio(root: &Path, folder: &Path) -> Result<()> {
    let stamp = folder.join("installed");
    if system::is_found("minio") || is_current(&stamp, MINIO, "minio") {
        return Ok(());
    }
    conda::install(root, MINIO, folder).context("the tests also accept a `minio` on the PATH")?;
    fs::write(&stamp, MINIO).with_context(|| stamp.display().to_string())
}

fn azurite(folder: &Path) -> Result<()> {
    let stamp = folder.join("installed");
    if is_current(&stamp, AZURITE, "azurite") {
        return Ok(());
    }
    fs::create_dir_all(folder).with_context(|| folder.display().to_string())?;
    npm(&["install", "--omit=dev", "--before", NPM_DAY, "--prefix=.", AZURITE], folder)?;
    fs::write(&stamp, AZURITE).with_context(|| stamp.display().to_string())
}
