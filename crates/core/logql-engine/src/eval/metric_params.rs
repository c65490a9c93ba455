//! Parameters of a metric query, and the steps they define.

use skald_logql::QueryError;
use skald_model::Timestamp;

use crate::metric::Steps;

/// Maximum number of steps of a query. The API allows far fewer.
const STEPS_MAX: i64 = 1_000_000;

/// Parameters of a metric query.
#[derive(Clone, Copy, Debug)]
pub struct MetricParams {
    /// Time of the first step.
    pub start: Timestamp,
    /// Inclusive upper bound for the time of the last step.
    pub end: Timestamp,
    /// Nanoseconds between steps, or 0 for an instant query at `start`.
    pub step_ns: i64,
    /// Maximum number of series in the result.
    pub max_series: usize,
}

/// Returns the steps at which a query is evaluated.
///
/// # Errors
/// There are no steps, or too many.
pub(crate) fn steps_of(params: &MetricParams) -> Result<Steps, QueryError> {
    let MetricParams { start, end, step_ns, .. } = *params;
    if step_ns == 0 {
        return Ok(Steps { start: start.0, step: 1, count: 1 });
    }
    if step_ns < 0 {
        return Err(QueryError::BadRequest(
            "zero or negative query resolution step widths are not accepted. Try a positive integer".to_owned(),
        ));
    }
    let span = end.0.checked_sub(start.0).filter(|span| *span >= 0);
    let span = span
        .ok_or_else(|| QueryError::BadRequest("end timestamp must not be before or equal to start time".to_owned()))?;
    if span / step_ns >= STEPS_MAX {
        return Err(QueryError::BadRequest(
            "exceeded maximum resolution of 11,000 points per time series. Try increasing the value of the step parameter".to_owned(),
        ));
    }
    Ok(Steps { start: start.0, step: step_ns, count: (span / step_ns) as usize + 1 })
}
