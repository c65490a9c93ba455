//! The server kit of every process: ports, lifecycle, readiness, metrics, logs and status pages.
//!
//! A process calls [`Server::bind`], which immediately serves `/ready` and the status pages. It then builds its
//! services and adds their routes with [`Server::mount`].
//!
//! - [`Lifecycle`]: service states, readiness, signals, drain steps and the shutdown token.
//! - [`ApiError`]: the mapping from errors to HTTP responses.
//! - [`Tenant`]: a request's tenant. Routes that return lines use [`Bounded`] or [`Tenants`]. `auth` handles users.
//! - [`Metrics`], [`logging`]: the metric registry, logs and traces. [`ExpiringFamily`]: series that name a tenant.
//! - [`GrpcPool`], [`Dialer`]: connections to other services. [`Addressee`]: refusal of misdirected calls.
//! - [`Tls`]: certificates for the ports and for those connections. [`SyslogTls`]: those of syslog listeners.
//! - [`status_page()`], [`Markup`]: the HTML of status pages.
//! - [`Workers`]: threads for CPU-bound query work, separate from those that serve requests.
//! - [`Overrides`]: per-tenant limits, reloaded at run time.
//!
//! A request passes through `serve` (accept loop), `handshake` (TLS), `inbound` (HTTP/1 preambles) and `router`
//! (middleware). [`Inbound`] is public so that a fuzz target can compare it with hyper. `connections` and
//! `body_memory` reserve its memory.
//!
//! This crate is a boundary: every service uses its public API, and it depends on no service.

mod address;
mod addressee;
mod admin;
mod admin_port;
mod auth;
mod body_memory;
mod body_timeout;
mod build;
mod connections;
mod dialer;
mod encoding_flags;
mod error;
mod framing;
mod grpc_error;
mod grpc_pool;
mod handshake;
mod html;
mod inbound;
mod instrument;
mod lifecycle;
mod linger;
pub mod logging;
mod long_get;
mod metrics;
mod parts;
mod preamble;
mod process;
mod reload;
mod request_id;
mod router;
mod serve;
mod server;
mod stall;
mod syslog_tls;
mod tail;
mod tenant;
#[cfg(test)]
mod tests;
mod tls;
#[cfg(test)]
mod tls_tests;
mod workers;

pub use address::Addresses;
pub use addressee::Addressee;
pub use admin::Overview;
pub use auth::{Audit, AuditLine, Lease, Logins, RULER_TOKEN, Revoked, RulerToken, Rulers, verify_auth};
pub use connections::TLS_CONNECTION_BYTES;
pub use dialer::{Dialer, Duplex};
pub use encoding_flags::wants_categorized_labels;
pub use error::ApiError;
pub use grpc_error::is_grpc;
pub use grpc_pool::{BadAddress, GrpcPool};
pub use html::{Markup, accepts_html, root_of, status_page};
pub use inbound::{Inbound, Rejection};
pub use lifecycle::{Lifecycle, ServiceHandle, ServiceState};
pub use long_get::is_long_get;
pub use metrics::{
    Expiring, ExpiringFamily, METRICS_CONTENT_TYPE, MetricRegistry, Metrics, SubjectLabels, Subjects,
    duration_histogram,
};
pub use parts::ServerParts;
pub use reload::{Overrides, OverridesError};
pub use request_id::{
    REQUEST_ID, RequestScope, TRACEPARENT, current_request_id, current_traceparent, in_current_request,
    propagate_request, with_request,
};
pub use router::{FORM_BYTES_MAX, gzip};
pub use server::{Mount, Server, ServerError};
pub use skald_model::NO_AUTH_TENANT;
pub use syslog_tls::{SyslogAcceptor, SyslogTls, SyslogTlsStream};
pub use tail::{TailClient, TailEnd, TailHandshake};
pub use tenant::{Bounded, ORG_ID, Queryable, Tenant, Tenants};
pub use tls::Tls;
pub use workers::{Cancelled, JobError, Jobs, PushGuard, TimeSlice, Workers};

/// Header in which Grafana and the ruler tag the purpose of a query: `name=value,name=value`.
pub const QUERY_TAGS: &str = "x-query-tags";
