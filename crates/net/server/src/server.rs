//! The two ports of a process: opened early, given routes when the services are there, closed last.

use std::{any::Any, io, net::SocketAddr, sync::Arc, time::Duration};

use axum::{
    Extension, Router,
    extract::DefaultBodyLimit,
    middleware,
    response::{IntoResponse, Redirect},
    routing::MethodRouter,
};
use skald_config::Config;
use tonic::service::{Routes, RoutesBuilder};
use tonic_health::{ServingStatus, server::HealthReporter};
use tower_http::{catch_panic::CatchPanicLayer, compression::CompressionLayer};

use crate::{
    ApiError, Lifecycle, Metrics, ServiceHandle, ServiceState, Tls,
    address::Addresses,
    admin::{self, Admin},
    admin_port::{self, Division},
    arrival,
    auth::{self, Guard, Logins},
    handshake::Handshakes,
    instrument::{self, Instrument},
    logging::LogHandle,
    request_id,
    serve::{Port, Switch},
    tenant::TenantPolicy,
};

/// Bodies of requests that are no pushes: queries as forms, a few kilobytes. Push routes set their own.
pub const FORM_BYTES_MAX: usize = 10 << 20;

/// What a server needs to know.
pub struct ServerParts {
    /// The effective configuration; shown by `/config`.
    pub config: Arc<Config>,
    /// The life of the process.
    pub lifecycle: Lifecycle,
    /// The registry behind `/metrics`.
    pub metrics: Metrics,
    /// The level behind `/log_level`.
    pub log: LogHandle,
}

/// What a process serves once its services are there.
#[derive(Default)]
pub struct Mount {
    /// Routes of the HTTP port. Status pages of the kit must not be among them.
    pub http: Router,
    /// Services of the gRPC port; health is added to them.
    pub grpc: RoutesBuilder,
    /// Pages to link from `/status`: path and what it shows.
    pub links: Vec<(&'static str, &'static str)>,
    /// What `/` shows; the same as `/status` without it.
    pub home: Option<MethodRouter>,
}

/// Why the ports could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum ServerError {
    /// The configured address is none.
    #[error("{0}")]
    Address(String),
    /// The users or the keys of their tokens cannot be read.
    #[error("{0}")]
    Auth(String),
    /// A certificate or a key cannot be used.
    #[error(transparent)]
    Tls(#[from] skald_tls::TlsError),
    /// A port is taken or not allowed.
    #[error("cannot listen on {addr}: {error}{}", advice(error))]
    Bind {
        /// The address that was tried.
        addr: SocketAddr,
        /// What the system said.
        error: io::Error,
    },
}

fn advice(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::AddrInUse => {
            "; a Skald or another server runs there already. Stop it, or give this one its own \
             -server.http_listen_port, -server.grpc_listen_port and -common.path_prefix"
        }
        _ => "",
    }
}

/// The open ports of this process.
pub struct Server {
    parts: Arc<ServerParts>,
    logins: Option<Arc<Logins>>,
    addresses: Addresses,
    tls: Tls,
    http: Port,
    http_routes: Switch,
    /// The operators' port with its routes, if there is one.
    admin: Option<(Port, Switch)>,
    grpc: Port,
    grpc_routes: Switch,
    health: HealthReporter,
    /// Running once the routes are there, so that the process is not called ready before.
    service: ServiceHandle,
}

