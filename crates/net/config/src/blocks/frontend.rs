//! `frontend` and `query_range`: the read path before the queriers.

use serde::{Deserialize, Serialize};
use skald_limits::Period;

/// The API of the read path.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct FrontendConfig {
    /// Default `0s`: none. Queries that take longer are logged as slow.
    pub log_queries_longer_than: Period,
    /// Default empty: live tail is refused by frontends without a querier in their process.
    /// `http://host:port` or `https://host:port` of the queriers (a name for all of them, or one), to which frontends pass
    /// live tails on; a path there, such as the queriers' `server.http_path_prefix`, goes first.
    pub tail_proxy_url: String,
}

/// Splitting and the results cache.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct QueryRangeConfig {
    /// Default `false`. On: start and end are moved to multiples of the step, so that dashboards that
    /// reload hit the cache more often and graphs do not shimmer.
    pub align_queries_with_step: bool,
    /// Default `false` (`true` without a configuration file). On: results of metric queries are kept
    /// in `cache`; an answer is used only while nothing was added to its windows.
    pub cache_results: bool,
}
