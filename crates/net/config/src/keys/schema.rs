//! The schema of Skald's keys, derived from the serialized defaults, and coercion of values to their types.

use yaml_serde::{Mapping, Value};

use crate::Config;

/// Serializes `config` to a tree, in which mappings are blocks and all other values are settings.
pub(crate) fn of(config: &Config) -> Value {
    yaml_serde::to_value(config).expect("the configuration is representable in YAML")
}

/// Settings whose value is a mapping, either with user-chosen names or replaced as a whole.
const MAPPINGS: [&str; 6] = [
    "ruler.alertmanager_client",
    "ruler.external_labels",
    "ruler.remote_write.clients",
    "ruler.webhook_headers",
    "limits_config.ruler_alertmanager_config",
    "limits_config.ruler_remote_write_config",
];

/// Whether `path` is a block rather than a setting.
pub(crate) fn is_block(path: &[String], node: &Value) -> bool {
    node.is_mapping() && !MAPPINGS.contains(&path.join(".").as_str())
}

/// Whether `path` names one entry of a setting in [`MAPPINGS`]. Only flags and aliases do that.
pub(crate) fn is_entry(path: &[String]) -> bool {
    path.split_last().is_some_and(|(_, setting)| MAPPINGS.contains(&setting.join(".").as_str()))
}

/// The node at `path`.
pub(crate) fn node<'a>(schema: &'a Value, path: &[String]) -> Option<&'a Value> {
    path.iter().try_fold(schema, |node, key| node.as_mapping()?.get(key.as_str()))
}

/// Sets `path` to `value`, creating blocks as needed.
pub(crate) fn set(tree: &mut Value, path: &[String], value: Value) {
    let Some((last, blocks)) = path.split_last() else { return };
    let mut node = tree;
    for key in blocks {
        if !node.is_mapping() {
            *node = Value::Mapping(Mapping::new());
        }
        let Value::Mapping(mapping) = node else { return };
        node = mapping.entry(Value::from(key.as_str())).or_insert_with(|| Value::Mapping(Mapping::new()));
    }
    if node.is_null() {
        *node = Value::Mapping(Mapping::new());
    }
    if let Value::Mapping(mapping) = node {
        mapping.insert(Value::from(last.as_str()), value);
    }
}

/// The paths of all settings.
pub(crate) fn leaves(schema: &Value) -> Vec<String> {
    match schema {
        // An empty mapping is a setting with user-chosen names.
        Value::Mapping(mapping) if !mapping.is_empty() => mapping
            .iter()
            .flat_map(|(key, node)| {
                let key = key.as_str().unwrap_or_default().to_owned();
                leaves(node).into_iter().map(move |rest| match rest.as_str() {
                    "" => key.clone(),
                    _ => format!("{key}.{rest}"),
                })
            })
            .collect(),
        _ => vec![String::new()],
    }
}

/// Coerces `value` to the type of `default`, accepting the forms that people and Go's YAML use: `yes` for true, a bare
/// number for a string, and a comma-separated string for a list.
pub(crate) fn coerce(value: Value, default: &Value) -> Value {
    match (default, value) {
        (Value::Bool(_), Value::String(text)) => match text.as_str() {
            "yes" | "Yes" | "YES" | "on" | "On" | "ON" | "true" => Value::Bool(true),
            "no" | "No" | "NO" | "off" | "Off" | "OFF" | "false" => Value::Bool(false),
            _ => Value::String(text),
        },
        (Value::String(_), Value::Bool(value)) => Value::String(value.to_string()),
        // Durations and sizes serialize as strings, and their own parsers decide how to treat numbers.
        (Value::String(_), Value::Number(number)) => Value::String(number.to_string()),
        (Value::Sequence(_), Value::String(text)) => {
            Value::Sequence(text.split(',').map(str::trim).filter(|item| !item.is_empty()).map(Value::from).collect())
        }
        // A key without a value counts as unset, also inside a setting.
        (_, Value::Mapping(mapping)) => {
            let set = mapping.into_iter().filter(|(_, value)| !value.is_null());
            Value::Mapping(set.map(|(key, value)| (key, coerce(value, &Value::Null))).collect())
        }
        (_, value) => value,
    }
}
