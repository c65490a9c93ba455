//! Web pages: the web UI on query frontends, and status pages on every process. A status page shows the view of
//! the process that serves it, which for `/status` includes what the other processes answer.

mod cluster;
mod example;
mod figures;
mod gossip;
mod overview;
mod pending_retention;
mod refusals;
mod tenants;

use std::sync::Arc;

use axum::{
    Router,
    extract::State,
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse, Redirect, Response},
    routing::get,
};
use skald_config::Role;
use skald_gossip::{Gossip, MemberlistStatus, RingStatus, forget_request, status_json};
use skald_page::Page;
use skald_ring::{
    COMPACTOR_RING, DISTRIBUTOR_RING, INDEX_GATEWAY_RING, INGESTER_RING, RULER_RING, RingConfig, SCHEDULER_RING,
};
use skald_ring_store::RingStores;
use skald_server::{ApiError, Audit, root_of, status_page};
use skald_wire::api::process_server;

use crate::process::Process;

const PAGES: [(&str, &str); 6] = [
    ("/ring", INGESTER_RING),
    ("/distributor/ring", DISTRIBUTOR_RING),
    ("/indexgateway/ring", INDEX_GATEWAY_RING),
    ("/compactor/ring", COMPACTOR_RING),
    ("/scheduler/ring", SCHEDULER_RING),
    ("/ruler/ring", RULER_RING),
];

/// Adds the web UI, the ring pages, `/memberlist` and `/tenants`.
pub(crate) fn add(process: &mut Process) {
    // With a prefix the page has two addresses, with and without a trailing slash.
    let root = match process.shared.config.server.http_path_prefix.as_str() {
        "" => "./".to_owned(),
        prefix => format!("{prefix}/"),
    };
    let page = Page::new(&root);
    // The status pages use these assets, too.
    process.route(page.assets());
    if process.runs(Role::QueryFrontend) {
        process.mount.home = Some(page.home());
        process.route(example::router());
    }
    process.route(router(process.shared.gossip.clone(), process.shared.ring));
    process.route(members(process.shared.gossip.clone(), Arc::clone(&process.shared.ring_stores)));
    process.mount.links.push(("/ring", "the ring of ingesters"));
    process.mount.links.push(("/memberlist", "members of the cluster"));
    let observer = Arc::new(cluster::Observer {
        shared: Arc::clone(&process.shared),
        lifecycle: process.lifecycle.clone(),
        metrics: process.metrics.clone(),
        avoided_queriers: process.avoided_queriers.clone(),
        flush_failure: process.flush_failure.clone(),
    });
    process.mount.grpc.add_service(process_server(observer.clone()));
    process.mount.overview = Some(Arc::new(overview::Overview { observer, of_roles: process.status_rows.clone() }));
    process.route(tenants::router(process.metrics.clone(), process.shared.clone()));
    process.mount.links.push(("/tenants", "tenants, and what each sends, stores and asks"));
    let gossip = process.shared.gossip.clone();
    process.mount.ingester_ids = Some(Arc::new(move || ingester_ids(&gossip)));
}

/// Identifies the runs of the oldest ingesters. The cluster's ID would not do, because a restored backup has the same.
fn ingester_ids(gossip: &Gossip) -> Vec<String> {
    /// Two processes agree on one of them even while ingesters restart.
    const IDS_MAX: usize = 3;
    let rings = gossip.snapshot();
    let running = rings.records(INGESTER_RING).filter(|record| !record.instance.is_restored());
    let mut runs: Vec<_> = running.filter_map(|record| record.instance.incarnation).collect();
    runs.sort_unstable();
    runs.iter().take(IDS_MAX).map(|run| format!("{:016x}", run.random)).collect()
}

fn router(gossip: Gossip, config: RingConfig) -> Router {
    let mut router = Router::new();
    for (path, ring) in PAGES {
        let show = move |State(gossip): State<Gossip>, headers: HeaderMap| async move {
            let status = RingStatus::new(&gossip, ring, &config);
            let html = || status_page(&root_of("", path), &format!("Ring: {ring}"), &gossip::ring(&status));
            page(&headers, || status_json(&status), html)
        };
        let forget = move |State(gossip): State<Gossip>, audit: Audit, form: String| async move {
            let Some(id) = forget_request(&form) else {
                return Err(ApiError::push(StatusCode::BAD_REQUEST, "the form must hold forget=<instance id>"));
            };
            audit.detail("forget", &id);
            match gossip.forget(ring, &id) {
                // Relative, because the full path may start with `server.http_path_prefix`.
                true => Ok(Redirect::to("ring")),
                false => Err(ApiError::push(StatusCode::NOT_FOUND, format!("no instance {id} in this ring"))),
            }
        };
        router = router.route(path, get(show).post(forget));
    }
    router.with_state(gossip)
}

/// The route of `/memberlist`, which shows the means by which the rings are exchanged.
fn members(gossip: Gossip, stores: Arc<RingStores>) -> Router {
    let show = move |headers: HeaderMap| async move {
        let (status, stores) = (MemberlistStatus::new(&gossip).await, stores.status());
        let html = || status_page("./", "Gossip", &gossip::memberlist(&status, &stores));
        page(&headers, || gossip::memberlist_json(&status, &stores), html)
    };
    Router::new().route("/memberlist", get(show))
}

/// Responds with JSON if the request accepts it, and with HTML otherwise.
fn page(headers: &HeaderMap, json: impl FnOnce() -> String, html: impl FnOnce() -> Response) -> Response {
    let accept = headers.get(header::ACCEPT).and_then(|v| v.to_str().ok()).unwrap_or_default();
    match accept.contains("application/json") {
        true => ([(header::CONTENT_TYPE, "application/json")], json()).into_response(),
        false => html(),
    }
}

#[cfg(test)]
mod tests {

    use anyhow::{Context, Result, ensure};
    use axum::{body::Body, http::Request};
    use skald_ring::{Instance, State};
    use tower::ServiceExt;

    use super::*;

    #[tokio::test]
    async fn form_forgets_a_member_of_its_own_ring() -> Result<()> {
        let gossip = Gossip::in_process(skald_runtime::Clock::fixed(1_000_000_000));
        gossip.update(DISTRIBUTOR_RING, Instance::new(DISTRIBUTOR_RING, "d-0", "x:1")).context("a member")?;
        let router = router(gossip.clone(), RingConfig::default());
        for (path, form, status, state) in [
            ("/distributor/ring", "id=d-0", 400, State::Pending),
            ("/distributor/ring", "forget=d-1", 404, State::Pending),
            ("/ring", "forget=d-0", 404, State::Pending),
            ("/distributor/ring", "forget=d-0", 303, State::Left),
            ("/distributor/ring", "forget=d-0", 404, State::Left),
        ] {
            let request = Request::post(path).body(Body::from(form)).context("a request")?;
            let response = router.clone().oneshot(request).await?;
            let snapshot = gossip.snapshot();
            let found = snapshot.get(DISTRIBUTOR_RING, "d-0").context("the record stays")?.instance.state;
            ensure!(
                (response.status().as_u16(), found) == (status, state),
                "{path} {form}: {} {found:?}",
                response.status()
            );
        }
        Ok(())
    }
}
