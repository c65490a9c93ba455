//! Refuses the results of queriers that give a task another meaning. Queriers are in no ring, so nothing else can.

use skald_logql::{anchoring::begins_with_text, parse_task};
use skald_wire::task::{SurveyKind, SurveyTask, Task};

use super::task_kind::TaskKind;

/// The oldest [version](skald_logql::SEMANTICS_VERSION) whose results are accepted.
pub(super) const QUERIERS_FROM_VERSION: u32 = 11;

/// Error message for the result of an older querier.
pub(super) const TOO_OLD: &str = "a querier or scheduler is older than Skald 1.4.0, and must be upgraded";

/// Error message for the result of a task that [`has_changed_meaning`].
pub(super) const OTHER_MEANING: &str = "a querier of Skald 1.4.0 gives this query another meaning, see the changelog; \
     try again when the queriers are upgraded";

/// Error message for a kind of task that a querier or its scheduler does not know.
pub(super) const UNKNOWN_TASK: &str =
    "a querier or query scheduler is too old for this request; try again when both are upgraded";

/// Returns whether a querier of 1.4.0 may give `task` another result. CPU-bound.
pub(super) fn has_changed_meaning(mut task: impl TaskKind) -> bool {
    if task.query_mut().is_some_and(|query| parse_task(query).is_ok_and(|expr| expr.has_changed_meaning())) {
        return true;
    }
    match task.into_task() {
        Task::Survey(SurveyTask { kind: SurveyKind::Counts { patterns, .. }, .. }) => {
            patterns.iter().any(|pattern| begins_with_text(pattern))
        }
        // It counts only the first value of a repeated key.
        Task::Survey(SurveyTask { kind: SurveyKind::Values { .. }, .. }) => true,
        _ => false,
    }
}
