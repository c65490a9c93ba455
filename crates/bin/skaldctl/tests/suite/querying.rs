//! Requests and output of queries, including pagination.

use std::collections::HashMap;

use axum::{Router, extract::Query, http::HeaderMap};
use serde_json::json;

use crate::support::{Server, command, finish, serve};

const RANGE: [&str; 4] = ["--from", "1700000000", "--to", "1700000010"];

#[tokio::test]
async fn lines_are_read_in_pages() {
    let server = Server::start([
        (
            200,
            r#"{"status":"success","data":{"resultType":"streams","result":[
                {"stream":{"app":"shop","pod":"a"},"values":[["1700000009000000000","l4"],["1700000005000000000","l2"]]},
                {"stream":{"app":"shop","pod":"b"},"values":[["1700000008000000000","l3"]]}]}}"#,
        ),
        (
            200,
            r#"{"status":"success","data":{"resultType":"streams","result":[
                {"stream":{"app":"shop","pod":"a"},"values":[["1700000005000000000","l2"],["1700000001000000000","l1"]]}]}}"#,
        ),
    ])
    .await;
    let args = [&["query", "{app=\"shop\"}", "--limit", "10", "--batch", "3"][..], &RANGE].concat();
    let run = server.run(&args, b"").await;
    assert_eq!(
        run.stdout,
        "2023-11-14T22:13:29.000Z {pod=\"a\"} l4\n\
         2023-11-14T22:13:28.000Z {pod=\"b\"} l3\n\
         2023-11-14T22:13:25.000Z {pod=\"a\"} l2\n\
         2023-11-14T22:13:21.000Z {}        l1\n"
    );
    assert_eq!(run.stderr, "Common labels: {app=\"shop\"}\nCommon labels: {app=\"shop\", pod=\"a\"}\n");
    let uris: Vec<String> = server.received().iter().map(|received| received.uri.clone()).collect();
    let query = "/loki/api/v1/query_range?query=%7Bapp%3D%22shop%22%7D&start=1700000000000000000";
    assert_eq!(
        uris,
        [
            format!("{query}&end=1700000010000000000&limit=3&direction=backward"),
            format!("{query}&end=1700000005000000001&limit=3&direction=backward"),
        ]
    );
}

#[tokio::test]
async fn lines_of_equal_time_keep_their_order_and_their_labels() {
    const LEVELS: [&str; 7] = ["info", "warn", "info", "error", "debug", "info", "warn"];
    // Like a server, this splits the stream by levels unless it is asked for categories.
    let respond = async |headers: HeaderMap, Query(params): Query<HashMap<String, String>>| {
        let mut lines = Vec::from_iter(LEVELS.into_iter().enumerate());
        if params["direction"] == "backward" {
            lines.reverse();
        }
        lines.truncate(params["limit"].parse().unwrap());
        let time = "1700000001000000000";
        let streams = if headers
            .get("x-loki-response-encoding-flags")
            .is_some_and(|it| it == "categorize-labels,no-empty-series")
        {
            let value = |(n, level): &(usize, &str)| {
                let categories =
                    json!({"structuredMetadata": {"level": level, "x": "1"}, "parsed": {"app": "new", "x": ""}});
                json!([time, n.to_string(), categories])
            };
            vec![json!({"stream": {"app": "shop", "pod": "a"}, "values": Vec::from_iter(lines.iter().map(value))})]
        } else {
            lines.sort_by_key(|(_, level)| *level);
            let stream = |(n, level): &(usize, &str)| json!({"stream": {"app": "new", "level": level, "pod": "a", "x": ""}, "values": [[time, n.to_string()]]});
            lines.iter().map(stream).collect()
        };
        json!({"data": {"resultType": "streams", "result": streams}}).to_string()
    };
    let addr = serve(Router::new().fallback(respond)).await;
    for batch in ["1", "2", "3", "100"] {
        for direction in [&["--forward"][..], &[]] {
            let args =
                [&["query", "{q=`q`}", "-o", "jsonl", "--addr", &addr, "--batch", batch], direction, &RANGE].concat();
            let mut records = finish(command(&args), b"").await.records();
            if direction.is_empty() {
                records.reverse();
            }
            let expected = LEVELS.iter().enumerate().map(|(n, level)| {
                let labels = json!({"app": "new", "level": level, "pod": "a"});
                json!({"labels": labels, "line": n.to_string(), "timestamp": "2023-11-14T22:13:21Z"})
            });
            assert_eq!(records, Vec::from_iter(expected), "{args:?}");
        }
    }
}

