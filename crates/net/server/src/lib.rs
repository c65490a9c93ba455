//! The server kit of every process: ports, lifecycle, readiness, metrics, logs and status pages.
//!
//! A process calls [`Server::bind`] in `server`, which immediately serves `/ready` and the status pages. It then builds its
//! services and adds their routes with [`Server::mount`]. A request passes through these modules:
//!
//! 1. `port` accepts the connection and reads requests from it, after the handshake of `tls`.
//! 2. `router` has the middleware around every request, and the built-in routes.
//! 3. `auth` finds the request's user and [`Tenant`]. Routes that return lines use [`Bounded`] or [`Tenants`].
//! 4. A service's handler responds. `api` has its errors and HTML, `tail` the connections of live tails, and `workers` the
//!    threads for CPU-bound query work.
//!
//! Services also use:
//!
//! - `process`: the [`Lifecycle`] of the process, and the per-tenant [`Overrides`].
//! - `peers`: connections to other processes.
//! - `telemetry`: [`Metrics`], [`logging`] and traces.
//!
//! This crate is a boundary: every service uses its public API, and it depends on no service.

mod api;
mod auth;
mod peers;
mod port;
mod process;
mod router;
mod server;
mod tail;
mod telemetry;
#[cfg(test)]
mod tests;
mod tls;
mod workers;

pub use api::{
    ApiError, Markup, accepts_html, grpc_error::is_grpc, has_encoding_flag, root_of, status_page,
    wants_categorized_labels,
};
pub use auth::{
    AllTenants, Audit, AuditLine, Bounded, DeniedPush, Lease, ListTenants, Logins, ORG_ID, OnDeniedPush, Queryable,
    RULER_TOKEN, Revoked, RulerToken, Rulers, Tenant, Tenants, verify_auth,
};
pub use peers::{BadAddress, Dialer, Duplex, GrpcPool, ProcessIdentity};
pub use port::{Inbound, Rejection, TLS_CONNECTION_BYTES};
pub use process::{Addresses, Lifecycle, Overrides, OverridesError, ServerParts, ServiceHandle, ServiceState};
pub use router::{FORM_BYTES_MAX, IngesterIds, Overview, gzip, is_long_get};
pub use server::{Mount, Server, ServerError};
pub use skald_model::NO_AUTH_TENANT;
pub use tail::{TailClient, TailEnd, TailHandshake};
pub use telemetry::{
    Expiring, ExpiringFamily, METRICS_CONTENT_TYPE, MetricRegistry, Metrics, Scrape, SubjectLabels, Subjects,
    duration_histogram,
    logging::{self, query_text},
    request_id::{
        REQUEST_ID, RequestScope, TRACEPARENT, current_request_id, current_traceparent, in_current_request,
        propagate_request, with_request,
    },
};
pub use tls::{SyslogAcceptor, SyslogTls, SyslogTlsStream, Tls};
pub use workers::{Cancelled, JobError, Jobs, NoPauseGuard, PushGuard, TimeSlice, Workers};

/// Header in which Grafana and the ruler tag the purpose of a query: `name=value,name=value`.
pub const QUERY_TAGS: &str = "x-query-tags";
