//! Elasticsearch's bulk requests. The input is the uncompressed body.

use skald_http_formats::push::{AcceptedTimes, Allowance, Bulk, BulkOptions, DocumentMapping, bulk_response};
use skald_model::Timestamp;

/// Seeds, with `|` for a line break.
const SEEDS: [&str; 5] = [
    r#"{"create":{"_index":"logs-a-b"}}|{"@timestamp":"2026-01-02T03:04:05.678Z","message":"a","host":{"name":"h"}}|"#,
    r#"{"index":{"_index":"app-2026.01.02","_id":"\u00e9"}}|{"@timestamp":1767323045678.5,"log":"a\n","tags":[{}]}|"#,
    r#"{"index":{}}|{"time":"2026-01-02T03:04:05","log":{"level":"WARN"},"msg":"a","event":{"original":"a"}}|"#,
    r#"{"delete":{"_id":1}}|{"update":{}}|{"doc":{}}|{"create":{}}|{"service.name":"s","n":null}"#,
    r#"{"create":{}}|[]||{"create":{}}|{"@timestamp":"yesterday"}|"#,
];

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    SEEDS.iter().map(|seed| seed.replace('|', "\n").into_bytes()).collect()
}

/// Parses a request, and checks that each item is either an entry or unreadable, and has a result.
pub fn bulk_body(data: &[u8]) {
    let mapping = DocumentMapping::new(["_index", "service.name", "host.name"].map(str::to_owned).into());
    let accepted = AcceptedTimes::between(Timestamp(0), Timestamp::from_secs(1_800_000_000));
    let Ok(bulk) = Bulk::parse(
        data,
        BulkOptions { index: "i", mapping: &mapping, accepted, now: Timestamp(1) },
        Allowance::unlimited(),
    ) else {
        return;
    };
    let entries: usize = bulk.body.streams.iter().map(|stream| stream.entries.len()).sum();
    assert_eq!(entries + bulk.body.unread.entries as usize, bulk.items.len());
    let response = bulk_response(&bulk.items, |stream, entry| {
        let stream = &bulk.body.streams[stream];
        let entry = &stream.entries[entry];
        assert!(!stream.labels.is_empty(), "a stream has a label");
        assert_eq!(stream.metadata_of(entry).count(), entry.metadata_len());
        None
    });
    let response: serde_json::Value = serde_json::from_str(&response).unwrap();
    assert_eq!(response["items"].as_array().unwrap().len(), bulk.items.len());
    assert_eq!(response["errors"], entries < bulk.items.len());
}
