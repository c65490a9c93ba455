//! `compare`, against two mock servers. The first request to each only tests the connection.

use std::{fs, io::Write};

use serde_json::{Value, json};

use crate::support::Server;

const HELLO: (u16, &str) = (404, "");
const NO_LINES: (u16, &str) = (200, r#"{"data":{"resultType":"streams","result":[]}}"#);
const ONE: (u16, &str) =
    (200, r#"{"data":{"resultType":"streams","result":[{"stream":{"a":"b"},"values":[["1000000000","one"]]}]}}"#);
const TWO: (u16, &str) =
    (200, r#"{"data":{"resultType":"streams","result":[{"stream":{"a":"b"},"values":[["1000000000","two"]]}]}}"#);

fn logged(tenant: &str, number: usize) -> String {
    format!(
        "level=info ts=2023-11-14T22:13:20Z caller=metrics.go:1 component=frontend org_id={tenant} \
         query=\"{{n=\\\"{number}\\\"}}\" range_type=range length=1m0s end_delta=0s step=1s limit=9\n"
    )
}

#[tokio::test]
async fn each_query_of_a_log_gets_a_verdict() {
    let loki = Server::start([HELLO, ONE, NO_LINES, ONE, (400, "bad"), (400, "too many"), (401, "who")]).await;
    let skald = Server::start([HELLO, ONE, NO_LINES, TWO, (400, "invalid"), ONE, (401, "who")]).await;
    let endings = ["\r", "\r\n", "\n"];
    let log: String = (0..6).map(|number| logged("shop", number).replace('\n', endings[number % 3])).collect();
    let run = skald.run(&["compare", "--loki-addr", &loki.addr, "--bearer-token", "x", "-"], log.as_bytes()).await;
    // Without the seconds.
    let rows: Vec<String> = run.stdout.lines().map(|row| format!("{}|{}", row[..7].trim(), &row[27..])).collect();
    let expect = [
        "RESULT|QUERY",
        "agree|{n=\"0\"}",
        "empty|{n=\"1\"}",
        "differ|{n=\"2\"}",
        "|from:  stdin:3",
        "|Loki:  1970-01-01T00:00:01Z {a=\"b\"} \"one\"",
        "|Skald: 1970-01-01T00:00:01Z {a=\"b\"} \"two\"",
        "refused|{n=\"3\"}",
        "|from:  stdin:4",
        "|Loki:  400 bad",
        "|Skald: 400 invalid",
        "differ|{n=\"4\"}",
        "|from:  stdin:5",
        "|Loki:  400 too many",
        "|Skald: streams with 1 values",
        "failed|{n=\"5\"}",
        "|from:  stdin:6",
        "|Loki:  401 who",
        "|Skald: 401 who",
    ];
    assert_eq!(rows, expect, "{}", run.stderr);
    assert!(
        run.code == Some(1) && run.stderr.contains("1 agree, 1 empty, 1 refused, 2 differ, 1 failed; Loki took"),
        "{run:?}"
    );
    for (server, has_token) in [(&loki, false), (&skald, true)] {
        let request = &server.received()[1];
        assert!(request.uri.ends_with("&start=1699999940000000000&end=1700000000000000000&limit=9&direction=backward"));
        assert_eq!(request.headers["x-scope-orgid"], "shop");
        assert_eq!(request.headers.contains_key("authorization"), has_token);
    }
}

#[tokio::test]
async fn a_folder_has_exported_dashboards_and_compressed_logs() {
    let folder = tempfile::tempdir().unwrap();
    let panel = |expr: &str| json!({"title": "P", "datasource": {"type": "loki"}, "targets": [{"expr": expr}]});
    let dashboard = json!({
        "title": "D",
        "templating": {"list": [{"name": "app", "type": "query", "current": {}, "query": "label_values(app)"}]},
        "panels": [panel("{app=`$app`, env=`$env`}"), panel("{app=`$app`, env=`$env`}"), panel("{a=`$absent`}")],
    });
    // As PowerShell saves it.
    let utf16: Vec<u8> = format!("\u{feff}{dashboard:#}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    fs::write(folder.path().join("d.json"), utf16).unwrap();
    fs::write(folder.path().join("notes.txt"), "nothing").unwrap();
    let mut log = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    log.write_all((logged("shop", 1) + &logged("other", 2)).as_bytes()).unwrap();
    fs::write(folder.path().join("loki.log.gz"), log.finish().unwrap()).unwrap();

    let loki = Server::start([HELLO, (200, r#"{"data":["mail","shop"]}"#), ONE, ONE]).await;
    let skald = Server::start([HELLO, ONE, ONE]).await;
    let args = ["compare", "-o=jsonl", "--org-id=shop", "--var=env=prod", "--to=1700000000", "--loki-addr", &loki.addr];
    let run = skald.run(&[&args[..], &[folder.path().to_str().unwrap()]].concat(), b"").await;
    let rows: Vec<Value> = run.stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let short: Vec<Value> =
        rows.iter().map(|row| json!([row["result"], row["query"], row["parameters"]["start"]])).collect();
    let start = "1699996400000000000";
    let expect = [
        json!(["skipped", null, null]),
        json!(["agree", "{n=\"1\"}", start]),
        json!(["agree", "{app=`mail`, env=`prod`}", start]),
    ];
    assert_eq!((run.code, short), (Some(0), expect.to_vec()), "{}", run.stderr);
    assert!(rows[2]["loki_seconds"].as_f64() > Some(0.0) && rows[2]["skald_seconds"].as_f64() > Some(0.0));
    assert!(
        run.stderr.contains("notes.txt is neither a Grafana dashboard")
            && run.stderr.contains("1 queries of other tenants"),
        "{run:?}"
    );
}

#[tokio::test]
async fn a_rule_is_compared_at_its_interval_with_and_without_its_threshold() {
    const EMPTY: (u16, &str) = (200, r#"{"status":"success","data":{"resultType":"matrix","result":[]}}"#);
    const SERIES: (u16, &str) = (
        200,
        r#"{"status":"success","data":{"resultType":"matrix","result":[{"metric":{},"values":[[1699999800,"2"]]}]}}"#,
    );
    let (loki, skald) = (Server::start([HELLO, EMPTY, SERIES]).await, Server::start([HELLO, EMPTY, EMPTY]).await);
    let rules = "groups: [{name: G, interval: 5m, rules: [{alert: A, expr: 'rate({a=`b`}[1m]) > 5'}]}]";
    let args = ["compare", "-o=jsonl", "--to=1700000000", "--loki-addr", &loki.addr, "-"];
    let run = skald.run(&args, rules.as_bytes()).await;
    let rows = run.stdout.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let short = Vec::from_iter(rows.map(|row| json!([row["result"], row["origin"], row["parameters"]["step"]])));
    let expect =
        [json!(["empty", "stdin: G / A", "300"]), json!(["differ", "stdin: G / A, without its threshold", "300"])];
    assert_eq!((run.code, short), (Some(1), expect.to_vec()), "{}", run.stderr);
}

#[tokio::test]
async fn a_comparison_of_nothing_is_an_error() {
    let (loki, skald) = (Server::start([]).await, Server::start([]).await);
    for (addr, input, code, expect) in [
        (&skald.addr, "", 2, "name the same server"),
        (&loki.addr, "", 1, "stdin is neither a Grafana dashboard"),
        (&loki.addr, "{\"panels\": [", 1, "invalid JSON"),
        (&loki.addr, "{\"panels\": []}", 1, "no query for Loki"),
    ] {
        let run = skald.run(&["compare", "--loki-addr", addr, "-"], input.as_bytes()).await;
        assert!(run.code == Some(code) && run.stderr.contains(expect), "{input}: {run:?}");
    }
}
