//! Requests and output of `volume`, `detected-fields`, `patterns` and `format`.

use crate::support::Server;

const RANGE: [&str; 4] = ["--from", "1700000000", "--to", "1700000010"];
/// Response to the count of all lines, the last request of `patterns`.
const TOTAL: &str = r#"{"data":{"result":[{"value":[1,"15"]}]}}"#;

#[tokio::test]
async fn responses_are_printed_in_each_mode() {
    let volume = r#"{"data":{"resultType":"vector","result":[
        {"metric":{"app":"shop"},"value":[1700000010,"2500"]},{"metric":{"app":"bank"},"value":[1700000010,"70"]}]}}"#;
    let names = r#"{"data":{"resultType":"vector","result":[{"metric":{"app":""},"value":[1700000010,"70"]}]}}"#;
    let volumes = r#"{"data":{"resultType":"matrix","result":[
        {"metric":{"app":"shop"},"values":[[1700000010,"2500"]]}]}}"#;
    let fields = r#"{"fields":[{"label":"took","type":"duration","cardinality":7,"parsers":["logfmt"]},
        {"label":"pod","type":"string","cardinality":2,"parsers":null}],"limit":1000}"#;
    let patterns = r#"{"data":[{"pattern":"job \u003c_\u003e\n","level":"info","samples":[[1700000000,2],[1700000005,1]]},
        {"pattern":"say \"\u003c_\u003e\"","level":"","samples":[[1700000000,12]]}],"warnings":["of a sample"]}"#;
    // Arguments, response, stdout, stderr, part of the request's URI.
    let cases: &[(&[&str], &'static str, &str, &str, &str)] = &[
        (
            &["volume", "{app=~\".+\"}"],
            volume,
            "Bytes          Labels\n 2500  2.5 kB  {app=\"shop\"}\n   70    70 B  {app=\"bank\"}\n",
            "",
            "/loki/api/v1/index/volume?",
        ),
        (
            &["volume", "{}", "--target-labels", "a,b", "-o", "jsonl"],
            volume,
            "{\"metric\":{\"app\":\"shop\"},\"value\":[1700000010,\"2500\"]}\n\
             {\"metric\":{\"app\":\"bank\"},\"value\":[1700000010,\"70\"]}\n",
            "",
            "&limit=30&targetLabels=a%2Cb",
        ),
        (
            &["volume", "{}", "--aggregate-by-labels"],
            names,
            "Bytes        Labels\n   70  70 B  {app=\"\"}\n",
            "",
            "&limit=30&aggregateBy=labels",
        ),
        (
            &["volume", "{}", "--step", "5s"],
            volumes,
            "{app=\"shop\"}\n  2023-11-14T22:13:30.000Z  2500\n",
            "",
            "/loki/api/v1/index/volume_range?",
        ),
        (
            &["detected-fields", "{}", "--line-limit", "50"],
            fields,
            "Field  Type      Values  Found By\npod    string         2  metadata\ntook   duration       7  logfmt\n",
            "",
            "&limit=1000&line_limit=50",
        ),
        (&["detected-fields", "{}", "-o", "raw"], fields, "pod\ntook\n", "", "/loki/api/v1/detected_fields?"),
        (&["detected-fields", "{}"], "{}", "Field  Type  Values  Found By\n", "", ""),
        (
            &["detected-fields", "{}"],
            r#"{"fields":[{"label":"a","type":"int","cardinality":1023},{"label":"b","type":"int","cardinality":1024}]}"#,
            "Field  Type  Values  Found By\na      int     1023  metadata\nb      int    ≈1024  metadata\n",
            "",
            "",
        ),
        (
            &["detected-fields", "{}", "a/b"],
            r#"{"values":["y","x"],"limit":1000}"#,
            "x\ny\n",
            "",
            "/loki/api/v1/detected_field/a%2Fb/values?",
        ),
        (
            &["patterns", "{}", "--step", "5s"],
            patterns,
            "Lines  Share  Level  Pattern\n   12  80.0%         \"say \\\"<_>\\\"\"\n    3  20.0%  info   \"job <_>\\n\"\n",
            "warning: of a sample\n",
            "&step=5",
        ),
        (
            &["patterns", "{}", "-q", "--limit", "1", "-o", "jsonl"],
            patterns,
            "{\"pattern\":\"say \\\"<_>\\\"\",\"level\":\"\",\"samples\":[[1700000000,12]]}\n",
            "",
            "/loki/api/v1/patterns?query=%7B%7D&start=1700000000000000000&end=1700000010000000000",
        ),
    ];
    for (args, response, stdout, stderr, uri) in cases {
        let server = Server::start([(200, *response), (200, TOTAL)]).await;
        let run = server.run(&[args, &RANGE[..]].concat(), b"").await;
        assert_eq!((run.code, &*run.stdout, &*run.stderr), (Some(0), *stdout, *stderr), "{args:?}");
        assert!(server.received()[0].uri.contains(uri), "{args:?}: {}", server.received()[0].uri);
    }
}

