//! `querier`: execution of queries.

use serde::{Deserialize, Serialize};

/// Execution of queries.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct QuerierConfig {
    /// Default `4`. Query parts at work at once in one querier; about two per core.
    pub max_concurrent: u32,
    /// Default `false`. On: a query may name several tenants, as `a|b`, and its streams get the label `__tenant_id__`.
    /// Query frontends read it.
    pub multi_tenant_queries_enabled: bool,
}

impl Default for QuerierConfig {
    fn default() -> Self {
        Self { max_concurrent: 4, multi_tenant_queries_enabled: false }
    }
}
