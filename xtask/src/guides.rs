//! `cargo xtask test-guides`: installs Docker and Kubernetes, and runs `tests/servers/guides`.

use std::{
    path::{self, Path, PathBuf},
    process::Command,
};

use anyhow::Result;

use crate::{
    cargo::{binaries, cargo},
    conda,
    servers::KUBERNETES,
    system::{self, CONTAINER_PROGRAMS, succeed},
    tools::target,
};

/// The programs from conda-forge besides Kubernetes, by folder.
const PACKAGES: [(&str, &str); 6] = [
    ("compose", "docker-compose=2.40.1"),
    ("coredns", "coredns=1.8.4"),
    // The versions of `deploy/minikube/minio/Dockerfile`.
    ("minio", "minio-server=2025.01.20.14.49.07"),
    ("mc", "minio-client=2025.08.13.08.35.41"),
    // Debian's is too old for the gateway of the Compose file.
    ("nginx", "nginx=1.29.7"),
    ("seaweedfs", "seaweedfs=4.18"),
];

#[derive(clap::Args)]
pub(crate) struct Options {
    /// A folder with `skald` and `skaldctl`, to use instead of a release build.
    #[arg(long)]
    programs: Option<PathBuf>,
    /// A folder with the programs to upgrade from. By default, the same programs in another image.
    #[arg(long)]
    previous: Option<PathBuf>,
    /// A folder with the program `fluent-bit` and the charts `fluent-bit-collector` and `grafana`. Without it, the
    /// scenario `stack` does not install them.
    #[arg(long)]
    third_party: Option<PathBuf>,
    /// The scenarios to run, such as `compose` or `chart`. By default, all.
    scenarios: Vec<String>,
}

/// Installs what is missing, and fails unless all scenarios pass.
pub(crate) fn run(root: &Path, options: &Options) -> Result<()> {
    let tools = target(root).join("test-guides");
    system::install(&[system::missing_for_tests(), system::missing(&CONTAINER_PROGRAMS)].concat())?;
    conda::ensure_all(root, &KUBERNETES, &tools)?;
    conda::ensure_all(root, &PACKAGES, &tools)?;
    let programs = match &options.programs {
        Some(folder) => path::absolute(folder)?,
        None => build()?,
    };
    let previous = path::absolute(options.previous.as_ref().unwrap_or(&programs))?;
    let mut script = Command::new(root.join("tests/servers/guides/run.sh"));
    if let Some(folder) = &options.third_party {
        script.env("THIRD_PARTY", path::absolute(folder)?);
    }
    succeed(script.args([tools, programs, previous]).args(&options.scenarios).current_dir(root))
}

/// Builds the programs, and returns their folder.
fn build() -> Result<PathBuf> {
    succeed(&mut cargo(&["build", "--release"]))?;
    binaries("release")
}