#[tokio::test]
async fn options_reach_the_server_and_the_screen() {
    let streams = r#"{"data":{"resultType":"streams","result":[
        {"stream":{"app":"shop"},"values":[["1700000001000000000","x"],["1700000001000000000","y"]]}],
        "stats":{"summary":{"totalBytesProcessed":1500,"totalLinesProcessed":7,"execTime":0.25,"totalEntriesReturned":2}}}}"#;
    let matrix = r#"{"data":{"resultType":"matrix","result":[{"metric":{"app":"shop"},"values":[[1700000000,"2"]]}]},"warnings":["slow"]}"#;
    let scalar = r#"{"data":{"resultType":"scalar","result":[1700000010,"2"]}}"#;
    // Options, response, stdout, stderr, part of the request's URI.
    let cases: &[(&[&str], &'static str, &str, &str, &str)] = &[
        (&["--forward", "-o", "raw"], streams, "x\ny\n", "", "direction=forward"),
        (
            &["--forward", "-q", "--no-labels"],
            streams,
            "2023-11-14T22:13:21.000Z x\n2023-11-14T22:13:21.000Z y\n",
            "",
            "limit=30",
        ),
        (
            &["--stats", "-o", "raw"],
            streams,
            "x\ny\n",
            "1.5 kB and 7 lines processed in 0.250 s (0.000 s queued), 2 lines returned\n",
            "",
        ),
        (
            &["-z", "Europe/Oslo", "-o", "jsonl", "--limit", "1"],
            streams,
            "{\"labels\":{\"app\":\"shop\"},\"line\":\"x\",\"timestamp\":\"2023-11-14T23:13:21+01:00\"}\n",
            "",
            "limit=1&",
        ),
        (
            &["--step", "90s", "--interval", "1.5s"],
            matrix,
            "{app=\"shop\"}\n  2023-11-14T22:13:20.000Z  2\n",
            "warning: slow\n",
            "step=90&interval=1.5",
        ),
        (
            &["--include-common-labels", "--output-timestamp-format", "unixdate", "--limit", "1"],
            streams,
            "Tue Nov 14 22:13:21 UTC 2023 {app=\"shop\"} x\n",
            "",
            "",
        ),
        (&["--since", "5s", "-o", "raw"], streams, "x\ny\n", "", "&start=1700000000000000000&"),
        (&["--instant"], scalar, "2\n", "", "/loki/api/v1/query?query=%7Bq%3D%60q%60%7D&time=1700000010000000000"),
        (
            &["--color", "always", "--forward", "--limit", "1", "-q"],
            streams,
            "\u{1b}[2m2023-11-14T22:13:21.000Z\u{1b}[0m \u{1b}[94m{}\u{1b}[0m x\n",
            "",
            "",
        ),
    ];
    for (options, response, stdout, stderr, uri) in cases {
        let server = Server::start([(200, *response)]).await;
        let run = server.run(&[&["query", "{q=`q`}"][..], &RANGE, options].concat(), b"").await;
        assert_eq!((run.code, &*run.stdout), (Some(0), *stdout), "{options:?}: {}", run.stderr);
        let message = run.stderr.replace("Common labels: {app=\"shop\"}\n", "");
        let is_noted = options.windows(2).any(|pair| pair == ["--limit", "1"]) && !options.contains(&"-q");
        let note = if is_noted { "Cut at 1 line, and there may be more: --limit 0 prints all.\n" } else { "" };
        assert_eq!(message, format!("{stderr}{note}"), "{options:?}");
        assert!(server.received()[0].uri.contains(uri), "{options:?}: {}", server.received()[0].uri);
    }
}

