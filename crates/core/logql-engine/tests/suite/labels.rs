//! The names that a pipeline gives to parsed labels, beside stream labels, demoted labels and metadata.

use skald_logql::{
    label_names::{influences, may_be_generated, origins, stem},
    parse_log_selector,
};
use skald_logql_engine::{LogEvaluator, LogParams};
use skald_model::{DEMOTED_VALUE, Direction, Labels, RowsBuilder, Timestamp};

/// Runs `logfmt` on a row with the stream label `a`, one metadata key and one key in its line. Returns the name
/// of the parsed label.
fn parsed_name(metadata: &str, key: &str) -> String {
    let mut rows = RowsBuilder::new();
    let line = format!("{key}=parsed");
    rows.push(&Labels::from_pairs([("a", "stream")]), Timestamp(1), 0, line.as_bytes(), [(metadata, &b"metadata"[..])]);
    let query = parse_log_selector(r#"{a="stream"} | logfmt"#).unwrap();
    let params =
        LogParams { start: Timestamp(0), end: Timestamp::MAX, direction: Direction::Forward, limit: 1, interval_ns: 0 };
    let mut evaluator = LogEvaluator::new(&query, params).unwrap();
    evaluator.push(&rows.finish()).unwrap();
    let entries = evaluator.finish();
    let entry = entries.iter().next().unwrap();
    entry.parsed().next().unwrap().0.to_owned()
}

#[test]
fn the_backward_rules_cover_every_renaming_by_a_pipeline() {
    assert_eq!(parsed_name("a", "a_extracted"), "a_extracted_extracted");
    let names = [
        "a",
        "a_extracted",
        "a_extracted_extracted",
        "b",
        "b_extracted",
        "__error__",
        "__error_details__",
        "__error___extracted",
        "__error",
    ];
    for key in names {
        for metadata in names {
            let label = parsed_name(metadata, key);
            let case = format!("{key} became {label} beside the metadata {metadata}");
            assert!(origins(&label).any(|name| name == key), "{case}");
            assert_eq!(stem(&label), stem(key), "{case}");
            if label != parsed_name("other", key) {
                assert!(influences(&label).any(|name| name == metadata), "{case}");
            }
            if label != key {
                assert!(key == "a" || key == metadata || may_be_generated(key), "{case}");
            }
        }
    }
}

#[test]
fn stages_see_a_demoted_label_as_a_stream_label() {
    let query = parse_log_selector(r#"{app="a"} | logfmt | keep app, pod, pod_extracted"#).unwrap();
    let stored = Labels::from_pairs([("app", "a"), ("pod", DEMOTED_VALUE)]);
    let direction = Direction::Forward;
    let params = LogParams { start: Timestamp(0), end: Timestamp(9), direction, limit: 9, interval_ns: 0 };
    // With 70 other keys, `pod` gets no column.
    for other_keys in [1, 70] {
        let keys: Vec<String> = (0..other_keys).map(|i| format!("key{i}")).collect();
        let mut rows = RowsBuilder::new();
        for (i, pod) in ["x", "y", "", "x"].into_iter().enumerate() {
            let metadata = keys.iter().map(|key| (key.as_str(), &b"1"[..])).chain([("pod", pod.as_bytes())]);
            rows.push(&stored, Timestamp(i as i64), 0, b"pod=inner", metadata);
        }
        let rows = rows.finish();
        assert_eq!(rows.metadata.column("pod").is_none(), other_keys > 1);
        let mut evaluator = LogEvaluator::new(&query, params).unwrap();
        evaluator.push(&rows).unwrap();
        let entries = evaluator.finish();
        let shown = entries.iter().map(|entry| {
            assert_eq!(entry.structured_metadata().count(), 0);
            (entry.stream().get("pod"), entry.parsed().next().unwrap().0)
        });
        let renamed = |pod| (Some(pod), "pod_extracted");
        assert_eq!(shown.collect::<Vec<_>>(), [renamed("x"), renamed("y"), (None, "pod"), renamed("x")]);
    }
}
