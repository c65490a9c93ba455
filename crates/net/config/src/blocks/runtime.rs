//! `runtime_config`: the file with per-tenant overrides of the limits.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// The overrides file. [`crate::overrides`] describes its format.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RuntimeConfig {
    /// Default empty. This YAML file overrides keys of `limits_config` for single tenants, below `overrides.<tenant>`.
    /// Changes take effect within ten seconds. If empty, all tenants have the default limits.
    pub file: PathBuf,
}
