//! `stats`: shows how much data a selector covers, and how many of its lines pass the stages.

use serde_json::json;
use skald_logql::LogExpr;

use crate::{
    cli::StatsArgs,
    params::nanos_param,
    response::{Envelope, IndexStats, QueryData, QueryResult},
    session::Session,
    table,
    time::Range,
};

/// Runs `stats`.
///
/// # Errors
/// If a request fails, or writing to stdout fails.
pub(crate) async fn run(session: &Session, args: &StatsArgs) -> anyhow::Result<()> {
    let range = args.range.resolve(session.now, &session.zone)?;
    let parsed = skald_logql::parse_log_selector(&args.matcher).ok();
    let search = parsed.filter(|log| !log.stages.is_empty() && !session.is_logcli);
    let selector = search.clone().map_or(args.matcher.clone(), |log| LogExpr { stages: Vec::new(), ..log }.to_string());
    let params = vec![("query", selector), ("start", nanos_param(range.start)), ("end", nanos_param(range.end))];
    let stats: IndexStats = session.client.get("loki/api/v1/index/stats", params).await?;
    let mut text = if session.is_logcli { logcli_text(&stats) } else { text(&stats) };
    let IndexStats { streams, chunks, bytes, entries } = stats;
    let mut record = json!({"streams": streams, "chunks": chunks, "entries": entries, "bytes": bytes});
    if let Some(log) = search {
        let matches = count(session, &log.filtering(), range).await?;
        text += &format!("matches  {matches}\n");
        record["matches"] = matches.into();
    }
    session.print([record], text)
}

async fn count(session: &Session, log: &LogExpr, range: Range) -> anyhow::Result<u64> {
    if range.end <= range.start {
        return Ok(0);
    }
    let (query, time) = count_query(log, range);
    let params = vec![("query", query), ("time", nanos_param(time))];
    let response: Envelope<QueryData> = session.client.get("loki/api/v1/query", params).await?;
    let QueryResult::Vector(samples) = response.data.result else {
        anyhow::bail!("cannot count the lines: the server's result is not a vector")
    };
    Ok(samples.first().map_or(Ok(0.0), |sample| sample.value.1.parse::<f64>())? as u64)
}

/// Returns the query that counts the lines in `range`, and the time at which to evaluate it.
///
/// LogQL's ranges are whole milliseconds. So the length is rounded up. If the start is a whole millisecond, the end moves.
/// Otherwise the start does.
pub(super) fn count_query(log: &LogExpr, Range { start, end }: Range) -> (String, i64) {
    const MILLISECOND: i64 = 1_000_000;
    let millis = (end.saturating_sub(start) - 1) / MILLISECOND + 1;
    let end = if start % MILLISECOND == 0 { start.saturating_add(millis.saturating_mul(MILLISECOND)) } else { end };
    // A window includes its end and not its start.
    (format!("sum(count_over_time({log} | drop __error__ [{millis}ms]))"), end - 1)
}

fn text(stats: &IndexStats) -> String {
    let IndexStats { streams, chunks, bytes, entries } = *stats;
    format!("streams  {streams}\nchunks   {chunks}\nentries  {entries}\nbytes    {bytes} ({})\n", table::bytes(bytes))
}

fn logcli_text(stats: &IndexStats) -> String {
    let IndexStats { streams, chunks, bytes, entries } = *stats;
    let bytes = two_digits(bytes);
    format!("{{\n  bytes: {bytes}\n  chunks: {chunks}\n  streams: {streams}\n  entries: {entries}\n}}\n")
}

/// Formats a size like `4.2MB` or `12MB`: with a decimal only below ten units.
fn two_digits(bytes: u64) -> String {
    let text = table::bytes(bytes);
    let (number, unit) = text.split_once(' ').unwrap_or_default();
    match number.parse::<f64>() {
        Ok(value) if value >= 10.0 => format!("{value:.0}{unit}"),
        _ => format!("{number}{unit}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_count_is_valid_logql_and_covers_the_range() {
        let log = skald_logql::parse_log_selector(r#"{a="b"} | search "failed""#).unwrap();
        for (start, end, window, time) in [
            (7, 2_000_007, "[2ms]", 2_000_006),
            (1_000_000, 2_000_007, "[2ms]", 2_999_999),
            (7, 3_000_000, "[3ms]", 2_999_999),
        ] {
            let (query, at) = count_query(&log, Range { start, end });
            assert!(skald_logql::parse(&query).is_ok() && query.contains(window) && at == time, "{query} {at}");
        }
    }

    #[test]
    fn sizes_for_logcli() {
        for (bytes, expect) in [(0, "0B"), (999, "999B"), (4_240_000, "4.2MB"), (11_669_299, "12MB")] {
            assert_eq!(two_digits(bytes), expect);
        }
    }

    #[test]
    fn amounts_are_exact_and_readable() {
        let stats = IndexStats { streams: 2, chunks: 3, bytes: 1_234_567, entries: 40 };
        assert_eq!(text(&stats), "streams  2\nchunks   3\nentries  40\nbytes    1234567 (1.2 MB)\n");
    }
}
