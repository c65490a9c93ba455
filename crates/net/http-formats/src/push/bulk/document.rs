//! Maps a JSON document to labels, a timestamp, a line and metadata.
//!
//! Nested objects are flattened first, so `{"log":{"level":"x"}}` and `{"log.level":"x"}` are the same field.

use std::borrow::Cow;

use jiff::{
    civil::DateTime,
    tz::{Offset, TimeZone},
};
use skald_model::{SERVICE_NAME_LABEL, Timestamp, UNKNOWN_SERVICE};
use skald_timestamps::{FIELDS, exact, in_fields, of_value};

use super::{
    Budget, BulkOptions,
    index_name::without_date,
    mapping::{DocumentMapping, VICTORIA_MESSAGE, VICTORIA_TIME},
};
use crate::push::{
    Pair, PushBodyError,
    json::into_bytes,
    pair_bytes,
    reader::{Kind, Reader},
};

/// Fields that may hold the line, in order of preference. Fluent Bit and Fluentd use `log`.
const MESSAGE_FIELDS: [&str; 3] = ["message", "log", "msg"];

/// Depth up to which objects are flattened. Deeper ones are kept as JSON text, like arrays.
const DEPTH_MAX: usize = 20;

/// The parts of a row, and the labels of its stream.
pub(super) struct Document<'a> {
    /// Labels under their field names, in the order of the setting.
    pub(super) labels: Vec<Pair<'a>>,
    /// `None` if it states no usable time.
    pub(super) timestamp: Option<Timestamp>,
    pub(super) line: Cow<'a, [u8]>,
    pub(super) metadata: Vec<Pair<'a>>,
}

/// The fields of a document that are not mapped yet.
struct Fields<'a>(Vec<Pair<'a>>);

impl<'a> Document<'a> {
    /// Reads the document `source` of an action with this `index` and `id`.
    ///
    /// # Errors
    /// If `source` is not a JSON object, has an invalid `@timestamp`, or exceeds the `budget`.
    pub(super) fn read(
        source: &'a [u8],
        index: &str,
        id: &str,
        options: BulkOptions<'a>,
        budget: &mut Budget<'a>,
    ) -> Result<Self, PushBodyError> {
        let (mut reader, mut fields) = (Reader::new(source, budget.allowance), Fields(Vec::new()));
        let (mapping, edits) = (options.mapping, &options.mapping.edits);
        fields.flatten(&mut reader, "", 1, mapping, budget)?;
        reader.end()?;
        let has_ignored = fields.0.iter().any(|(name, _)| mapping.ignores(name));
        let timestamp = match fields.take_victoria_time(options) {
            None => fields.take_time(options)?,
            timestamp => timestamp,
        };
        fields.0.retain(|(name, _)| !mapping.ignores(name));
        fields.0.iter_mut().for_each(|(name, value)| edits.decolorize(name, value));
        edits.add_extra(&mut fields.0, budget)?;
        let labels = fields.take_labels(mapping, index);
        let line = match fields.take_message(mapping) {
            Some(mut message) => {
                // Logstash repeats the message in this field.
                fields.0.retain(|(name, value)| name != "event.original" || *value != message);
                edits.decolorize(VICTORIA_MESSAGE, &mut message);
                into_bytes(message)
            }
            None => {
                // The line has all of the document's fields, so metadata would only repeat them.
                fields.0.retain(|(name, _)| edits.is_extra(name));
                if has_ignored { Cow::Owned(without_ignored(source, mapping, budget)?) } else { Cow::Borrowed(source) }
            }
        };
        // Level detection sees sanitized names, and does not know `log_level`.
        if let (Some(level), None) = (fields.position("log.level"), fields.position("level")) {
            budget.add(pair_bytes(&fields.0[level]))?;
            fields.0.push(("level".into(), fields.0[level].1.clone()));
        }
        // The ID keeps otherwise equal documents from being deduplicated.
        if !id.is_empty() {
            fields.0.push(("_id".into(), id.to_owned().into()));
        }
        Ok(Self { labels, timestamp, line, metadata: fields.0 })
    }
}

fn without_ignored(
    source: &[u8],
    mapping: &DocumentMapping,
    budget: &mut Budget<'_>,
) -> Result<Vec<u8>, PushBodyError> {
    budget.add(source.len())?;
    let mut line = Vec::with_capacity(source.len());
    mapping.edits.copy_kept(&mut Reader::new(source, budget.allowance), "", DEPTH_MAX, &mut line)?;
    Ok(line)
}

impl<'a> Fields<'a> {
    /// Appends the members of the next object, whose own name is `parent`. Nulls are dropped.
    fn flatten(
        &mut self,
        reader: &mut Reader<'a>,
        parent: &str,
        depth: usize,
        mapping: &DocumentMapping,
        budget: &mut Budget<'a>,
    ) -> Result<(), PushBodyError> {
        reader.members(|reader, name| {
            budget.add(size_of::<Pair<'_>>() + parent.len() + name.len())?;
            let name = if parent.is_empty() { name } else { Cow::Owned([parent, &name].join(".")) };
            match reader.kind()? {
                Kind::Null => _ = reader.skip()?,
                Kind::Object if depth < DEPTH_MAX && !mapping.edits.preserved.contains(&name) => {
                    self.flatten(reader, &name, depth + 1, mapping, budget)?
                }
                _ => self.0.push((name, reader.any_text()?)),
            }
            Ok(())
        })
    }

    fn position(&self, name: &str) -> Option<usize> {
        self.0.iter().position(|(field, _)| field == name)
    }

    fn take(&mut self, name: &str) -> Option<Cow<'a, str>> {
        self.position(name).map(|position| self.0.remove(position).1)
    }

