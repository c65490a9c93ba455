//! Protected resource metadata (RFC 9728), from which an assistant learns where its user signs in.
//!
//! The server does not know its public address, so it takes that from each request.

use axum::{
    Json, Router,
    response::{IntoResponse, Response},
    routing::get,
};
use http::{HeaderValue, StatusCode, header, request::Parts, uri::Authority};
use serde_json::json;
use skald_config::Config;

use crate::api::ApiError;

/// The route whose clients can sign in. Browsers need the `Basic` challenge on all others.
pub(super) const ASSISTANTS: &str = "/mcp";

/// This server as a resource that accepts the tokens of `auth.jwt.issuer`.
#[derive(Clone)]
pub(crate) struct Resource {
    issuer: String,
    scopes: Vec<String>,
    /// `server.http_path_prefix`
    prefix: String,
    has_tls: bool,
}

impl Resource {
    /// Returns `None` without an issuer.
    pub(crate) fn of(config: &Config) -> Option<Self> {
        (!config.auth.jwt.issuer.is_empty()).then(|| Self {
            issuer: config.auth.jwt.issuer.clone(),
            scopes: config.auth.jwt.scopes.clone(),
            prefix: config.server.http_path_prefix.clone(),
            has_tls: config.server.http_tls_config.has_cert(),
        })
    }

    /// The routes of the metadata. Clients try the one for their path first, then the one for the whole server.
    pub(crate) fn router(config: &Config) -> Router {
        let of_path = |path: &'static str| {
            let resource = Self::of(config);
            get(move |request: Parts| async move { metadata(resource.as_ref(), path, &request) })
        };
        Router::new()
            .route("/.well-known/oauth-protected-resource", of_path(""))
            .route("/.well-known/oauth-protected-resource/mcp", of_path(ASSISTANTS))
    }

    /// Makes a 401 `response` name the metadata. Clients read only the first challenge, so it replaces the other.
    pub(super) fn challenge(&self, request: &Parts, has_credentials: bool, response: &mut Response) {
        let Some(url) = self.url(request) else { return };
        if response.status() != StatusCode::UNAUTHORIZED {
            return;
        }
        let error = if has_credentials { ", error=\"invalid_token\"" } else { "" };
        let metadata = format!("{url}/.well-known/oauth-protected-resource{ASSISTANTS}");
        let scope =
            if self.scopes.is_empty() { String::new() } else { format!(", scope=\"{}\"", self.scopes.join(" ")) };
        if let Ok(value) =
            HeaderValue::try_from(format!("Bearer realm=\"Skald\"{error}, resource_metadata=\"{metadata}\"{scope}"))
        {
            response.headers_mut().insert(header::WWW_AUTHENTICATE, value);
        }
    }

    /// The server's address as the client wrote it, with the prefix.
    fn url(&self, request: &Parts) -> Option<String> {
        // Each proxy may append its own value. The first is the client's.
        let first = |name: &str| {
            let text = request.headers.get(name)?.to_str().ok()?;
            text.split(',').next().map(str::trim).filter(|value| !value.is_empty())
        };
        let own_host = request.uri.authority().map(Authority::as_str).or_else(|| first("host"));
        let host: Authority = first("x-forwarded-host").or(own_host)?.parse().ok()?;
        let has_tls = first("x-forwarded-proto").map_or(self.has_tls, |scheme| scheme.eq_ignore_ascii_case("https"));
        let scheme = if has_tls { "https" } else { "http" };
        Some(format!("{scheme}://{host}{}", self.prefix))
    }
}

fn metadata(resource: Option<&Resource>, path: &str, request: &Parts) -> Response {
    let Some(resource) = resource else {
        let text = "this server has no identity provider: auth.jwt.issuer is not set";
        return ApiError::push(StatusCode::NOT_FOUND, text).into_response();
    };
    let Some(url) = resource.url(request) else {
        return ApiError::push(StatusCode::BAD_REQUEST, "the request names no valid host").into_response();
    };
    let document = json!({
        "resource": format!("{url}{path}"),
        "resource_name": "Skald",
        "authorization_servers": [resource.issuer],
        "bearer_methods_supported": ["header"],
        "scopes_supported": resource.scopes,
    });
    // The document depends on headers, so a shared cache must not give it to other clients.
    ([(header::CACHE_CONTROL, "no-store")], Json(document)).into_response()
}
