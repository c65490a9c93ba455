//! `patterns`: lists common patterns of lines, quoted for use in a query.

use anstyle::Style;
use serde::{Deserialize, Serialize};
use skald_logql::syntax::quote;

use crate::{
    cli::PatternsArgs,
    params::{nanos_param, seconds},
    response::Envelope,
    session::Session,
    table::{self, Align, Cell},
    time::Range,
    values::Mode,
};

/// A pattern, with the keys of the API.
#[derive(Debug, Deserialize, Serialize)]
struct Pattern {
    pattern: String,
    #[serde(default)]
    level: String,
    /// Start of each step in seconds since the epoch, and its number of lines.
    #[serde(default)]
    samples: Vec<(i64, u64)>,
    /// Number of lines in the preceding range, with `--compare`.
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    before: Option<u64>,
}

/// Result of an instant query.
#[derive(Debug, Default, Deserialize)]
struct Vector {
    result: Vec<Sample>,
}

#[derive(Debug, Deserialize)]
struct Sample {
    value: (f64, String),
}

impl Pattern {
    fn lines(&self) -> u64 {
        self.samples.iter().map(|(_, lines)| lines).sum()
    }

    fn change(&self, before: u64) -> String {
        match (before, self.lines()) {
            (0, _) => "new".to_owned(),
            (_, 0) => "gone".to_owned(),
            (_, lines) => format!("{:+.0}%", (lines as f64 / before as f64 - 1.0) * 100.0),
        }
    }
}

/// Runs `patterns`.
///
/// # Errors
/// If a request fails, or writing to stdout fails.
pub(crate) async fn run(session: &Session, args: &PatternsArgs) -> anyhow::Result<()> {
    let range = args.range.resolve(session.now, &session.zone)?;
    let mut patterns = fetch(session, args, &range).await?;
    let limit = if args.limit == 0 { usize::MAX } else { args.limit };
    let hidden = patterns.split_off(limit.min(patterns.len()));
    if args.compare {
        let before =
            Range { start: range.start.saturating_sub_unsigned(range.end.abs_diff(range.start)), end: range.start };
        let mut earlier = fetch(session, args, &before).await?;
        // The same lines can yield different patterns in two ranges, so only a count proves that a pattern is absent.
        for pattern in &mut patterns {
            pattern.before = Some(match earlier.iter().find(|old| old.pattern == pattern.pattern) {
                Some(old) => old.lines(),
                None => count(session, &args.query, Some(pattern), &before).await?,
            });
        }
        earlier.retain(|old| patterns.iter().chain(&hidden).all(|pattern| pattern.pattern != old.pattern));
        for old in earlier.into_iter().take(limit) {
            if count(session, &args.query, Some(&old), &range).await? == 0 {
                patterns.push(Pattern { before: Some(old.lines()), samples: Vec::new(), ..old });
            }
        }
    }
    let text = match session.mode {
        Mode::Default => {
            // A line can match several patterns, so the total is not the sum of their counts.
            let total = count(session, &args.query, None, &range).await?;
            render_table(&patterns, total, args.compare, session.palette.heading())
        }
        Mode::Raw => patterns.iter().map(|pattern| format!("{}\n", quote(&pattern.pattern))).collect(),
        Mode::Jsonl => String::new(),
    };
    session.print(&patterns, text)
}

/// Fetches the patterns of a range, most frequent first.
async fn fetch(session: &Session, args: &PatternsArgs, range: &Range) -> anyhow::Result<Vec<Pattern>> {
    let mut params =
        vec![("query", args.query.clone()), ("start", nanos_param(range.start)), ("end", nanos_param(range.end))];
    params.extend(args.step.map(|step| ("step", seconds(step))));
    let mut response: Envelope<Vec<Pattern>> = session.client.get("loki/api/v1/patterns", params).await?;
    session.report(&response.warnings, None);
    response.data.sort_by_key(|pattern| std::cmp::Reverse(pattern.lines()));
    Ok(response.data)
}

/// Counts the lines of `query` in a range that match `pattern`, or all of them.
async fn count(session: &Session, query: &str, pattern: Option<&Pattern>, range: &Range) -> anyhow::Result<u64> {
    let mut stages = pattern.map_or_else(String::new, |pattern| format!("|> {} ", quote(&pattern.pattern)));
    // Lines on which a stage fails count, too. A bare selector stays bare, so that the index can serve it.
    if !query.trim_end().ends_with('}') {
        stages.push_str("| drop __error__, __error_details__ ");
    }
    let millis = range.end.abs_diff(range.start).div_ceil(1_000_000);
    // The line break ends a comment in the query.
    let query = format!("sum(count_over_time({query}\n{stages}[{millis}ms]))");
    let params = vec![("query", query), ("time", nanos_param(range.end - 1))];
    let response: Envelope<Vector> = session.client.get("loki/api/v1/query", params).await?;
    Ok(response.data.result.first().map_or(Ok(0.0), |sample| sample.value.1.parse::<f64>())? as u64)
}

/// Renders the table. Shares are relative to `total` lines.
fn render_table(patterns: &[Pattern], total: u64, compares: bool, heading: Style) -> String {
    let row = |pattern: &Pattern| -> Vec<Cell> {
        let share = 100.0 * pattern.lines() as f64 / total.max(1) as f64;
        let mut cells = vec![pattern.lines().to_string(), format!("{share:.1}%")];
        if let Some(before) = pattern.before {
            cells.extend([before.to_string(), pattern.change(before)]);
        }
        cells.extend([pattern.level.clone(), quote(&pattern.pattern)]);
        cells.into_iter().map(|cell| (cell, Style::new())).collect()
    };
    let mut headings = vec![("Lines", Align::Right), ("Share", Align::Right)];
    if compares {
        headings.extend([("Before", Align::Right), ("Change", Align::Right)]);
    }
    headings.extend([("Level", Align::Left), ("Pattern", Align::Left)]);
    table::render(&headings, &patterns.iter().map(row).collect::<Vec<_>>(), heading)
}
