//! Survey tasks: splitting of the range, and the read limit of each part.
//!
//! All surveys of a large selection get one *sample ratio*.

use futures::{StreamExt, TryStreamExt, stream};
use skald_model::{Direction, TimeRange, WINDOW_NS};
use skald_wire::{
    pb,
    task::{SampleRatio, SurveyKind, SurveyTask},
};

use crate::{
    dispatch::{Dispatcher, split},
    error::QueryError,
    request::{RangeRequest, RequestContext},
};

/// Minimum length of a part: one storage window, so that no page is read by two tasks.
const PART_NS_MIN: i64 = WINDOW_NS;
/// Number of parts above which parts get longer. `PARTS` applies to parts shorter than a day, `DAYS` to longer ones.
const PARTS: i64 = 8;
const DAYS: i64 = 32;
/// Bytes of text that surveys of fields or examples read: the total, and the minimum per task.
const COLLECTED_BYTES: u64 = 128 << 20;
const COLLECTED_BYTES_MIN: u64 = 8 << 20;

/// A limit on the bytes of a survey at which it takes no sample.
pub(crate) const ALL_BYTES: u64 = 1 << 62;

/// A time range with its [`SurveyTask::bytes_max`].
pub(crate) type SurveySplit = (TimeRange, u64);

/// Splits `range` for a survey of fields or examples, newest part first.
pub(crate) fn parts(range: &RangeRequest) -> Vec<SurveySplit> {
    let length_ns = range.end_ns.saturating_sub(range.start_ns);
    let days_ns = (length_ns / split::DAY_NS / DAYS + 1) * split::DAY_NS;
    let short = [1, 2, 4].map(|windows| windows * PART_NS_MIN).into_iter().find(|part_ns| part_ns * PARTS >= length_ns);
    let splits = split::log_splits(range.times(), short.unwrap_or(days_ns), Direction::Backward);
    let bytes = (COLLECTED_BYTES / splits.len().max(1) as u64).max(COLLECTED_BYTES_MIN);
    splits.into_iter().map(|split| (split, bytes)).collect()
}

/// Runs a survey task for each part. With a `sample`, they read no more than that part of their lines.
pub(crate) async fn run_surveys(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    query: &str,
    parts: &[SurveySplit],
    sample: Option<SampleRatio>,
    kind: SurveyKind,
) -> Result<Vec<pb::SurveyOutcome>, QueryError> {
    let mut tasks = Vec::with_capacity(parts.len());
    for &(range, bytes_max) in parts {
        let task = SurveyTask { query: query.to_owned(), range, bytes_max, sample, kind: kind.clone() };
        tasks.push(dispatcher.run(request, task));
    }
    dispatcher.metrics.partitions.inc_by(tasks.len() as u64);
    stream::iter(tasks).buffered(request.parallelism).map_ok(|(outcome, _)| outcome).try_collect().await
}

/// Returns the lines of all `parts` that each of the `patterns` matches.
pub(crate) async fn count_patterns(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    query: &str,
    parts: &[SurveySplit],
    sample: Option<SampleRatio>,
    patterns: &[String],
) -> Result<Vec<u64>, QueryError> {
    if patterns.is_empty() {
        return Ok(Vec::new());
    }
    let kind = SurveyKind::Counts { patterns: patterns.to_vec(), step_ns: i64::MAX };
    let outcomes = run_surveys(dispatcher, request, query, parts, sample, kind).await?;
    let counts = |index| outcomes.iter().filter_map(move |outcome| outcome.counts.get::<usize>(index));
    Ok((0..patterns.len()).map(|index| counts(index).flat_map(|it| &it.lines).sum::<f64>().round() as u64).collect())
}
