//! Survey tasks: the parts of a range, and the bytes that each may read.

use futures::{StreamExt, TryStreamExt, stream};
use skald_model::Direction;
use skald_wire::{
    pb,
    task::{SurveyKind, SurveyTask, TimeRange},
};

use crate::{
    context::RequestContext,
    engine::Engine,
    error::QueryError,
    request::RangeRequest,
    split::{self, LogSplit},
};

/// The shortest part: a window of storage, so that no page is read for two tasks.
const PART_NS_MIN: i64 = split::DAY_NS / 12;
/// Parts of a range from which on they get longer: up to a day, and beyond.
const PARTS: i64 = 8;
const DAYS: i64 = 32;
/// Bytes of text that the tasks which collect fields or examples read together, and the least that each may.
const COLLECTED_BYTES: u64 = 128 << 20;
const COLLECTED_BYTES_MIN: u64 = 8 << 20;

/// A part of the time, and [`pb::SurveyTask::bytes_max`] for it.
pub(crate) type Part = (LogSplit, u64);

/// The parts in which fields or examples of `range` are collected, the newest first.
pub(crate) fn parts(range: &RangeRequest) -> Vec<Part> {
    let length_ns = range.end_ns.saturating_sub(range.start_ns);
    let days_ns = (length_ns / split::DAY_NS / DAYS + 1) * split::DAY_NS;
    let short = [1, 2, 4].map(|windows| windows * PART_NS_MIN).into_iter().find(|part_ns| part_ns * PARTS >= length_ns);
    let splits = split::log_splits(range.start_ns, range.end_ns, short.unwrap_or(days_ns), Direction::Backward);
    let bytes = (COLLECTED_BYTES / splits.len().max(1) as u64).max(COLLECTED_BYTES_MIN);
    splits.into_iter().map(|split| (split, bytes)).collect()
}

impl Engine {
    /// The outcome of each part; `None` where a querier or scheduler is of a version without surveys.
    pub(crate) async fn survey(
        &self,
        request: &RequestContext,
        query: &str,
        parts: &[Part],
        kind: SurveyKind,
    ) -> Result<Option<Vec<pb::SurveyOutcome>>, QueryError> {
        let run = |&(LogSplit { from_ns, to_ns }, bytes_max): &Part| {
            let range = TimeRange::from_ns(from_ns, to_ns);
            self.tasks.run(request, SurveyTask { query: query.to_owned(), range, bytes_max, kind: kind.clone() })
        };
        let tasks: Vec<_> = parts.iter().map(run).collect();
        self.metrics.partitions.inc_by(tasks.len() as u64);
        let (mut running, mut outcomes) = (stream::iter(tasks).buffered(request.parallelism), Vec::new());
        loop {
            match running.try_next().await {
                Ok(Some((outcome, _))) => outcomes.push(outcome),

                Ok(None) => return Ok(Some(outcomes)),
                Err(error) if error.message == skald_wire::UNKNOWN_TASK => return Ok(None),
                Err(error) => return Err(error),
            }
        }
    }
}
