//! `querier`: query execution.

use serde::{Deserialize, Serialize};

/// Query execution.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct QuerierConfig {
    /// Default `4`. Number of query parts that one querier runs concurrently. Use about two per core.
    pub max_concurrent: u32,
    /// Default `false`. Allows a query to name several tenants, as in `a|b`. Its streams then get the label
    /// `__tenant_id__`. This setting is read by query frontends.
    pub multi_tenant_queries_enabled: bool,
}

impl Default for QuerierConfig {
    fn default() -> Self {
        Self { max_concurrent: 4, multi_tenant_queries_enabled: false }
    }
}
