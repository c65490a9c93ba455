//! Replay of stored lines at the start of a tail.

use std::time::{Duration, Instant};

use futures::FutureExt;
use skald_logql_engine::LogEntries;
use skald_model::{Direction, TenantId};
use skald_server::query_text;
use skald_wire::task::{LogTask, requested_range};

use super::{TailHub, deadline::in_time, request::TailParams, span::AHEAD_NS};
use crate::{error::Failure, exec};

/// Time for which a failing replay is retried. It outlasts the absence of ingesters and gateways in a rollout.
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

/// Delay between attempts.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Reads the newest `limit` lines since `start`.
///
/// # Errors
/// Immediately for an invalid query or a timeout, and after [`RETRY_TIMEOUT`] for transient errors.
pub(super) async fn stored(hub: &TailHub, tenant: &TenantId, params: &TailParams) -> Result<LogEntries, Failure> {
    let started = Instant::now();
    let limits = hub.executor.cluster.limits.for_tenant(tenant);
    loop {
        match in_time(&limits, read(hub, tenant, params).map(Ok)).await? {
            Err(error) if is_transient(&error) && started.elapsed() < RETRY_TIMEOUT => {
                tracing::debug!(%tenant, error = query_text(&error), "the beginning of a live tail is read again");
                tokio::time::sleep(RETRY_DELAY).await;
            }
            outcome => return outcome,
        }
    }
}

/// Returns whether a retry may succeed.
pub(super) fn is_transient(failure: &Failure) -> bool {
    failure.is_server_error() || matches!(failure, Failure::Final { status: 429, .. })
}

async fn read(hub: &TailHub, tenant: &TenantId, params: &TailParams) -> Result<LogEntries, Failure> {
    let end_ns = hub.clock.now_ns().saturating_add(AHEAD_NS).max(params.start_ns);
    let task = &LogTask {
        query: params.query.clone(),
        range: requested_range(params.start_ns, end_ns),
        limit: params.limit,
        direction: Direction::Backward,
        bytes_max: None,
        columns: Vec::new(),
    };
    let (outcome, _) = hub.executor.run(tenant, |attempt| async move { exec::log(&attempt, task).await }).await;
    LogEntries::decode(&outcome?.entries).ok_or_else(|| Failure::internal("malformed log entries"))
}
