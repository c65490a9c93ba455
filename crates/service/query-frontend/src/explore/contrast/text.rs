//! Plain text has few fields, so a deep contrast also compares the patterns of its messages, and the host and the
//! program of a syslog header.
//!
//! A sample of the selected lines chooses the patterns, and shows the form of the header. Both are then counted in all lines.

use std::{collections::BTreeMap, sync::LazyLock};

use futures::future::{try_join, try_join_all};
use regex::bytes::Regex;
use skald_logql::{FieldParser, label_names, syntax::quote};
use skald_logql_engine::LogEntries;
use skald_model::{Direction, level};
use skald_patterns::contrast::{LINE, Lines, ValueCounts, ValueLines};

use super::{count::LineSet, sides::Candidates};
use crate::{
    engine::Engine,
    error::QueryError,
    explore::{
        matching::count_lines_by,
        patterns::leading_patterns,
        survey::{self, ALL_BYTES},
    },
    log_query::run_log_query,
    request::{RangeRequest, RequestContext},
};

/// Number of lines from which patterns are derived, and the most patterns that are counted.
const EXAMPLES: usize = 1000;
const PATTERNS_MAX: usize = 60;

/// Number of the newest lines that show the form of the header.
const NEWEST: u64 = 100;

/// Limit on the pairs of a host and a program.
const SOURCES_MAX: u32 = 100_000;

/// The headers of RFC 3164, also with the time of RFC 3339, and of RFC 5424. Each has a host and a program between its
/// three parts.
const HEADERS: [[&str; 3]; 2] = [
    [r"^(?:<\d+>)?(?:[A-Z][a-z]{2} +\d+ \d\d:\d\d:\d\d\S*|\d{4}-\d\d-\d\dT\S+) ", " ", r"(?:\[\d+\])?: "],
    [r"^<\d+>1 \S+ ", " ", " "],
];
const NAME: &str = r"[\w./@()-]+";

/// The names that the syslog listener gives to the host and the program, and the labels by which they are counted.
const SOURCE_FIELDS: [&str; 2] = ["hostname", "app_name"];
const SOURCE_LABELS: [&str; 2] = ["header_hostname_", "header_app_name_"];

/// The values of plain text.
#[derive(Default)]
pub(super) struct TextValues {
    /// The filter of each field and value.
    pub(super) filters: BTreeMap<(String, String), String>,
    /// True if lines that could differ have none of the counted patterns.
    pub(super) is_partial: bool,
}

/// Returns whether a tenth of the `selected` lines may have a message outside of any field.
pub(super) fn is_plain(selected: &ValueCounts) -> bool {
    let is_json = |parsers: u32| parsers >> FieldParser::stage_of(Some(FieldParser::Json)) & 1 == 1;
    // The last two names stand for access logs.
    let is_whole = |name: &str, parsers| {
        is_json(parsers) || parsers != 0 && matches!(name, "msg" | "message" | "referer" | "protocol")
    };
    let structured = selected.fields().filter(|(name, field)| is_whole(name, field.parsers));
    10 * structured.map(|(_, field)| field.present.lines).max().unwrap_or(0) < 9 * selected.lines
}

