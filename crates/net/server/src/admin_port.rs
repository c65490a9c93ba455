//! `server.admin_listen_port`: the routes that need the right `operate` move to a port of their own, which a firewall can
//! keep from those who push and query. Both ports have the same routes behind them, and the same TLS and users.

use std::{net::SocketAddr, sync::Arc};

use axum::{
    Extension, Router,
    extract::{MatchedPath, Request, State},
    middleware::Next,
    response::{IntoResponse, Redirect, Response},
};
use http::StatusCode;
use skald_access::{Need, Right};
use skald_config::ServerConfig;

use crate::{Addresses, ApiError};

/// Marks a request that came in at the operators' port.
#[derive(Clone, Copy)]
struct AtAdminPort;

/// The surroundings of the routes that are divided.
#[derive(Clone)]
pub(crate) struct Division {
    /// False: there is one port, which has all routes.
    pub(crate) has_admin_port: bool,
    /// `server.http_path_prefix`
    pub(crate) prefix: Arc<str>,
    /// True when `/` is the search page.
    pub(crate) has_page: bool,
}

/// The address of the port, if there is one.
pub(crate) fn address(config: &ServerConfig, addresses: Addresses) -> Option<SocketAddr> {
    let ip = config.admin_listen_address.parse().unwrap_or(addresses.http);
    (config.admin_listen_port != 0).then(|| SocketAddr::new(ip, config.admin_listen_port))
}

/// The routes of the HTTP port as the operators' port has them.
pub(crate) fn router(http: Router) -> Router {
    http.layer(Extension(AtAdminPort))
}

/// Refuses a request that is at the wrong port. Routes that need no right are at both.
pub(crate) async fn middleware(State(division): State<Division>, request: Request, next: Next) -> Response {
    let Some(path) = request.extensions().get::<MatchedPath>().filter(|_| division.has_admin_port) else {
        return next.run(request).await;
    };
    let route = path.as_str().strip_prefix(&*division.prefix).unwrap_or(path.as_str());
    let is_admin = request.extensions().get::<AtAdminPort>().is_some();
    let text = match (Need::of(route, division.has_page), is_admin) {
        // The search page could ask nothing there.
        (_, true) if matches!(route, "" | "/") => {
            return Redirect::temporary(&format!("{}/status", division.prefix)).into_response();
        }
        (Some(Need::Nothing | Need::Login), _) | (Some(Need::Right(Right::Operate)), true) => None,
        (Some(Need::Right(Right::Operate)) | None, false) => Some("this path is at server.admin_listen_port"),
        (_, true) => Some("this port is for operators; the path is at server.http_listen_port"),
        (_, false) => None,
    };
    match text {
        Some(text) => ApiError::push(StatusCode::NOT_FOUND, text).into_response(),
        None => next.run(request).await,
    }
}
