//! Responses of the query API as rows of text.

use serde_json::Value;
use skald_logql::syntax::quote;
use skald_model::{DETECTED_LEVEL, HyperLogLog};

use crate::answer::{Answer, shorten};

/// A line of a log query's result.
pub(crate) struct Entry<'a> {
    pub(crate) time_ns: i64,
    stream: &'a Value,
    value: &'a Value,
}

impl Entry<'_> {
    /// False for a line that `| context` has added.
    pub(crate) fn is_match(&self) -> bool {
        self.value[2]["structuredMetadata"]["__context__"].is_null()
    }
}

/// The lines of a response, stream by stream.
pub(crate) fn entries(response: &Value) -> Vec<Entry<'_>> {
    let mut entries = Vec::new();
    for result in items(&response["data"]["result"]) {
        for value in items(&result["values"]) {
            entries.push(Entry { time_ns: text(&value[0]).parse().unwrap_or(0), stream: &result["stream"], value });
        }
    }
    entries
}

/// Renders lines. The labels of each stream appear once, before its first line.
pub(crate) fn lines(entries: &[Entry<'_>], limit: usize) -> Answer {
    let mut streams: Vec<&Value> = Vec::new();
    let rows = entries.iter().map(|entry| {
        let mut row = String::new();
        let known = streams.iter().position(|stream| *stream == entry.stream);
        let number = known.unwrap_or(streams.len()) + 1;
        if known.is_none() {
            streams.push(entry.stream);
            row += &format!("#{number} = {}\n", braced(pairs(entry.stream)));
        }
        row += &format!("{} #{number} {}", timestamp(entry.time_ns), shorten(text(&entry.value[1])));
        let metadata: Vec<_> =
            pairs(&entry.value[2]["structuredMetadata"]).filter(|pair| pair.0 != DETECTED_LEVEL).collect();
        if metadata.is_empty() { row } else { format!("{row} {}", braced(metadata.into_iter())) }
    });
    Answer::of(rows, limit)
}

/// Renders label names or values.
pub(crate) fn labels(response: &Value, limit: usize) -> Answer {
    Answer::of(items(&response["data"]).map(|name| shorten(text(name))), limit)
}

/// Renders fields, or the values of one.
pub(crate) fn fields(response: &Value, limit: usize) -> Answer {
    let fields = items(&response["fields"]).map(|field| {
        let name = text(&field["label"]);
        let source = match field["parsers"][0].as_str() {
            None => "needs no parser".to_owned(),
            Some(_) if !name.is_ascii() => format!("needs | fields label={}", quote(name)),
            Some(parser) => format!("needs | {parser}"),
        };
        let values = field["cardinality"].as_u64().unwrap_or(0);
        let about = if values >= HyperLogLog::VALUES_MIN as u64 { "≈" } else { "" };
        shorten(&format!("{name}: {}, {about}{values} values, {source}", text(&field["type"])))
    });
    Answer::of(fields.chain(items(&response["values"]).map(|value| shorten(text(value)))), limit)
}

/// Renders patterns. The first ones are followed by their `details`.
pub(crate) fn patterns(response: &Value, details: &[String], limit: usize) -> Answer {
    let rows = items(&response["data"]).enumerate().map(|(at, pattern)| {
        let lines: u64 = items(&pattern["samples"]).filter_map(|sample| sample[1].as_u64()).sum();
        let before = match (pattern["baseline"].as_u64(), items(&pattern["includes"]).count()) {
            (None, _) => String::new(),
            (Some(0), _) => " before: 0 (new)".to_owned(),
            (Some(lines), 0) => format!(" before: {lines}"),
            (Some(lines), new) => format!(" before: {lines} (includes {new} new)"),
        };
        shorten(&format!("{lines} {} {}", text(&pattern["level"]), quote(text(&pattern["pattern"]))))
            + &shorten(details.get(at).map_or("", String::as_str))
            + &before
    });
    let mut answer = Answer::of(rows, limit);
    answer.notes.extend(response["uncertain"].as_str().map(str::to_owned));
    answer
}

/// Renders the series of a vector or a matrix, largest first.
pub(crate) fn counts(response: &Value, limit: usize) -> Answer {
    let mut series: Vec<&Value> = items(&response["data"]["result"]).collect();
    series.sort_by_cached_key(|series| std::cmp::Reverse(total(series)));
    let rows = series.into_iter().map(|series| {
        let mut row = format!("{} {}", total(series), braced(pairs(&series["metric"])));
        for sample in items(&series["values"]) {
            row += &format!("\n  until {} {}", sample_time(sample), text(&sample[1]));
        }
        row
    });
    Answer::of(rows, limit)
}

/// Renders the result of any metric query, with the largest values first.
pub(crate) fn metrics(response: &Value, limit: usize) -> Answer {
    let result = &response["data"]["result"];
    if response["data"]["resultType"] == "scalar" {
        return Answer::of([text(&result[1]).to_owned()], limit);
    }
    let peak = |series: &Value| {
        let samples = items(&series["values"]).chain(series.get("value"));
        samples.filter_map(|sample| text(&sample[1]).parse().ok()).fold(f64::NEG_INFINITY, f64::max)
    };
    let mut all: Vec<(f64, &Value)> = items(result).map(|series| (peak(series), series)).collect();
    all.sort_by(|a, b| b.0.total_cmp(&a.0));
    let rows = all.into_iter().map(|(_, series)| {
        let labels = braced(pairs(&series["metric"]));
        match series.get("value") {
            Some(sample) => format!("{} {labels}", text(&sample[1])),
            None => items(&series["values"])
                .fold(labels, |row, sample| format!("{row}\n  {} {}", sample_time(sample), text(&sample[1]))),
        }
    });
    Answer::of(rows, limit)
}

/// Renders the values of a contrast, and the numbers of all lines.
pub(crate) fn contrast(response: &Value, limit: usize) -> Answer {
    let data = &response["data"];
    let has_baseline = data["baseline"] != 0;
    let rows = items(&data["values"]).map(|found| {
        let side = |name: &str| {
            format!("{} ({:.1}%)", found[name], 100.0 * found[format!("{name}_share")].as_f64().unwrap_or(0.0))
        };
        let baseline = if has_baseline { format!(" against {}", side("baseline")) } else { String::new() };
        shorten(&format!("{}{baseline} {}={}", side("selected"), text(&found["field"]), quote(text(&found["value"]))))
    });
    let mut answer = Answer::of(rows, limit);
    let is_complete = items(&response["warnings"]).next().is_none();
    if has_baseline && is_complete && data["selected"] != 0 && items(&data["values"]).next().is_none() {
        answer.notes.push("nothing differs beyond chance".to_owned());
    }
    let (selected, baseline, fields) = (&data["selected"], &data["baseline"], &data["fields"]);
    answer.notes.push(format!("{selected} selected lines against {baseline} in the baseline, {fields} fields"));
    let skipped: Vec<&str> = items(&data["skipped"]).map(text).collect();
    if !skipped.is_empty() {
        answer.notes.push(format!("not compared, for too many values: {}", skipped.join(", ")));
    }
    answer
}

fn sample_time(sample: &Value) -> String {
    let millis = (sample[0].as_f64().unwrap_or(0.0) * 1e3).round() as i64;
    timestamp(millis.saturating_mul(1_000_000))
}

fn total(series: &Value) -> u64 {
    let samples = items(&series["values"]).chain(series.get("value"));
    samples.filter_map(|sample| text(&sample[1]).parse::<f64>().ok()).sum::<f64>() as u64
}

pub(crate) fn warnings(response: &Value) -> impl Iterator<Item = String> {
    items(&response["warnings"]).map(|warning| text(warning).to_owned())
}

pub(crate) fn timestamp(ns: i64) -> String {
    jiff::Timestamp::from_nanosecond(ns.into()).expect("every i64 of nanoseconds is in jiff's range").to_string()
}

fn braced<'a>(pairs: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    let pairs: Vec<String> = pairs.map(|(name, value)| format!("{name}={}", quote(value))).collect();
    shorten(&format!("{{{}}}", pairs.join(", ")))
}

fn pairs(object: &Value) -> impl Iterator<Item = (&str, &str)> {
    object.as_object().into_iter().flatten().map(|(name, value)| (name.as_str(), text(value)))
}

pub(crate) fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn estimated_numbers_of_values_are_marked() {
        for (values, expect) in [(1023, "1023"), (1024, "≈1024"), (5500, "≈5500")] {
            let response = json!({"fields": [{"label": "n", "type": "int", "cardinality": values}]});
            assert_eq!(fields(&response, 1).into_text(), format!("n: int, {expect} values, needs no parser"));
        }
    }
}
