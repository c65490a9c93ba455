//! `/openapi.json`, the reference of the HTTP API.
//!
//! The source is `api/openapi.yaml`, which uses shorthands to avoid repetition. The served document has them expanded.

#[cfg(test)]
mod audit_tests;

use std::sync::LazyLock;

use axum::{Router, http::header, routing::get};
use serde_json::{Map, Value, json};

use crate::process::Process;

/// Keys of the shorthands on operations and paths. Other programs do not understand them.
const SHORTHANDS: [&str; 4] = ["x-form", "x-methods", "x-paths", "x-examples"];

/// The served document.
static DOCUMENT: LazyLock<String> = LazyLock::new(|| expand(include_str!("api/openapi.yaml")).to_string());

/// Adds `/openapi.json`.
pub(crate) fn add(process: &mut Process) {
    process.route(router());
    process.mount.links.push(("/openapi.json", "its HTTP API, for programs"));
}

fn router() -> Router {
    Router::new()
        .route("/openapi.json", get(|| async { ([(header::CONTENT_TYPE, "application/json")], DOCUMENT.as_str()) }))
}

/// Parses `yaml` and expands every path and method.
fn expand(yaml: &str) -> Value {
    let mut document: Value = yaml_serde::from_str(yaml).unwrap_or_default();
    let paths = document.get_mut("paths").and_then(Value::as_object_mut).map(std::mem::take).unwrap_or_default();
    let mut all = Map::new();
    for (path, mut item) in paths {
        let aliases = names(&item, "x-paths");
        if let Some(item) = item.as_object_mut() {
            add_methods(item);
            item.retain(|key, _| !SHORTHANDS.contains(&key.as_str()));
        }
        for path in std::iter::once(path).chain(aliases) {
            all.insert(path, item.clone());
        }
    }
    document["paths"] = Value::Object(all);
    document
}

/// Adds the operations implied by `x-form` and `x-methods`.
fn add_methods(item: &mut Map<String, Value>) {
    for (method, mut operation) in item.clone() {
        let (form, aliases) = (operation.get("x-form").is_some(), names(&operation, "x-methods"));
        if let Some(operation) = operation.as_object_mut() {
            operation.retain(|key, _| !SHORTHANDS.contains(&key.as_str()));
        }
        if form {
            let mut posted = operation.clone();
            posted["requestBody"] = json!({"content": {"application/x-www-form-urlencoded": {}}});
            posted["description"] = "Parameters may come in the URL or as a form.".into();
            item.insert("post".to_owned(), posted);
        }
        for method in aliases {
            item.insert(method, operation.clone());
        }
        item.insert(method, operation);
    }
}

/// The list of names at `key`.
fn names(of: &Value, key: &str) -> Vec<String> {
    let list = of.get(key).and_then(Value::as_array).into_iter().flatten();
    list.filter_map(|name| name.as_str().map(str::to_owned)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shorthands_are_expanded() {
        let yaml = "paths: {/a: {x-paths: [/b], get: {summary: s, x-form: true, x-examples: []}, \
                    delete: {summary: d, x-methods: [put]}}}";
        let operation = json!({"summary": "s"});
        let document = expand(yaml);
        for path in ["/a", "/b"] {
            let item = &document["paths"][path];
            assert_eq!(item.as_object().map(Map::len), Some(4), "{item}");
            assert_eq!(item["get"], operation);
            assert_eq!((&item["post"]["summary"], &item["put"]["summary"]), (&json!("s"), &json!("d")));
        }
    }

    #[test]
    fn every_path_states_the_need_that_is_enforced() {
        let document: Value = serde_json::from_str(&DOCUMENT).expect("JSON");
        let paths = document["paths"].as_object().expect("paths");
        for (path, item) in paths {
            let enforced = skald_access::Requirement::of(path, true).map(skald_access::Requirement::name);
            assert!(enforced.is_some() && enforced == item["x-needs"].as_str(), "{path} needs {enforced:?}");
        }
        let routes = skald_access::ROUTES.iter().map(|(route, _)| *route);
        let others: Vec<_> = routes.filter(|route| !paths.contains_key(*route)).collect();
        assert_eq!(others, ["/opentelemetry.proto.collector.logs.v1.LogsService/Export", "/assets/{*path}"]);
    }

    #[test]
    fn document_is_complete() {
        let document: Value = serde_json::from_str(&DOCUMENT).expect("JSON");
        assert_eq!(document["openapi"], "3.0.3");
        assert!(document["paths"]["/loki/api/v1/query_range"]["post"]["responses"]["200"].is_object());
        assert!(document["paths"]["/compactor/ring"]["get"].is_object());
        // Every reference resolves.
        for reference in DOCUMENT.split("\"$ref\":\"#").skip(1).filter_map(|rest| rest.split('"').next()) {
            assert!(document.pointer(reference).is_some(), "{reference}");
        }
    }
}
