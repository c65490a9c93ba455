//! Mutes and unmutes an alerting rule, and tells the other rulers.

use std::{sync::Arc, time::Duration};

use axum::{
    Extension, Json, Router,
    extract::{Path, Query, State},
    http::{HeaderMap, StatusCode},
    routing::post,
};
use futures::future::join_all;
use serde::Deserialize;
use serde_json::{Value, json};
use skald_access::User;
use skald_limits::Period;
use skald_server::{ApiError, Bounded};

use super::{
    bound::within,
    error::{api_error, store_error},
    form::MuteForm,
    peers::{definitions, others},
    prometheus::Envelope,
};
use crate::{mutes::MuteError, rules::GroupKey, shared::Shared};

/// Path at which a ruler is told that mutes have changed.
pub(super) const CHANGED_PATH: &str = "/ruler/mutes";

/// Longest wait for another ruler to read them.
const ANNOUNCE_WAIT: Duration = Duration::from_secs(2);

/// A forgotten mute must end.
const DURATION_MAX: Period = Period::days(30);

#[derive(Default, Deserialize)]
#[serde(default)]
struct Params {
    alert: String,
    duration: String,
    /// Clients resolve `.` and `..` in a path, even if they are escaped.
    group: Option<String>,
}

/// Unmuting is no `DELETE`: a client that resolves a `.` in this path would delete a group.
pub(super) fn routes() -> Router<Arc<Shared>> {
    Router::new().route("/loki/api/v1/rules/{namespace}/{group}/mute", post(mute))
}

async fn mute(
    State(shared): State<Arc<Shared>>,
    Bounded(tenant, bound): Bounded,
    Path((namespace, group)): Path<(String, String)>,
    Query(params): Query<Params>,
    user: Option<Extension<Arc<User>>>,
) -> Result<Json<Envelope>, ApiError> {
    let Some(Period(duration)) = params.duration.parse().ok().filter(|it: &Period| it.0 <= DURATION_MAX.0) else {
        let text = format!("a mute needs a duration of at most {DURATION_MAX}, such as 2h, or 0 to end it");
        return Err(api_error(StatusCode::BAD_REQUEST, text));
    };
    let (key, alert) = (GroupKey { tenant, namespace, group: params.group.unwrap_or(group) }, params.alert);
    let mut groups = definitions(&shared, &key.tenant).await.map_err(store_error)?;
    groups.retain(|other, group| *other == key && group.rules.iter().any(|rule| rule.alert == alert));
    if alert.is_empty() || within(&shared, groups, &bound).await.map_err(store_error)?.is_empty() {
        return Err(api_error(
            StatusCode::NOT_FOUND,
            "this group does not exist, or has no alerting rule of this name",
        ));
    }
    let changed = if duration.is_zero() {
        let removed = shared.mutes.remove(|group, name| *group == key && name == alert).await;
        removed.map(|_| Value::Null).map_err(MuteError::from)
    } else if shared.notifier.has_webhook(&key.tenant) {
        let by = user.map(|user| user.name().to_owned());
        shared.mutes.set(&key, &alert, by, duration).await.map(|mute| json!(MuteForm::new(mute)))
    } else {
        let text = "a mute affects only the webhook, and this tenant has none; silence the alert in Alertmanager";
        return Err(api_error(StatusCode::BAD_REQUEST, text));
    };
    let data = changed.map_err(|error| match error {
        MuteError::Blob(_) => api_error(StatusCode::SERVICE_UNAVAILABLE, error.to_string()),
        _ => api_error(StatusCode::BAD_REQUEST, error.to_string()),
    })?;
    announce(&shared).await;
    Ok(Json(Envelope::success(data)))
}

/// Ends the mutes of deleted groups, so that a new rule of the same name is heard.
pub(super) async fn forget(shared: &Shared, groups: &[GroupKey]) {
    match shared.mutes.remove(|group, _| groups.contains(group)).await {
        Ok(true) => announce(shared).await,
        Ok(false) => {}
        Err(error) => {
            tracing::warn!(%error, "cannot delete the mutes of removed rule groups; any stay until they expire")
        }
    }
}

/// Has the other rulers read the mutes. One that misses this reads them with the rules.
async fn announce(shared: &Shared) {
    let rulers = others(shared);
    join_all(rulers.iter().map(|ruler| shared.rulers.post(ruler, CHANGED_PATH, Vec::new(), ANNOUNCE_WAIT))).await;
}

pub(super) async fn changed(State(shared): State<Arc<Shared>>, headers: HeaderMap) -> Result<StatusCode, ApiError> {
    if !shared.rulers.is_sender(&headers) {
        return Err(api_error(StatusCode::FORBIDDEN, "only the rulers of this cluster may ask this"));
    }
    shared.mutes.refresh().await;
    Ok(StatusCode::NO_CONTENT)
}
