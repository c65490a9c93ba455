//! The messages of reasons, with suggestions. Pure.

use std::{cmp::Reverse, collections::BTreeSet};

use serde::Serialize;
use skald_limits::Period;
use skald_logql::{
    LogExpr, Matcher,
    field_names::selects,
    line_fields,
    syntax::{ast::Stage, quote},
};
use skald_logql_engine::LogEntries;
use skald_model::{Direction, Timestamp};
use skald_usage::ReasonTotal;

use super::near_miss::Rewrite;
use crate::explore::MetadataHint;

/// Number of names or values that a message suggests, and the length to which each is cut.
const SUGGESTED_MAX: usize = 5;
const TEXT_BYTES_MAX: usize = 80;
/// Number of different names or values among which they are chosen.
const CANDIDATES_MAX: usize = 10_000;

/// One reason, as the API returns it.
#[derive(Debug, Serialize)]
pub(crate) struct Reason {
    /// `no_lines`, `no_field`, `no_value`, `no_match`, `refused` or `expired`.
    kind: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    field: Option<String>,
    message: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    suggestion: Option<Suggestion>,
    /// The time of a line outside the range, in nanoseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    timestamp: Option<String>,
    /// Whether the selector alone has no lines in the range.
    #[serde(skip)]
    lacks_streams: bool,
}

/// A query that the user has probably meant.
#[derive(Debug, Serialize)]
pub(crate) struct Suggestion {
    pub(crate) query: String,
    /// Its plain search, unless it needs further stages.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) search: Option<String>,
}

impl Reason {
    fn new(kind: &'static str, field: Option<&str>, message: String) -> Self {
        Self { kind, field: field.map(str::to_owned), message, suggestion: None, timestamp: None, lacks_streams: false }
    }

    pub(super) fn without_streams(self) -> Self {
        Self { lacks_streams: true, ..self }
    }

    pub(super) fn lacks_streams(&self) -> bool {
        self.lacks_streams
    }

    pub(super) fn has_timestamp(&self) -> bool {
        self.timestamp.is_some()
    }

    pub(super) fn refused(selector: &str, ReasonTotal { reason, amount, message, .. }: &ReasonTotal) -> Self {
        Self::new("refused", None, format!("Skald has refused {amount} of {} ({reason}). {message}", excerpt(selector)))
    }

    pub(super) fn maybe_refused(ReasonTotal { reason, amount, message, .. }: &ReasonTotal) -> Self {
        Self::new(
            "refused",
            None,
            format!("Skald has refused {amount} whose streams are unknown ({reason}). {message}"),
        )
    }

    pub(super) fn expired(selector: &str, ReasonTotal { reason, amount, message, .. }: &ReasonTotal) -> Self {
        let message = format!("Skald has received {amount} of {} too late ({reason}). {message}", excerpt(selector));
        Self::new("expired", None, message)
    }

    /// Returns true if no stream has lines, whatever the stages are.
    pub(super) fn is_about_streams(&self) -> bool {
        self.kind == "no_lines"
    }

    pub(super) fn suggesting(self, Rewrite { log, search, shown, cause }: Rewrite) -> Self {
        let message = format!("{} This finds lines: {shown}", cause.unwrap_or(self.message));
        Self { message, suggestion: Some(Suggestion { query: log.to_string(), search }), ..self }
    }

    pub(super) fn no_lines() -> Self {
        Self::new("no_lines", None, "There are no lines at all in this time range.".to_owned())
    }

    pub(super) fn beyond_lookback(lookback: Period) -> Self {
        let message = format!("Lines older than {lookback} cannot be queried (limits_config.max_query_lookback).");
        Self::new("no_lines", None, message)
    }

    pub(super) fn at_other_times(selector: &LogExpr, direction: Direction, time: Timestamp) -> Self {
        let when = if direction == Direction::Backward { "earlier ones, up to" } else { "later ones, such as at" };
        let shown = jiff::Timestamp::from_nanosecond(time.0.into()).unwrap_or_default();
        let message = format!("{selector} has no lines in this time range, but it has {when} {shown:.0}.");
        Self { timestamp: Some(time.0.to_string()), ..Self::new("no_lines", None, message) }
    }

    pub(super) fn no_stream(selector: &LogExpr) -> Self {
        Self::new("no_lines", None, format!("{selector} has no lines in this time range."))
    }

    pub(super) fn no_label(name: &str, names: Vec<String>) -> Self {
        let others = suggest("Labels", name, names.into_iter().filter(|name| !name.starts_with("__")), str::to_owned);
        Self::new("no_field", Some(name), format!("No stream in this time range has the label {name}.{others}"))
    }

    pub(super) fn is_metadata(hint: &MetadataHint) -> Self {
        let suggestion = Some(Suggestion { query: hint.log.to_string(), search: None });
        Self {
            suggestion,
            ..Self::new("no_field", hint.names.first().map(String::as_str), format!("{}.", hint.text()))
        }
    }

