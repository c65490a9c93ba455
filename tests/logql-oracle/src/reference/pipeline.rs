//! The stages of a pipeline over one record.

use skald_logql::syntax::ast::{LabelFormatSource, NameOrMatcher, Stage};

use super::{
    arrays, fields,
    filter::{ends_with_checked_comparison, label_filter, matches},
    go_regex,
    json::{self, Json},
    record::{Record, sanitize},
    search, template, text,
};
use crate::raw_bytes::{self, as_parsed, as_read};

/// Applies all stages and returns false if one drops the record. With `lenient`, parsers that may stop early set no
/// errors, because a metric query need not parse past the labels it uses.
pub(crate) fn run(stages: &[Stage], record: &mut Record, lenient: bool) -> bool {
    (0..stages.len()).all(|at| {
        apply(&stages[at], record, lenient) && !(record.error.is_some() && ends_with_checked_comparison(&stages[..=at]))
    })
}

fn apply(stage: &Stage, record: &mut Record, lenient: bool) -> bool {
    let line = record.line.clone();
    match stage {
        Stage::LineFilter(filter) => return text::line_filter(filter, &line),
        Stage::Search(search) => return search::passes(&search.term, &record.row),
        Stage::LabelFilter(filter) => return label_filter(filter, record),
        Stage::Json(extractions) if extractions.is_empty() => {
            let read = json::object(&line, &mut |path, value| {
                // Blank keys are omitted from the name.
                let path: Vec<&str> = path.iter().map(|key| key.trim()).filter(|key| !key.is_empty()).collect();
                match value {
                    Json::Text(_) | Json::Bare(_) if !path.is_empty() && *value != Json::Bare("null".to_owned()) => {
                        record.parse(&path.join("_"), &as_parsed(&value.text()));
                    }
                    _ => {}
                }
            });
            if read.is_err() && !lenient {
                record.replace_error("JSONParserErr", true);
            }
        }
        Stage::Json(extractions) => {
            if line.is_empty() {
                return true;
            }
            if !line.starts_with(['{', '[', '"']) {
                record.replace_error("JSONParserErr", false);
                return true;
            }
            for extraction in extractions {
                if extraction.source.contains("[*]") {
                    arrays::extract(record, &extraction.label, &extraction.source);
                    continue;
                }
                let found = json::lookup(&line, &extraction.source);
                if found.is_err() && !lenient {
                    record.replace_error("JSONParserErr", true);
                }
                match found.unwrap_or_default() {
                    Some(value) => record.parse_overwriting(&extraction.label, &as_parsed(&value.text())),
                    None if record.get(&extraction.label).is_none() => record.set(&extraction.label, ""),
                    None => {}
                }
            }
        }
        Stage::Logfmt { strict, keep_empty, extractions } => {
            let mut failed = false;
            for pair in text::logfmt(&line) {
                let Ok((key, value)) = pair else {
                    failed = *strict;
                    if failed {
                        break;
                    }
                    continue;
                };
                if value.is_empty() && !keep_empty {
                    continue;
                }
                let value = as_parsed(&value);
                // A key with invalid UTF-8 does not become a label.
                if extractions.is_empty() && as_read(&key) == key {
                    record.parse(&key, &value);
                }
                for extraction in extractions.iter().filter(|e| e.source == key || e.source == sanitize(&key)) {
                    record.parse_overwriting(&extraction.label, &value);
                }
            }
            for extraction in extractions {
                if record.parser_name(&extraction.label) == extraction.label {
                    record.parsed.entry(extraction.label.clone()).or_default();
                }
            }
            if failed && !(lenient && extractions.is_empty()) {
                record.replace_error("LogfmtParserErr", true);
            }
        }
        Stage::Regexp(pattern) => {
            let regex = go_regex(pattern);
            if let Some(found) = regex.captures(&as_read(&line)) {
                for name in regex.capture_names().flatten() {
                    record.parse(name, found.name(name).map_or("", |value| value.as_str()));
                }
            }
        }
        Stage::Pattern(pattern) => {
            for (name, value) in text::captures(pattern, &line) {
                record.parse(&name, &as_read(&value));
            }
        }
        Stage::Fields(bindings) if !bindings.is_empty() => {
            let values: Vec<_> = bindings.iter().map(|binding| bound(record, &binding.source)).collect();
            for (binding, values) in bindings.iter().zip(values).filter(|(_, values)| !values.is_empty()) {
                match binding.source.strip_suffix("[*]") {
                    Some(field) => {
                        arrays::bind(record, &binding.label, &without_suffix(&fields::name_of(field)), values)
                    }
                    None => record.parse_overwriting(&binding.label, &values[0]),
                }
            }
        }
        Stage::Fields(_) => {
            for (name, value) in fields::of_line(&line).into_iter().filter(|(_, value)| !value.is_empty()) {
                record.parse(&name, &as_parsed(&value));
            }
        }
        Stage::Unpack => unpack(record, &line),
        Stage::Result(_) => {}
        // The remaining bytes may form valid characters, so encode again.
        Stage::Decolorize => record.line = raw_bytes::from_bytes(&raw_bytes::to_bytes(&text::decolorize(&line))),
        Stage::LineFormat(template) => match template::render(template, record) {
            Ok(line) => record.line = line,
            Err(()) => record.replace_error("TemplateFormatErr", true),
        },
        Stage::LabelFormat(formats) => {
            // All templates of the stage see the labels as they were before the first template.
            let mut rendered = None;
            for (i, format) in formats.iter().enumerate() {
                match &format.source {
                    LabelFormatSource::Label(source) => {
                        if let Some(value) = record.get(source) {
                            let elements = record.arrays.get(source).cloned();
                            record.set(&format.label, &value);
                            record.arrays.extend(elements.map(|elements| (format.label.clone(), elements)));
                            record.remove(source);
                        }
                    }
                    LabelFormatSource::Template(_) => {
                        let rendered = rendered.get_or_insert_with(|| {
                            let render = |format: &skald_logql::syntax::ast::LabelFormat| match &format.source {
                                LabelFormatSource::Template(template) => template::render(template, record),
                                LabelFormatSource::Label(_) => Ok(String::new()),
                            };
                            formats.iter().map(render).collect::<Vec<_>>()
                        });
                        match &rendered[i] {
                            Ok(value) => record.set(&format.label, value),
                            Err(()) => record.replace_error("TemplateFormatErr", true),
                        }
                    }
                }
            }
        }
        Stage::Drop(items) => {
            for item in items {
                let (name, dropped) = match item {
                    NameOrMatcher::Name(name) => (name.as_str(), true),
                    NameOrMatcher::Matcher(matcher) => {
                        (matcher.name(), record.get(matcher.name()).is_some_and(|value| matches(matcher, &value)))
                    }
                };
                match name {
                    _ if !dropped => {}
                    "__error__" => record.error = None,
                    "__error_details__" => record.details = false,
                    name => record.remove(name),
                }
            }
        }
        Stage::Keep(items) => {
            for name in record.names() {
                let value = record.get(&name).unwrap_or_default();
                let kept = items.iter().any(|item| match item {
                    NameOrMatcher::Name(target) => *target == name,
                    NameOrMatcher::Matcher(matcher) => matcher.name() == name && matches(matcher, &value),
                });
                if !kept {
                    record.remove(&name);
                }
            }
        }
    }
    true
}

