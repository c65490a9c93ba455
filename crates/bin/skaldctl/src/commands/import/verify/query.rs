//! The queries of a verification, and the comparison of their results.

use std::fmt;

use anyhow::bail;
use jiff::tz::TimeZone;
use skald_model::{TimeRange, Timestamp};

use crate::{
    client::Client,
    response::{Envelope, QueryData, QueryResult},
    time::rfc3339_millis,
};

/// Lines compared at each end of a day.
const SAMPLE_LINES: usize = 100;

/// Uncompressed size from which a day is counted hour by hour, so that Loki does not time out.
const LARGE_DAY_BYTES: u64 = 4 << 30;

const HOUR_MS: i64 = 3_600_000;

/// Range at which the search for a differing count stops.
const NARROWEST_MS: i64 = 60_000;

/// Number of times that an indivisible query must differ.
const CONFIRMATIONS: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Query<'a> {
    /// The sum of a range function. The range is open at its start and closed at its end.
    Count { selector: &'a str, function: &'static str, start_ms: i64, end_ms: i64 },
    /// The first or last lines.
    Sample { selector: &'a str, times: TimeRange, is_forward: bool },
}

impl<'a> Query<'a> {
    /// The queries for `times` of a day with `day_bytes` of lines.
    pub(super) fn all(selector: &'a str, times: TimeRange, day_bytes: u64) -> Vec<Self> {
        let mut queries = Vec::new();
        // The ranges have whole milliseconds and stay inside `times`. The samples cover the lines at its very ends.
        let (mut start_ms, last_ms) = (times.0.saturating_add(999_999).as_millis(), times.1.as_millis() - 1);
        while start_ms < last_ms {
            let end_ms = if day_bytes < LARGE_DAY_BYTES { last_ms } else { last_ms.min(start_ms + HOUR_MS) };
            let functions = ["count_over_time", "bytes_over_time"];
            queries.extend(functions.map(|function| Self::Count { selector, function, start_ms, end_ms }));
            start_ms = end_ms;
        }
        queries.extend([true, false].map(|is_forward| Self::Sample { selector, times, is_forward }));
        queries
    }

    /// Returns the first reproducible difference that `compare` finds in this query or a part of it.
    ///
    /// A differing count is halved down to a minute. That locates the difference, and it clears false alarms: Loki's
    /// counts over millions of lines vary by a few from one query to the next.
    pub(super) async fn find_difference(
        self,
        mut compare: impl AsyncFnMut(Self) -> anyhow::Result<Option<String>>,
    ) -> anyhow::Result<Option<(Self, String)>> {
        let mut stack = vec![(self, 1)];
        while let Some((query, attempt)) = stack.pop() {
            let Some(difference) = compare(query).await? else { continue };
            match query {
                Self::Count { selector, function, start_ms, end_ms } if end_ms - start_ms > NARROWEST_MS => {
                    let middle_ms = start_ms.midpoint(end_ms);
                    let half = |(start_ms, end_ms)| (Self::Count { selector, function, start_ms, end_ms }, 1);
                    stack.extend([(middle_ms, end_ms), (start_ms, middle_ms)].map(half));
                }
                _ if attempt < CONFIRMATIONS => stack.push((query, attempt + 1)),
                _ => return Ok(Some((query, difference))),
            }
        }
        Ok(None)
    }

    /// The result as sorted texts.
    pub(super) async fn run(self, client: &Client) -> anyhow::Result<Vec<String>> {
        let (path, mut params) = match self {
            Self::Count { end_ms, .. } => {
                ("loki/api/v1/query", vec![("time", Timestamp::from_millis(end_ms).to_string())])
            }
            Self::Sample { times: (from, to), is_forward, .. } => {
                let direction = if is_forward { "forward" } else { "backward" }.to_owned();
                let (start, end, limit) = (from.to_string(), to.to_string(), SAMPLE_LINES.to_string());
                (
                    "loki/api/v1/query_range",
                    vec![("start", start), ("end", end), ("limit", limit), ("direction", direction)],
                )
            }
        };
        params.push(("query", self.logql()));
        let mut items: Vec<String> = match (self, client.get::<Envelope<QueryData>>(path, params).await?.data.result) {
            (Self::Count { .. }, QueryResult::Vector(samples)) => {
                samples.into_iter().map(|sample| sample.value.1).collect()
            }
            (Self::Sample { is_forward, .. }, QueryResult::Streams(streams)) => {
                let mut entries: Vec<_> = streams.into_iter().flat_map(|stream| stream.values).collect();
                if entries.len() >= SAMPLE_LINES {
                    // Among lines with the timestamp at which the limit cuts, each server may return different ones.
                    let times = entries.iter().map(|entry| entry.timestamp);
                    let cut = if is_forward { times.max() } else { times.min() };
                    entries.retain(|entry| Some(entry.timestamp) != cut);
                }
                entries.into_iter().map(|entry| format!("{} {:?}", entry.timestamp, entry.line)).collect()
            }
            _ => bail!("the query returned an unexpected result type"),
        };
        items.sort_unstable();
        Ok(items)
    }

    fn logql(self) -> String {
        match self {
            Self::Count { selector, function, start_ms, end_ms } => {
                format!("sum({function}({selector}[{}ms]))", end_ms - start_ms)
            }
            Self::Sample { selector, .. } => selector.to_owned(),
        }
    }
}

impl fmt::Display for Query<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Count { end_ms, .. } => {
                write!(f, "{} at {}", self.logql(), rfc3339_millis(Timestamp::from_millis(end_ms).0, &TimeZone::UTC))
            }
            Self::Sample { selector, is_forward: true, .. } => write!(f, "the first lines of {selector}"),
            Self::Sample { selector, is_forward: false, .. } => write!(f, "the last lines of {selector}"),
        }
    }
}

/// Describes the first difference between two results.
pub(super) fn difference(loki: &[String], skald: &[String]) -> Option<String> {
    let at = (0..loki.len().max(skald.len())).find(|&at| loki.get(at) != skald.get(at))?;
    let item = |items: &[String]| items.get(at).map_or("nothing".to_owned(), |item| item.chars().take(200).collect());
    Some(format!("Loki has {}, Skald has {}", item(loki), item(skald)))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Query<'_> = Query::Count { selector: "{}", function: "f", start_ms: 0, end_ms: 24 * HOUR_MS };

    #[tokio::test]
    async fn a_missing_line_is_located() {
        let (line_ms, mut queries) = (13 * HOUR_MS + 5, 0);
        let compare = async |query| {
            queries += 1;
            let Query::Count { start_ms, end_ms, .. } = query else { bail!("not a count") };
            Ok((start_ms < line_ms && line_ms <= end_ms).then(String::new))
        };
        let (query, _) = DAY.find_difference(compare).await.unwrap().unwrap();
        assert_eq!(query.to_string(), "sum(f({}[42188ms])) at 1970-01-01T13:00:28.125Z");
        assert!(queries < 25, "{queries}");
    }

    #[tokio::test]
    async fn a_difference_that_does_not_recur_is_none() {
        let sample = Query::Sample { selector: "{}", times: (Timestamp(0), Timestamp(1)), is_forward: true };
        for (query, mut wrong_results) in [(DAY, 12), (sample, 2)] {
            let compare = async |_| {
                wrong_results -= 1;
                Ok((wrong_results >= 0).then(String::new))
            };
            assert_eq!(query.find_difference(compare).await.unwrap(), None);
        }
    }
}
