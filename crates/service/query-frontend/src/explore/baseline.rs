//! The time ranges of a baseline, for contrasts and patterns. Pure. They are whole milliseconds long, as those of LogQL are.

use skald_http_formats::params::{self, Params};
use skald_limits::Limits;
use skald_model::{TimeRange, Timestamp};

use crate::{
    dispatch::split::MILLISECOND_NS,
    error::QueryError,
    request::{self, check},
};

/// Returns the ranges from `baseline_start` to `baseline_end` outside of `range`, or `None` without these parameters.
pub(crate) fn given_baseline(
    params: &Params,
    range: (i64, i64),
    now_ns: i64,
    limits: &Limits,
) -> Result<Option<Vec<TimeRange>>, QueryError> {
    let (has, range) = (|name: &str| !params.get(name).trim().is_empty(), widened(range));
    let time = |name| params::time(params.get(name), range.0).map_err(|error| request::bad_parameter(name, &error));
    match (has("baseline_start"), has("baseline_end")) {
        (true, _) => {
            outside(widened((time("baseline_start")?, time("baseline_end")?)), range, now_ns, limits).map(Some)
        }
        (false, true) => Err(QueryError::bad_request("baseline_end needs baseline_start")),
        (false, false) => Ok(None),
    }
}

/// Returns the allowed parts of the first range that lie outside of the second.
pub(super) fn outside(
    (from_ns, to_ns): (i64, i64),
    (start_ns, end_ns): (i64, i64),
    now_ns: i64,
    limits: &Limits,
) -> Result<Vec<TimeRange>, QueryError> {
    let mut parts = vec![(from_ns, to_ns.min(start_ns)), (from_ns.max(end_ns), to_ns)];
    parts.retain(|(from_ns, to_ns)| from_ns < to_ns);
    if parts.is_empty() {
        return Err(QueryError::bad_request("the baseline has no time outside of the range from start to end"));
    }
    parts.into_iter().filter_map(|part| allowed_part(part, now_ns, limits).transpose()).collect()
}

/// Widens a range to whole milliseconds.
pub(super) fn widened((start_ns, end_ns): (i64, i64)) -> (i64, i64) {
    let floor = |time_ns: i64| time_ns.saturating_sub(time_ns.rem_euclid(MILLISECOND_NS));
    (floor(start_ns), floor(end_ns.saturating_add(MILLISECOND_NS - 1)))
}

/// Checks a range against the limits, and returns the whole milliseconds of it that are within the lookback.
pub(super) fn allowed_part(
    (start_ns, end_ns): (i64, i64),
    now_ns: i64,
    limits: &Limits,
) -> Result<Option<TimeRange>, QueryError> {
    let Some((start_ns, end_ns)) = check::time_range(start_ns, end_ns, now_ns, limits)? else { return Ok(None) };
    let length_ns = end_ns.saturating_sub(start_ns) / MILLISECOND_NS * MILLISECOND_NS;
    Ok((length_ns > 0).then(|| (Timestamp(end_ns - length_ns), Timestamp(end_ns))))
}
