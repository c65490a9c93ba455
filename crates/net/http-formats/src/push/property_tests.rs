//! Property: any JSON value at any position of a push body drops at most the entry that contains it.

use serde_json::{Value, json};
use skald_limits::Limits;
use skald_model::Timestamp;

use super::{Allowance, PushBody, PushBodyError, json, json_legacy, otlp};

type Parse = for<'a> fn(&'a [u8], &'a Allowance) -> Result<PushBody<'a>, PushBodyError>;

/// One step of a path into a JSON value.
#[derive(Clone, Debug, PartialEq)]
enum Step {
    Member(String),
    Item(usize),
}

/// The paths of all values in `value`, starting with the root.
fn paths(value: &Value) -> Vec<Vec<Step>> {
    let below = |step: Step, value: &Value| {
        paths(value).into_iter().map(move |path| [vec![step.clone()], path].concat()).collect::<Vec<_>>()
    };
    let mut out = vec![Vec::new()];
    match value {
        Value::Array(items) => out.extend(items.iter().enumerate().flat_map(|(i, v)| below(Step::Item(i), v))),
        Value::Object(members) => {
            out.extend(members.iter().flat_map(|(name, v)| below(Step::Member(name.clone()), v)));
        }
        _ => {}
    }
    out
}

fn at<'v>(value: &'v mut Value, path: &[Step]) -> &'v mut Value {
    path.iter().fold(value, |value, step| match step {
        Step::Member(name) => &mut value[name],
        Step::Item(i) => &mut value[i],
    })
}

/// Values of every type: plain, nested, and under member names that are significant in a body.
fn values() -> Vec<Value> {
    let plain = [
        json!(null),
        json!(true),
        json!(-1.5),
        json!(u64::MAX),
        json!(""),
        json!("1700000000000000000"),
        json!({}),
        json!([]),
    ];
    let names = ["streams", "values", "labels", "resourceLogs", "attributes", "key", "value", "arrayValue", "x"];
    let within = plain.iter().map(|value| json!([value, [value]]));
    let named = names.iter().zip(plain.iter().cycle()).map(|(name, value)| json!({ *name: value }));
    plain.iter().cloned().chain(within).chain(named).collect()
}

/// Puts every value at every path of `body`, and checks that all unaffected `entries` survive. `needed` tests whether
/// an entry depends on a path outside it.
fn check(parse: Parse, body: &Value, entries: &[(Vec<Step>, String)], needed: impl Fn(&[Step], &[Step]) -> bool) {
    for path in paths(body) {
        for value in values() {
            let mut changed = body.clone();
            *at(&mut changed, &path) = value.clone();
            let text = changed.to_string();
            let parsed = parse(text.as_bytes(), Allowance::unlimited());
            let lines: Vec<_> = match &parsed {
                Ok(parsed) => parsed.streams.iter().flat_map(|s| &s.entries).map(|e| &*e.line).collect(),
                Err(_) => Vec::new(),
            };
            for (entry, line) in entries {
                let own = path.starts_with(entry) || entry.starts_with(&path) || needed(&path, entry);
                assert!(own || lines.contains(&line.as_bytes()), "{line} is lost by {value} at {path:?}: {parsed:?}");
            }
        }
    }
}

/// The paths of the items of every `list` in `body`, with their numbered lines.
fn entries(body: &Value, list: &str) -> Vec<(Vec<Step>, String)> {
    let is_entry = |path: &Vec<Step>| match &path[..] {
        [.., Step::Member(name), Step::Item(_)] => name == list,
        _ => false,
    };
    let paths = paths(body).into_iter().filter(is_entry);
    paths.enumerate().map(|(i, path)| (path, format!("line {i}"))).collect()
}

#[test]
fn push_api() {
    let stream = |first: usize| {
        let entry = |i: usize| json!(["1700000000000000000", format!("line {i}"), { "a": "b", "c": "d" }]);
        json!({ "stream": { "app": "x", "env": "y" }, "values": [entry(first), entry(first + 1), entry(first + 2)] })
    };
    let body = json!({ "streams": [stream(0), stream(3)] });
    let entries = entries(&body, "values");
    assert_eq!(entries.len(), 6);
    // A stream whose labels are not an object is dropped.
    let labels = |path: &[Step], entry: &[Step]| path.len() == 3 && path[..2] == entry[..2];
    check(json::parse::<json::V1>, &body, &entries, labels);
}

#[test]
fn legacy_push_api() {
    let stream = |first: usize| {
        let entry = |i: usize| json!({ "ts": "2026-01-31T09:00:00Z", "line": format!("line {i}") });
        json!({ "labels": "{app=\"x\"}", "entries": [entry(first), entry(first + 1)] })
    };
    let body = json!({ "streams": [stream(0), stream(2)] });
    let entries = entries(&body, "entries");
    assert_eq!(entries.len(), 4);
    let labels = |path: &[Step], entry: &[Step]| path.len() == 3 && path[..2] == entry[..2];
    check(json::parse::<json_legacy::Legacy>, &body, &entries, labels);
}

#[test]
fn opentelemetry() {
    let attributes = || {
        let map = json!({ "kvlistValue": { "values": [{ "key": "k", "value": { "boolValue": true } }] } });
        json!([{ "key": "service.name", "value": { "stringValue": "x" } }, { "key": "m", "value": map }])
    };
    let record = |i: usize| {
        json!({
            "timeUnixNano": "1700000000000000000", "severityNumber": 9, "flags": 1, "attributes": attributes(),
            "traceId": "00112233445566778899aabbccddeeff", "body": { "stringValue": format!("line {i}") },
        })
    };
    let scope = |first: usize| {
        let scope = json!({ "name": "s", "attributes": attributes(), "droppedAttributesCount": 1 });
        json!({ "scope": scope, "logRecords": [record(first), record(first + 1)] })
    };
    let resource = json!({ "resource": { "attributes": attributes() }, "scopeLogs": [scope(0), scope(2)] });
    let body = json!({ "resourceLogs": [resource] });
    let entries = entries(&body, "logRecords");
    assert_eq!(entries.len(), 4);
    fn parse<'a>(bytes: &'a [u8], allowance: &'a Allowance) -> Result<PushBody<'a>, PushBodyError> {
        otlp::parse_json(bytes, &Limits::default(), Timestamp(0), allowance)
    }
    check(parse, &body, &entries, |_, _| false);
}
