//! `querier`: query execution.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use skald_limits::Period;

/// Query execution.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct QuerierConfig {
    /// Default `4`. A querier executes this many tasks (the parts of a query, which Loki calls subqueries)
    /// concurrently. Tasks that wait for the bucket do not count. Use about two per core. It cannot be `0`.
    pub max_concurrent: u32,
    /// Default `false`. If true, a query may name several tenants, as in `X-Scope-OrgID: a|b`. Its streams then get the
    /// label `__tenant_id__`. This setting is read by query frontends. Selectors and groupings see that label, but
    /// pipeline stages do not. A range aggregation keeps tenants apart even with its own `by`. A stream's own label of
    /// that name becomes `original___tenant_id__`.
    pub multi_tenant_queries_enabled: bool,
    /// Default `false`. If true, a query may name several tenants, and `X-Scope-OrgID: *` queries all tenants that its user
    /// may read. Without users, any client that can set this header reads every tenant, without having to know their names.
    /// The query fails if there are more than 100 tenants, or if too many ingesters cannot list theirs. A tenant that an
    /// import has created appears within ten seconds. Live tails, delete requests and the saving of rules refuse `*`, so give
    /// all processes this setting. In pushes and stored rules, `*` is the name of one tenant.
    pub multi_tenant_wildcard_enabled: bool,
    /// Default `false`. If true, a query of history does not fail when too many ingesters are down. It is answered from the
    /// bucket, with a warning that it may lack lines. Rules and exports still fail. This setting is read by query frontends.
    pub history_without_ingesters: bool,
    /// Default `3h`. With `history_without_ingesters`, a query counts as history if its range ends at least this long ago.
    /// With `0s`, no query does. Unlike in Loki, every query still asks the ingesters.
    pub query_ingesters_within: Period,
}

impl QuerierConfig {
    /// The age from which a time range may be answered without the ingesters, if any may.
    pub fn history_age(&self) -> Option<Duration> {
        let Period(age) = self.query_ingesters_within;
        (self.history_without_ingesters && !age.is_zero()).then_some(age)
    }
}

impl Default for QuerierConfig {
    fn default() -> Self {
        Self {
            max_concurrent: 4,
            multi_tenant_queries_enabled: false,
            multi_tenant_wildcard_enabled: false,
            history_without_ingesters: false,
            query_ingesters_within: Period(Duration::from_hours(3)),
        }
    }
}
