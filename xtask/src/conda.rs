//! Installs prebuilt programs from conda-forge.

use std::{fs, path::Path, process::Command};

use anyhow::{Context, Result};

use crate::{
    system::{self, succeed},
    tools::{ensure_python_packages, is_current, target},
};

/// Clients that are used if the machine has one, since they know its mirrors and proxies.
const CLIENTS: [&str; 3] = ["micromamba", "mamba", "conda"];

/// Pins the conda project's own library, for machines without a client.
const LIBRARY: &str = "xtask/conda.txt";

/// Installs the package named by the first argument into the folder named by the second.
const INSTALL_WITH_LIBRARY: &str = "
import asyncio, rattler, sys
system = rattler.VirtualPackage.detect()
packages = asyncio.run(rattler.solve(['conda-forge'], [sys.argv[1]], virtual_packages=system))
asyncio.run(rattler.install(packages, sys.argv[2], show_progress=False))
";

/// Installs those `packages` that are missing, each into the subfolder of `folder` that it is paired with.
pub(crate) fn ensure_all(root: &Path, packages: &[(&str, &str)], folder: &Path) -> Result<()> {
    for (name, package) in packages {
        let stamp = folder.join(name).join("installed");
        if !is_current(&stamp, package, name) {
            install(root, package, &folder.join(name))?;
            fs::write(&stamp, package).with_context(|| stamp.display().to_string())?;
        }
    }
    Ok(())
}

/// Replaces `folder` with an installation of `package`, given as `name=version`. Its programs are in `bin`.
pub(crate) fn install(root: &Path, package: &str, folder: &Path) -> Result<()> {
    if folder.exists() {
        fs::remove_dir_all(folder).with_context(|| folder.display().to_string())?;
    }
    let installed = match CLIENTS.into_iter().find(|client| system::is_found(client)) {
        Some(client) => install_with_client(client, package, folder),
        None => install_with_library(root, package, folder),
    };
    installed.with_context(|| format!("{package} could not be installed from conda-forge"))
}

fn install_with_client(client: &str, package: &str, folder: &Path) -> Result<()> {
    let mut command = Command::new(client);
    command.args(["create", "--quiet", "--yes", "--override-channels", "--channel=conda-forge"]);
    succeed(command.arg("--prefix").arg(folder).arg(package))
}

fn install_with_library(root: &Path, package: &str, folder: &Path) -> Result<()> {
    let environment = target(root).join("conda");
    ensure_python_packages(root, LIBRARY, &environment, "py-rattler")?;
    let mut command = Command::new(environment.join("bin/python"));
    succeed(command.args(["-c", INSTALL_WITH_LIBRARY, package]).arg(folder))
}
