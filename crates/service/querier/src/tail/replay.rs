//! Replay of stored lines at the start of a tail.

use std::time::{Duration, Instant};

use skald_logql::LogEntries;
use skald_model::{Direction, TenantId};
use skald_wire::{
    pb,
    task::{LogTask, TimeRange},
};

use super::{TailHub, request::TailParams};
use crate::{error::Failure, exec};

/// Margin for timestamps in the future. It is larger than ingestion allows.
const AHEAD_NS: i64 = 900_000_000_000;

/// Time for which a failing replay is retried. It outlasts the absence of ingesters and gateways in a rollout.
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

/// Delay between attempts.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Reads the first `limit` lines from `start` on.
///
/// # Errors
/// Immediately for an invalid query, and after [`RETRY_TIMEOUT`] for transient errors.
pub(super) async fn stored(hub: &TailHub, tenant: &TenantId, params: &TailParams) -> Result<LogEntries, String> {
    let started = Instant::now();
    loop {
        match read(hub, tenant, params).await.map_err(Failure::into_task_error) {
            Err(error) if is_transient(&error) && started.elapsed() < RETRY_TIMEOUT => {
                tracing::debug!(%tenant, error = error.message, "the beginning of a live tail is read again");
                tokio::time::sleep(RETRY_DELAY).await;
            }
            outcome => return outcome.map_err(|error| error.message),
        }
    }
}

/// Returns whether a retry may succeed.
fn is_transient(error: &pb::TaskError) -> bool {
    error.status == 429 || error.status >= 500
}

async fn read(hub: &TailHub, tenant: &TenantId, params: &TailParams) -> Result<LogEntries, Failure> {
    let end_ns = hub.clock.now_ns().saturating_add(AHEAD_NS).max(params.start_ns);
    let task = &LogTask {
        query: params.query.clone(),
        range: TimeRange::from_ns(params.start_ns, end_ns),
        limit: params.limit,
        direction: Direction::Forward,
        bytes_max: None,
    };
    let (outcome, _) = hub.executor.run(tenant, |attempt| async move { exec::log(&attempt, task).await }).await;
    LogEntries::decode(&outcome?.entries).ok_or_else(|| Failure::internal("malformed log entries"))
}
