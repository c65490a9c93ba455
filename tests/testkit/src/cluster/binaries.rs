//! Locates the binaries and the installed tools, and builds the binaries.

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
    sync::OnceLock,
};

use anyhow::{Context, Result, ensure};

use super::Service;

/// A folder with the built programs.
#[derive(Clone, Debug)]
pub struct Binaries {
    folder: PathBuf,
    /// If set, every service runs as this program with `-target=…` instead of its own.
    single_program: Option<PathBuf>,
}

/// The workspace root.
pub fn workspace_root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

impl Binaries {
    /// Uses the binaries in `SKALD_BIN_DIR` if it is set. Otherwise builds the workspace's binaries once per process,
    /// so that a test never runs a stale one. The build does nothing if they are up to date.
    pub fn locate() -> Result<Self> {
        if let Some(folder) = env::var_os("SKALD_BIN_DIR") {
            return Ok(Self { folder: folder.into(), single_program: None });
        }
        static BUILT: OnceLock<std::result::Result<PathBuf, String>> = OnceLock::new();
        let folder = BUILT.get_or_init(|| build().map_err(|e| format!("{e:#}")));
        let folder = folder.clone().map_err(anyhow::Error::msg)?;
        Ok(Self { folder, single_program: None })
    }

    /// Runs every service with the program `skald`, so that the programs of single roles need not be built.
    #[must_use]
    pub fn single_program(self) -> Self {
        Self::of_program(self.all_in_one())
    }

    /// Runs every service with `program`, the absolute path of any build of `skald`.
    pub fn of_program(program: PathBuf) -> Self {
        Self { folder: program.with_file_name(""), single_program: Some(program) }
    }

    /// The program of `service`.
    pub fn path(&self, service: Service) -> PathBuf {
        if service == Service::AllInOne || self.single_program.is_some() {
            return self.all_in_one();
        }
        self.folder.join(service.program())
    }

    /// Path of the all-in-one binary.
    pub fn all_in_one(&self) -> PathBuf {
        self.single_program.clone().unwrap_or_else(|| self.folder.join("skald"))
    }
}

/// Builds the binaries from the same selection as `cargo xtask test`, so that nothing is compiled twice.
fn build() -> Result<PathBuf> {
    let mut command = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args(["build", "--quiet", "--workspace", "--exclude=skald-fuzz", "--bins", "--features=skald/kafka"]);
    command.current_dir(workspace_root());
    // `cargo test` sets these. Build scripts watch them, so passing them on would compile their crates again.
    for (name, _) in env::vars_os() {
        if name.to_str().is_some_and(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")) {
            command.env_remove(name);
        }
    }
    let status = command.status().context("cargo cannot be started")?;
    ensure!(status.success(), "the programs cannot be built");
    Ok(target_folder().join("debug"))
}

/// Returns `path` within the tools that `cargo xtask <command>` installs.
///
/// # Errors
/// If it is not there. The error names the command.
pub fn installed(command: &str, path: &str) -> Result<PathBuf> {
    let path = target_folder().join(command).join(path);
    ensure!(path.exists(), "{} is not there; `cargo xtask {command}` installs it", path.display());
    Ok(path)
}

fn target_folder() -> PathBuf {
    workspace_root().join(env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into()))
}
