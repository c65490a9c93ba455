//! `runtime_config`: the file with overrides of the limits.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// The overrides file. [`crate::overrides`] describes its format.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RuntimeConfig {
    /// Default empty. This YAML file overrides keys of `limits_config`: for all tenants below `defaults`, and for one
    /// below `overrides.<tenant>`. Changes take effect within ten seconds.
    pub file: PathBuf,
}