#[tokio::test]
async fn long_ranges_are_read_in_parts() {
    // Each range has one line at its start, whose text is its offset in seconds within the whole range.
    let response = |Query(params): Query<HashMap<String, String>>| async move {
        let (start, line) = (&params["start"], &params["start"][8..10]);
        format!(
            r#"{{"data":{{"resultType":"streams","result":[{{"stream":{{"a":"b"}},"values":[["{start}","{line}"]]}}]}}}}"#
        )
    };
    let addr = serve(Router::new().fallback(response)).await;
    let folder = tempfile::tempdir().unwrap();
    let prefix = folder.path().join("p").to_str().unwrap().to_owned();
    let files = || -> Vec<(String, String)> {
        let entries = std::fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap());
        let mut files: Vec<_> = entries
            .map(|e| (e.file_name().into_string().unwrap(), std::fs::read_to_string(e.path()).unwrap()))
            .collect();
        files.sort();
        files
    };
    let run = async |options: &[&str]| {
        let parts = ["query", "{q=`q`}", "-o", "raw", "--parallel-duration", "4s", "--parallel-max-workers", "3"];
        let mut command = command(&[&parts[..], &RANGE, options].concat());
        command.env("SKALD_ADDR", &addr);
        let run = finish(command, b"").await;
        assert_eq!(run.code, Some(0), "{options:?}: {}", run.stderr);
        run.stdout
    };
    assert_eq!(run(&["--limit", "1"]).await, "06\n02\n00\n");
    assert_eq!(run(&["--forward"]).await, "00\n04\n08\n");

    let into_files = ["--part-path-prefix", &prefix];
    assert_eq!(run(&into_files).await, "");
    let written = files();
    let names: Vec<_> = written.iter().map(|(name, text)| (name.as_str(), text.as_str())).collect();
    assert_eq!(
        names,
        [
            ("p_20231114T221320_20231114T221322.part", "00\n"),
            ("p_20231114T221322_20231114T221326.part", "02\n"),
            ("p_20231114T221326_20231114T221330.part", "06\n"),
        ]
    );
    // Existing parts are read again only with `--overwrite-completed-parts`.
    std::fs::write(folder.path().join(names[1].0), "kept\n").unwrap();
    assert_eq!(run(&[&into_files[..], &["--merge-parts", "--keep-parts"]].concat()).await, "06\nkept\n00\n");
    assert_eq!(files().len(), 3);
    let again = ["--merge-parts", "--overwrite-completed-parts"];
    assert_eq!(run(&[&into_files[..], &again].concat()).await, "06\n02\n00\n");
    assert_eq!(files(), []);
}

