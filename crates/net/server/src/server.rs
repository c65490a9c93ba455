//! The ports of a process. They open first, get their routes once the services are built, and close last.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use axum::{Router, routing::MethodRouter};
use skald_config::Role;
use tonic::service::{Routes, RoutesBuilder};
use tonic_health::{ServingStatus, server::HealthReporter};

use crate::{
    api::ApiError,
    auth::Logins,
    peers::{Dialer, ProcessIdentity},
    port::{Connections, Port, SharedRouter},
    process::{Addresses, ServerParts, ServiceHandle, ServiceState},
    router::{Admin, admin_port, grpc_router, guard_external, http_router},
    telemetry::{MetricRegistry, open_files_max},
    tls::{Handshakes, Tls},
};

/// The routes of a process's services.
#[derive(Default)]
pub struct Mount {
    /// Routes of the HTTP port. They must not overlap the built-in status pages.
    pub http: Router,
    /// Services of the gRPC port. The health service is added to them.
    pub grpc: RoutesBuilder,
    /// gRPC calls of external clients, for the gRPC port and the OTLP port. They need the same logins and permissions as
    /// HTTP routes, and their HTTP errors are translated to gRPC statuses.
    pub external_grpc: Router,
    /// Paths and descriptions of pages to link from `/status`.
    pub links: Vec<(&'static str, &'static str)>,
    /// The figures on `/status`.
    pub overview: Option<Arc<dyn crate::Overview>>,
    /// For `whoami`.
    pub ingester_ids: Option<crate::IngesterIds>,
    /// Handler of `/`. Without one, `/` shows the same page as `/status`.
    pub home: Option<MethodRouter>,
    /// With this, `X-Scope-OrgID: *` stands for all tenants in queries.
    pub list_tenants: Option<crate::ListTenants>,
    /// Is told of the pushes that fail for their credentials or permissions.
    pub on_denied_push: Option<crate::OnDeniedPush>,
}

/// Failure to open the ports.
#[derive(Debug, thiserror::Error)]
pub enum ServerError {
    /// A configured address is invalid.
    #[error("{0}")]
    Address(String),
    /// The users or the keys of their tokens cannot be read.
    #[error("{0}")]
    Auth(String),
    /// A certificate or a key cannot be used.
    #[error(transparent)]
    Tls(#[from] skald_tls::TlsError),
    /// A port is in use or not permitted.
    #[error("cannot listen on {addr}: {error}{}", advice(error))]
    Bind {
        /// The address that was tried.
        addr: SocketAddr,
        /// The I/O error.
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
    identity: ProcessIdentity,
    tls: Tls,
    http: Port,
    http_routes: SharedRouter,
    /// The admin port and its routes, if configured.
    admin: Option<(Port, SharedRouter)>,
    grpc: Port,
    grpc_routes: SharedRouter,
    /// The OTLP port and its routes, if configured. It serves no internal service.
    otlp: Option<(Port, SharedRouter)>,
    health: HealthReporter,
    /// Becomes `Running` when the routes are mounted, so that the process is not ready earlier.
    service: ServiceHandle,
}

impl Server {
    /// Opens the ports. Until [`Server::mount`], the HTTP port serves `/ready` and the status pages and responds with
    /// 503 to everything else. The gRPC port responds with `unavailable`.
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
            tracing::warn!("configuration warning: {warning}");
        }
        let logins =
            Logins::start(&parts.config.auth, &parts.metrics, tls.reloader(), parts.lifecycle.shutdown_token());
        let logins = logins.await.map_err(ServerError::Auth)?;
        let (health, _) = tonic_health::server::health_reporter();
        let starting = Router::new().fallback(|| async { ApiError::unavailable("starting", Duration::from_secs(1)) });
        let admin = Admin { parts: Arc::clone(&parts), links: Vec::new(), overview: None, ingester_ids: None };
        let starting = http_router(&parts, logins.clone(), starting, admin, None, None, None);
        let http_routes = SharedRouter::new(starting.clone());
        let grpc_starting =
            Router::new().fallback(|| async { tonic::Status::unavailable("starting").into_http::<axum::body::Body>() });
        let identity = ProcessIdentity::new(&parts.metrics);
        let grpc_routes = SharedRouter::new(identity.guard_grpc(grpc_starting.clone()));
        let connections = connections(&parts);
        let idle_timeout = Some(server.http_server_idle_timeout.duration()).filter(|timeout| !timeout.is_zero());
        let http = open(
            SocketAddr::new(addresses.http, server.http_listen_port),
            &http_routes,
            tls.http_handshakes(),
            &connections,
            idle_timeout,
        )
        .await?;
        let grpc = open(
            SocketAddr::new(addresses.grpc, server.grpc_listen_port),
            &grpc_routes,
            tls.grpc_handshakes(),
            &connections,
            idle_timeout,
        )
        .await?;
        let mut admin = None;
        if let Some(addr) = admin_port::address(server, addresses) {
            let routes = SharedRouter::new(admin_port::router(starting));
            admin = Some((open(addr, &routes, tls.http_handshakes(), &connections, idle_timeout).await?, routes));
            tracing::info!(admin = %addr, "listening");
        }
        let mut otlp = None;
        if server.otlp_listen_port != 0 && parts.config.roles().contains(&Role::Distributor) {
            let (addr, routes) =
                (SocketAddr::new(addresses.http, server.otlp_listen_port), SharedRouter::new(grpc_starting));
            otlp = Some((open(addr, &routes, tls.otlp_handshakes(), &connections, idle_timeout).await?, routes));
            tracing::info!(otlp = %addr, "listening");
        }
        tracing::info!(http = %http.addr, grpc = %grpc.addr, "listening");
        Ok(Self {
            parts,
            logins,
            addresses,
            identity,
            tls,
            http,
            http_routes,
            admin,
            grpc,
            grpc_routes,
            otlp,
            health,
            service,
        })
    }

