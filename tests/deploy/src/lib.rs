//! Support code for the tests of `deploy/` and `docs/`.
//!
//! - [`tools`]: helm and the validator of Kubernetes objects, which `cargo xtask` installs.
//! - [`chart`]: renders the chart with a case of values into objects.
//! - [`promql`]: extracts the metrics from an expression.
//! - [`names`]: lists the routes, settings, metrics and commands, which later releases must keep.
//! - [`pages`]: extracts and runs the commands in documentation pages.
//! - [`settings`], [`http_api`], [`loki_keys`] and [`monitoring`]: generate the reference pages in `docs/` from the code.

pub mod chart;
pub mod http_api;
pub mod loki_keys;
pub mod monitoring;
pub mod names;
pub mod pages;
pub mod promql;
pub mod settings;
pub mod tools;

use std::path::PathBuf;

/// The workspace root.
pub fn root() -> PathBuf {
    std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Reads a file of the repository.
///
/// # Errors
/// If the file cannot be read. The error names it.
pub fn read(path: &str) -> anyhow::Result<String> {
    use anyhow::Context;
    std::fs::read_to_string(root().join(path)).with_context(|| path.to_owned())
}

/// Generates the reference pages, as pairs of path and content.
///
/// # Errors
/// If the code lacks information that a page needs.
pub fn references() -> anyhow::Result<[(&'static str, String); 4]> {
    Ok([
        (settings::PAGE, settings::page()?),
        (http_api::PAGE, http_api::page()?),
        (loki_keys::PAGE, loki_keys::page()),
        (monitoring::PAGE, monitoring::page()?),
    ])
}
