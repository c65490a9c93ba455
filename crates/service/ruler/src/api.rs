//! The rules API (`store`), what Grafana shows of rules and alerts (`prometheus`, `filter`), and what rulers ask one
//! another for it (`peers`). `bound` keeps users with a selector to their own groups.

mod bound;
mod error;
mod filter;
mod form;
mod peers;
mod prometheus;
mod store;

use std::sync::Arc;

use axum::{Router, routing::get};

use crate::shared::Shared;

/// All routes of the ruler.
pub(crate) fn router(shared: &Arc<Shared>) -> Router {
    let own = Router::new().route(peers::PATH, get(peers::own_groups));
    own.merge(store::routes()).merge(prometheus::routes()).with_state(Arc::clone(shared))
}