    pub(super) fn no_label_value(matcher: &Matcher, values: Vec<String>) -> Self {
        let others = suggest(&format!("Values of {}", matcher.name()), matcher.value(), values, quote);
        Self::new("no_value", Some(matcher.name()), format!("No stream in this time range has {matcher}.{others}"))
    }

    pub(super) fn no_parser(name: &str, parser: &Stage) -> Self {
        let message =
            format!("The field {name} is in the lines, but no stage extracts it: add {parser} before its use.");
        Self::new("no_field", Some(name), message)
    }

    pub(super) fn no_field(name: &str, sample: &[LogEntries], surveyed: Vec<String>) -> Self {
        let mut names = collect(sample, |name, _| Some(name.to_owned()));
        names.extend(surveyed);
        names.retain(|name| !name.starts_with("__"));
        let message = if names.contains(name) {
            format!("The field {name} is in the lines, but the stages of the query do not extract or keep it.")
        } else {
            format!("No line has the field {name}.{}", suggest("Fields", name, names, str::to_owned))
        };
        Self::new("no_field", Some(name), message)
    }

    pub(super) fn no_value(condition: &str, name: &str, sample: &[LogEntries], surveyed: Vec<String>) -> Self {
        let is_named = |other: &str| selects(name, other) || (name == "level" && other == skald_model::DETECTED_LEVEL);
        let mut values =
            collect(sample, |other, value| is_named(other).then(|| String::from_utf8_lossy(value).into_owned()));
        values.extend(surveyed.iter().filter(|value| !value.is_empty()).map(|value| cut(value).to_owned()));
        let wanted = condition.strip_prefix(name).unwrap_or(condition);
        let others = suggest(&format!("Values of {name}"), wanted, values, quote);
        Self::new("no_value", Some(name), format!("No line has {}.{others}", excerpt(condition)))
    }

    pub(super) fn no_match(condition: &str) -> Self {
        let message = format!("There are lines in this time range, but none matches {}.", excerpt(condition));
        Self::new("no_match", None, message)
    }

    pub(super) fn of_inner(warning: &str) -> Self {
        Self::new("no_match", None, format!("Nothing matches, since {warning}."))
    }

    pub(super) fn not_together() -> Self {
        Self::new("no_match", None, "There are lines for each condition, but no line meets all of them.".to_owned())
    }
}

/// Returns what `pick` makes of the labels and fields of the lines in `sample`.
fn collect(sample: &[LogEntries], pick: impl Fn(&str, &[u8]) -> Option<String>) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    let mut add = |name: &str, value: &[u8]| {
        if found.len() < CANDIDATES_MAX && !value.is_empty() {
            found.extend(pick(name, value).map(|text| cut(&text).to_owned()));
        }
    };
    for entry in sample.iter().flat_map(|entries| entries.iter()) {
        entry.labels().for_each(|(name, value)| add(name, value.as_bytes()));
        line_fields(entry.line(), &mut |field| add(field.name, field.value));
    }
    found
}

/// Returns a sentence with the `candidates` that are most like `wanted`, or nothing if there are none.
fn suggest(
    title: &str,
    wanted: &str,
    candidates: impl IntoIterator<Item = String>,
    show: fn(&str) -> String,
) -> String {
    let wanted = letter_pairs(cut(wanted));
    let mut candidates: Vec<String> = candidates.into_iter().take(CANDIDATES_MAX).collect();
    candidates.sort_by_cached_key(|candidate| {
        let pairs = letter_pairs(cut(candidate));
        Reverse(1000 * pairs.intersection(&wanted).count() / (pairs.len() + wanted.len()).max(1))
    });
    let shown: Vec<String> = candidates.iter().take(SUGGESTED_MAX).map(|candidate| show(cut(candidate))).collect();
    if shown.is_empty() { String::new() } else { format!(" {title} include {}.", shown.join(", ")) }
}

/// Returns the pairs of adjacent bytes in `text`, whose overlap measures how alike two texts are.
fn letter_pairs(text: &str) -> BTreeSet<(u8, u8)> {
    let lower = || text.bytes().map(|byte| byte.to_ascii_lowercase());
    std::iter::once(b' ').chain(lower()).zip(lower()).collect()
}

/// Shortens a condition, which may list all values of an inner query.
fn excerpt(text: &str) -> String {
    if cut(text) == text { text.to_owned() } else { format!("{}…", cut(text)) }
}

fn cut(text: &str) -> &str {
    &text[..text.floor_char_boundary(TEXT_BYTES_MAX)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_closest_names_come_first() {
        let names = ["a", "b", "c", "d", "msg", "state", "status"].map(str::to_owned);
        assert_eq!(suggest("Fields", "Statsu", names, str::to_owned), " Fields include state, status, a, b, c.");
        assert_eq!(suggest("Fields", "a", [], str::to_owned), "");
    }
}
