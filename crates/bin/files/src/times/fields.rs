//! The timestamp in the fields of a record, and the choice of one field for a file.

use std::{borrow::Cow, cmp::Reverse};

use jiff::tz::TimeZone;
use serde_json::Value;
use skald_http_formats::push::json_fields;
use skald_model::Timestamp;
use skald_timestamps::{CERTAIN_FIELDS, FIELDS, exact, of_value, word_starts};

use super::{
    column_zone,
    written::{Form, Written, is_date},
};

/// Unknown fields are looked for in this many records, down to this depth, and up to this number.
const SEARCHED_RECORDS_MAX: usize = 20;
const DEPTH_MAX: usize = 4;
const CANDIDATES_MAX: usize = 32;

/// The last of the usual fields has the nanoseconds of the one before it.
const NANOS_FIELD: usize = FIELDS.len() - 1;

/// The fields of JSON records that may have the time, in order of preference.
#[derive(Clone, Debug)]
pub(super) struct Fields {
    paths: Vec<String>,
    /// True if the first field has only the date, and the second the time of day.
    is_split: bool,
    /// The zone that the name of the first field states, or of the second if that has the time of day.
    zone: Option<String>,
    /// True if no usual field has the time, and the first is one of several that may.
    pub(super) has_rivals: bool,
}

impl Fields {
    pub(super) fn usual() -> Self {
        Self::of(FIELDS)
    }

    pub(super) fn of<'a>(paths: impl IntoIterator<Item = &'a str>) -> Self {
        let paths: Vec<String> = paths.into_iter().map(str::to_owned).collect();
        Self {
            zone: paths.first().and_then(|path| column_zone::of_name(path)),
            paths,
            is_split: false,
            has_rivals: false,
        }
    }

    pub(super) fn first(&self) -> &str {
        &self.paths[0]
    }

    /// Returns whether [`Self::choose`] has found no field that most records share.
    pub(super) fn is_fallback(&self) -> bool {
        self.paths == FIELDS[..CERTAIN_FIELDS]
    }

    /// Returns the values that may be the time, or `None` if `record` is no JSON.
    pub(super) fn values<'a>(&self, record: &'a str) -> Option<impl Iterator<Item = Cow<'a, str>> + use<'a>> {
        let mut values = record.starts_with('{').then(|| json_fields(record.as_bytes(), &self.paths).ok())??;
        if self.is_split
            && let [Some(date), Some(clock), ..] = &mut *values
        {
            *date = format!("{date} {clock}").into();
        }
        if let Some((zone, Some(first))) = self.zone.as_ref().zip(values.first_mut())
            && let Some(with_zone) = column_zone::added(first, zone)
        {
            *first = with_zone.into();
        }
        if self.paths.last().is_some_and(|last| last == FIELDS[NANOS_FIELD])
            && let Some(nanos) = values.pop().flatten()
            && let Some(Some(seconds)) = values.last_mut()
        {
            *seconds = format!("{seconds}.{nanos:0>9}").into();
        }
        Some(values.into_iter().flatten())
    }

    /// Prefers a usual field that most `records` have, and otherwise finds one by its values.
    pub(super) fn choose(records: &[&str], format: Option<&str>) -> Self {
        let is_dated = |value: &str| parse(value, format).is_some_and(|written| written.form != Form::NoDate);
        let usual = Self::usual();
        let counts = usual.counts(records, is_dated);
        let most = counts.iter().copied().max().unwrap_or(0);
        if counts.iter().sum::<usize>() * 2 >= records.len() {
            let best = counts[..NANOS_FIELD - 1].iter().position(|count| count * 2 > most);
            return best.map_or(usual, |best| {
                Self::of([FIELDS[best]].into_iter().chain(FIELDS.into_iter().filter(|name| *name != FIELDS[best])))
            });
        }
        let others = Self::candidates(records, format);
        let common = |accepts: &dyn Fn(&str) -> bool| {
            let counts = others.counts(records, accepts);
            let common = others.paths.iter().zip(counts).filter(|(_, count)| count * 2 > records.len());
            common.min_by_key(|(path, count)| (rank(path), Reverse(*count))).map(|(path, _)| path.as_str())
        };
        let clock = common(&|value| parse(value, format).is_some_and(|written| written.form == Form::NoDate));
        let chosen = match (common(&is_date), clock) {
            (Some(date), Some(clock)) => vec![date, clock],
            _ => Vec::from_iter(common(&is_dated).or(clock.filter(|path| FIELDS.contains(path)))),
        };
        let is_split = chosen.len() == 2;
        let zone = chosen.iter().find_map(|path| column_zone::of_name(path));
        let dated_fields = others.counts(records, is_dated).into_iter().filter(|count| count * 2 > records.len());
        let has_rivals = dated_fields.count() > usize::from(!is_split);
        Self {
            is_split,
            zone,
            has_rivals,
            ..Self::of(chosen.into_iter().chain(FIELDS.into_iter().take(CERTAIN_FIELDS)))
        }
    }

    /// Counts for each field the records in which it has an accepted value.
    fn counts(&self, records: &[&str], accepts: impl Fn(&str) -> bool) -> Vec<usize> {
        let mut counts = vec![0; self.paths.len()];
        for values in records.iter().filter_map(|record| json_fields(record.as_bytes(), &self.paths).ok()) {
            for (count, value) in counts.iter_mut().zip(values) {
                *count += usize::from(value.is_some_and(|value| accepts(&value)));
            }
        }
        counts
    }

    /// Returns the fields with a date or a time, in the order in which they are written.
    fn candidates(records: &[&str], format: Option<&str>) -> Self {
        let mut paths = Vec::new();
        for record in records.iter().take(SEARCHED_RECORDS_MAX) {
            let known = paths.len();
            collect("", &serde_json::from_str(record).unwrap_or_default(), format, &mut paths);
            paths[known..].sort_by_cached_key(|path| record.find(&format!("{}\"", last_name(path))));
        }
        Self { paths, is_split: false, zone: None, has_rivals: false }
    }
}

