//! `/prometheus/api/v1/rules` and `/alerts`, which Grafana Alerting reads. Errors are JSON too.

use std::sync::Arc;

use axum::{
    Json, Router,
    extract::{Query, State},
    http::StatusCode,
    response::{IntoResponse, Response},
    routing::get,
};
use futures::future::OptionFuture;
use serde::Serialize;
use serde_json::{Value, json};
use skald_limits::mask_urls;
use skald_memory::{Part, Share};
use skald_server::{ApiError, Bounded};

use super::{
    filter::Filter,
    form::GroupForm,
    peers::{all_deliveries, all_groups},
};
use crate::{notify::Delivery, shared::Shared};

/// Copies of a tenant's rules and alerts in a response: as forms, as values, and as text with room to grow.
const COPIES: usize = 4;

/// The envelope of every response. All fields are always present.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Envelope {
    status: &'static str,
    data: Value,
    error_type: &'static str,
    error: String,
}

impl Envelope {
    pub(super) fn success(data: Value) -> Self {
        Self { status: "success", data, error_type: "", error: String::new() }
    }

    fn error(status: StatusCode, error: String) -> Response {
        // Internal errors may quote a setting, so URLs are masked as in all other error responses.
        let (error_type, error) = match status.is_client_error() {
            true => ("bad_data", error),
            false => ("server_error", mask_urls(&error).into_owned()),
        };
        (status, Json(Self { status: "error", data: Value::Null, error_type, error })).into_response()
    }
}

pub(super) fn routes() -> Router<Arc<Shared>> {
    Router::new().route("/prometheus/api/v1/rules", get(rules)).route("/prometheus/api/v1/alerts", get(alerts))
}

async fn rules(
    State(shared): State<Arc<Shared>>,
    tenant: Result<Bounded, ApiError>,
    Query(params): Query<Vec<(String, String)>>,
) -> Response {
    let filter = match Filter::parse(params) {
        Ok(filter) => filter,
        Err(error) => return Envelope::error(StatusCode::BAD_REQUEST, error),
    };
    let deliveries = OptionFuture::from(tenant.as_ref().ok().map(|Bounded(tenant, _)| {
        let (shared, tenant) = (&shared, tenant.clone());
        async move { all_deliveries(shared, &tenant).await }
    }));
    let is_bounded = tenant.as_ref().is_ok_and(|Bounded(_, bound)| !bound.is_open());
    match tokio::join!(groups(&shared, tenant), deliveries) {
        (Ok((mut groups, _memory)), mut deliveries) => {
            if is_bounded {
                // The names of other rules are hidden from a user with a selector.
                let is_visible = |name: &str| groups.iter().flat_map(|group| &group.rules).any(|it| it.name == name);
                for delivery in deliveries.iter_mut().flatten() {
                    delivery.given_up.retain(|given_up| is_visible(&given_up.alert));
                }
            }
            let next = filter.apply(&mut groups);
            let mut data = json!({ "groups": groups });
            if let Some(deliveries) = deliveries.filter(|all| !all.is_empty()) {
                data["deliveries"] = deliveries.iter().map(|delivery| shown(delivery, is_bounded)).collect();
            }
            if let Some(token) = next {
                data["groupNextToken"] = token.into();
            }
            Json(Envelope::success(data)).into_response()
        }
        (Err(response), _) => response,
    }
}

/// The number of waiting messages includes those of hidden rules, so a user with a selector does not get it.
fn shown(delivery: &Delivery, is_bounded: bool) -> serde_json::Value {
    let mut shown = json!(delivery);
    if is_bounded && let Some(fields) = shown.as_object_mut() {
        fields.remove("waiting");
    }
    shown
}

async fn alerts(State(shared): State<Arc<Shared>>, tenant: Result<Bounded, ApiError>) -> Response {
    match groups(&shared, tenant).await {
        Ok((groups, _memory)) => {
            let rules = groups.into_iter().flat_map(|group| group.rules);
            let alerts: Vec<_> = rules.filter_map(|rule| rule.alerts).flatten().collect();
            Json(Envelope::success(json!({ "alerts": alerts }))).into_response()
        }
        Err(response) => response,
    }
}

/// Returns the tenant's groups, and the memory for writing them.
async fn groups(shared: &Shared, tenant: Result<Bounded, ApiError>) -> Result<(Vec<GroupForm>, Share), Response> {
    let internal_error = |text: String| Envelope::error(StatusCode::INTERNAL_SERVER_ERROR, text);
    let Bounded(tenant, bound) = tenant.map_err(|error| Envelope::error(error.status(), error.message().to_owned()))?;
    let memory = shared.memory.share(Part::Queries);
    let bytes = COPIES * (shared.groups.used_by(&tenant) + shared.results.used_by(&tenant));
    memory.hold(bytes as u64).map_err(|error| Envelope::error(StatusCode::TOO_MANY_REQUESTS, error.to_string()))?;
    let groups = all_groups(shared, &tenant, &bound).await.map_err(|error| internal_error(error.to_string()))?;
    Ok((groups, memory))
}
