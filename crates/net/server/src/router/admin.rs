//! The admin endpoints and status pages of every process, regardless of its roles.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use axum::{
    Form, Json, Router,
    extract::{Query, State},
    response::{IntoResponse, Response},
    routing::{MethodRouter, get},
};
use http::{HeaderMap, StatusCode, header, request::Parts};
use serde::{Deserialize, Serialize};
use skald_config::{Config, LogLevel, as_yaml, diff_yaml};
use skald_runtime::blocking;

use super::build_info::BuildInfo;
use crate::{
    api::{ApiError, Markup, accepts_html, root_of, status_page},
    auth::Audit,
    process::{ServerParts, ServiceState},
    telemetry::METRICS_CONTENT_TYPE,
};

/// The content of `/status`.
#[async_trait]
pub trait Overview: Send + Sync {
    /// The state of the cluster, for programs.
    async fn json(&self) -> serde_json::Value;
    /// The page above its links. `of_process` introduces the part that is about this process.
    async fn html(&self, of_process: Markup) -> Markup;
}

/// Lists some running ingesters, by which a client recognises one cluster at two addresses.
pub type IngesterIds = Arc<dyn Fn() -> Vec<String> + Send + Sync>;

/// State of the admin handlers.
pub(crate) struct Admin {
    pub(crate) parts: Arc<ServerParts>,
    /// Pages of the services, linked from `/status`.
    pub(crate) links: Vec<(&'static str, &'static str)>,
    pub(crate) overview: Option<Arc<dyn Overview>>,
    pub(crate) ingester_ids: Option<IngesterIds>,
}

/// Paths and descriptions of the built-in pages.
const PAGES: [(&str, &str); 6] = [
    ("/ready", "whether this process is ready"),
    ("/services", "its services and their states"),
    ("/config", "its configuration, ?mode=diff shows what differs from the defaults"),
    ("/metrics", "its metrics"),
    ("/log_level", "its log level, POST log_level=debug changes it"),
    ("/loki/api/v1/status/buildinfo", "its version"),
];

/// Builds the admin routes. `/` serves `home`, or the list of pages if there is none.
pub(crate) fn router(admin: Admin, home: Option<MethodRouter>) -> Router {
    let admin = Arc::new(admin);
    let list = |path: &'static str| {
        get(
            move |State(admin): State<Arc<Admin>>, headers: HeaderMap| async move { index(&admin, path, &headers).await },
        )
    };
    let home = home.unwrap_or_else(|| list("/").with_state(Arc::clone(&admin)));
    Router::new()
        .route("/status", list("/status"))
        .route("/ready", get(ready))
        .route("/services", get(services))
        .route("/config", get(config))
        .route("/metrics", get(metrics))
        .route("/log_level", get(log_level).post(set_log_level))
        .route("/loki/api/v1/status/buildinfo", get(build_info))
        .route("/loki/api/v1/whoami", get(whoami))
        .with_state(admin)
        .route("/", home)
}

async fn whoami(State(admin): State<Arc<Admin>>, parts: Parts) -> Json<serde_json::Value> {
    let mut identity = crate::auth::whoami(&parts);
    identity["ingester_ids"] = admin.ingester_ids.as_ref().map_or_else(Vec::new, |list| list()).into();
    Json(identity)
}

async fn ready(State(admin): State<Arc<Admin>>) -> Response {
    match admin.parts.lifecycle.ready() {
        Ok(()) => plain("ready\n".to_owned()),
        // The "not Running" message already ends with a newline.
        Err(reason) => ApiError::push(StatusCode::SERVICE_UNAVAILABLE, reason.trim_end().to_owned()).into_response(),
    }
}

async fn services(State(admin): State<Arc<Admin>>, headers: HeaderMap) -> Response {
    let lifecycle = &admin.parts.lifecycle;
    let services = lifecycle.services().into_iter().map(|(name, state)| format!("{name} => {state}\n"));
    let dependencies = lifecycle.dependencies().into_iter().map(|(name, state)| match state {
        Ok(()) => format!("{name} => {}\n", ServiceState::Running),
        Err(reason) => format!("{name} => {}: {reason}\n", ServiceState::Failed),
    });
    text_page(&headers, "Services", services.chain(dependencies).collect())
}