    /// Takes the first candidate for the line that is not empty, or else an empty one.
    fn take_message(&mut self, mapping: &DocumentMapping) -> Option<Cow<'a, str>> {
        let (named, usual) = match &mapping.message_fields[..] {
            [] => (&mapping.header_message_fields[..], &MESSAGE_FIELDS[..]),
            named => (named, &[][..]),
        };
        let names = named.iter().map(String::as_str).chain([VICTORIA_MESSAGE]).chain(usual.iter().copied());
        let mut present = names.filter_map(|name| self.position(name));
        let first = present.next()?;
        let filled = std::iter::once(first).chain(present).find(|position| !self.0[*position].1.is_empty());
        Some(self.0.remove(filled.unwrap_or(first)).1)
    }

    /// Takes the time as VictoriaLogs' clients state it: in `_time` or the field of a header, with 0 for the present.
    fn take_victoria_time(&mut self, options: BulkOptions<'_>) -> Option<Timestamp> {
        let DocumentMapping { time_fields, header_time_fields, .. } = options.mapping;
        let is_stated = !time_fields.is_empty();
        let named = if is_stated { time_fields } else { header_time_fields };
        let mut names = named.iter().map(String::as_str).chain((!is_stated).then_some(VICTORIA_TIME));
        let position = names.find_map(|name| self.position(name))?;
        let timestamp = match &*self.0[position].1 {
            "0" | "" => options.now,
            // A field that a parameter names must be readable, which `take_time` checks.
            _ if is_stated => return None,
            text => {
                let time = of_value(text, Some(&TimeZone::UTC), options.now).or_else(|| date(text));
                time.filter(|time| options.accepted.check(*time).is_ok())?
            }
        };
        self.0.remove(position);
        Some(timestamp)
    }

    fn take_time(&mut self, options: BulkOptions<'_>) -> Result<Option<Timestamp>, PushBodyError> {
        let utc = TimeZone::UTC;
        let read = |text: &str| of_value(text, Some(&utc), options.now);
        let mut stated = options.mapping.time_fields.iter().map(String::as_str).chain(["@timestamp"]);
        if let Some((name, text)) = stated.find_map(|name| Some((name, self.take(name)?))) {
            let invalid = || PushBodyError::invalid(format!("{name} is neither ISO 8601 nor milliseconds since 1970"));
            return exact(&text)
                .or_else(|| epoch_millis(&text))
                .or_else(|| read(&text))
                .or_else(|| date(&text))
                .map(Some)
                .ok_or_else(invalid);
        }
        // These names have no agreed meaning. A duration, a date of birth or a deadline stays metadata.
        let value_of = |field: usize| self.position(FIELDS[field]).map(|position| &*self.0[position].1);
        let found = in_fields(value_of, |_, text| read(text).filter(|time| options.accepted.check(*time).is_ok()));
        let Some((field, timestamp)) = found else { return Ok(None) };
        self.take(FIELDS[field]);
        Ok(Some(timestamp))
    }

    fn take_labels(&mut self, mapping: &'a DocumentMapping, index: &str) -> Vec<Pair<'a>> {
        let label = |name: &'a String| match name.as_str() {
            "_index" => Some(("index".into(), without_date(index).to_owned().into())),
            name => {
                let fits =
                    |position: &usize| mapping.label_bytes_max.is_none_or(|max| self.0[*position].1.len() <= max);
                let position = self.position(name).filter(fits)?;
                Some((name.into(), self.0.remove(position).1))
            }
        };
        let fixed = mapping.labels.iter().map(|(name, value)| (Cow::from(name), Cow::from(value)));
        let mut labels: Vec<Pair<'a>> =
            fixed.chain(mapping.label_fields.iter().filter_map(label)).filter(|(_, value)| !value.is_empty()).collect();
        // A stream needs at least one label.
        if labels.is_empty() {
            labels.push((SERVICE_NAME_LABEL.into(), UNKNOWN_SERVICE.into()));
        }
        labels
    }
}

/// Parses milliseconds since 1970, with an optional fraction.
fn epoch_millis(text: &str) -> Option<Timestamp> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    if !whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let digits = fraction.bytes().chain(std::iter::repeat(b'0')).take(6);
    let nanos = digits.fold(0, |nanos, digit| nanos * 10 + i64::from(digit - b'0'));
    whole.parse::<i64>().ok()?.checked_mul(1_000_000)?.checked_add(nanos).map(Timestamp)
}

/// Parses a date without an offset, and perhaps without a time. As in Elasticsearch, it is in UTC.
fn date(text: &str) -> Option<Timestamp> {
    let time = Offset::UTC.to_timestamp(text.parse::<DateTime>().ok()?).ok()?;
    i64::try_from(time.as_nanosecond()).ok().map(Timestamp)
}
