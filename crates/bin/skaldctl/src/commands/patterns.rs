//! `patterns`: lists common patterns of lines, quoted for use in a query.

use std::cmp::Reverse;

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
    #[serde(rename(deserialize = "baseline"), skip_serializing_if = "Option::is_none")]
    before: Option<u64>,
    /// The new patterns whose lines it counts too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    includes: Vec<String>,
}

#[derive(Debug, Deserialize)]
struct Found {
    #[serde(default, rename = "data")]
    patterns: Vec<Pattern>,
    uncertain: Option<String>,
    #[serde(default)]
    warnings: Vec<String>,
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
    let before =
        Range { start: range.start.saturating_sub_unsigned(range.end.abs_diff(range.start)), end: range.start };
    let Found { mut patterns, uncertain, .. } = fetch(session, args, &range, args.compare.then_some(&before)).await?;
    session.report(uncertain.as_slice(), None);
    // The limit cuts new patterns last.
    let limit = if args.limit == 0 { usize::MAX } else { args.limit };
    patterns.sort_by_key(|pattern| (pattern.before != Some(0), Reverse(pattern.lines())));
    patterns.truncate(limit);
    patterns.sort_by_key(|pattern| Reverse(pattern.lines()));
    if args.compare {
        // A pattern is gone if it is new in the opposite direction.
        let earlier = fetch(session, args, &before, Some(&range)).await?.patterns.into_iter();
        let gone = earlier.filter(|old| old.before == Some(0)).take(limit);
        patterns.extend(gone.map(|old| Pattern { before: Some(old.lines()), samples: Vec::new(), ..old }));
    }
    let text = match session.mode {
        Mode::Default => {
            // A line can match several patterns, so the total is not the sum of their counts.
            let total = count(session, &args.query, &range).await?;
            render_table(&patterns, total, args.compare, session.palette.heading())
        }
        Mode::Raw => patterns.iter().map(|pattern| format!("{}\n", quote(&pattern.pattern))).collect(),
        Mode::Jsonl => String::new(),
    };
    session.print(&patterns, text)
}

/// Fetches the patterns of a range, and their lines in a `baseline`.
async fn fetch(
    session: &Session,
    args: &PatternsArgs,
    range: &Range,
    baseline: Option<&Range>,
) -> anyhow::Result<Found> {
    let mut params =
        vec![("query", args.query.clone()), ("start", nanos_param(range.start)), ("end", nanos_param(range.end))];
    params.extend(args.step.map(|step| ("step", seconds(step))));
    if let Some(baseline) = baseline {
        params.extend([("baseline_start", nanos_param(baseline.start)), ("baseline_end", nanos_param(baseline.end))]);
    }
    let found: Found = session.client.get("loki/api/v1/patterns", params).await?;
    session.report(&found.warnings, None);
    let is_compared = baseline.is_none() || found.patterns.iter().all(|pattern| pattern.before.is_some());
    anyhow::ensure!(is_compared, "the server does not compare patterns: upgrade it, or leave out --compare");
    Ok(found)
}

/// Counts the lines of `query` in a range.
async fn count(session: &Session, query: &str, range: &Range) -> anyhow::Result<u64> {
    // Lines on which a stage fails count, too. A bare selector stays bare, so that the index can serve it.
    let stages = if query.trim_end().ends_with('}') { "" } else { "| drop __error__, __error_details__ " };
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
        let note = match pattern.includes.len() {
            0 => String::new(),
            new => format!(" (includes {new} new)"),
        };
        cells.extend([pattern.level.clone(), quote(&pattern.pattern) + &note]);
        cells.into_iter().map(|cell| (cell, Style::new())).collect()
    };
    let mut headings = vec![("Lines", Align::Right), ("Share", Align::Right)];
    if compares {
        headings.extend([("Before", Align::Right), ("Change", Align::Right)]);
    }
    headings.extend([("Level", Align::Left), ("Pattern", Align::Left)]);
    table::render(&headings, &patterns.iter().map(row).collect::<Vec<_>>(), heading)
}