#[derive(Deserialize)]
struct ConfigQuery {
    #[serde(default)]
    mode: String,
}

async fn config(State(admin): State<Arc<Admin>>, Query(query): Query<ConfigQuery>, headers: HeaderMap) -> Response {
    let (title, text) = match query.mode.as_str() {
        "" => ("Configuration", as_yaml(&admin.parts.config)),
        "diff" => ("Configuration, as far as it differs from the defaults", diff_yaml(&admin.parts.config)),
        "defaults" => ("Defaults of the configuration", as_yaml(&Config::default())),
        mode => return ApiError::push(StatusCode::BAD_REQUEST, format!("unknown mode '{mode}'")).into_response(),
    };
    text_page(&headers, title, text)
}

async fn metrics(State(admin): State<Arc<Admin>>) -> Response {
    let metrics = admin.parts.metrics.clone();
    // Encoding reads files below /proc and walks every series.
    match blocking(move || metrics.encode()).await {
        Ok(text) => ([(header::CONTENT_TYPE, METRICS_CONTENT_TYPE)], text).into_response(),
        Err(error) => ApiError::internal(error.to_string()).into_response(),
    }
}

#[derive(Serialize)]
struct LevelResponse {
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<&'static str>,
    message: String,
}

async fn log_level(State(admin): State<Arc<Admin>>) -> Json<LevelResponse> {
    let message = format!("Current log level is {}", admin.parts.log.level().name());
    Json(LevelResponse { status: None, message })
}

#[derive(Deserialize)]
struct LevelForm {
    #[serde(default)]
    log_level: String,
}

async fn set_log_level(State(admin): State<Arc<Admin>>, audit: Audit, Form(form): Form<LevelForm>) -> Response {
    audit.detail("log_level", &form.log_level);
    match form.log_level.parse::<LogLevel>() {
        Ok(level) => {
            admin.parts.log.set_level(level);
            let message = format!("Log level set to {}", level.name());
            Json(LevelResponse { status: Some("success"), message }).into_response()
        }
        Err(error) => {
            let response = LevelResponse { status: Some("failed"), message: error.to_string() };
            (StatusCode::BAD_REQUEST, Json(response)).into_response()
        }
    }
}

async fn build_info() -> Json<BuildInfo> {
    Json(BuildInfo::THIS)
}

async fn index(admin: &Admin, path: &str, headers: &HeaderMap) -> Response {
    let accept = headers.get(header::ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    if accept.contains("application/json") {
        return match &admin.overview {
            Some(overview) => ([(header::VARY, "Accept")], Json(overview.json().await)).into_response(),
            None => ApiError::unavailable("starting", Duration::from_secs(1)).into_response(),
        };
    }
    let parts = &admin.parts;
    let root = root_of(&parts.config.server.http_path_prefix, path);
    let roles: Vec<&str> = parts.config.roles().into_iter().map(|role| role.name()).collect();
    let state = match parts.lifecycle.ready() {
        Ok(()) => "ready".to_owned(),
        Err(reason) => reason.to_string(),
    };
    let summary = format!("This process: Skald {} · {} · {state}", env!("CARGO_PKG_VERSION"), roles.join(", "));
    let overview = match &admin.overview {
        Some(overview) => overview.html(Markup::paragraph(&summary)).await,
        None => Markup::paragraph(&summary),
    };
    let rows = admin.links.iter().chain(&PAGES).map(|(path, description)| {
        let url = format!("{root}{}", path.trim_start_matches('/'));
        Markup::row(None, [Markup::link(&url, path), Markup::text(description)])
    });
    status_page(&root, "Status", &Markup::from_iter([overview, Markup::table(&["Page", "Shows"], rows)]))
}

/// Responds with an HTML page to browsers and with plain text to other clients.
fn text_page(headers: &HeaderMap, title: &str, text: String) -> Response {
    match accepts_html(headers) {
        true => status_page("./", title, &Markup::preformatted(&text)),
        false => plain(text),
    }
}

fn plain(text: String) -> Response {
    ([(header::CONTENT_TYPE, "text/plain; charset=utf-8")], text).into_response()
}
