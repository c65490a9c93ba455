//! Labels with the elements of an array.

use skald_logql::syntax::ast::RangeAggregation;

use super::{
    json::{self, Json},
    record::Record,
};

/// The elements of a label, and the path of their array.
#[derive(Clone)]
pub(super) struct Elements {
    array: String,
    pub(super) values: Vec<String>,
}

/// Applies `json label="path"` for a path with `[*]`, to a line of valid JSON.
pub(super) fn extract(record: &mut Record, label: &str, path: &str) {
    let found = values(&record.line, path);
    if found.is_empty() {
        if record.get(label).is_none() {
            record.set(label, "");
        }
        return;
    }
    let written = |value: &Json| match value {
        Json::Text(text) => format!("{text:?}"),
        Json::Object(_, raw) | Json::Array(_, raw) | Json::Bare(raw) => raw.clone(),
    };
    record.parse_overwriting(label, &format!("[{}]", found.iter().map(written).collect::<Vec<_>>().join(",")));
    let array = path.rsplit_once("[*]").unwrap().0.to_owned();
    record.arrays.insert(record.parser_name(label), Elements { array, values: found.iter().map(Json::text).collect() });
}

/// Looks up the path with each index in place of its first star.
fn values(line: &str, path: &str) -> Vec<Json> {
    let Some((array, rest)) = path.split_once("[*]") else {
        return vec![json::lookup(line, path).unwrap().unwrap_or(Json::Bare("null".to_owned()))];
    };
    let Some(Json::Array(items, _)) = json::lookup(line, array).unwrap() else { return Vec::new() };
    (0..items.len()).flat_map(|index| values(line, &format!("{array}[{index}]{rest}"))).collect()
}

/// Returns a record for each combination of the elements that identify a series of `range` or give its sample.
pub(super) fn spread(record: Record, range: &RangeAggregation) -> Vec<Record> {
    let counts = |name: &String| {
        range.range.unwrap.as_ref().is_some_and(|unwrap| unwrap.label == *name)
            || range.grouping.as_ref().is_none_or(|grouping| grouping.labels.contains(name) != grouping.without)
    };
    let Some((_, first)) = record.arrays.iter().find(|(name, _)| counts(name)) else { return vec![record] };
    let at = |index: usize| {
        let mut one = record.clone();
        for (name, elements) in record.arrays.iter().filter(|(name, other)| counts(name) && other.array == first.array)
        {
            one.set(name, &elements.values[index]);
        }
        spread(one, range)
    };
    (0..first.values.len()).flat_map(at).collect()
}
