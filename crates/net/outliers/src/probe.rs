//! Probing, which outlier detection and the health of a process share: watching a call, and the verdict on its response.
//!
//! The requests for schedulers, queriers and index gateways are ordinary reads that find nothing, so every release answers
//! them.

use std::{pin::pin, time::Duration};

use skald_wire::{
    RpcError,
    pb::{self, query_task::Task, task_outcome::Outcome},
};
use tokio::time::timeout;

/// Time after which a probe has failed.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(5);

/// The tenant and the request ID of probes.
pub const NAME: &str = "skald-probe";

/// Size of a probe: more than a jumbo frame. A small probe would pass a link that drops large packets.
pub const PROBE_BYTES: usize = 10_000;

/// The year 2100, which has no rows to read. A querier would answer for an expired time without calling anybody.
const TIME_NS: i64 = 4_102_444_800_000_000_000;

/// Runs `call`, and calls `is_slow` after each `interval` that it takes. A call that hangs may be cancelled before it
/// fails, so its result alone would raise no suspicion.
pub async fn while_slow<T>(call: impl Future<Output = T>, interval: Duration, mut is_slow: impl FnMut()) -> T {
    let mut call = pin!(call);
    loop {
        match timeout(interval, &mut call).await {
            Ok(result) => return result,
            Err(_) => is_slow(),
        }
    }
}

/// Returns a task for which a querier calls the ingesters and an index gateway. Its statistics repeat the selector, so
/// the outcome is large too.
pub fn task() -> pb::ExecuteRequest {
    let query = format!(r#"{{probe="{}"}}"#, padding());
    let task = pb::LogTask { query, from_ns: TIME_NS, to_ns: TIME_NS + 1, limit: 1, ..Default::default() };
    pb::ExecuteRequest {
        tenant: NAME.to_owned(),
        request_id: NAME.to_owned(),
        task: Some(pb::QueryTask { task: Some(Task::Log(task)) }),
        timeout_ms: TIMEOUT.as_millis() as u64,
        // Rules have room of their own, so that a queue of queries does not look like a fault.
        is_rule: true,
        ..Default::default()
    }
}

pub(crate) fn view() -> pb::ViewRequest {
    pb::ViewRequest {
        tenant: NAME.to_owned(),
        from_ns: TIME_NS,
        to_ns: TIME_NS + 1,
        need: Some(pb::CommitVector::default()),
        labels: vec![pb::LabelValues { name: "probe".to_owned(), values: vec![padding()] }],
        ..Default::default()
    }
}

fn padding() -> String {
    "x".repeat(PROBE_BYTES)
}

/// Checks that a task has not ended with a server error.
///
/// # Errors
/// That error.
pub fn check(outcome: &pb::TaskOutcome) -> Result<(), RpcError> {
    match &outcome.outcome {
        Some(Outcome::Error(error)) if error.status >= 500 => Err(RpcError::Internal(error.message.clone())),
        _ => Ok(()),
    }
}

/// Returns whether `error` may be the peer's fault. A peer that refuses a call for a limit works.
pub fn is_fault(error: &RpcError) -> bool {
    !matches!(error, RpcError::Invalid(_) | RpcError::Exhausted(_))
}
