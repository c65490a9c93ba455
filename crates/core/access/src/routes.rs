//! The right that each route of the HTTP port asks for. A route that is missing here is refused.

use crate::Right;

/// The condition for using a route, with any method.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// No login.
    Nothing,
    /// A login, with whatever rights.
    Login,
    /// A right; all but [`Right::Operate`] for the tenant of the request.
    Right(Right),
    /// Being a ruler of this cluster.
    Ruler,
}

const PUSH: Need = Need::Right(Right::Push);
const QUERY: Need = Need::Right(Right::Query);
const RULES: Need = Need::Right(Right::Rules);
const OPERATE: Need = Need::Right(Right::Operate);

/// Every route as the router has it, without `server.http_path_prefix`.
pub const ROUTES: &[(&str, Need)] = &[
    ("/loki/api/v1/push", PUSH),
    ("/api/prom/push", PUSH),
    ("/otlp/v1/logs", PUSH),
    ("/opentelemetry.proto.collector.logs.v1.LogsService/{method}", PUSH),
    ("/loki/api/v1/query", QUERY),
    ("/loki/api/v1/query_range", QUERY),
    ("/loki/api/v1/tail", QUERY),
    ("/loki/api/v1/labels", QUERY),
    ("/loki/api/v1/label", QUERY),
    ("/loki/api/v1/label/{name}/values", QUERY),
    ("/loki/api/v1/series", QUERY),
    ("/loki/api/v1/index/stats", QUERY),
    ("/loki/api/v1/index/volume", QUERY),
    ("/loki/api/v1/index/volume_range", QUERY),
    ("/loki/api/v1/patterns", QUERY),
    ("/loki/api/v1/detected_labels", QUERY),
    ("/loki/api/v1/detected_fields", QUERY),
    ("/loki/api/v1/detected_field/{name}/values", QUERY),
    ("/loki/api/v1/drilldown-limits", QUERY),
    ("/api/prom/query", QUERY),
    ("/api/prom/tail", QUERY),
    ("/api/prom/label", QUERY),
    ("/api/prom/label/{name}/values", QUERY),
    ("/api/prom/series", QUERY),
    ("/loki/api/v1/rules", RULES),
    ("/loki/api/v1/rules/{namespace}", RULES),
    ("/loki/api/v1/rules/{namespace}/{group}", RULES),
    ("/api/prom/rules", RULES),
    ("/api/prom/rules/{namespace}", RULES),
    ("/api/prom/rules/{namespace}/{group}", RULES),
    ("/prometheus/api/v1/rules", RULES),
    ("/prometheus/api/v1/alerts", RULES),
    ("/ruler/groups", Need::Ruler),
    ("/loki/api/v1/delete", Need::Right(Right::Delete)),
    ("/flush", OPERATE),
    ("/flush/tenant", OPERATE),
    ("/ingester/shutdown", OPERATE),
    ("/ingester/prepare_shutdown", OPERATE),
    ("/ingester/read_only", OPERATE),
    ("/compactor/run", OPERATE),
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
    ("/status", OPERATE),
    ("/services", OPERATE),
    ("/config", OPERATE),
    ("/metrics", OPERATE),
    ("/log_level", OPERATE),
    ("/loki/api/v1/whoami", Need::Login),
    ("/loki/api/v1/format_query", Need::Login),
    ("/loki/api/v1/status/buildinfo", Need::Login),
    ("/openapi.json", Need::Login),
    ("/ready", Need::Nothing),
    ("/assets/{*path}", Need::Nothing),
];

impl Need {
    /// The need of `route`. `/` is the search page in a process that `has_page`, and the list of status pages elsewhere.
    pub fn of(route: &str, has_page: bool) -> Option<Self> {
        match route {
            "" | "/" => Some(if has_page { Self::Nothing } else { OPERATE }),
            _ => ROUTES.iter().find(|(known, _)| *known == route).map(|(_, need)| *need),
        }
    }

    /// The name in the reference of the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Nothing => "none",
            Self::Login => "login",
            Self::Right(right) => right.name(),
            Self::Ruler => "ruler",
        }
    }
}
