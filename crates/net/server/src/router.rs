//! The routers of the HTTP and gRPC ports, with the middleware around every request.
//!
//! [`http_router`] lists the middleware from the outside in. Of those, this folder has `instrument` (metrics), `body_timeout`,
//! `other_sites`, `admin_port`, `long_get` and `body_memory`. `admin` has the built-in routes and status pages, including `build_info`.

mod admin;
pub(crate) mod admin_port;
mod body_memory;
mod body_timeout;
mod build_info;
mod instrument;
mod long_get;
mod other_sites;

use std::sync::Arc;

use axum::{Extension, Router, extract::DefaultBodyLimit, middleware, response::Redirect, routing::MethodRouter};
use tonic::service::Routes;
use tower_http::{CompressionLevel, catch_panic::CatchPanicLayer, compression::CompressionLayer};

pub(crate) use self::admin::Admin;
pub use self::{
    admin::{IngesterIds, Overview},
    long_get::is_long_get,
};
use self::{admin_port::PortRouting, body_memory::BodyMemory, instrument::Instrument, other_sites::OtherSites};
use crate::{
    api::{ApiError, grpc_error},
    auth::{self, Guard, Logins, Resource, TenantPolicy},
    process::ServerParts,
    tail::Stopping,
    telemetry::request_id,
};

/// Body limit for requests other than pushes. Query forms take a few kilobytes. Push routes set their own limit.
pub const FORM_BYTES_MAX: usize = 10 << 20;

/// A layer that gzips responses for clients that accept it. Meant for query endpoints:
/// `router.layer(skald_server::gzip())`.
pub fn gzip() -> CompressionLayer {
    // Compression runs on the threads of the runtime, and the default level costs several times as much.
    CompressionLayer::new().quality(CompressionLevel::Precise(2))
}

/// Builds the HTTP router: status pages, service routes and middleware.
pub(crate) fn http_router(
    parts: &Arc<ServerParts>,
    logins: Option<Arc<Logins>>,
    services: Router,
    admin: Admin,
    home: Option<MethodRouter>,
    list_tenants: Option<auth::ListTenants>,
    on_denied_push: Option<auth::OnDeniedPush>,
) -> Router {
    let has_page = home.is_some();
    let routes = admin::router(admin, home.clone())
        .merge(Resource::router(&parts.config))
        .merge(services)
        .method_not_allowed_fallback(|| async { ApiError::method_not_allowed() });
    let prefix = parts.config.server.http_path_prefix.as_str();
    let routes = match prefix {
        "" => routes,
        prefix => {
            // Nesting serves the home page only at the bare prefix, but nginx redirects browsers to the prefix with a
            // slash. Serve it there too. Without a home page, redirect to the list of pages.
            let bare = prefix.to_owned();
            let redirect = || axum::routing::get(move || async move { Redirect::permanent(&bare) });
            Router::new()
                .nest(prefix, routes)
                .route(&format!("{prefix}/"), home.unwrap_or_else(redirect))
                .fallback(|| async { ApiError::not_found() })
        }
    };
    let state = Instrument::new(parts.metrics.clone(), prefix);
    let tenants = Arc::new(TenantPolicy::from_config(&parts.config));
    let resource = Resource::of(&parts.config).map(Arc::new);
    let sites = OtherSites::new(&parts.config, logins.clone(), has_page, on_denied_push.clone());
    let has_peers = !parts.config.is_standalone();
    let guard = Guard {
        logins,
        tenants: Arc::clone(&tenants),
        limits: parts.limits.clone(),
        prefix: prefix.into(),
        has_page,
        has_peers,
        resource,
        list_tenants,
        on_denied_push,
    };
    let routing =
        PortRouting { has_admin_port: parts.config.server.admin_listen_port != 0, prefix: prefix.into(), has_page };
    let bodies = BodyMemory { memory: parts.memory.clone(), tenants: Arc::clone(&tenants), prefix: prefix.into() };
    // The first layer is the outermost. One call for each would add boxes that every request clones again and again.
    routes.layer((
        middleware::from_fn(request_id::middleware),
        middleware::from_fn(grpc_error::middleware),
        middleware::from_fn_with_state(state, instrument::http),
        middleware::from_fn_with_state(parts.lifecycle.stop_token(), body_timeout::middleware),
        Extension(Stopping(parts.lifecycle.stop_token())),
        CatchPanicLayer::custom(instrument::on_panic),
        middleware::from_fn_with_state(sites, other_sites::http),
        middleware::from_fn_with_state(routing, admin_port::middleware),
        middleware::from_fn_with_state(guard, auth::middleware),
        Extension(tenants),
        middleware::from_fn_with_state(Arc::<str>::from(prefix), long_get::middleware),
        middleware::from_fn_with_state(bodies, body_memory::external),
        DefaultBodyLimit::max(FORM_BYTES_MAX),
    ))
}

/// Adds the logins, permissions, tenants and timeouts of the HTTP port to the gRPC `calls` of external clients.
pub(crate) fn guard_external(
    parts: &ServerParts,
    logins: Option<Arc<Logins>>,
    calls: Router,
    on_denied_push: Option<auth::OnDeniedPush>,
) -> Router {
    let tenants = Arc::new(TenantPolicy::from_config(&parts.config));
    let guard = Guard {
        logins,
        tenants: Arc::clone(&tenants),
        limits: parts.limits.clone(),
        prefix: "".into(),
        has_page: false,
        has_peers: false,
        resource: None,
        list_tenants: None,
        on_denied_push,
    };
    let bodies = BodyMemory { memory: parts.memory.clone(), tenants: Arc::clone(&tenants), prefix: "".into() };
    calls.layer((
        middleware::from_fn(grpc_error::middleware),
        middleware::from_fn_with_state(parts.lifecycle.stop_token(), body_timeout::middleware),
        middleware::from_fn_with_state(guard, auth::middleware),
        Extension(tenants),
        middleware::from_fn_with_state(bodies, body_memory::external),
    ))
}

/// Builds the router of a gRPC port: internal `services`, the `external` calls from [`guard_external`], and middleware.
pub(crate) fn grpc_router(parts: &Arc<ServerParts>, services: Routes, external: Router) -> Router {
    let state = Instrument::new(parts.metrics.clone(), "");
    services
        .into_axum_router()
        .layer(middleware::from_fn_with_state(parts.memory.clone(), body_memory::internal))
        .merge(external)
        .layer((
            middleware::from_fn(request_id::middleware),
            middleware::from_fn_with_state(state, instrument::grpc),
            CatchPanicLayer::custom(instrument::on_panic),
            middleware::from_fn(other_sites::grpc),
        ))
}
