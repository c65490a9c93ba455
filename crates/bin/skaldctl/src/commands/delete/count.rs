//! Counts the lines that a delete request would cover, through the query API and with the user's own login.

use anyhow::{Context, bail, ensure};
use serde::Deserialize;
use skald_http_formats::MAY_LACK_LINES;
use skald_limits::Period;
use skald_logql::{LogExpr, MatchOp, Matcher};
use skald_model::SERVICE_NAME_LABEL;

use crate::{
    commands::stats::count_query,
    paging::{self, Line},
    params::nanos_param,
    response::{Envelope, QueryData, QueryResult},
    session::{self, Session},
    time::Range,
};

const MILLISECOND: i64 = 1_000_000;

/// Most queries into which a range is split. A longer range is not counted.
const PARTS_MAX: i64 = 64;

/// Most lines that are read from the millisecond before a range.
const SURPLUS_LINES_MAX: usize = 100;

/// The matching lines of a range.
pub(super) struct Count {
    /// Never 0 if there is a `gap`.
    pub(super) lines: u64,
    /// The reason why there may be more.
    pub(super) gap: Option<String>,
    /// Some of the newest.
    pub(super) samples: Vec<Line>,
}

#[derive(Deserialize)]
struct LimitsResponse {
    limits: Limits,
}

/// The tenant's limits on the times of queries. Zero is no limit.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Limits {
    max_query_length: Period,
    max_query_range: Period,
    max_query_lookback: Period,
}

/// Counts the lines of `log` in `range`, and reads up to `samples_max` of them.
///
/// # Errors
/// If a request fails, or no line is found although there may be some.
pub(super) async fn count(session: &Session, log: &LogExpr, range: Range, samples_max: usize) -> anyhow::Result<Count> {
    let LimitsResponse { limits } = session.client.get("loki/api/v1/drilldown-limits", Vec::new()).await?;
    let mut log = log.filtering();
    let mut count = Count { lines: 0, gap: None, samples: Vec::new() };
    // A delete request may select all streams, and a query may not.
    if log.matchers.iter().all(Matcher::matches_empty) {
        log.matchers.push(Matcher::new(SERVICE_NAME_LABEL, MatchOp::Re, ".+").map_err(anyhow::Error::msg)?);
        count.gap = Some(format!("with this selector, a query finds only streams that have {SERVICE_NAME_LABEL}"));
    }
    let parts = parts(range, &limits);
    for limit in [limits.max_query_length, limits.max_query_range].into_iter().filter(|limit| !limit.is_zero()) {
        let fits = |part: &Range| part.end.saturating_sub(part.start) <= limit.as_nanos();
        ensure!(parts.iter().all(fits), "the range is longer than {PARTS_MAX} queries of {limit}; give a later start");
    }
    for part in &parts {
        let (lines, warnings) = count_part(session, &log, *part).await?;
        count.lines += lines;
        count.gap = warnings.into_iter().find(|warning| warning.starts_with(MAY_LACK_LINES)).or(count.gap);
        if lines > 0 && count.samples.len() < samples_max {
            let times = Range { start: part.start.max(range.start), ..*part };
            count.samples.extend(read(session, &log, times, samples_max - count.samples.len()).await?);
        }
    }
    if let Some(oldest) = parts.last().filter(|oldest| oldest.start < range.start && count.lines > 0) {
        let surplus = read(session, &log, Range { start: oldest.start, end: range.start }, SURPLUS_LINES_MAX).await?;
        ensure!(surplus.len() < SURPLUS_LINES_MAX, "too many lines lie within a millisecond of the start of the range");
        count.lines = count.lines.saturating_sub(surplus.len() as u64);
    }
    // The server shortens a query to its lookback without a warning.
    let lookback = limits.max_query_lookback;
    if !lookback.is_zero() && range.start < session::now().saturating_sub(lookback.as_nanos()) {
        count.gap = Some(format!("queries reach back only {lookback} (limits_config.max_query_lookback)"));
    }
    if let Some(gap) = count.gap.as_ref()
        && count.lines == 0
    {
        bail!("{gap}");
    }
    Ok(count)
}

/// Splits `range` into parts that one query may cover, newest first. LogQL's ranges are whole milliseconds, so the oldest
/// part may begin less than one before `range`.
fn parts(range: Range, limits: &Limits) -> Vec<Range> {
    let millis = (range.end.saturating_sub(range.start) - 1) / MILLISECOND + 1;
    let longest = [limits.max_query_length, limits.max_query_range].into_iter().filter(|limit| !limit.is_zero());
    let longest = longest.map(|limit| limit.as_nanos() / MILLISECOND).min().unwrap_or(millis);
    let length = longest.max((millis - 1) / PARTS_MAX + 1);
    let before_end = |millis: i64| range.end.saturating_sub(millis.saturating_mul(MILLISECOND));
    let part = |newer: i64| Range { start: before_end(millis.min(newer + length)), end: before_end(newer) };
    (0..millis).step_by(length as usize).map(part).collect()
}

/// Returns the number of lines in `part`, and the server's warnings.
async fn count_part(session: &Session, log: &LogExpr, part: Range) -> anyhow::Result<(u64, Vec<String>)> {
    let (query, time) = count_query(log, part);
    let params = vec![("query", query), ("time", nanos_param(time))];
    let response: Envelope<QueryData> = session.client.get("loki/api/v1/query", params).await?;
    let QueryResult::Vector(samples) = response.data.result else {
        bail!("the result of the count query is not a vector")
    };
    let lines = samples.first().map_or("0", |sample| &sample.value.1);
    Ok((lines.parse().with_context(|| format!("the server sent the invalid count {lines:?}"))?, response.warnings))
}

/// Returns the newest lines of `range`, newest first.
async fn read(session: &Session, log: &LogExpr, range: Range, limit: usize) -> anyhow::Result<Vec<Line>> {
    let params = vec![
        ("query", log.to_string()),
        ("start", nanos_param(range.start)),
        ("end", nanos_param(range.end)),
        ("limit", limit.to_string()),
    ];
    let response: Envelope<QueryData> = session.client.get("loki/api/v1/query_range", params).await?;
    let QueryResult::Streams(streams) = response.data.result else {
        bail!("the result of the log query is not a list of streams")
    };
    let mut lines = paging::lines(streams);
    lines.sort_by_key(|line| std::cmp::Reverse(line.timestamp));
    Ok(lines)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_cover_the_range_within_the_limits() {
        // The range in ns, `max_query_length` and `max_query_range` in ms, and the starts of the parts in ns.
        let cases: [((i64, i64), u64, u64, &[i64]); 5] = [
            ((7, 8), 0, 0, &[-999_992]),
            ((0, 5_000_000), 0, 0, &[0]),
            ((0, 5_000_000), 5, 0, &[0]),
            ((0, 5_000_001), 5, 0, &[1, -999_999]),
            ((0, 5_000_000), 4, 2, &[3_000_000, 1_000_000, 0]),
        ];
        for ((start, end), length, range, expect) in cases {
            let (max_query_length, max_query_range) = (Period::millis(length), Period::millis(range));
            let parts = parts(Range { start, end }, &Limits { max_query_length, max_query_range, ..Limits::default() });
            assert_eq!(parts.iter().map(|part| part.start).collect::<Vec<_>>(), expect);
            assert!(parts[0].end == end && parts.windows(2).all(|pair| pair[1].end == pair[0].start), "{parts:?}");
        }
        let limits = Limits { max_query_length: Period::millis(1), ..Limits::default() };
        assert_eq!(parts(Range { start: i64::MIN, end: i64::MAX }, &limits).len(), PARTS_MAX as usize);
    }
}
