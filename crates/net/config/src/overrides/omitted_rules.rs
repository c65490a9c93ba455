//! The error about a list of ingestion rules that omits a common rule. It shows both remedies, ready to be pasted.

use skald_ingestion::omitted_rules;
use skald_limits::IngestionRule;
use yaml_serde::Value;

/// Describes each rule of `common` that `own` would end. Each text starts with the key.
pub(super) fn problems(common: &[IngestionRule], own: &[IngestionRule]) -> Vec<String> {
    let describe = |rule: &IngestionRule| {
        let repeated = on_one_line(&yaml_serde::to_value(rule).expect("rules are representable in YAML"));
        format!(
            "ingestion_rules omits the common rule '{}', which would no longer apply. To repeat the rule, add {repeated} \
             to this list. To opt out, add {{name: {}, action: sample, ratio: 1}}",
            rule.name,
            scalar(&rule.name),
        )
    };
    omitted_rules(common, own).map(describe).collect()
}

/// Writes `value` in YAML's flow style, which the serializer lacks.
fn on_one_line(value: &Value) -> String {
    match value {
        Value::Mapping(entries) => {
            let entries = entries.iter().map(|(key, value)| format!("{}: {}", on_one_line(key), on_one_line(value)));
            format!("{{{}}}", Vec::from_iter(entries).join(", "))
        }
        Value::Sequence(items) => format!("[{}]", Vec::from_iter(items.iter().map(on_one_line)).join(", ")),
        Value::Tagged(tagged) => format!("{} {}", tagged.tag, on_one_line(&tagged.value)),
        Value::String(text) => scalar(text),
        Value::Number(number) => number.to_string(),
        Value::Bool(value) => value.to_string(),
        Value::Null => "null".to_owned(),
    }
}

/// Writes `text` with the lightest quotes that preserve it.
fn scalar(text: &str) -> String {
    let is_word = text.chars().all(|c| c.is_ascii_alphanumeric() || "_-.".contains(c));
    // A word such as `true` or `7` is no string.
    if is_word && yaml_serde::from_str::<Value>(text).is_ok_and(|value| value == text) {
        return text.to_owned();
    }
    if !text.contains(char::is_control) {
        return format!("'{}'", text.replace('\'', "''"));
    }
    let escape = |c: char| match c.is_control() || "\\\"".contains(c) {
        true => format!("\\x{:02x}", u32::from(c)),
        false => c.to_string(),
    };
    format!("\"{}\"", String::from_iter(text.chars().map(escape)))
}
