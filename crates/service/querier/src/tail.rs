//! Live tail: `GET /loki/api/v1/tail`, a websocket with Loki's messages.
//!
//! A tail begins with the newest stored lines, then merges the new rows of all ingesters that may have some. This live
//! feed may lose rows: to a burst, a slow client, a change of the ring or a reconnection. The tail notices each such
//! gap and fills it from storage, where every row keeps the arrival number that a distributor's clock gave it. So
//! nothing queues without bound, and lines are skipped, and counted, only if the client is minutes behind.
//!
//! - `request`, `memory`, `deadline`, `connection`: parameters, limits, pings and the ways in which a tail ends.
//! - `session`: the main loop. `replay` reads its first lines.
//! - `link`, `backlog`, `feed`, `coverage`: the ingesters' streams, and the gaps in them.
//! - `missed`, `pieces`, `span`: reading a gap from storage. Rows that may be `hidden` take that way too.
//! - `output`, `seen`, `lines`, `message`, `cursor`: from rows to messages.

mod backlog;
mod connection;
mod coverage;
mod cursor;
mod deadline;
mod feed;
mod hidden;
mod lines;
mod link;
mod memory;
mod message;
mod missed;
mod output;
mod pieces;
mod replay;
mod request;
mod seen;
mod session;
mod span;

use std::{collections::HashMap, sync::Arc, time::Duration};

use axum::{
    Extension, Router,
    extract::{State, ws::rejection::WebSocketUpgradeRejection},
    http::{HeaderMap, StatusCode, Uri},
    response::{IntoResponse, Response},
    routing::get,
};
use parking_lot::Mutex;
use skald_access::User;
use skald_model::TenantId;
use skald_runtime::Clock;
use skald_server::{ApiError, Bounded, RequestScope, TailHandshake, wants_categorized_labels};
use tokio::sync::{Notify, Semaphore};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{cpu::Compute, error::Failure, executor::Executor};

use feed::Feed;
use memory::TailMemory;
use request::TailParams;

/// State shared by all tails.
pub(crate) struct TailHub {
    pub(crate) executor: Arc<Executor>,
    pub(crate) max_duration: Duration,
    pub(crate) clock: Clock,
    pub(crate) shutdown: CancellationToken,
    /// Ends the running tails, so that their clients reconnect.
    pub(crate) sent_away: Notify,
    /// Permits for the reads of tails that catch up while memory is short.
    pub(crate) scarce_searches: Semaphore,
    active: Mutex<HashMap<TenantId, u32>>,
    tails: TaskTracker,
}

/// Time for a client to read the last messages of an ending tail. A stopping querier waits this long for its clients.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// While memory is short, every busy tail drops rows and catches up. Together these reads would leave none for queries.
const SCARCE_SEARCHES_MAX: usize = 2;

impl TailHub {
    pub(crate) fn new(
        executor: Arc<Executor>,
        max_duration: Duration,
        clock: Clock,
        shutdown: CancellationToken,
    ) -> Self {
        Self {
            executor,
            max_duration,
            clock,
            shutdown,
            sent_away: Notify::new(),
            scarce_searches: Semaphore::new(SCARCE_SEARCHES_MAX),
            active: Mutex::default(),
            tails: TaskTracker::new(),
        }
    }

    /// Waits for all tails to end after the shutdown token is cancelled.
    pub(crate) async fn drain(&self) {
        self.tails.close();
        if tokio::time::timeout(CLOSE_TIMEOUT, self.tails.wait()).await.is_err() {
            tracing::debug!("clients of live tails did not take their last lines");
        }
    }

