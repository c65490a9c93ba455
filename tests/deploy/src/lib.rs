//! What the tests of `deploy/` and `docs/` stand on.
//!
//! - [`tools`]: helm and the validator of Kubernetes objects, which `cargo xtask` installs.
//! - [`chart`]: renders the chart with a case of values into objects.
//! - [`promql`]: the metrics that an expression names.
//! - [`pages`]: commands in pages, and which of them are run.
//! - [`settings`], [`http_api`] and [`loki_keys`]: the references in `docs/`, written from the code.

pub mod chart;
pub mod http_api;
pub mod loki_keys;
pub mod pages;
pub mod promql;
pub mod settings;
pub mod tools;

use std::path::PathBuf;

/// The top of the workspace.
pub fn root() -> PathBuf {
    std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// A file of the repository.
///
/// # Errors
/// When it cannot be read; the error names it.
pub fn read(path: &str) -> anyhow::Result<String> {
    use anyhow::Context;
    std::fs::read_to_string(root().join(path)).with_context(|| path.to_owned())
}

/// The pages that are written from the code, as they must be.
///
/// # Errors
/// When the code does not say what a page needs.
pub fn references() -> anyhow::Result<[(&'static str, String); 3]> {
    Ok([(settings::PAGE, settings::page()?), (http_api::PAGE, http_api::page()?), (loki_keys::PAGE, loki_keys::page())])
}
