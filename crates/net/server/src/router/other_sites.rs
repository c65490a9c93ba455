//! Keeps out the pages of other sites, with or without users. [`Browser`] recognises their requests.

use std::{net::SocketAddr, sync::Arc};

use axum::{
    extract::{ConnectInfo, MatchedPath, Request, State},
    middleware::Next,
    response::{IntoResponse, Response},
};
use http::{HeaderValue, Method, StatusCode, header, uri::Authority};
use skald_access::{Browser, Requirement, Right};
use skald_config::Config;

use super::admin_port::OnAdminPort;
use crate::{
    api::ApiError,
    auth::{Denial, DeniedPush, Logins, OnDeniedPush},
};

/// State of the [`http`] middleware.
pub(super) struct OtherSites {
    config: Arc<Config>,
    logins: Option<Arc<Logins>>,
    /// True when `/` is the web UI.
    has_page: bool,
    checks_host_on_http_port: bool,
    checks_host_on_admin_port: bool,
    /// `None` unless this process takes pushes.
    on_denied_push: Option<OnDeniedPush>,
}

impl OtherSites {
    pub(super) fn new(
        config: &Arc<Config>,
        logins: Option<Arc<Logins>>,
        has_page: bool,
        on_denied_push: Option<OnDeniedPush>,
    ) -> Arc<Self> {
        Arc::new(Self {
            config: Arc::clone(config),
            logins,
            has_page,
            checks_host_on_http_port: config.checks_host_on_http_port(),
            checks_host_on_admin_port: config.checks_host_on_admin_port(),
            on_denied_push,
        })
    }

    fn is_push(&self, route: &str) -> bool {
        Requirement::of(route, self.has_page) == Some(Requirement::Right(Right::Push))
    }

    /// Tells the distributor of a refused `request`, if it is a push.
    fn note_refusal(&self, route: &str, request: Request) {
        if let Some(note) = &self.on_denied_push
            && self.is_push(route)
        {
            note(DeniedPush::CrossSite, &request.into_parts().0);
        }
    }

    /// The host of a request that may come from a page which has pointed its name at this machine.
    fn rebound_host<'b>(&self, browser: &'b Browser<'_>, route: &str, is_admin_port: bool) -> Option<&'b str> {
        let is_checked = if is_admin_port { self.checks_host_on_admin_port } else { self.checks_host_on_http_port };
        if !is_checked || route == "/ready" {
            return None;
        }
        let host = browser.foreign_host(&self.config.server.allowed_hosts)?;
        // Agents drop their lines after 403. A browser's push always has an origin.
        if self.is_push(route) && browser.origin.is_empty() { None } else { Some(host) }
    }

    fn is_forged(&self, browser: &Browser<'_>, route: &str) -> bool {
        if !browser.is_cross_site(route) || Requirement::of(route, self.has_page) == Some(Requirement::Nothing) {
            return false;
        }
        // With users, even a link would act in the name of one.
        self.logins.is_some() || !browser.is_harmless_link(route)
    }
}

/// Middleware of the HTTP and admin ports.
pub(super) async fn http(State(sites): State<Arc<OtherSites>>, request: Request, next: Next) -> Response {
    let browser = browser(&request);
    // An unmatched path gets only 404, or 503 during startup, after which agents must retry.
    if let Some(path) = request.extensions().get::<MatchedPath>().cloned() {
        let path = path.as_str();
        let route = path.strip_prefix(&sites.config.server.http_path_prefix).unwrap_or(path);
        if let Some(host) = sites.rebound_host(&browser, route, request.extensions().get::<OnAdminPort>().is_some()) {
            let text = format!(
                "this server answers only to local and listed names; if {host:?} is its name, add that to \
                 server.allowed_hosts"
            );
            sites.note_refusal(route, request);
            return ApiError::push(StatusCode::FORBIDDEN, text).into_response();
        }
        if sites.is_forged(&browser, route) {
            let client = request.extensions().get::<ConnectInfo<SocketAddr>>().map(|peer| peer.0.ip().to_canonical());
            sites.note_refusal(route, request);
            let Some(logins) = &sites.logins else { return Denial::CrossSite.into_response() };
            return logins.deny(Denial::CrossSite, client).await;
        }
    }
    let is_browser = browser.is_browser();
    let mut response = next.run(request).await;
    // Over plain HTTP, another site's script tag or frame looks like a link. Whether it loads would reveal the status.
    if is_browser {
        response.headers_mut().insert("cross-origin-resource-policy", HeaderValue::from_static("same-origin"));
        response.headers_mut().insert(header::X_FRAME_OPTIONS, HeaderValue::from_static("DENY"));
    }
    response
}

/// Middleware of the gRPC ports. They have no pages of their own, and would take a call in any page's `POST`.
pub(super) async fn grpc(request: Request, next: Next) -> Response {
    if request.headers().contains_key(header::ORIGIN) {
        return Denial::CrossSite.into_response();
    }
    next.run(request).await
}

fn browser(request: &Request) -> Browser<'_> {
    let headers = request.headers();
    let text = |name: &str| headers.get(name).map_or("", |value| value.to_str().unwrap_or("not.ascii"));
    Browser {
        is_plain_get: matches!(*request.method(), Method::GET | Method::HEAD)
            && !headers.contains_key(header::SEC_WEBSOCKET_KEY),
        fetch_site: text("sec-fetch-site"),
        fetch_dest: text("sec-fetch-dest"),
        origin: text("origin"),
        host: request.uri().authority().map_or_else(|| text("host"), Authority::as_str),
        forwarded_host: text("x-forwarded-host"),
        user_agent: text("user-agent"),
    }
}
