//! Notices: findings of the start that would otherwise surprise. They go to the log, and the web UI shows them.

mod loki;
mod notice;
mod retention;
mod tenants;
mod unread_file;

use std::{sync::Arc, time::Duration};

use axum::{Json, Router, routing::get};
use serde_json::{Value, json};
use skald_config::{Loaded, Role};
use skald_server::Queryable;
use tokio::time::timeout;

use crate::{installation::Skaldctl, process::Process};
use loki::LokiData;
use notice::Notice;
pub(crate) use tenants::warning as tenants_warning;
pub(crate) use unread_file::warning as unread_file_warning;

/// Longest wait for the bucket, in the start and in a request. A search that takes longer goes on in the background.
const STORE_WAIT: Duration = Duration::from_secs(2);

/// Looks for Loki's data, and adds `/loki/api/v1/status/notices`.
pub(crate) async fn add(process: &mut Process, loaded: &Loaded, skaldctl: &Skaldctl) {
    // Compactors have the bucket open, and every installation has one.
    let mut loki = None;
    if process.runs(Role::Compactor)
        && let Some(store) = process.shared.opened_store()
    {
        let address = format!("{}://{}", process.shared.dialer.scheme(), process.shared.identity.http);
        let data = Arc::new(LokiData::new(loaded, store, &address, &skaldctl.command()));
        let (searching, shutdown) = (Arc::clone(&data), process.lifecycle.shutdown_token());
        let search = tokio::spawn(async move { shutdown.run_until_cancelled(searching.announce()).await });
        let _ = timeout(STORE_WAIT, search).await;
        loki = Some(data);
    }
    let tenants = tenants::notice(loaded).map(Notice::into_json);
    let limits = loaded.config.compactor.retention_enabled.then(|| process.shared.limits.clone());
    // Not every user is an operator, so a server with users keeps its paths to itself.
    let skaldctl = if loaded.config.auth.has_users() { &Skaldctl::ByName } else { skaldctl }.command();
    let list = move |Queryable(own): Queryable| async move {
        let period = limits.and_then(|limits| retention::notice(&limits, &own));
        let found = match &loki {
            Some(loki) => timeout(STORE_WAIT, loki.notice()).await.ok().flatten(),
            None => None,
        };
        let current = found.into_iter().chain(period).map(Notice::into_json);
        let notices: Vec<Value> = tenants.into_iter().chain(current).collect();
        Json(json!({ "notices": notices, "skaldctl": skaldctl }))
    };
    process.route(Router::new().route("/loki/api/v1/status/notices", get(list)));
}