    /// Registers a new tail of the tenant.
    ///
    /// # Errors
    /// If the tenant has too many tails. The error is the reason for the close frame.
    fn acquire(self: &Arc<Self>, tenant: &TenantId) -> Result<TailPermit, String> {
        let max = self.executor.cluster.limits.for_tenant(tenant).max_concurrent_tail_requests;
        let mut active = self.active.lock();
        let count = active.entry(tenant.clone()).or_insert(0);
        if max > 0 && *count >= max {
            // The message must fit in a close frame, including the name of the setting.
            let count = *count + 1;
            return Err(format!(
                "max concurrent tail requests limit exceeded, count > limit ({count} > {max}): max_concurrent_tail_requests"
            ));
        }
        *count += 1;
        self.executor.metrics.tail_active.inc();
        Ok(TailPermit { hub: self.clone(), tenant: tenant.clone() })
    }
}

/// Guard that counts one active tail.
struct TailPermit {
    hub: Arc<TailHub>,
    tenant: TenantId,
}

impl Drop for TailPermit {
    fn drop(&mut self) {
        let mut active = self.hub.active.lock();
        if let Some(count) = active.get_mut(&self.tenant) {
            *count -= 1;
            if *count == 0 {
                active.remove(&self.tenant);
            }
        }
        self.hub.executor.metrics.tail_active.dec();
    }
}

/// The routes of live tail.
pub(crate) fn router(hub: Arc<TailHub>) -> Router {
    Router::new().route("/loki/api/v1/tail", get(tail)).route("/api/prom/tail", get(tail)).with_state(hub)
}

async fn tail(
    State(hub): State<Arc<TailHub>>,
    Bounded(tenant, bound): Bounded,
    user: Option<Extension<Arc<User>>>,
    headers: HeaderMap,
    uri: Uri,
    handshake: Result<TailHandshake, WebSocketUpgradeRejection>,
) -> Response {
    let text = uri.query().unwrap_or("").to_owned();
    let now_ns = hub.clock.now_ns();
    let mut limits = hub.executor.cluster.limits.for_tenant(&tenant);
    for own in user.iter().flat_map(|user| user.limits(&tenant)) {
        own.tighten(Arc::make_mut(&mut limits));
    }
    let job = hub.executor.compute(move |_, _| {
        let params = TailParams::parse(&text, now_ns).and_then(|params| params.limited(&limits, now_ns));
        Ok(params.map_err(Failure::bad_request)?.within(&bound, &limits))
    });
    let mut params = match job.await {
        Ok(params) => params,
        Err(failure) => return rejection(&failure).into_response(),
    };
    params.categorize |= wants_categorized_labels(&headers);
    let handshake = match handshake {
        Ok(handshake) => handshake,
        Err(rejection) => return rejection.into_response(),
    };
    if hub.shutdown.is_cancelled() {
        return ApiError::query(StatusCode::SERVICE_UNAVAILABLE, "server is shutting down").into_response();
    }
    let permit = match hub.acquire(&tenant) {
        Ok(permit) => permit,
        Err(reason) => return handshake.refuse(&reason),
    };
    let memory = match TailMemory::reserve(&hub.executor.memory, &tenant, &params.query) {
        Ok(memory) => memory,
        Err(shortage) => return handshake.refuse(&shortage.to_string()),
    };
    // Connect before the replay, or lines arriving in between would be missed.
    let feed = Feed::open(&hub.executor, hub.clock.clone(), tenant.clone(), &params).await;
    if let Err(text) = feed.check_quorum() {
        // Reject before the upgrade, because clients retry that.
        return ApiError::query(StatusCode::SERVICE_UNAVAILABLE, text).into_response();
    }
    let scope = RequestScope::current();
    let counted = hub.tails.token();
    handshake.accept(move |client| {
        scope.run(async move {
            connection::serve(&hub, tenant, params, feed, memory, client).await;
            drop(permit);
            drop(counted);
        })
    })
}

fn rejection(failure: &Failure) -> ApiError {
    let status = match failure {
        Failure::Final { status, .. } => StatusCode::from_u16(*status).ok(),
        _ => None,
    };
    ApiError::query(status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR), failure.to_string())
}