#[tokio::test]
async fn stdin_is_queried_without_a_server() {
    let input = b"level=info n=1\nlevel=error n=2\nlevel=error n=2\n\nlevel=error n=3";
    // Query, exit status, stdout.
    let cases = [
        (r#"|= "n=" | logfmt | level="error""#, 0, "level=error n=2\nlevel=error n=2\nlevel=error n=3\n"),
        (r#"{app="any"} | logfmt | n > 1 | line_format "{{.n}}""#, 0, "2\n2\n3\n"),
        (r#"count_over_time({app="any"}[1m])"#, 1, ""),
        ("| wat", 1, ""),
        ("ERROR n:>2", 0, "level=error n=3\n"),
    ];
    for (query, code, stdout) in cases {
        let run = finish(command(&["--stdin", "-o", "raw", "query", query]), input).await;
        assert_eq!((run.code, &*run.stdout), (Some(code), stdout), "{query}: {}", run.stderr);
    }
}

#[tokio::test]
async fn instant_queries_print_series() {
    let vector = r#"{"data":{"resultType":"vector","result":[{"metric":{"app":"a"},"value":[4,"2"]}]}}"#;
    let server = Server::start([(200, vector)]).await;
    let run = server.run(&["instant-query", "q", "--time", "4"], b"").await;
    assert_eq!((run.code, &*run.stdout), (Some(0), "2  {app=\"a\"}\n"));
    assert_eq!(server.received()[0].uri, "/loki/api/v1/query?query=q&time=1970-01-01T00%3A00%3A04Z&limit=30");
}

#[tokio::test]
async fn long_queries_are_sent_as_a_form() {
    let server = Server::start([(200, r#"{"data":{"resultType":"streams","result":[]}}"#)]).await;
    let query = format!("{{app=\"{}\"}}", "x".repeat(20_000));
    let run = server.run(&["query", &query], b"").await;
    assert_eq!((run.code, &*run.stdout), (Some(0), ""), "{}", run.stderr);
    let received = server.received();
    assert_eq!(received[0].uri, "/loki/api/v1/query_range");
    assert_eq!(received[0].headers["content-type"], "application/x-www-form-urlencoded");
    assert!(
        received[0].body.starts_with(b"query=%7Bapp%3D%22xxx") && received[0].body.ends_with(b"&direction=backward")
    );
}

#[tokio::test]
async fn too_many_lines_at_one_timestamp_are_explained() {
    let page = r#"{"data":{"resultType":"streams","result":[
        {"stream":{"a":"b"},"values":[["1700000005000000000","x"],["1700000005000000000","y"]]}]}}"#;
    let server = Server::start([(200, page), (400, "max entries limit per query exceeded")]).await;
    let run = server.run(&[&["query", "{q=`q`}", "--batch", "2", "-o", "raw"][..], &RANGE].concat(), b"").await;
    assert_eq!((run.code, &*run.stdout), (Some(1), "x\ny\n"));
    assert_eq!(
        run.stderr,
        "error: at least 2 lines share one timestamp, and the server rejected a request for 4 lines; use `skaldctl \
         export`: the server answered 400 Bad Request: max entries limit per query exceeded\n"
    );
}

#[tokio::test]
async fn queries_are_explained_by_the_server() {
    let explained =
        r#"{"data":{"resultType":"streams","result":[],"stats":{"summary":{},"explanation":"Cost\n  time\n"}}}"#;
    let silent = r#"{"data":{"resultType":"streams","result":[],"stats":{"summary":{}}}}"#;
    for command in [&["query", "{q=`q`}", "--explain"][..], &["instant-query", "q", "--explain"]] {
        let server = Server::start([(200, explained)]).await;
        let run = server.run(command, b"").await;
        assert_eq!((run.code, &*run.stdout), (Some(0), "Cost\n  time\n"), "{}", run.stderr);
        assert!(server.received()[0].uri.ends_with("&explain=true"), "{}", server.received()[0].uri);
        let run = Server::start([(200, silent)]).await.run(command, b"").await;
        assert_eq!(run.code, Some(1));
        assert!(run.stderr.contains("returned no query plan"), "{}", run.stderr);
    }
}

#[tokio::test]
async fn plain_words_are_translated_and_an_empty_result_is_explained() {
    let translated = r#"{"data":{"query":"{a=~\".+\"} | search \"stauts:5\"","plain":true}}"#;
    let nothing = r#"{"data":{"resultType":"streams","result":[]}}"#;
    let reasons = r#"{"data":[{"kind":"no_field","message":"No line has the field stauts."}]}"#;
    let server = Server::start([(200, translated), (200, nothing), (200, reasons)]).await;
    let run = server.run(&["query", "stauts:5"], b"").await;
    let notes = "LogQL: {a=~\".+\"} | search \"stauts:5\"\nNo line has the field stauts.\n";
    assert_eq!((run.code, &*run.stdout, &*run.stderr), (Some(0), "", notes));
    assert!(server.received()[1].uri.contains("search"), "{:?}", server.received());

    // Loki knows neither endpoint.
    let loki = Server::start([(200, nothing), (404, ""), (404, "")]).await;
    let run = loki.run(&["query", "{a=`b`}"], b"").await;
    assert_eq!((run.code, &*run.stderr), (Some(0), ""));
    assert!(loki.run(&["query", "words"], b"").await.stderr.contains("this server has no plain search"));
}

#[tokio::test]
async fn a_server_that_ignores_no_optimizations_is_reported() {
    const HEADER: &str = "x-skald-no-optimizations";
    const BODY: &str = r#"{"status":"success","data":{"resultType":"vector","result":[]}}"#;
    let args = ["instant-query", "vector(1)", "--no-optimizations", "--quiet"];
    let old = Server::start([(200, BODY)]).await;
    let run = old.run(&args, b"").await;
    assert!(run.code == Some(0) && run.stderr.contains("did not confirm --no-optimizations"), "{run:?}");
    assert_eq!(old.received()[0].headers[HEADER], "true");

    let addr = serve(Router::new().fallback(async || ([(HEADER, "true")], BODY))).await;
    let run = finish(command(&[&args[..], &["--addr", &addr]].concat()), b"").await;
    assert_eq!((run.code, &*run.stderr), (Some(0), ""));
}

#[tokio::test]
async fn hints_follow_the_code_of_an_error() {
    for (code, text, has_hint) in [("tenant_required", "reworded", true), ("other", "no org id", false)] {
        let response = (axum::http::StatusCode::UNAUTHORIZED, [("x-skald-error-code", code)], text);
        let addr = serve(Router::new().fallback(move || async move { response })).await;
        let run = finish(command(&["labels", "--addr", &addr]), b"").await;
        assert_eq!(run.stderr.contains("--org-id"), has_hint, "{run:?}");
    }
}

#[tokio::test]
async fn only_an_export_that_may_lack_lines_ends_with_1() {
    use skald_http_formats::{MAY_LACK_LINES, WARNING};
    const LINE: &str = "{\"timestamp\":\"2023-11-14T22:13:21Z\",\"labels\":{},\"line\":\"left\"}\n";
    let warned = async || ([(WARNING, MAY_LACK_LINES)], LINE);
    let mut server = Server::start([]).await;
    server.addr = serve(Router::new().route("/loki/api/v1/export", axum::routing::any(warned))).await;
    for (args, code) in [(&["export"][..], 1), (&["query", "--context", "1"], 0)] {
        let run = server.run(&[args, &["{app=\"shop\"}"], &RANGE].concat(), b"").await;
        assert!(run.stdout.contains("left") && run.stderr.contains(MAY_LACK_LINES), "{}", run.stderr);
        assert_eq!(run.code, Some(code), "{}", run.stderr);
    }
}

#[tokio::test]
async fn an_export_says_which_times_it_has() {
    const RATE: &str = "rate({app=\"shop\"}[1m])";
    let hour = "Exported the range from 2023-11-14T21:13:20.000Z to 2023-11-14T22:13:20.000Z.\n";
    for (args, sent, note) in [
        (&["{app=\"shop\"}", "--columns", "a,b", "--format", "jsonl"][..], "format=jsonl&columns=a%2Cb", hour),
        (&["{app=\"shop\"}", "--columns", "a,b", "--quiet"], "format=csv&columns=a%2Cb", ""),
        (&["{app=\"shop\"}", "--columns", "a,b", "-o", "jsonl"], "format=jsonl&columns=a%2Cb", hour),
        (&["{app=\"shop\"}", "--columns", "a,b", "-o", "jsonl", "--format", "csv"], "format=csv&columns=a%2Cb", hour),
        (&[RATE, "--step", "1m"], "step=60", hour),
        (&[RATE, "--instant"], "time=1700000000000000000", "Exported the values at 2023-11-14T22:13:20.000Z.\n"),
    ] {
        let server = Server::start([(200, "a\nb\n")]).await;
        let run = server.run(&[&["export", "--to", "1700000000"], args].concat(), b"").await;
        assert_eq!((run.code, &*run.stdout, &*run.stderr), (Some(0), "a\nb\n", note));
        let received = &server.received()[0];
        let request = received.uri.clone() + &String::from_utf8_lossy(&received.body);
        assert!(request.contains(sent), "{request}");
    }
}

#[tokio::test]
async fn an_export_refuses_an_empty_list_of_columns() {
    let server = Server::start([]).await;
    let run = server.run(&["export", "{app=\"shop\"}", "--columns", ""], b"").await;
    assert_eq!(run.code, Some(2), "{}", run.stderr);
    assert!(run.stderr.contains("--columns is empty"), "{}", run.stderr);
    assert!(server.received().is_empty());
}
