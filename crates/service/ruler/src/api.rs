//! The ruler's HTTP API.
//!
//! - `store`: the rules API, which lists, reads, writes and deletes groups. `version` detects conflicting changes.
//! - `mute`: mutes and unmutes a rule.
//! - `prometheus`, `filter`, `form`: the state of rules and alerts, as Grafana reads it.
//! - `peers`: collects that state from the other rulers.
//! - `checkpoint`: this ruler's checkpoint, for the other rulers. `relay`: their alerts, for a receiver.
//! - `searches`: saved searches. `test_message`: an alert that tries the receivers.
//! - `bound`: restricts users with a selector to their own groups.

mod bound;
mod checkpoint;
mod error;
mod filter;
mod form;
mod mute;
mod peers;
mod prometheus;
mod relay;
mod searches;
mod store;
mod test_message;
mod version;

use std::sync::Arc;

use axum::{
    Router,
    routing::{get, post},
};

use crate::shared::Shared;

/// Routes that the other rulers rely on.
pub(crate) fn peer_router(shared: &Arc<Shared>) -> Router {
    Router::new()
        .route(crate::checkpoint::PATH, get(checkpoint::serve))
        .route(crate::notify::RELAY_PATH, post(relay::serve))
        .route(mute::CHANGED_PATH, post(mute::changed))
        .with_state(Arc::clone(shared))
}

/// Routes of the API.
pub(crate) fn router(shared: &Arc<Shared>) -> Router {
    let own = Router::new()
        .route(peers::PATH, get(peers::own_groups))
        .route(peers::DELIVERIES_PATH, get(peers::own_deliveries));
    own.merge(store::routes())
        .merge(prometheus::routes())
        .merge(mute::routes())
        .merge(searches::routes())
        .merge(test_message::routes())
        .with_state(Arc::clone(shared))
}