#[tokio::test]
async fn queries_are_formatted_by_the_server() {
    let formatted = r#"{"status":"success","data":"{app=\"x\"}\n  |= \"y\""}"#;
    let rejected = r#"{"status":"invalid-query","error":"parse error at line 1, col 2"}"#;
    for (args, input) in [(&["format", "q"][..], ""), (&["fmt"], "q")] {
        let server = Server::start([(200, formatted), (400, rejected)]).await;
        let run = server.run(args, input.as_bytes()).await;
        assert_eq!((run.code, &*run.stdout), (Some(0), "{app=\"x\"}\n  |= \"y\"\n"), "{}", run.stderr);
        assert_eq!(server.received()[0].uri, "/loki/api/v1/format_query?query=q");
        let run = server.run(args, input.as_bytes()).await;
        assert_eq!((run.code, &*run.stderr), (Some(1), "error: parse error at line 1, col 2\n"));
    }
}

#[tokio::test]
async fn patterns_are_compared_in_both_directions_and_the_limit_spares_new_ones() {
    let now = r#"{"data":[{"pattern":"job <_>","samples":[[1,6]],"baseline":4,"includes":["job lost"]},
        {"pattern":"ok","samples":[[1,3]],"baseline":3},{"pattern":"job lost","samples":[[1,1]],"baseline":0}],
        "uncertain":"Only a sample."}"#;
    let before = r#"{"data":[{"pattern":"ok","samples":[[1,3]],"baseline":3},
        {"pattern":"backup","samples":[[1,2]],"baseline":0}]}"#;
    let uncompared = r#"{"data":[{"pattern":"ok","samples":[[1,3]]}]}"#;
    let server = Server::start([now, before, TOTAL, uncompared].map(|body| (200, body))).await;
    let args = [&["patterns", "{}", "--compare", "--limit=2"], &RANGE[..]].concat();
    let run = server.run(&args, b"").await;
    let expect = [
        r#"Lines  Share  Before  Change  Level  Pattern"#,
        r#"    6  40.0%       4    +50%         "job <_>" (includes 1 new)"#,
        r#"    1   6.7%       0     new         "job lost""#,
        r#"    0   0.0%       2    gone         "backup""#,
    ];
    assert_eq!(run.stdout.lines().collect::<Vec<_>>(), expect, "{}", run.stderr);
    assert!(run.stderr.contains("Only a sample."), "{}", run.stderr);
    let received = server.received();
    assert!(received[0].uri.ends_with("baseline_start=1699999990000000000&baseline_end=1700000000000000000"));
    assert!(received[1].uri.ends_with("baseline_start=1700000000000000000&baseline_end=1700000010000000000"));
    let run = server.run(&args, b"").await;
    assert!(run.code == Some(1) && run.stderr.contains("does not compare patterns"), "{}", run.stderr);
}
