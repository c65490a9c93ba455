//! Merges the outputs of tasks into one result, and their costs into its [`stats`]. Pure.
//!
//! The tasks of a query never overlap in time, so merging is concatenation. It also enforces the entry limit within a
//! part, the [`spacing`] of entries, and the series limit.

mod spacing;
mod stats;

use std::collections::HashMap;

use skald_logql_engine::LogEntries;
use skald_model::Labels;
use skald_wire::{labels_from_bytes, pb};

pub(crate) use spacing::Spacing;
pub(crate) use stats::Stats;

use crate::error::QueryError;

/// Decodes a label set from a querier.
pub(crate) fn label_set(bytes: &[u8]) -> Result<Labels, QueryError> {
    // Malformed labels are a server error, not the client's.
    labels_from_bytes(bytes).map_err(|error| QueryError::internal(error.to_string()))
}

/// Decodes log entries from a querier.
pub(crate) fn log_entries(outcome: &pb::LogOutcome) -> Result<LogEntries, QueryError> {
    LogEntries::decode(&outcome.entries).ok_or_else(|| QueryError::internal("malformed log entries"))
}

/// The parts of a log query, added in the query's direction.
pub(crate) struct LogMerge {
    limit: usize,
    count: usize,
    parts: Vec<LogEntries>,
}

impl LogMerge {
    pub(crate) fn new(limit: u64) -> Self {
        Self { limit: usize::try_from(limit).unwrap_or(usize::MAX), count: 0, parts: Vec::new() }
    }

    /// Adds the next part in the query's direction, truncated to the limit.
    pub(crate) fn add(&mut self, mut part: LogEntries) {
        part.truncate(self.limit - self.count);
        self.push(part);
    }

    /// Adds the entries of the next part that `spacing` accepts, up to the limit. Returns the part's original number of
    /// entries, and the bytes of those added.
    pub(crate) fn add_spaced(&mut self, mut part: LogEntries, spacing: &mut Spacing) -> (u64, usize) {
        let count = part.len() as u64;
        let mut room = self.limit - self.count;
        part.retain(|timestamp| {
            let counts = room > 0 && spacing.counts(timestamp.0);
            room -= usize::from(counts);
            counts
        });
        let bytes = part.bytes();
        self.push(part);
        (count, bytes)
    }

    fn push(&mut self, part: LogEntries) {
        self.count += part.len();
        self.parts.push(part);
    }

    /// Returns whether the limit is reached.
    pub(crate) fn is_full(&self) -> bool {
        self.count >= self.limit
    }

    /// Number of entries added.
    pub(crate) fn count(&self) -> usize {
        self.count
    }

    /// The parts in the query's direction.
    pub(crate) fn finish(self) -> Vec<LogEntries> {
        self.parts
    }
}

/// A series of a metric result.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Series {
    pub(crate) labels: Labels,
    /// (Milliseconds since the epoch, value), ascending. A timestamp repeats only if `label_replace` made series equal.
    pub(crate) samples: Vec<(i64, f64)>,
}

/// Order of the series in a result. It matches Loki's, because Grafana assigns colours in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Order {
    Unchanged,
    /// By labels, pair by pair, so a prefix sorts before the longer set. Used for instant queries.
    Labels,
    /// By the text of the labels, so a prefix sorts after the longer set. Used for range queries.
    Text,
}

/// The parts of a metric query, added in the order of time.
pub(crate) struct MetricMerge {
    series: Vec<Series>,
    index: HashMap<Labels, usize>,
    series_max: usize,
    pub(crate) scalar: bool,
}

impl MetricMerge {
    /// Creates a merge that fails above `series_max` series; 0 means no limit.
    pub(crate) fn new(series_max: u32) -> Self {
        let series_max = if series_max == 0 { usize::MAX } else { series_max as usize };
        Self { series: Vec::new(), index: HashMap::new(), series_max, scalar: false }
    }

    /// Adds the next part in time.
    pub(crate) fn add(&mut self, part: pb::MetricOutcome) -> Result<(), QueryError> {
        self.scalar |= part.scalar;
        for series in part.series {
            let labels = label_set(&series.labels)?;
            let at = *self.index.entry(labels).or_insert_with_key(|labels| {
                self.series.push(Series { labels: labels.clone(), samples: Vec::new() });
                self.series.len() - 1
            });
            if self.series.len() > self.series_max {
                return Err(too_many_series(self.series_max));
            }
            self.series[at].samples.extend(series.timestamps_ms.into_iter().zip(series.values));
        }
        Ok(())
    }

