//! The documents of a JSON or YAML file.

use serde::Deserialize;
use serde_json::Value;

/// Parses `text`, which is JSON or YAML, with any number of documents.
pub(crate) fn documents(text: &str) -> Result<Vec<Value>, String> {
    let text = text.trim_start_matches('\u{feff}');
    if text.trim_start().starts_with(['{', '[']) {
        let documents = serde_json::Deserializer::from_str(text).into_iter();
        documents.collect::<Result<_, _>>().map_err(|error| format!("invalid JSON: {error}"))
    } else {
        let documents = yaml_serde::Deserializer::from_str(text).map(Value::deserialize);
        documents.collect::<Result<_, _>>().map_err(|error| format!("invalid YAML: {error}"))
    }
}
