//! The requests of probes, and their verdicts. They are ordinary reads that find nothing, so every release answers them.

use std::time::Duration;

use skald_wire::{
    RpcError,
    pb::{self, query_task::Task, task_outcome::Outcome},
};

/// Time after which a probe has failed.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(5);

/// The tenant and the request ID of probes.
pub const NAME: &str = "skald-probe";

/// More than a jumbo frame. A small probe would pass a link that drops large packets.
const PADDING_BYTES: usize = 10_000;

/// The year 2100, which has no rows to read. A querier would answer for an expired time without calling anybody.
const TIME_NS: i64 = 4_102_444_800_000_000_000;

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
    "x".repeat(PADDING_BYTES)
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
pub(crate) fn is_fault(error: &RpcError) -> bool {
    !matches!(error, RpcError::Invalid(_) | RpcError::Exhausted(_))
}
