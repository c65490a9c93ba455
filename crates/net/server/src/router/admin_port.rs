//! The optional admin port (`server.admin_listen_port`).
//!
//! Routes that need a cluster-wide permission move to this port, so that a firewall can hide them from push and query
//! clients. Both ports share one router, and the same TLS settings and users.

use std::{net::SocketAddr, sync::Arc};

use axum::{
    Extension, Router,
    extract::{MatchedPath, Request, State},
    middleware::Next,
    response::{IntoResponse, Redirect, Response},
};
use http::StatusCode;
use skald_access::{Requirement, Right};
use skald_config::ServerConfig;

use crate::{api::ApiError, process::Addresses};

/// Marks a request that arrived on the admin port.
#[derive(Clone, Copy)]
pub(super) struct OnAdminPort;

/// State of the [`middleware`] that divides the routes between the two ports.
#[derive(Clone)]
pub(crate) struct PortRouting {
    /// If false, the HTTP port serves all routes.
    pub(crate) has_admin_port: bool,
    /// `server.http_path_prefix`
    pub(crate) prefix: Arc<str>,
    /// True when `/` is the web UI.
    pub(crate) has_page: bool,
}

/// The address of the port, if there is one.
pub(crate) fn address(config: &ServerConfig, addresses: Addresses) -> Option<SocketAddr> {
    let ip = config.admin_listen_address.parse().unwrap_or(addresses.http);
    (config.admin_listen_port != 0).then(|| SocketAddr::new(ip, config.admin_listen_port))
}

/// Adapts the HTTP port's router to the admin port.
pub(crate) fn router(http: Router) -> Router {
    http.layer(Extension(OnAdminPort))
}

/// Rejects a request that arrived on the wrong port. Routes that need no permission are served on both.
pub(crate) async fn middleware(State(routing): State<PortRouting>, request: Request, next: Next) -> Response {
    let Some(path) = request.extensions().get::<MatchedPath>() else { return next.run(request).await };
    if !routing.has_admin_port {
        return next.run(request).await;
    }
    let route = path.as_str().strip_prefix(&*routing.prefix).unwrap_or(path.as_str());
    let is_admin = request.extensions().get::<OnAdminPort>().is_some();
    let text = match (Requirement::of(route, routing.has_page), is_admin) {
        // The web UI could not run queries on the admin port.
        (_, true) if matches!(route, "" | "/") => {
            return Redirect::temporary(&format!("{}/status", routing.prefix)).into_response();
        }
        (Some(Requirement::Nothing | Requirement::Login), _)
        | (Some(Requirement::Right(Right::Operate | Right::Metrics)), true) => None,
        (Some(Requirement::Right(Right::Operate | Right::Metrics)) | None, false) => {
            Some("this path is at server.admin_listen_port")
        }
        (_, true) => Some("this port is for operators; the path is at server.http_listen_port"),
        (_, false) => None,
    };
    match text {
        Some(text) => ApiError::push(StatusCode::NOT_FOUND, text).into_response(),
        None => next.run(request).await,
    }
}