impl Server {
    /// Opens both ports. The HTTP port answers `/ready` and the status pages from here on, everything
    /// else with 503; the gRPC port answers `unavailable`.
    ///
    /// # Errors
    /// If a port cannot be opened.
    pub async fn bind(parts: ServerParts) -> Result<Self, ServerError> {
        let parts = Arc::new(parts);
        let service = parts.lifecycle.register("server");
        service.set(ServiceState::Starting);
        let server = &parts.config.server;
        let (addresses, warnings) = Addresses::listening(&parts.config).map_err(ServerError::Address)?;
        let tls = Tls::load(&parts.config, &parts.metrics).await?;
        for warning in warnings.into_iter().chain(tls.warnings()) {
            tracing::warn!(%warning, "configuration");
        }
        let logins = Logins::start(&parts.config.auth, &parts.metrics, parts.lifecycle.shutdown_token());
        let logins = logins.await.map_err(ServerError::Auth)?;
        let (health, _) = tonic_health::server::health_reporter();
        let not_yet = Router::new().fallback(|| async { ApiError::unavailable("starting", Duration::from_secs(1)) });
        let not_yet = http_router(&parts, logins.clone(), not_yet, &[], None);
        let http_routes = Switch::new(not_yet.clone());
        let grpc_routes = Switch::new(
            Router::new().fallback(|| async { tonic::Status::unavailable("starting").into_http::<axum::body::Body>() }),
        );
        let http =
            open(SocketAddr::new(addresses.http, server.http_listen_port), &http_routes, tls.http_handshakes()).await?;
        let grpc =
            open(SocketAddr::new(addresses.grpc, server.grpc_listen_port), &grpc_routes, tls.grpc_handshakes()).await?;
        let mut admin = None;
        if let Some(addr) = admin_port::address(server, addresses) {
            let routes = Switch::new(admin_port::router(not_yet));
            admin = Some((open(addr, &routes, tls.http_handshakes()).await?, routes));
            tracing::info!(admin = %addr, "listening");
        }
        tracing::info!(http = %http.addr, grpc = %grpc.addr, "listening");
        Ok(Self { parts, logins, addresses, tls, http, http_routes, admin, grpc, grpc_routes, health, service })
    }

    /// The addresses that the ports listen on, and the one for gossip.
    pub fn addresses(&self) -> Addresses {
        self.addresses
    }

    /// The TLS of the ports, and of calls to other processes.
    pub fn tls(&self) -> &Tls {
        &self.tls
    }

    /// Everybody who can log in at the HTTP port; `None` without users.
    pub fn logins(&self) -> Option<&Logins> {
        self.logins.as_deref()
    }

    /// Where the HTTP port is; with port 0 configured, the one the system chose.
    pub fn http_addr(&self) -> SocketAddr {
        self.http.addr
    }

    /// Where the gRPC port is.
    pub fn grpc_addr(&self) -> SocketAddr {
        self.grpc.addr
    }

    /// Puts the routes of the services in place. Before that the process is not ready.
    pub async fn mount(&mut self, mount: Mount) {
        let Mount { http, mut grpc, links, home } = mount;
        let (health, service) = tonic_health::server::health_reporter();
        health.set_service_status("", ServingStatus::Serving).await;
        self.health = health;
        grpc.add_service(service);
        self.grpc_routes.set(grpc_router(&self.parts, grpc.routes()));
        let http = http.fallback(|| async { ApiError::not_found() });
        let http = http_router(&self.parts, self.logins.clone(), http, &links, home);
        if let Some((_, routes)) = &self.admin {
            routes.set(admin_port::router(http.clone()));
        }
        self.http_routes.set(http);
        self.service.set(ServiceState::Running);
    }

    /// Says over gRPC health that this process takes no new work; calls go on being answered.
    pub async fn set_not_serving(&self) {
        self.health.set_service_status("", ServingStatus::NotServing).await;
    }

    /// Closes all ports: no new connections, requests under way may take up to
    /// `server.graceful_shutdown_timeout`, what is left then is cut off.
    pub async fn close(&self) {
        let bound = self.parts.config.server.graceful_shutdown_timeout.duration();
        let ports = [&self.http, &self.grpc].into_iter().chain(self.admin.as_ref().map(|(port, _)| port));
        let closing: Vec<_> = ports.map(|port| port.close(bound)).collect();
        if futures::future::join_all(closing).await.contains(&false) {
            tracing::warn!(after = ?bound, "requests were cut off, see server.graceful_shutdown_timeout");
        }
    }
}