    /// The listen addresses of the ports, including gossip.
    pub fn addresses(&self) -> Addresses {
        self.addresses
    }

    /// This process as calls name it.
    pub fn identity(&self) -> &ProcessIdentity {
        &self.identity
    }

    /// A dialer for the HTTP ports of other processes of this cluster.
    pub fn dialer(&self) -> Dialer {
        self.tls.dialer().calling_from(self.identity.clone())
    }

    /// The TLS setup of the ports and of calls to other processes.
    pub fn tls(&self) -> &Tls {
        &self.tls
    }

    /// The authenticator of the HTTP port, or `None` if no users are configured.
    pub fn logins(&self) -> Option<&Logins> {
        self.logins.as_deref()
    }

    /// The bound HTTP address. If port 0 was configured, it has the port that the system chose.
    pub fn http_addr(&self) -> SocketAddr {
        self.http.addr
    }

    /// The bound gRPC address.
    pub fn grpc_addr(&self) -> SocketAddr {
        self.grpc.addr
    }

    /// Installs the routes of the services. The process is not ready before this call.
    pub async fn mount(&mut self, mount: Mount) {
        let Mount { http, mut grpc, external_grpc, links, overview, ingester_ids, home, list_tenants, on_denied_push } =
            mount;
        let (health, service) = tonic_health::server::health_reporter();
        health.set_service_status("", ServingStatus::Serving).await;
        self.health = health;
        grpc.add_service(service);
        let external = guard_external(&self.parts, self.logins.clone(), external_grpc, on_denied_push.clone());
        if let Some((_, routes)) = &self.otlp {
            routes.set(grpc_router(&self.parts, Routes::default(), external.clone()));
        }
        self.grpc_routes.set(self.identity.guard_grpc(grpc_router(&self.parts, grpc.routes(), external)));
        let http = http.fallback(|| async { ApiError::not_found() });
        let admin = Admin { parts: Arc::clone(&self.parts), links, overview, ingester_ids };
        let http = http_router(&self.parts, self.logins.clone(), http, admin, home, list_tenants, on_denied_push);
        if let Some((_, routes)) = &self.admin {
            routes.set(admin_port::router(http.clone()));
        }
        self.http_routes.set(self.identity.guard_http(http));
        self.service.set(ServiceState::Running);
    }

    /// Reports through gRPC health that this process takes no new work. Calls are still served.
    pub async fn set_not_serving(&self) {
        self.health.set_service_status("", ServingStatus::NotServing).await;
    }

    /// Closes all ports. Requests in flight get up to `server.graceful_shutdown_timeout` to finish, and are then
    /// cancelled.
    pub async fn close(&self) {
        let timeout = self.parts.config.server.graceful_shutdown_timeout.duration();
        let optional = self.admin.iter().chain(&self.otlp).map(|(port, _)| port);
        let ports = [&self.http, &self.grpc].into_iter().chain(optional);
        let closing: Vec<_> = ports.map(|port| port.close(timeout)).collect();
        if futures::future::join_all(closing).await.contains(&false) {
            tracing::warn!(
                after = ?timeout,
                "requests were cut off at shutdown; raise server.graceful_shutdown_timeout to let them finish"
            );
        }
    }
}

fn connections(parts: &ServerParts) -> Connections {
    let help = "Connections that were closed for lack of memory or file descriptors";
    let evictions = parts.metrics.register(|registry| registry.metric("skald_connections_evicted", help));
    // The other descriptors are for the WAL, the bucket and calls to other processes.
    let count_max = open_files_max().map_or(usize::MAX, |files| files / 3 * 2);
    Connections::new(&parts.memory, count_max, evictions)
}

async fn open(
    addr: SocketAddr,
    routes: &SharedRouter,
    tls: Option<Arc<Handshakes>>,
    connections: &Connections,
    idle_timeout: Option<Duration>,
) -> Result<Port, ServerError> {
    Port::open(addr, routes.clone(), tls, connections.clone(), idle_timeout)
        .await
        .map_err(|error| ServerError::Bind { addr, error })
}
