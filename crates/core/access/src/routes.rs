//! The right that each HTTP route requires. Requests for unlisted routes are rejected.

use crate::Right;

/// The condition for using a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Requirement {
    /// No login.
    Nothing,
    /// A login, with any rights.
    Login,
    /// A right. Unless it is cluster-wide, it is checked for the request's tenant.
    Right(Right),
    /// The caller is a ruler of this cluster.
    Ruler,
}

const PUSH: Requirement = Requirement::Right(Right::Push);
const QUERY: Requirement = Requirement::Right(Right::Query);
const RULES: Requirement = Requirement::Right(Right::Rules);
const OPERATE: Requirement = Requirement::Right(Right::Operate);

/// Every route pattern of the router, without `server.http_path_prefix`.
pub const ROUTES: &[(&str, Requirement)] = &[
    ("/loki/api/v1/push", PUSH),
    ("/api/prom/push", PUSH),
    ("/otlp/v1/logs", PUSH),
    ("/opentelemetry.proto.collector.logs.v1.LogsService/Export", PUSH),
    ("/insert/jsonline", PUSH),
    ("/insert/journald/upload", PUSH),
    ("/elasticsearch", PUSH),
    ("/elasticsearch/", PUSH),
    ("/elasticsearch/_bulk", PUSH),
    ("/elasticsearch/{index}/_bulk", PUSH),
    ("/elasticsearch/{index}/{type}/_bulk", PUSH),
    ("/elasticsearch/{index}/{type}", PUSH),
    ("/elasticsearch/{index}/{type}/", PUSH),
    ("/elasticsearch/{index}/{type}/{id}", PUSH),
    ("/elasticsearch/_refresh", PUSH),
    ("/elasticsearch/{index}/_refresh", PUSH),
    ("/elasticsearch/_license", PUSH),
    ("/elasticsearch/_xpack", PUSH),
    ("/elasticsearch/_cluster/health", PUSH),
    ("/elasticsearch/_nodes/ingest", PUSH),
    ("/elasticsearch/{index}", PUSH),
    ("/elasticsearch/_alias/{name}", PUSH),
    ("/elasticsearch/_ilm/policy/{name}", PUSH),
    ("/elasticsearch/_index_template/{name}", PUSH),
    ("/elasticsearch/_component_template/{name}", PUSH),
    ("/elasticsearch/_template/{name}", PUSH),
    ("/elasticsearch/_ingest/pipeline/{name}", PUSH),
    ("/elasticsearch/_data_stream/{name}", PUSH),
    ("/loki/api/v1/query", QUERY),
    ("/loki/api/v1/query_range", QUERY),
    ("/loki/api/v1/export", QUERY),
    ("/loki/api/v1/search/query", QUERY),
    ("/loki/api/v1/search/reasons", QUERY),
    ("/loki/api/v1/search/field", QUERY),
    ("/loki/api/v1/tail", QUERY),
    ("/loki/api/v1/labels", QUERY),
    ("/loki/api/v1/label", QUERY),
    ("/loki/api/v1/label/{name}/values", QUERY),
    ("/loki/api/v1/series", QUERY),
    ("/loki/api/v1/index/stats", QUERY),
    ("/loki/api/v1/index/volume", QUERY),
    ("/loki/api/v1/index/volume_range", QUERY),
    ("/loki/api/v1/patterns", QUERY),
    ("/loki/api/v1/contrast", QUERY),
    ("/loki/api/v1/refusals", QUERY),
    ("/loki/api/v1/usage", QUERY),
    ("/loki/api/v1/usage/patterns", QUERY),
    ("/loki/api/v1/detected_labels", QUERY),
    ("/loki/api/v1/detected_fields", QUERY),
    ("/loki/api/v1/detected_field/{name}/values", QUERY),
    ("/loki/api/v1/drilldown-limits", QUERY),
    ("/config/tenant/v1/limits", QUERY),
    ("/api/prom/query", QUERY),
    ("/api/prom/tail", QUERY),
    ("/api/prom/label", QUERY),
    ("/api/prom/label/{name}/values", QUERY),
    ("/api/prom/series", QUERY),
    ("/mcp", QUERY),
    ("/loki/api/v1/searches", QUERY),
    ("/loki/api/v1/searches/{name}", RULES),
    ("/loki/api/v1/alerts/test", RULES),
    ("/loki/api/v1/rules", RULES),
    ("/loki/api/v1/rules/{namespace}", RULES),
    ("/loki/api/v1/rules/{namespace}/{group}", RULES),
    ("/loki/api/v1/rules/{namespace}/{group}/mute", RULES),
    ("/api/prom/rules", RULES),
    ("/api/prom/rules/{namespace}", RULES),
    ("/api/prom/rules/{namespace}/{group}", RULES),
    ("/prometheus/api/v1/rules", RULES),
    ("/prometheus/api/v1/alerts", RULES),
    ("/ruler/groups", Requirement::Ruler),
    ("/ruler/deliveries", Requirement::Ruler),
    ("/ruler/mutes", Requirement::Ruler),
    ("/ruler/relay", Requirement::Ruler),
    ("/ruler/checkpoint", Requirement::Ruler),
    ("/loki/api/v1/delete", Requirement::Right(Right::Delete)),
    ("/flush", OPERATE),
    ("/flush/tenant", OPERATE),
    ("/ingester/shutdown", OPERATE),
    ("/ingester/prepare_shutdown", OPERATE),
    ("/ingester/read_only", OPERATE),
    ("/compactor/run", OPERATE),
    ("/compactor/rewrite", OPERATE),
    ("/compactor/retention", OPERATE),
    ("/ring", OPERATE),
    ("/distributor/ring", OPERATE),
    ("/indexgateway/ring", OPERATE),
    ("/compactor/ring", OPERATE),
    ("/scheduler/ring", OPERATE),
    ("/ruler/ring", OPERATE),
    ("/memberlist", OPERATE),
    ("/queries", OPERATE),
    ("/tenants", OPERATE),
    ("/tenants/refusals", OPERATE),
    ("/tenants/usage", OPERATE),
    ("/status", OPERATE),
    ("/services", OPERATE),
    ("/config", OPERATE),
    ("/metrics", Requirement::Right(Right::Metrics)),
    ("/log_level", OPERATE),
    ("/loki/api/v1/example", Requirement::Login),
    ("/loki/api/v1/whoami", Requirement::Login),
    ("/loki/api/v1/format_query", Requirement::Login),
    ("/loki/api/v1/status/buildinfo", Requirement::Login),
    ("/loki/api/v1/status/notices", Requirement::Login),
    ("/openapi.json", Requirement::Login),
    ("/ready", Requirement::Nothing),
    ("/.well-known/oauth-protected-resource", Requirement::Nothing),
    ("/.well-known/oauth-protected-resource/mcp", Requirement::Nothing),
    ("/assets/{*path}", Requirement::Nothing),
];

impl Requirement {
    /// Returns the requirement of `route`. `/` is the web UI if `has_page`, and the list of status pages
    /// otherwise.
    pub fn of(route: &str, has_page: bool) -> Option<Self> {
        match route {
            "" | "/" => Some(if has_page { Self::Nothing } else { OPERATE }),
            _ => ROUTES.iter().find(|(known, _)| *known == route).map(|(_, need)| *need),
        }
    }

    /// Returns the requirement for a `GET` or `HEAD` of the route.
    #[must_use]
    pub fn for_reading(self) -> Self {
        if self == RULES { Self::Right(Right::ReadRules) } else { self }
    }

    /// The name in the API reference.
    pub fn name(self) -> &'static str {
        match self {
            Self::Nothing => "none",
            Self::Login => "login",
            Self::Right(right) => right.name(),
            Self::Ruler => "ruler",
        }
    }
}
