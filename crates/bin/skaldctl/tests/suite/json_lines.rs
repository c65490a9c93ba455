//! `--output jsonl` of the commands that print tables and lists. `buckets` has those that open a bucket.

use serde_json::{Value, json};

use crate::support::{Server, command, finish};

const RULES: &str = r#"{"data":{"groups":[{"name":"g","file":"web","rules":[
    {"name":"Errors","type":"alerting","query":"q","state":"firing","health":"ok","alerts":[{"state":"firing",
     "activeAt":"2024-01-01T00:00:00Z","value":"3e+00","labels":{"app":"shop"},"annotations":{"summary":"a\nb"}}]},
    {"name":"lines","type":"recording","query":"q","health":"err","lastError":"no frontend"}]}]}}"#;
const SERIES: &str = r#"{"data":[{"app":"a"},{"app":"b"}]}"#;
const NAMES: &str = r#"{"data":["b","a"]}"#;

#[tokio::test]
async fn each_row_is_an_object() {
    let stats = r#"{"streams":1,"chunks":2,"entries":3,"bytes":4000}"#;
    let count = r#"{"data":{"resultType":"vector","result":[{"metric":{},"value":[1,"2"]}]}}"#;
    let preview = r#"{"enabled":true,"tenants":[{"tenant":"a","oldest":1.5,
        "goes":{"lines":20,"stored_bytes":1500},"stays":{"lines":1,"stored_bytes":9}}]}"#;
    let amount = |lines, bytes| json!({"lines": lines, "stored_bytes": bytes});
    // The arguments, the responses, and some fields of each record.
    let cases: &[(&str, &[&'static str], Value)] = &[
        ("labels", &[NAMES], json!([{"label": "a"}, {"label": "b"}])),
        ("labels app", &[NAMES], json!([{"value": "a"}, {"value": "b"}])),
        ("series {}", &[SERIES], json!([{"labels": {"app": "a"}}, {"labels": {"app": "b"}}])),
        ("series {} --analyze-labels", &[SERIES], json!([{"label": "app", "values": 2, "streams": 2}])),
        ("stats {a=`b`}|=`c`", &[stats, count], json!([{"streams": 1, "entries": 3, "bytes": 4000, "matches": 2}])),
        ("detected-fields {a=`b`} user", &[r#"{"values":["ann"]}"#], json!([{"value": "ann"}])),
        ("ring", &[r#"{"shards":[{"id":"i","last_seq":7}]}"#], json!([{"id": "i", "last_seq": 7, "read_only": false}])),
        (
            "retention preview",
            &[preview],
            json!([{"tenant": "a", "goes": amount(20, 1500), "stays": amount(1, 9), "oldest": "1970-01-01T00:00:01.500Z"}]),
        ),
        (
            "rules list",
            &[RULES],
            json!([{"namespace": "web", "group": "g", "name": "Errors", "state": "firing"}, {"type": "recording", "last_error": "no frontend"}]),
        ),
        (
            "rules alerts",
            &[RULES],
            json!([{"namespace": "web", "rule": "Errors", "labels": {"app": "shop"}, "annotations": {"summary": "a\nb"}}]),
        ),
        ("bucket compact --wait", &[r#"{"folds":2}"#], json!([{"folds": 2}])),
        ("format {a=`b`}", &[r#"{"data":"q"}"#], json!([{"query": "q"}])),
        ("ready", &["ready\n"], json!([{"ready": true}])),
    ];
    for (words, responses, expect) in cases {
        let server = Server::start(responses.iter().map(|body| (200, *body))).await;
        let run = server.run(&Vec::from_iter(words.split(' ').chain(["-ojsonl", "--color=always"])), b"").await;
        let (records, expect) = (run.records(), expect.as_array().unwrap());
        assert!(run.code == Some(0) && records.len() == expect.len(), "{words}: {run:?}");
        for (record, fields) in records.iter().zip(expect) {
            assert!(
                fields.as_object().unwrap().iter().all(|(name, value)| record[name] == *value),
                "{words}: {record}"
            );
        }
    }
}

#[tokio::test]
async fn the_output_of_logcli_stays_text() {
    let server = Server::start([(200, NAMES)]).await;
    assert_eq!(server.run(&["labels", "-ojsonl", "--logcli-output"], b"").await.stdout, "a\nb\n");
}

#[tokio::test]
async fn an_alert_is_one_row_with_its_labels() {
    let run = Server::start([(200, RULES)]).await.run(&["rules", "alerts"], b"").await;
    let row = r#"Errors  firing  2024-01-01T00:00:00.000Z      3  {app="shop"}  {summary="a\nb"}"#;
    assert_eq!(Vec::from_iter(run.stdout.lines().skip(1)), [row]);
    assert_eq!(run.stderr, "1 alert\nwarning: 1 rule cannot be evaluated, see `skaldctl rules list`\n");
}

#[tokio::test]
async fn users_are_listed_without_their_hashes() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("users.yaml").display().to_string();
    let add = ["users", "add", "ann", "--tenants=a,b", "--rights=query", "--token", "-ojsonl", "--file", &file];
    assert!(finish(command(&add), b"").await.records()[0]["token"].is_string());
    let listed = finish(command(&["users", "list", &file, "-ojsonl"]), b"").await;
    assert_eq!(listed.records(), [json!({"name": "ann", "tenants": ["a", "b"], "rights": ["query"]})]);
}

#[tokio::test]
async fn a_dry_run_has_an_object_for_each_file() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("a.log").display().to_string();
    std::fs::write(&file, "2024-01-01 10:00:00 one\n2024-01-01 10:00:07 two\n").unwrap();
    let records = finish(command(&["push", "--dry-run", "-z", "Asia/Seoul", "-ojsonl", &file]), b"").await.records();
    let [record] = &records[..] else { panic!("{records:?}") };
    assert!(
        record["file"] == *file && record["records"] == 2 && record["to"] == "2024-01-01T10:00:07+09:00",
        "{record}"
    );
}
