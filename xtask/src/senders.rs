//! Installs the libraries and linters of the programs in `tests/cluster/senders` below the target directory: the
//! OpenTelemetry SDKs and the Elasticsearch clients of Python and Node.

use std::path::{Path, PathBuf};

use anyhow::Result;

use crate::tools::{ensure_npm_packages, ensure_python_packages, target};

/// The programs' directory, with the files that pin their packages.
const SOURCE: &str = "tests/cluster/senders";

/// Installs the packages if they are missing or outdated.
pub(crate) fn ensure(root: &Path) -> Result<()> {
    ensure_python(root)?;
    ensure_npm_packages(&root.join(SOURCE), &target(root).join("senders/node"), "senders for Node")
}

/// Installs only the Python libraries and linters, and returns their virtual environment.
pub(crate) fn ensure_python(root: &Path) -> Result<PathBuf> {
    let folder = target(root).join("senders/python");
    ensure_python_packages(root, &format!("{SOURCE}/requirements.txt"), &folder, "senders for Python")?;
    Ok(folder)
}
