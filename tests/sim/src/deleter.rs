//! Clients of the delete API, which make delete requests and cancel some of them.

use std::{rc::Rc, sync::Arc};

use axum::{body::Body, http::Request};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use skald_compactor::Compactor;
use tower::ServiceExt;

use crate::{
    removal::{CANCEL_PERIOD, DeleteFilter, DeleteRecord},
    rows::{STREAMS, TENANTS},
    settings::COMPACTORS,
    world::World,
};

/// Makes delete requests throughout the history.
pub(crate) async fn deleter(world: Rc<World>) {
    while !world.over.get() {
        world.idle(1_500..10_000).await;
        if let Some(compactor) = any_compactor(&world) {
            request_delete(&world, &compactor).await;
        }
    }
}

fn any_compactor(world: &World) -> Option<Arc<Compactor>> {
    world.services.compactor(world.random_below(COMPACTORS as u64) as usize)
}

async fn request_delete(world: &World, compactor: &Arc<Compactor>) {
    let digit = world.chance(75).then(|| world.random_below(10) as u8);
    let filter = DeleteFilter { stream: world.random_below(STREAMS.into()) as u8, digit };
    let tenant = world.random_below(TENANTS.len() as u64) as usize;
    let sent_at = world.time.now_ns();
    // All time, or only the last few hours.
    let from_s = if world.chance(50) { 1_500_000_000 } else { sent_at / 1_000_000_000 - 9_000 };
    let number = {
        let mut deletes = world.deletes.borrow_mut();
        let from = from_s * 1_000_000_000;
        deletes.push(DeleteRecord {
            tenant,
            filter,
            from,
            sent_at,
            id: None,
            accepted_at: None,
            cancel_sent_at: None,
            cancelled_at: None,
        });
        deletes.len() - 1
    };
    let query = utf8_percent_encode(&filter.query(), NON_ALPHANUMERIC).to_string();
    let id = call(compactor, "POST", tenant, &format!("query={query}&start={from_s}")).await;
    world.trace(|| format!("delete request {number} of tenant {tenant}, {filter:?}: {id:?}"));
    let Some(id) = id else { return };
    {
        let request = &mut world.deletes.borrow_mut()[number];
        request.accepted_at = Some(world.time.now_ns());
        request.id = Some(id.clone());
    }
    if world.chance(25) {
        world.idle(10..1_500).await;
        cancel(world, number, &id).await;
    }
}

async fn cancel(world: &World, number: usize, id: &str) {
    let Some(compactor) = any_compactor(world) else { return };
    let tenant = {
        let request = &mut world.deletes.borrow_mut()[number];
        request.cancel_sent_at = Some(world.time.now_ns());
        request.tenant
    };
    let done = call(&compactor, "DELETE", tenant, &format!("request_id={id}")).await.is_some();
    let request = &mut world.deletes.borrow_mut()[number];
    let in_time = world.time.now_ns() - request.sent_at < CANCEL_PERIOD.as_nanos() as i64;
    request.cancelled_at = (done && in_time).then(|| world.time.now_ns());
    world.trace(|| format!("delete request {number} is taken back: {done}"));
}

/// Calls the delete API. On success, returns the request id of the response, or an empty string if it has none.
async fn call(compactor: &Arc<Compactor>, method: &str, tenant: usize, query: &str) -> Option<String> {
    let request = Request::builder().method(method).header("X-Scope-OrgID", TENANTS[tenant]);
    let request = request.uri(format!("/loki/api/v1/delete?{query}")).body(Body::empty()).expect("a right request");
    let response = compactor.router().oneshot(request).await.expect("routes do not fail");
    let id = response.headers().get("x-delete-request-id").and_then(|id| id.to_str().ok()).unwrap_or_default();
    response.status().is_success().then(|| id.to_owned())
}
