//! Every parameter is either in the audit log, or left out for a reason.

use std::{collections::BTreeSet, fs, path::Path};

use serde_json::Value;
use skald_server::Audit;

use super::DOCUMENT;

/// The parameters that have no bearing on what a request reads or changes.
const LEFT_OUT: [(&str, &str); 14] = [
    ("aggregateBy", "shapes the answer"),
    ("categorize_labels", "shapes the answer"),
    ("exclude_alerts", "shapes the answer"),
    ("explain", "shapes the answer"),
    ("fields", "shapes the answer"),
    ("versions", "shapes the answer"),
    ("field", "belongs to a request that reads no lines"),
    ("in_line", "belongs to a request that reads no lines"),
    ("value", "belongs to a request that reads no lines"),
    ("group_limit", "divides a list into pages"),
    ("group_next_token", "divides a list into pages"),
    ("delay_for", "delays the answer"),
    ("max_interval", "has no effect"),
    ("mode", "belongs to a status page"),
];

/// The parameters in the reference, except those of pushes, which are not audited.
fn documented() -> BTreeSet<String> {
    let document: Value = serde_json::from_str(&DOCUMENT).unwrap();
    let paths = document["paths"].as_object().unwrap().values().filter(|path| path["x-needs"] != "push");
    let operations = paths.flat_map(|path| path.as_object().unwrap().values().chain([path]));
    let parameters = operations.filter_map(|operation| operation["parameters"].as_array()).flatten();
    let resolved = parameters.map(|parameter| match parameter["$ref"].as_str() {
        Some(reference) => document.pointer(&reference[1..]).unwrap(),
        None => parameter,
    });
    let in_query = resolved.filter(|parameter| parameter["in"] == "query");
    in_query.map(|parameter| parameter["name"].as_str().unwrap().to_owned()).collect()
}

/// Adds the parameters that the code below `path` asks for by name. The reference may lack some.
fn add_used(path: &Path, names: &mut BTreeSet<String>) {
    if path.is_dir() {
        return fs::read_dir(path).unwrap().for_each(|entry| add_used(&entry.unwrap().path(), names));
    }
    let bytes = fs::read(path).unwrap();
    let text = String::from_utf8_lossy(&bytes);
    let code = text.split("mod tests {").next().unwrap();
    for call in ["params.get(\"", "params.all(\"", "params, \""] {
        names.extend(code.split(call).skip(1).map(|rest| rest.split('"').next().unwrap().to_owned()));
    }
}

#[test]
fn every_parameter_is_logged_or_left_out_on_purpose() {
    let mut names = documented();
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    for reader in ["service/query-frontend", "service/querier", "service/ruler", "net/http-formats"] {
        add_used(&crates.join(reader).join("src"), &mut names);
    }
    assert!(names.contains("field_limit"), "the search of the code finds nothing");
    names.retain(|name| !Audit::logs(name));
    let left_out = BTreeSet::from(LEFT_OUT.map(|(name, _)| name.to_owned()));
    assert_eq!(names, left_out, "add a new parameter to the lists of the audit log, or to LEFT_OUT");
}
