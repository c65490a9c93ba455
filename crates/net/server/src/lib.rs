//! The kit every process is made with: two ports, a lifecycle, readiness, metrics, logs, status pages.
//!
//! A process binds ([`Server::bind`]), which answers `/ready` and the status pages at once, builds its
//! services, and mounts their routes ([`Server::mount`]). Where to look:
//!
//! - [`Lifecycle`]: services and their states, readiness, signals, drain steps, the shutdown token.
//! - [`ApiError`]: the one mapping from errors to HTTP answers.
//! - [`Tenant`]: whose request it is; [`Bounded`] and [`Tenants`] for routes that show lines. `auth`: users.
//! - [`Metrics`], [`logging`]: what a service is handed.
//! - [`GrpcPool`], [`Dialer`]: connections to other services.
//! - [`Tls`]: the certificates of the ports and of those connections.
//! - [`status_page()`]: the look of the pages for people.
//! - [`Workers`]: threads for the work of queries, apart from those that answer.
//! - [`Overrides`]: per-tenant limits, reloaded while running.
//!
//! This crate is a boundary: what is public here is used by every service. It knows no service.

mod address;
mod admin;
mod admin_port;
mod arrival;
mod auth;
mod build;
mod dialer;
mod encoding_flags;
mod error;
mod framing;
mod grpc_pool;
mod handshake;
mod head;
mod inbound;
mod instrument;
mod lifecycle;
mod linger;
pub mod logging;
mod metrics;
mod patience;
mod process;
mod reload;
mod request_id;
mod serve;
mod server;
mod status_page;
mod tail;
mod tenant;
#[cfg(test)]
mod tests;
mod tls;
#[cfg(test)]
mod tls_tests;
mod workers;

pub use address::Addresses;
pub use auth::{Audit, Logins, RULER_TOKEN, RulerToken, verify_auth};
pub use dialer::{Dialer, Duplex};
pub use encoding_flags::wants_categorized_labels;
pub use error::ApiError;
pub use grpc_pool::{BadAddress, GrpcPool};
pub use lifecycle::{Lifecycle, ServiceHandle, ServiceState};
pub use metrics::{METRICS_CONTENT_TYPE, MetricRegistry, Metrics, duration_histogram};
pub use reload::{Overrides, OverridesError};
pub use request_id::{
    REQUEST_ID, RequestScope, TRACEPARENT, current_request_id, current_traceparent, in_current_request,
    propagate_request, with_request,
};
pub use server::{FORM_BYTES_MAX, Mount, Server, ServerError, ServerParts, gzip};
pub use status_page::{escaped, root_of, status_page, wants_page};
pub use tail::TailEnd;
pub use tenant::{Bounded, NO_AUTH_TENANT, ORG_ID, Tenant, Tenants};
pub use tls::Tls;
pub use workers::{GivenUp, Turn, Workers};
