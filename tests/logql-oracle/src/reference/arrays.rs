//! Labels with the elements of an array.

use std::collections::BTreeSet;

use skald_logql::syntax::ast::RangeAggregation;

use super::{
    json::{self, Json},
    record::{Elements, Record},
};

/// Applies `json label="path"` for a path with `[*]`, to a line of valid JSON.
pub(super) fn extract(record: &mut Record, label: &str, path: &str) {
    let (paths, found): (Vec<String>, Vec<Json>) = values(&record.line, path).into_iter().unzip();
    if found.is_empty() {
        if record.get(label).is_none_or(|value| value.is_empty()) {
            set_element(record, label, "");
        }
        return;
    }
    let written = |value: &Json| match value {
        Json::Text(text) => format!("{text:?}"),
        Json::Object(_, raw) | Json::Array(_, raw) | Json::Bare(raw) => raw.clone(),
    };
    record.parse_overwriting(label, &format!("[{}]", found.iter().map(written).collect::<Vec<_>>().join(",")));
    record.arrays.insert(record.parser_name(label), Elements { paths, values: found.iter().map(Json::text).collect() });
}

/// Applies `fields label="field[*]"`, for a field with these `values`.
pub(super) fn bind(record: &mut Record, label: &str, field: &str, values: Vec<String>) {
    let values = Vec::from_iter(BTreeSet::from_iter(values));
    let escaped = |c: char| match c {
        '"' | '\\' => format!("\\{c}"),
        _ if c < ' ' => format!("\\u{:04x}", u32::from(c)),
        _ => c.to_string(),
    };
    let written = values.iter().map(|value| format!("\"{}\"", String::from_iter(value.chars().map(escaped))));
    record.parse_overwriting(label, &format!("[{}]", Vec::from_iter(written).join(",")));
    let paths = (0..values.len()).map(|index| format!("field {field}[#{index}]")).collect();
    record.arrays.insert(record.parser_name(label), Elements { paths, values });
}

/// Sets a label to one element. The empty value is like an empty array.
fn set_element(record: &mut Record, label: &str, value: &str) {
    record.set(label, value);
    if value.is_empty() {
        record.arrays.insert(label.to_owned(), Elements::default());
    }
}

/// Looks up the path with each index in place of its first star.
fn values(line: &str, path: &str) -> Vec<(String, Json)> {
    let lookup = |path: &str| json::lookup(line, &path.replace('#', "")).unwrap_or_default();
    let Some((array, rest)) = path.split_once("[*]") else {
        return vec![(path.to_owned(), lookup(path).unwrap_or(Json::Bare("null".to_owned())))];
    };
    let Some(Json::Array(items, _)) = lookup(array) else { return Vec::new() };
    (0..items.len()).flat_map(|index| values(line, &format!("{array}[#{index}]{rest}"))).collect()
}

/// Returns a record for each combination of the elements that identify a series of `range` or give its sample.
pub(super) fn spread(record: Record, range: &RangeAggregation) -> Vec<Record> {
    let counts = |name: &String| {
        range.range.unwrap.as_ref().is_some_and(|unwrap| unwrap.label == *name)
            || range.grouping.as_ref().is_none_or(|grouping| grouping.labels.contains(name) != grouping.without)
    };
    let counted = || record.arrays.iter().filter(|(name, _)| counts(name));
    let Some(first) = counted().find_map(|(_, elements)| elements.paths.first()) else { return vec![record] };
    // Chooses each index of the outermost array that is still open, for all labels within it.
    let array = &first[..=first.find('#').unwrap()];
    let within = || counted().filter(|(_, elements)| elements.paths.iter().any(|path| path.starts_with(array)));
    let index_of = |path: &String| path[array.len()..].split(']').next().unwrap().parse::<usize>().unwrap();
    let at = |index: usize| {
        let mut one = record.clone();
        for (name, elements) in within() {
            let kept = elements.paths.iter().zip(&elements.values).filter(|(path, _)| index_of(path) == index);
            let (paths, values): (Vec<_>, Vec<_>) =
                kept.map(|(path, value)| (path.replacen('#', "", 1), value.clone())).unzip();
            if paths.iter().any(|path| path.contains('#')) {
                one.arrays.insert(name.clone(), Elements { paths, values });
            } else {
                set_element(&mut one, name, &values.concat());
            }
        }
        spread(one, range)
    };
    let indexes: BTreeSet<usize> = within().flat_map(|(_, elements)| &elements.paths).map(index_of).collect();
    indexes.into_iter().flat_map(at).collect()
}
