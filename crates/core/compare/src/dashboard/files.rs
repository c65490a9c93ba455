//! Finds the dashboards in a file: alone, in a response of Grafana's API, or in manifests for Kubernetes.

use serde_json::Value;

use crate::documents::documents;

/// The dashboards in `text`, which is JSON or YAML, with any number of documents.
pub(super) fn dashboards(text: &str) -> Result<Vec<Value>, String> {
    let mut found = Vec::new();
    for document in documents(text)? {
        if let Some(folder) = document["providers"][0]["options"]["path"].as_str() {
            return Err(format!("it only tells Grafana where dashboards are; name the files in {folder}"));
        }
        find(document, "", &mut found)?;
    }
    Ok(found)
}

/// Searches `value`, which is the member `name` of its parent.
fn find(value: Value, name: &str, found: &mut Vec<Value>) -> Result<(), String> {
    if is_dashboard(&value) {
        found.push(value);
        return Ok(());
    }
    match value {
        Value::Array(items) => items.into_iter().try_for_each(|item| find(item, name, found)),
        Value::Object(members) => members.into_iter().try_for_each(|(name, member)| find(member, &name, found)),
        // ConfigMaps, the resources of Grafana's operator and Helm's values hold dashboards as text.
        Value::String(text) if name.ends_with("json") && text.trim_start().starts_with('{') => {
            let inner = serde_json::from_str(&text).map_err(|error| format!("invalid JSON in {name}: {error}"))?;
            find(inner, "", found)
        }
        Value::String(text) => {
            serde_json::from_str(&text).ok().filter(Value::is_object).map_or(Ok(()), |inner| find(inner, "", found))
        }
        _ => Ok(()),
    }
}

/// A single panel counts too. Other files have `targets` that are addresses.
fn is_dashboard(value: &Value) -> bool {
    let is_panel = value["targets"][0].is_object();
    value["panels"].is_array() || value["rows"].is_array() || value["elements"].is_object() || is_panel
}