/// Gzips responses of a route for clients that accept it; for query endpoints:
/// `router.layer(skald_server::gzip())`.
pub fn gzip() -> CompressionLayer {
    CompressionLayer::new()
}

async fn open(addr: SocketAddr, routes: &Switch, tls: Option<Arc<Handshakes>>) -> Result<Port, ServerError> {
    Port::open(addr, routes.clone(), tls).await.map_err(|error| ServerError::Bind { addr, error })
}

/// The whole HTTP side: status pages, services, and what surrounds them.
fn http_router(
    parts: &Arc<ServerParts>,
    logins: Option<Arc<Logins>>,
    services: Router,
    links: &[(&'static str, &'static str)],
    home: Option<MethodRouter>,
) -> Router {
    let has_page = home.is_some();
    let admin = Admin { parts: Arc::clone(parts), links: links.to_vec() };
    let routes = admin::router(admin, home.clone())
        .merge(services)
        .method_not_allowed_fallback(|| async { ApiError::method_not_allowed() });
    let prefix = parts.config.server.http_path_prefix.as_str();
    let routes = match prefix {
        "" => routes,
        prefix => {
            // Nesting serves the home page at the bare prefix only. It is there with a slash, too: nginx sends browsers
            // from the one to the other. Without a page of its own they are sent to the list.
            let bare = prefix.to_owned();
            let redirect = || axum::routing::get(move || async move { Redirect::permanent(&bare) });
            Router::new()
                .nest(prefix, routes)
                .route(&format!("{prefix}/"), home.unwrap_or_else(redirect))
                .fallback(|| async { ApiError::not_found() })
        }
    };
    let state = Instrument { metrics: parts.metrics.clone(), prefix: prefix.into() };
    let tenants = Arc::new(TenantPolicy::from_config(&parts.config));
    let guard = Guard { logins, tenants: Arc::clone(&tenants), prefix: prefix.into(), has_page };
    let division =
        Division { has_admin_port: parts.config.server.admin_listen_port != 0, prefix: prefix.into(), has_page };
    // The last layer is the outermost: ids around measurements around refusals around panics around logins.
    routes
        .layer(DefaultBodyLimit::max(FORM_BYTES_MAX))
        .layer(Extension(tenants))
        .layer(middleware::from_fn_with_state(guard, auth::middleware))
        .layer(middleware::from_fn_with_state(division, admin_port::middleware))
        .layer(catch_panic(parts))
        .layer(middleware::from_fn_with_state(parts.lifecycle.stop_token(), arrival::middleware))
        .layer(middleware::from_fn_with_state(state, instrument::http))
        .layer(middleware::from_fn(request_id::middleware))
}

fn grpc_router(parts: &Arc<ServerParts>, services: Routes) -> Router {
    let state = Instrument { metrics: parts.metrics.clone(), prefix: "".into() };
    services
        .into_axum_router()
        .layer(catch_panic(parts))
        .layer(middleware::from_fn_with_state(state, instrument::grpc))
        .layer(middleware::from_fn(request_id::middleware))
}

type OnPanic = Arc<dyn Fn(Box<dyn Any + Send>) -> axum::response::Response + Send + Sync>;

/// [`CatchPanicLayer`] wants a type that can be cloned.
#[derive(Clone)]
struct Panics(OnPanic);

impl tower_http::catch_panic::ResponseForPanic for Panics {
    type ResponseBody = axum::body::Body;

    fn response_for_panic(&mut self, panic: Box<dyn Any + Send>) -> http::Response<axum::body::Body> {
        (self.0)(panic).into_response()
    }
}

fn catch_panic(parts: &Arc<ServerParts>) -> CatchPanicLayer<Panics> {
    let metrics = parts.metrics.clone();
    CatchPanicLayer::custom(Panics(Arc::new(move |panic| instrument::on_panic(&metrics, &*panic))))
}
