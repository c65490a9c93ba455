//! The values of structured metadata or of a parsed field under one name, for Grafana's variables.
//!
//! No index has these values, except for the level. They come from the query `sum by (NAME) (count_over_time(…))`, which reads
//! only that column, and takes counts from the indexes wherever a section lacks the name. As the counts do not matter, queriers
//! take the values from the dictionaries of pages where they can. Like any query it respects users' selectors, delete requests
//! and retention.
//!
//! A name such as `trace_id` has a value for each line. So the range is read from its newest part on, by tasks of limited size,
//! until there are enough values or the budget of tasks is spent. A task stops as soon as it has enough by itself.

use std::{collections::BTreeSet, num::NonZeroU64};

use futures::future::try_join_all;
use skald_logql::{demoted::Listing, nameable};
use skald_model::{Direction, ErrorCode, StreamRange, TimeRange, WINDOW_NS};
use skald_wire::task::{LeafTask, MetricTask, TooLarge};

use crate::{
    dispatch::{Dispatcher, Limited, split},
    error::QueryError,
    merge::label_set,
    request::RequestContext,
};

/// Most values in a list, of metadata as of demoted labels.
const VALUES_MAX: usize = Listing::RESTORED_MAX;

/// The budget of one list: its tasks, including the refused ones, and their limits. A task reads about two million lines'
/// timestamps and values, or the dictionaries of many more. Its memory holds about a hundred thousand values, because it can stop
/// only between pages.
const TASKS_MAX: usize = 200;
const TASK_BYTES_MAX: NonZeroU64 = NonZeroU64::new(32 << 20).expect("not zero");
const TASK_MEMORY_MAX: u64 = 32 << 20;

/// Most tasks at once. Their number doubles for as long as none is refused.
const TASKS_AT_ONCE_MAX: usize = 8;

/// Most shards of a part that is longer than a window. More would spend the budget before the newest lines of all streams are read.
const DAY_SHARDS_MAX: usize = TASKS_MAX / 4;

/// Number of parts of a refused range within one window.
const PARTS: i64 = 16;

const MILLISECOND_NS: i64 = 1_000_000;

/// The lines that one task reads.
#[derive(Clone)]
struct Part {
    range: TimeRange,
    streams: StreamRange,
    /// False for a shard, which a querier has sized.
    has_read_limit: bool,
}

/// Returns the warning for a list of values that was cut.
pub(super) fn too_many_values(name: &str) -> String {
    format!("{name} has more than {VALUES_MAX} values, and the list is cut; select fewer streams or a shorter range")
}

/// Returns the sorted values of `name` in the lines of the log query `selector`, and a warning if the list was cut. Its stages
/// must leave no errors.
pub(crate) async fn list_values_in_lines(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    selector: &str,
    range: TimeRange,
    name: &str,
) -> Result<(Vec<String>, Option<String>), QueryError> {
    let request = &RequestContext { task_memory_max: TASK_MEMORY_MAX, ..request.clone() };
    // The newest part is the last.
    let mut unread = vec![Part { range, streams: StreamRange::all(), has_read_limit: true }];
    let (mut values, mut tasks, mut at_once) = (BTreeSet::new(), 0, 1);
    while !unread.is_empty() && tasks < TASKS_MAX && values.len() <= VALUES_MAX {
        let parts = unread.split_off(unread.len().saturating_sub(at_once));
        tasks += parts.len();
        at_once = (at_once * 2).min(TASKS_AT_ONCE_MAX);
        for read in try_join_all(parts.into_iter().map(|part| read(dispatcher, request, selector, name, part))).await? {
            match read {
                Read::Values(more) => values.extend(more),
                Read::Divided(smaller) => {
                    unread.extend(smaller);
                    at_once = 1;
                }
                Read::Refused(part) => {
                    unread.push(part);
                    tasks = TASKS_MAX;
                }
            }
        }
    }
    let warning = match unread.last() {
        _ if values.len() > VALUES_MAX => Some(too_many_values(name)),
        Some(newest) => {
            let before = jiff::Timestamp::from_nanosecond(newest.range.1.0.into()).unwrap_or_default();
            Some(format!(
                "the values of {name} may be incomplete: the lines before {before:.0} are too many to read them all; \
                 select fewer streams or a shorter range"
            ))
        }
        None => None,
    };
    Ok((values.into_iter().take(VALUES_MAX).collect(), warning))
}