/// Adds the patterns and the sources of `sets` to `found`. The first set is selected, and the others include it if they `overlap`.
pub(super) async fn add_values(
    engine: &Engine,
    request: &RequestContext,
    sets: &[LineSet],
    overlap: bool,
    found: &mut Candidates,
) -> Result<TextValues, QueryError> {
    let request = &request.with_own_read_limit();
    let lines = RangeRequest::of_lines(sets[0].log.to_string(), sets[0].range, NEWEST, Direction::Backward);
    let finding = leading_patterns(engine, request, &lines, &sets[0].log, EXAMPLES);
    let (mut patterns, (newest, _)) =
        try_join(finding, run_log_query(&engine.dispatcher, request, &lines, &sets[0].log)).await?;
    let mut text = TextValues { is_partial: patterns.len() > PATTERNS_MAX, ..TextValues::default() };
    patterns.truncate(PATTERNS_MAX);
    // The patterns were fitted to the selected lines, as if one had been tried for each.
    found.compared += EXAMPLES as u64;

    let mut counts = BTreeMap::<(String, String), [u64; 2]>::new();
    // Reading headers costs more than all patterns together, and shows nothing if every line has the same source.
    let header = header_of(&newest);
    let counted: Vec<String> = patterns.iter().chain(header.iter().map(|(_, source)| source)).cloned().collect();
    let of_sets = try_join_all(sets.iter().map(|set| count_patterns(engine, request, set, &counted))).await?;
    let of_source: u64 = of_sets.iter().filter_map(|of_set| of_set.get(patterns.len())).sum();
    let all_lines = found.totals.selected * if overlap { 2 } else { 1 } + found.totals.baseline;
    for (side, of_set) in of_sets.into_iter().enumerate() {
        for (pattern, lines) in patterns.iter().zip(of_set) {
            let key = (LINE.to_owned(), pattern.clone());
            text.filters.insert(key.clone(), format!("|> {}", quote(pattern)));
            counts.entry(key).or_default()[side.min(1)] += lines;
        }
    }
    // A message that makes up a percent of the lines could differ.
    let counted: u64 = counts.values().map(|[selected, _]| selected).sum();
    text.is_partial =
        100 * counted < 99 * found.totals.selected && (text.is_partial || 10 * counted < 9 * found.totals.selected);

    if let Some(([start, between, end], _)) = header
        && of_source < all_lines
    {
        let [host, program] = SOURCE_LABELS;
        let regex = format!("{start}(?P<{host}>{NAME}){between}(?P<{program}>{NAME}){end}");
        let fields =
            SOURCE_FIELDS.map(|name| label_names::renamed_if(found.fields.contains_key(name), name).into_owned());
        let request = &request.with_series_max(SOURCES_MAX);
        for (side, set) in sets.iter().enumerate() {
            let log = skald_logql::parse_log_task(&format!("{} | regexp `{regex}`", set.log))?;
            for series in count_lines_by(engine, request, &log, set.range, &format!(" by ({host}, {program}) ")).await?
            {
                let lines = series.samples.first().map_or(0, |(_, lines)| *lines as u64);
                for (index, value) in (0..2).filter_map(|index| Some((index, series.labels.get(SOURCE_LABELS[index])?)))
                {
                    let mut names = [NAME.to_owned(), NAME.to_owned()];
                    names[index] = value.replace('.', r"\.").replace('(', r"\(").replace(')', r"\)");
                    let key = (fields[index].clone(), value.to_owned());
                    text.filters.insert(key.clone(), format!("|~ `{start}{}{between}{}{end}`", names[0], names[1]));
                    counts.entry(key).or_default()[side.min(1)] += lines;
                }
            }
        }
    }
    found.compared += counts.len() as u64;
    for ((field, value), [selected, others]) in counts {
        let lines = Lines { selected, baseline: if overlap { others.saturating_sub(selected) } else { others } };
        // Patterns of the selected lines that are rarer there say nothing about the baseline's own messages.
        let totals = found.totals;
        if field != LINE
            || u128::from(selected) * u128::from(totals.baseline)
                > u128::from(lines.baseline) * u128::from(totals.selected)
        {
            found.exact.push(ValueLines { field, value, lines });
        }
    }
    Ok(text)
}

/// Returns the lines of `set` that each of the `patterns` matches.
async fn count_patterns(
    engine: &Engine,
    request: &RequestContext,
    set: &LineSet,
    patterns: &[String],
) -> Result<Vec<u64>, QueryError> {
    let lines = RangeRequest::of_lines(set.log.to_string(), set.range, 1, Direction::Forward);
    let parts: Vec<_> = survey::parts(&lines).into_iter().map(|(range, _)| (range, ALL_BYTES)).collect();
    survey::count_patterns(&engine.dispatcher, request, &lines.query, &parts, None, patterns).await
}

/// Returns the header that a quarter of some lines have, and a pattern for the host and the program of the first.
fn header_of(lines: &[LogEntries]) -> Option<([&'static str; 3], String)> {
    static REGEXES: LazyLock<[Regex; 2]> = LazyLock::new(|| {
        HEADERS.map(|[start, between, end]| {
            Regex::new(&format!("(?-u){start}({NAME}){between}({NAME}){end}")).expect("a constant pattern")
        })
    });
    let lines = || lines.iter().flat_map(LogEntries::iter);
    let is_common = |regex: &Regex| {
        // Other loggers write a level and their own name behind the time.
        let hosts = lines().filter_map(|entry| regex.captures(entry.line())?.get(1));
        4 * hosts.filter(|host| level::named(host.as_bytes()).is_none()).count() > lines().count()
    };
    let index = REGEXES.iter().position(is_common)?;
    let first = lines().find_map(|entry| REGEXES[index].captures(entry.line()))?;
    // With the sign behind the program, `ssh` does not match `sshd`.
    let source = &first[0][first.get(1)?.start()..=first.get(2)?.end()];
    Some((HEADERS[index], format!("<_> {}<_>", str::from_utf8(source).ok()?)))
}