fn collect(prefix: &str, object: &Value, format: Option<&str>, paths: &mut Vec<String>) {
    for (name, value) in object.as_object().into_iter().flatten() {
        let path = format!("{prefix}{name}");
        let text = match value {
            Value::Object(_) if prefix.matches('.').count() < DEPTH_MAX => {
                collect(&format!("{path}."), value, format, paths);
                continue;
            }
            Value::String(text) => text.clone(),
            Value::Number(number) => number.to_string(),
            _ => continue,
        };
        // An id may look like a Unix time.
        let is_time =
            parse(&text, format).is_some_and(|written| written.form != Form::Unix || is_named_like_time(name));
        let is_other_time = contains_any(name, &["expir", "birth", "until", "deadline"]);
        if (is_time || is_date(&text)) && !is_other_time && paths.len() < CANDIDATES_MAX && !paths.contains(&path) {
            paths.push(path);
        }
    }
}

/// Lower is better.
fn rank(path: &str) -> (bool, usize, bool) {
    let name = last_name(path);
    (
        !is_named_like_time(name),
        path.matches('.').count(),
        contains_any(name, &["end", "update", "modif", "ingest", "receive"]),
    )
}

fn last_name(path: &str) -> &str {
    path.rsplit('.').next().unwrap_or(path)
}

fn is_named_like_time(name: &str) -> bool {
    contains_any(name, &["time", "date", "epoch", "created", "start"])
        || name == "ts"
        || ["_at", "At", "_ts"].iter().any(|end| name.ends_with(end))
}

fn contains_any(name: &str, parts: &[&str]) -> bool {
    let name = name.to_ascii_lowercase();
    parts.iter().any(|part| name.contains(part))
}

/// Parses the timestamp with which the value of a field begins.
pub(super) fn parse<'a>(value: &'a str, format: Option<&str>) -> Option<Written<'a>> {
    let word = value.split([' ', '"']).next()?;
    let instant = |time: Timestamp| {
        Written::of_instant(if word.contains('-') { Form::YearFirst } else { Form::Unix }, time.as_nanos())
    };
    match format {
        Some(format) => Written::in_format(format, value).or_else(|| instant(exact(word)?)),
        None => Written::parse(value.trim_start_matches(['[', ' ']))
            .filter(|written| written.form != Form::Unix)
            .or_else(|| instant(of_value(word, Some(&TimeZone::UTC), Timestamp(0))?))
            // .NET and PowerShell write `/Date(1700000000000)/`.
            .or_else(|| Written::parse(value.strip_prefix("/Date(")?)),
    }
}

/// The value reaches to the end of the line, because an unquoted time may have spaces.
pub(super) fn in_logfmt<'a>(line: &'a str, name: &str, format: Option<&str>) -> Option<Written<'a>> {
    let mut starts = line.contains(name).then(|| word_starts(line))?;
    let value = starts.find_map(|start| line[start..].strip_prefix(name)?.strip_prefix('='))?;
    parse(value.trim_start_matches('"'), format)
}