enum Read {
    Values(Vec<String>),
    /// The part was too large. These replace it, oldest first.
    Divided(Vec<Part>),
    /// The tenant's read limit is reached.
    Refused(Part),
}

async fn read(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    selector: &str,
    name: &str,
    part: Part,
) -> Result<Read, QueryError> {
    let (from, to) = part.range;
    let length_ms = to.0.abs_diff(from.0).div_ceil(MILLISECOND_NS as u64).max(1);
    let (name, copy) = nameable(name);
    let stage = copy.map(|stage| stage.to_string()).unwrap_or_default();
    let query = format!("sum by ({name}) (count_over_time({selector}\n{stage}[{length_ms}ms]))");
    let at = to.0.saturating_sub(1);
    let can_be_split = length_ms > 1;
    let bytes_max = (part.has_read_limit && can_be_split).then_some(TASK_BYTES_MAX);
    // One series may stand for the lines without a value.
    let enough_series = VALUES_MAX as u32 + 1;
    let metric =
        MetricTask { bytes_max, divisible: bytes_max.is_some(), enough_series, ..MetricTask::new(query, at, at, 0) };
    let size = match dispatcher.run(request, LeafTask { metric, streams: part.streams.clone(), kept: None }).await {
        Ok((Limited::Complete(outcome), _)) => {
            let values = move || {
                let labels = outcome.series.iter().map(|series| label_set(&series.labels));
                let labels = labels.collect::<Result<Vec<_>, _>>()?;
                Ok(Read::Values(labels.iter().filter_map(|labels| labels.get(&name)).map(str::to_owned).collect()))
            };
            return dispatcher.work(values).await;
        }
        Ok((Limited::TooLarge(size), _)) => Some(size),
        Err(error) if error.is_memory_limit() && can_be_split => None,
        Err(error) if error.code == ErrorCode::QueryLimit => return Ok(Read::Refused(part)),
        Err(error) => return Err(error),
    };
    Ok(Read::Divided(divide(part, size)))
}

/// Divides a part into days, windows or less. Within a day, pages that span much time are divided by streams instead,
/// so that they are read once.
fn divide(part: Part, size: Option<TooLarge>) -> Vec<Part> {
    let length_ns = part.range.1.0.saturating_sub(part.range.0.0);
    let interval_ns = match size {
        _ if length_ns > split::DAY_NS * PARTS => length_ns / PARTS / split::DAY_NS * split::DAY_NS,
        _ if length_ns > split::DAY_NS => split::DAY_NS,
        Some(TooLarge::LongPages { shards, are_enough: true, .. })
            if part.streams == StreamRange::all() && (length_ns <= WINDOW_NS || shards.len() <= DAY_SHARDS_MAX) =>
        {
            return shards.into_iter().map(|streams| Part { streams, has_read_limit: false, ..part }).collect();
        }
        _ if length_ns > WINDOW_NS => WINDOW_NS,
        _ => (length_ns / PARTS / MILLISECOND_NS).max(1) * MILLISECOND_NS,
    };
    let ranges = split::log_splits(part.range, interval_ns, Direction::Forward);
    ranges.into_iter().map(|range| Part { range, ..part.clone() }).collect()
}

#[cfg(test)]
mod tests {
    use skald_model::{Labels, Timestamp};

    use super::*;

    #[test]
    fn long_pages_of_a_day_are_read_once() {
        let parts = |length_ns, shards: usize| {
            let shard = |at| StreamRange { from: Labels::from_pairs([("app", format!("{at}"))]), to: None };
            let size = TooLarge::LongPages { shards: (0..shards).map(shard).collect(), are_enough: true, span_ns: 0 };
            let range = (Timestamp(0), Timestamp(length_ns));
            let parts = divide(Part { range, streams: StreamRange::all(), has_read_limit: true }, Some(size));
            (parts.len(), parts[0].range.1.0)
        };
        assert_eq!(parts(split::DAY_NS, 5), (5, split::DAY_NS));
        assert_eq!(parts(2 * split::DAY_NS, 5), (2, split::DAY_NS));
        assert_eq!(parts(split::DAY_NS, 100), (12, WINDOW_NS));
        assert_eq!(parts(WINDOW_NS, 100), (100, WINDOW_NS));
    }
}
