//! An alert that tries the receivers of a tenant. The caller chooses none of its text, and learns only the results.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use axum::{Json, Router, extract::State, http::StatusCode, routing::get};
use serde_json::{Value, json};
use skald_model::Labels;
use skald_rules::Notification;
use skald_server::{ApiError, Bounded};

use super::error::api_error;
use crate::shared::Shared;

/// Least time between two test messages of a tenant at one ruler.
const INTERVAL: Duration = Duration::from_secs(30);

/// Longest wait for the results. A receiver that hangs has timed out once by then.
const WAIT: Duration = Duration::from_secs(12);

/// The alert outlasts the wait of Alertmanager's groups.
const FIRING_NS: i64 = 120_000_000_000;

pub(super) fn routes() -> Router<Arc<Shared>> {
    Router::new().route("/loki/api/v1/alerts/test", get(describe).post(send))
}

async fn describe(State(shared): State<Arc<Shared>>, Bounded(tenant, _): Bounded) -> Json<Value> {
    let interval = shared.config.evaluation_interval.0.as_secs_f64();
    let (has_receivers, has_webhook) = (shared.notifier.has_receivers(&tenant), shared.notifier.has_webhook(&tenant));
    Json(json!({"has_receivers": has_receivers, "has_webhook": has_webhook, "evaluation_interval": interval}))
}

async fn send(
    State(shared): State<Arc<Shared>>,
    Bounded(tenant, _): Bounded,
) -> Result<(StatusCode, Json<Value>), ApiError> {
    if !shared.notifier.has_receivers(&tenant) {
        return Err(api_error(
            StatusCode::BAD_REQUEST,
            "alerts have no receiver: set ruler.webhook_url or ruler.alertmanager_url",
        ));
    }
    if !shared.notifier.admit_test(&tenant, INTERVAL) {
        return Err(ApiError::rate_limited(format!("a test message can be sent every {INTERVAL:?}"), INTERVAL));
    }
    let now = shared.clock.now_ns();
    let test = Notification {
        labels: Labels::from_pairs([("alertname", "SkaldTestMessage")]),
        annotations: BTreeMap::from([("summary".to_owned(), "This is a test. Skald's alerts arrive here.".to_owned())]),
        starts_at: now,
        ends_at: now + FIRING_NS,
    };
    let link = shared.links.of(&tenant, "", shared.clock.now_ms(), shared.clock.now_ms());
    let alert = shared.wire_alert(test, link);
    let deliveries = shared.notifier.send_and_wait(&tenant, alert, WAIT).await;
    Ok((StatusCode::ACCEPTED, Json(json!({"deliveries": deliveries}))))
}