fn unpack(record: &mut Record, line: &str) {
    if line.is_empty() {
        return;
    }
    let mut fields = Vec::new();
    let read = json::object(line, &mut |path, value| {
        if let ([key], Json::Text(text)) = (path, value) {
            fields.push((key.clone(), text.clone()));
        }
    });
    if read.is_err() || !line.starts_with('{') {
        record.replace_error("JSONParserErr", true);
        return;
    }
    let Some((_, entry)) = fields.iter().find(|(key, _)| key == "_entry").cloned() else { return };
    for (key, value) in fields.iter().filter(|(key, _)| key != "_entry") {
        record.parse(key, &as_parsed(value));
    }
    record.line = entry;
}

/// Returns the value that `| fields label="source"` binds.
fn bound(record: &Record, source: &str) -> Vec<String> {
    let all = source.strip_suffix("[*]");
    let name = all.map_or_else(|| fields::name_of(source), |field| without_suffix(&fields::name_of(field)));
    let suffixes: &[&str] = if all.is_some() { &["", "_extracted", "_extracted_extracted"] } else { &[""] };
    let labels = fields::label_names(&name);
    let labels = labels.iter().flat_map(|label| suffixes.iter().map(move |suffix| format!("{label}{suffix}")));
    let labels = labels.filter(|label| !matches!(&**label, "__error__" | "__error_details__"));
    let is_named = |key: &str| match all {
        Some(_) => without_suffix(key) == name,
        None => [key.to_owned(), format!("{key}_extracted")].contains(&name),
    };
    let in_line = fields::of_line(&record.line).into_iter().filter(|(key, _)| is_named(&fields::seen_by(&name, key)));
    let values = labels.filter_map(|label| record.get(&label));
    values.chain(in_line.map(|(_, value)| as_parsed(&value))).filter(|value| !value.is_empty()).collect()
}

fn without_suffix(name: &str) -> String {
    name.trim_end_matches("_extracted").to_owned()
}