    /// Returns the series sorted by `order`.
    pub(crate) fn finish(mut self, order: Order) -> Vec<Series> {
        // The samples of equal series within one part were concatenated.
        self.series.iter_mut().for_each(|series| series.samples.sort_by_key(|&(millis, _)| millis));
        match order {
            Order::Unchanged => {}
            Order::Labels => self.series.sort_by(|a, b| a.labels.iter().cmp(b.labels.iter())),
            Order::Text => self.series.sort_by_cached_key(|series| series.labels.to_string()),
        }
        self.series
    }
}

fn too_many_series(limit: usize) -> QueryError {
    skald_logql::QueryError::SeriesLimit { limit }.into()
}

#[cfg(test)]
mod tests {
    use skald_model::Direction;

    use super::*;
    use crate::tests::answer;

    fn app(value: &str) -> Labels {
        Labels::from_pairs([("app", value)])
    }

    type Times<'a> = &'a [i64];

    #[test]
    fn log_parts_up_to_the_limit() {
        let part = |times: &[i64]| {
            let rows: Vec<_> = times.iter().map(|time| ("x", *time, "l", [].as_slice())).collect();
            answer("{app=\"x\"}", Direction::Backward, &rows)
        };
        let table: &[(u64, &[Times<'_>], Times<'_>)] = &[
            (10, &[&[9, 8], &[3], &[1]], &[9, 8, 3, 1]),
            (3, &[&[9, 8], &[4, 3]], &[9, 8, 4]),
            (1, &[&[9, 8], &[3]], &[9]),
            (5, &[&[]], &[]),
        ];
        for (limit, parts, expect) in table {
            let mut merge = LogMerge::new(*limit);
            parts.iter().for_each(|times| merge.add(part(times)));
            assert_eq!((merge.is_full(), merge.count()), (expect.len() as u64 >= *limit, expect.len()));
            let times: Vec<i64> = merge.finish().iter().flat_map(LogEntries::iter).map(|e| e.timestamp().0).collect();
            assert_eq!(times, *expect, "{limit} {parts:?}");
        }
        let malformed = pb::LogOutcome { entries: bytes::Bytes::from_static(b"\x01"), next_hash: None };
        assert_eq!(log_entries(&malformed).unwrap_err().status, 500);
    }

    fn metric(series: &[(&str, &[(i64, f64)])]) -> pb::MetricOutcome {
        let series = series.iter().map(|(name, points)| pb::MetricSeries::new(&app(name), points.iter().copied()));
        pb::MetricOutcome { scalar: false, series: series.collect() }
    }

    #[test]
    fn labels_that_begin_others_come_first_at_an_instant_and_last_over_time() {
        let sets = [vec![("a", "1")], vec![("a", "1"), ("b", "2")], vec![("a", "2")]].map(Labels::from_pairs);
        let order_of = |order| {
            let mut merge = MetricMerge::new(0);
            let series = sets.iter().map(|labels| pb::MetricSeries::new(labels, [(1, 1.0)]));
            merge.add(pb::MetricOutcome { scalar: false, series: series.rev().collect() }).unwrap();
            let position = |s: Series| sets.iter().position(|labels| *labels == s.labels).unwrap();
            merge.finish(order).into_iter().map(position).collect::<Vec<_>>()
        };
        assert_eq!(order_of(Order::Labels), [0, 1, 2]);
        assert_eq!(order_of(Order::Text), [1, 0, 2]);
        assert_eq!(order_of(Order::Unchanged), [2, 1, 0]);
    }

    #[test]
    fn series_are_joined_and_counted() {
        let parts = [metric(&[("b", &[(1, 1.0)])]), metric(&[("b", &[(2, 2.0)]), ("a", &[(2, 5.0)])])];
        let merged = |max, order| {
            let mut merge = MetricMerge::new(max);
            parts.iter().try_for_each(|p| merge.add(p.clone()))?;
            let series = merge.finish(order);
            Ok::<_, QueryError>(series.into_iter().map(|s| (s.labels, s.samples)).collect::<Vec<_>>())
        };
        let (a, b) = ((app("a"), vec![(2, 5.0)]), (app("b"), vec![(1, 1.0), (2, 2.0)]));
        assert_eq!(merged(2, Order::Text), Ok(vec![a.clone(), b.clone()]));
        assert_eq!(merged(0, Order::Unchanged), Ok(vec![b, a]));
        let equal = metric(&[("c", &[(1, 1.0), (2, 2.0)]), ("c", &[(1, 7.0), (2, 8.0)])]);
        let mut merge = MetricMerge::new(1);
        merge.add(equal).unwrap();
        assert_eq!(merge.finish(Order::Labels)[0].samples, [(1, 1.0), (1, 7.0), (2, 2.0), (2, 8.0)]);
        let error = merged(1, Order::Text).unwrap_err();
        assert_eq!(error.status, 400);
        assert!(error.message.starts_with("maximum number of series (1) reached for a single query;"));
    }
}
