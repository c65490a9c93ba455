//! The checked arguments of a call.

use std::ops::Range;

use serde::Deserialize;
use serde_json::Value;
use skald_http_formats::params::{self, SINCE_DEFAULT_NS};

use crate::schema::Tool;

const LIMIT_DEFAULT: usize = 20;
const LIMIT_MAX: usize = 200;

/// The arguments of any tool. Absent texts are empty.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Arguments {
    pub(crate) query: String,
    pub(crate) name: String,
    pub(crate) direction: String,
    pub(crate) by: String,
    pub(crate) step: String,
    pub(crate) time: String,
    #[serde(rename = "where")]
    pub(crate) condition: String,
    pub(crate) against: String,
    pub(crate) compare: bool,
    since: String,
    start: String,
    end: String,
    limit: Option<usize>,
}

impl Arguments {
    /// Refuses unknown arguments, because an assistant would take the answer for that of another question.
    pub(crate) fn parse(tool: &Tool, given: &Value) -> Result<Self, String> {
        let mut given = given.as_object().cloned().unwrap_or_default();
        given.retain(|_, value| !value.is_null() && value.as_str() != Some(""));
        let known: Vec<&str> = tool.required.iter().chain(tool.optional).map(|(name, ..)| *name).collect();
        if let Some(unknown) = given.keys().find(|name| !known.contains(&name.as_str())) {
            return Err(format!("{} has no argument {unknown:?}, only {}", tool.name, known.join(", ")));
        }
        if let Some((name, _, description)) = tool.required.iter().find(|(name, ..)| !given.contains_key(*name)) {
            return Err(format!("the argument {name} is missing: {description}"));
        }
        // In JSON Schema, 5.0 is an integer.
        if let Some(limit) = given.get_mut("limit")
            && let Some(whole) = limit.as_f64().filter(|number| *number >= 0.0 && number.fract() == 0.0)
        {
            *limit = Value::from(whole as u64);
        }
        // Assistants often send names as a list.
        if let Some(by) = given.get_mut("by")
            && let Some(names) =
                by.as_array().and_then(|names| names.iter().map(Value::as_str).collect::<Option<Vec<_>>>())
        {
            *by = Value::from(names.join(","));
        }
        for (name, kind, description) in tool.required.iter().chain(tool.optional) {
            let fits = |value: &Value| match *kind {
                "integer" => value.is_u64(),
                "boolean" => value.is_boolean(),
                _ => value.is_string(),
            };
            if !given.get(*name).is_none_or(fits) {
                return Err(format!("the argument {name} must be of the type {kind}: {description}"));
            }
        }
        serde_json::from_value(Value::Object(given)).map_err(|error| error.to_string())
    }

    pub(crate) fn limit(&self) -> usize {
        self.limit.unwrap_or(LIMIT_DEFAULT).clamp(1, LIMIT_MAX)
    }

    /// The time range in nanoseconds.
    pub(crate) fn range(&self, now_ns: i64) -> Result<Range<i64>, String> {
        let since_ns = if self.since.is_empty() { SINCE_DEFAULT_NS } else { params::duration(&self.since)? };
        let end = time(&self.end, now_ns)?;
        let start = time(&self.start, end.saturating_sub(since_ns))?;
        if start < end { Ok(start..end) } else { Err("start must be before end".to_owned()) }
    }
}

pub(crate) fn time(text: &str, default_ns: i64) -> Result<i64, String> {
    params::time(text, default_ns).map_err(|_| format!("{text:?} is no time like 2026-01-02T15:04:05Z"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::schema::TOOLS;

    #[test]
    fn a_limit_is_any_whole_number() {
        for (limit, expect) in [
            (json!(5), Some(5)),
            (json!(5.0), Some(5)),
            (json!(1e30), Some(LIMIT_MAX)),
            (json!(5.5), None),
            (json!(-1.0), None),
        ] {
            let parsed = Arguments::parse(&TOOLS[0], &json!({"limit": limit}));
            assert_eq!(parsed.ok().map(|arguments| arguments.limit()), expect, "{limit}");
        }
    }
}
