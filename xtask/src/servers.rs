//! `cargo xtask test-servers`: installs the servers that are too large for every run, and runs `tests/servers`.

use std::{fs, path::Path, process::Command};

use anyhow::{Context, Result};

use crate::{
    cargo::{BINARIES, TESTED, binaries, cargo},
    conda,
    system::{self, ensure_program, succeed},
    test,
    tools::{is_current, target},
};

/// Pins the jars of Kafka.
const POM: &str = "tests/servers/pom.xml";

const COPY_JARS: &str = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies";

/// The programs of `helm.sh`, by folder.
pub(crate) const KUBERNETES: [(&str, &str); 3] = [
    ("apiserver", "kubernetes-server=1.34.3"),
    ("kubectl", "kubernetes-client=1.34.3"),
    ("helm", "kubernetes-helm=4.2.0"),
];

/// Installs what is missing, and fails unless all tests pass.
pub(crate) fn run(root: &Path) -> Result<()> {
    let folder = target(root).join("test-servers");
    system::install(&system::missing_for_tests())?;
    install_kafka(root, &folder.join("kafka"))?;
    conda::ensure_all(root, &KUBERNETES, &folder)?;
    test::build_programs()?;
    let mut kafka = cargo(&["test", "--test=kafka"]);
    succeed(kafka.args(TESTED).args(["--", "--test-threads=2"]).env(BINARIES, binaries("debug")?))?;
    succeed(Command::new(root.join("tests/servers/helm.sh")).arg(folder).current_dir(root))
}

fn install_kafka(root: &Path, folder: &Path) -> Result<()> {
    let required = fs::read_to_string(root.join(POM)).context(POM)?;
    let stamp = folder.join("installed");
    if is_current(&stamp, &required, "kafka") {
        return Ok(());
    }
    // The package also brings Java.
    ensure_program("mvn", "maven")?;
    if folder.exists() {
        fs::remove_dir_all(folder).with_context(|| folder.display().to_string())?;
    }
    let mut maven = Command::new("mvn");
    maven.args(["--quiet", "--batch-mode", "--file", POM, COPY_JARS]).current_dir(root);
    succeed(maven.arg(format!("-DoutputDirectory={}", folder.display())))?;
    fs::write(&stamp, required).with_context(|| stamp.display().to_string())
}
