//! Finds the test executables of a build, and their suites, in cargo's JSON messages.
//!
//! Cargo unifies features for each selection of packages, so testing several selections recompiles dependencies.
//! Building the whole workspace once and running the test executables directly avoids that.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use serde_json::Value;

/// The suite of a test executable, determined by its package's directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Suite {
    /// Tests of one crate: unit, property, golden files.
    Unit,
    /// One contract, all its implementations.
    Conformance,
    /// Many processes in one, with simulated disk and network.
    Simulation,
    /// Real processes.
    Cluster,
    /// Chart, images, documents, and the search page in a browser.
    Deploy,
}

impl Suite {
    fn of(package: &Path) -> Self {
        match package.to_str() {
            Some("tests/conformance") => Self::Conformance,
            Some("tests/sim") => Self::Simulation,
            Some("tests/cluster") => Self::Cluster,
            Some("tests/deploy" | "tests/page") => Self::Deploy,
            _ => Self::Unit,
        }
    }
}

/// A test executable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TestProgram {
    /// The package's path in the workspace and the target, such as `crates/core/model lib skald_model`.
    pub(crate) name: String,
    /// The package's directory, in which the executable runs.
    pub(crate) package: PathBuf,
    /// Path of the executable.
    pub(crate) executable: PathBuf,
    /// The suite that it belongs to.
    pub(crate) suite: Suite,
}

/// The outputs of a build that a test run needs.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Artifacts {
    /// Test executables, sorted by name.
    pub(crate) tests: Vec<TestProgram>,
    /// Directory of the product's binaries.
    pub(crate) binaries: Option<PathBuf>,
}

impl Artifacts {
    /// Parses the output of `cargo build --message-format=json…`, one message per line. Skips lines that are not JSON,
    /// which come from build scripts or wrappers.
    pub(crate) fn parse(messages: &str, workspace: &Path) -> Result<Self> {
        let mut out = Self::default();
        for line in messages.lines().filter(|line| line.starts_with('{')) {
            let message: Value = serde_json::from_str(line).context("a message of cargo")?;
            if message["reason"] == "compiler-artifact" {
                out.add(&message, workspace)?;
            }
        }
        out.tests.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(out)
    }

    fn add(&mut self, message: &Value, workspace: &Path) -> Result<()> {
        let Some(executable) = message["executable"].as_str().map(PathBuf::from) else { return Ok(()) };
        let target = &message["target"];
        let kind = target["kind"][0].as_str().unwrap_or_default();
        let name = target["name"].as_str().context("a target without a name")?;
        if message["profile"]["test"] != true {
            if kind == "bin" && name == "skald" {
                self.binaries = executable.parent().map(Path::to_owned);
            }
            return Ok(());
        }
        // Benchmarks and examples are compiled to keep them building, but are not run.
        if !matches!(kind, "lib" | "bin" | "test") {
            return Ok(());
        }
        let manifest = message["manifest_path"].as_str().map(Path::new).context("an artifact without a manifest")?;
        let package = manifest.parent().context("a manifest lies in a folder")?.to_owned();
        let folder = package.strip_prefix(workspace).unwrap_or(&package);
        let (name, suite) = (format!("{} {kind} {name}", folder.display()), Suite::of(folder));
        self.tests.push(TestProgram { name, package, executable, suite });
        Ok(())
    }

    /// The programs of `suite`.
    pub(crate) fn of(&self, suite: Suite) -> impl Iterator<Item = &TestProgram> {
        self.tests.iter().filter(move |test| test.suite == suite)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn artifact(folder: &str, kind: &str, name: &str, test: bool, executable: Option<&str>) -> String {
        let executable = executable.map_or("null".to_owned(), |e| format!("\"{e}\""));
        format!(
            r#"{{"reason":"compiler-artifact","manifest_path":"/w/{folder}/Cargo.toml","target":{{"kind":["{kind}"],"name":"{name}"}},"profile":{{"test":{test}}},"executable":{executable}}}"#
        )
    }

    #[test]
    fn tests_are_found_and_everything_else_is_not() {
        let messages = [
            "   printed by a wrapper".to_owned(),
            r#"{"reason":"build-script-executed","package_id":"x"}"#.to_owned(),
            artifact("crates/core/model", "lib", "skald_model", false, None),
            artifact("crates/core/model", "lib", "skald_model", true, Some("/t/deps/model-1")),
            artifact("crates/core/segment", "bench", "segment", true, Some("/t/deps/bench-1")),
            artifact("crates/core/segment", "example", "show", true, Some("/t/deps/show-1")),
            artifact("crates/core/segment", "custom-build", "build-script", false, Some("/t/build/x")),
            artifact("tests/cluster", "test", "cluster", true, Some("/t/deps/cluster-1")),
            artifact("tests/sim", "lib", "skald_sim", true, Some("/t/deps/sim-1")),
            artifact("tests/deploy", "test", "deploy", true, Some("/t/deps/deploy-1")),
            artifact("tests/conformance", "test", "blob", true, Some("/t/deps/blob-1")),
            artifact("crates/bin/skald", "bin", "skald", false, Some("/t/debug/skald")),
            artifact("crates/bin/skald", "bin", "skald", true, Some("/t/deps/skald-1")),
            r#"{"reason":"build-finished","success":true}"#.to_owned(),
        ];
        let found = Artifacts::parse(&messages.join("\n"), Path::new("/w")).expect("cargo's messages");
        let names: Vec<_> = found.tests.iter().map(|t| (t.name.as_str(), t.suite)).collect();
        assert_eq!(
            names,
            [
                ("crates/bin/skald bin skald", Suite::Unit),
                ("crates/core/model lib skald_model", Suite::Unit),
                ("tests/cluster test cluster", Suite::Cluster),
                ("tests/conformance test blob", Suite::Conformance),
                ("tests/deploy test deploy", Suite::Deploy),
                ("tests/sim lib skald_sim", Suite::Simulation),
            ]
        );
        assert_eq!(found.tests[1].package, Path::new("/w/crates/core/model"));
        assert_eq!(found.tests[1].executable, Path::new("/t/deps/model-1"));
        assert_eq!(found.binaries.as_deref(), Some(Path::new("/t/debug")));
    }

    #[test]
    fn a_broken_message_is_an_error() {
        assert!(Artifacts::parse("{\"reason\":", Path::new("/w")).is_err());
    }
}
