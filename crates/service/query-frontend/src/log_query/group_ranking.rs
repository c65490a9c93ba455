//! A ranking that Grafana has split into days. The whole range is ranked, and each day returns its own winners.

use std::time::{Duration, Instant};

use bytes::Bytes;
use skald_logql_engine::LogEntries;
use skald_model::{Direction, TimeSet, Timestamp};

use super::{
    cursor::Page,
    lines::{LinesQuery, ranked_lines_max, read_lines},
};
use crate::{
    error::{QueryError, unexpected_outcome},
    merge::Stats,
    request::{QueryGroup, RangeRequest, RequestContext},
    results_cache::{GroupEntry, GroupResult, ResultsCache},
};

/// A line of this age may have arrived after the first request of its group.
const LOADING_TIME_MAX: Duration = Duration::from_mins(10);

const MAY_BE_MIXED: &str = "the days of the range could not share one ranking while its lines were arriving, so the result may \
                            have too many or too few lines; name the panel's queries do-not-chunk, or give the query \
                            frontends a common results cache";

/// Returns those winners of the ranking of `group` that lie within the range of `query`.
pub(crate) async fn read_group_ranking(
    cache: &ResultsCache,
    request: &RequestContext,
    query: &LinesQuery,
    group: &QueryGroup,
) -> Result<Page, QueryError> {
    let started = Instant::now();
    let mut stats = Stats::default();
    let mut lines = whole_ranking(cache, request, query, group, &mut stats).await?;
    let RangeRequest { limit, direction, .. } = query.range;
    let (from, to) = query.range.times();
    let keep_own = move || {
        let total = lines.len();
        // Grafana asks for no further day once it has its limit, so the lines of the days to come count too.
        let is_to_come = |time| if direction == Direction::Forward { time >= from } else { time < to };
        let exceeds_limit = lines.iter().filter(|line| is_to_come(line.timestamp())).count() as u64 > limit;
        lines.retain(|time| (from..to).contains(&time));
        lines.truncate(usize::try_from(limit).unwrap_or(usize::MAX));
        Ok((lines, exceeds_limit.then_some(total)))
    };
    let (lines, too_many) = cache.dispatcher.work(keep_own).await?;
    if let Some(total) = too_many {
        let effect = "so some of the best lines may be missing; raise the limit, or rank fewer lines";
        stats.warnings.push(format!("the ranking has {total} lines, which is more than the limit, {effect}"));
    }
    stats.entries = lines.len() as u64;
    stats.elapsed = started.elapsed();
    Ok(Page { parts: vec![lines], stats, next: None })
}

/// Returns the winners of all days in the order of the response, from the cache if an earlier day has ranked them.
async fn whole_ranking(
    cache: &ResultsCache,
    request: &RequestContext,
    query: &LinesQuery,
    group: &QueryGroup,
    stats: &mut Stats,
) -> Result<LogEntries, QueryError> {
    // Grafana lowers the limit by the lines of earlier days, so the limit must not choose the winners.
    let limit = query.range.limit.max(ranked_lines_max(&request.limits));
    let whole = RangeRequest { limit, ..group.whole(&query.range) };
    let subject = format!("{:?} {}", (&query.stage, whole.direction, whole.interval_ns, limit), whole.query);
    let entry = GroupEntry::new(cache, request, group, &subject, TimeSet::from(query.range.times()));
    if let Some((GroupResult { warnings, encoded }, expired)) = entry.get(stats).await
        && let Some(lines) = cache.dispatcher.work(move || Ok(decode_unless_expired(&encoded, &expired))).await?
    {
        request.memory.charge(lines.bytes())?;
        stats.warnings = warnings;
        return Ok(lines);
    }

    let before = entry.begin(stats).await;
    let request = before.as_ref().map_or(request, |before| &before.request);
    let (mut page, _) = read_lines(&cache.dispatcher, request, query, &whole, None).await?;
    page.stats.merge(stats);
    *stats = page.stats;
    let lines = page.parts.pop().ok_or_else(unexpected_outcome)?;
    // New lines change a ranking only if one of them wins. Arrival numbers are times.
    let recent = Timestamp(cache.clock.now_ns()).earlier_by(LOADING_TIME_MAX).0.max(0) as u64;
    if !group.is_first && lines.iter().any(|line| line.arrival() >= recent) {
        stats.warnings.push(MAY_BE_MIXED.to_owned());
    }
    let Some(before) = before else { return Ok(lines) };
    let (encoded, lines) = cache.dispatcher.work(move || Ok((lines.encode().into(), lines))).await?;
    entry.put(before, GroupResult { warnings: stats.warnings.clone(), encoded }, stats).await?;
    Ok(lines)
}

/// Returns the winners, unless one of them lies at the `expired` times. CPU-bound.
fn decode_unless_expired(encoded: &Bytes, expired: &TimeSet) -> Option<LogEntries> {
    LogEntries::decode(encoded).filter(|lines| !lines.iter().any(|line| expired.has(line.timestamp())))
}
