//! The program under the name `logcli`.

use std::{fs, os::unix::fs::symlink};

use tokio::process::Command;

use crate::support::{Run, Server, finish};

const LINES: &str = r#"{"data":{"resultType":"streams","result":[
    {"stream":{"app":"shop","pod":"a"},"values":[["1700000001500000000"," <one> \n"]]},
    {"stream":{"app":"shop","pod":"bb"},"values":[["1700000000000000000","two"]]}]}}"#;
const VECTOR: &str = r#"{"data":{"resultType":"vector","result":[{"metric":{},"value":[1700000000.5,"2"]}]}}"#;
const VECTOR_JSON: &str =
    "[\n  {\n    \"metric\": {},\n    \"value\": [\n      1700000000.5,\n      \"2\"\n    ]\n  }\n]";
const DELETES: &str = r#"[{"request_id":"7","start_time":0,"end_time":60.5,"query":"{a=\"b\"}","status":"received"}]"#;
const RANGE: &str = "--from=2023-11-14T21:00:00Z --to=2023-11-14T23:00:00Z";

/// Runs `line`, whose words are separated by spaces, through a link. `SKALD_ADDR` must lose against `LOKI_ADDR`.
async fn logcli(server: &Server, line: &str, env: &[(&str, &str)], input: &str) -> Run {
    let folder = tempfile::tempdir().unwrap();
    let link = folder.path().join("logcli");
    symlink(env!("CARGO_BIN_EXE_skaldctl"), &link).unwrap();
    let mut command = Command::new(link);
    command.args(line.split(' ')).env_clear().env("TZ", "UTC").kill_on_drop(true);
    command
        .env("LOKI_ADDR", &server.addr)
        .env("SKALD_ADDR", format!("{}/other", server.addr))
        .envs(env.iter().copied());
    finish(command, input.as_bytes()).await
}

#[tokio::test]
async fn results_look_as_in_logcli() {
    let fields = r#"{"fields":[{"label":"b","type":"int","cardinality":2}]}"#;
    let no_series = r#"{"data":{"resultType":"matrix","result":[]}}"#;
    // Arguments, the start of the request after `/loki/api/v1/`, the response, and stdout.
    for (line, request, response, expect) in [
        (
            "query q",
            "query_range?",
            LINES,
            "2023-11-14T22:13:21Z {pod=\"a\"}  <one>\n2023-11-14T22:13:20Z {pod=\"bb\"} two\n",
        ),
        ("query q --include-label=app --limit=1", "query_range?", LINES, "2023-11-14T22:13:21Z {app=\"shop\"} <one>\n"),
        ("query q -o raw --forward --colored-output", "query_range?", LINES, "two\n <one> \n"),
        (
            "query q -ojsonl",
            "query_range?",
            LINES,
            "{\"labels\":{\"pod\":\"a\"},\"line\":\" \\u003cone\\u003e \\n\",\"timestamp\":\"2023-11-14T22:13:21.5Z\"}\n\
             {\"labels\":{\"pod\":\"bb\"},\"line\":\"two\",\"timestamp\":\"2023-11-14T22:13:20Z\"}\n",
        ),
        ("query q -o jsonl", "query_range?", no_series, "[]"),
        ("instant-query q", "query?", VECTOR, VECTOR_JSON),
        ("volume q", "index/volume?", VECTOR, VECTOR_JSON),
        (
            &format!("volume_range q {RANGE}"),
            "index/volume_range?query=q&start=1699995600000000000&end=1700002800000000000&limit=30&step=3600",
            no_series,
            "[]",
        ),
        (
            "stats q",
            "index/stats?",
            r#"{"streams":1,"chunks":2,"bytes":4200000,"entries":3}"#,
            "{\n  bytes: 4.2MB\n  chunks: 2\n  streams: 1\n  entries: 3\n}\n",
        ),
        (
            "series {} --analyze-labels",
            "series?",
            r#"{"data":[{"a":"1"}]}"#,
            "Total Streams:  1\nUnique Labels:  1\n\nLabel Name  Unique Values  Found In Streams\na           1              1\n",
        ),
        ("detected-fields q", "detected_fields?", fields, "label: b\t\ttype: int\t\tcardinality: 2\n"),
        ("detected-fields q -o raw", "detected_fields?", fields, &format!("{fields}\n")),
        (
            "delete list",
            "delete",
            DELETES,
            "Request ID: 7\nQuery: {a=\"b\"}\nStart Time: 1970-01-01T00:00:00Z\nEnd Time: 1970-01-01T00:01:00Z\nStatus: received\n---\n",
        ),
        (
            &format!("delete create q --log.level=error {RANGE}"),
            "delete?query=q&start=2023-11-14T21%3A00%3A00Z&end=2023-11-14T23%3A00%3A00Z",
            "",
            "Delete request created successfully\n",
        ),
        ("delete cancel --request-id=7 --force", "delete?request_id=7&force=true", "", ""),
    ] {
        let server = Server::start([(200, response)]).await;
        let run = logcli(&server, line, &[], "").await;
        assert_eq!((run.code, run.stdout.as_str()), (Some(0), expect), "{line}: {}", run.stderr);
        let uri = &server.received()[0].uri;
        assert!(uri.starts_with(&format!("/loki/api/v1/{request}")), "{line}: {uri}");
    }
}

#[tokio::test]
async fn its_own_name_needs_an_option_for_that() {
    let server = Server::start([(200, VECTOR), (200, VECTOR)]).await;
    assert_eq!(server.run(&["instant-query", "q"], b"").await.stdout, "2  {}\n");
    assert_eq!(server.run(&["instant-query", "q", "--logcli-output"], b"").await.stdout, VECTOR_JSON);
}

#[tokio::test]
async fn variables_and_files_of_arguments_shape_the_request() {
    let server = Server::start([(200, "{}"), (200, "{}")]).await;
    let env = [
        ("LOKI_ORG_ID", "t"),
        ("LOKI_BEARER_TOKEN", "x"),
        ("LOKI_AUTH_HEADER", "X-Auth"),
        ("LOKI_QUERY_TAGS", "a=b"),
        ("LOKI_NO_CACHE", "true"),
        ("LOKI_CLIENT_MIN_BACKOFF", ""),
    ];
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, "# flags\r\n--org-id=u\r\n--no-nocache\r\n").unwrap();
    for line in ["labels".to_owned(), format!("labels @{}", file.path().display())] {
        assert_eq!(logcli(&server, &line, &env, "").await.code, Some(0));
    }
    let names = ["x-scope-orgid", "x-auth", "authorization", "x-query-tags", "cache-control"];
    let received = server.received();
    let sent = |at: usize| names.map(|name| received[at].headers.get(name).map_or("", |value| value.to_str().unwrap()));
    assert_eq!([sent(0), sent(1)], [["t", "Bearer x", "", "a=b", "no-cache"], ["u", "Bearer x", "", "a=b", ""]]);
}

#[tokio::test]
async fn a_proxy_is_used_only_on_request() {
    for (line, variable, expect) in
        [("labels", "HTTP_PROXY", 0), ("labels --envproxy", "HTTP_PROXY", 1), ("labels", "LOKI_HTTP_PROXY_URL", 1)]
    {
        let (server, proxy) = (Server::start([(200, "{}")]).await, Server::start([(200, "{}")]).await);
        assert_eq!(logcli(&server, line, &[(variable, &proxy.addr)], "").await.code, Some(0));
        assert_eq!((proxy.received().len(), server.received().len()), (expect, 1 - expect), "{line} {variable}");
    }
}

#[tokio::test]
async fn one_worker_writes_one_file_and_more_write_one_for_each_part() {
    for (workers, expect) in [
        (1, &["p_20231114T210000_20231114T230000.part"][..]),
        (2, &["p_20231114T210000_20231114T220000.part", "p_20231114T220000_20231114T230000.part"]),
    ] {
        let (server, folder) = (Server::start([(200, LINES), (200, LINES)]).await, tempfile::tempdir().unwrap());
        let line = format!(
            "query q {RANGE} --parallel-max-workers={workers} --part-path-prefix={}/p",
            folder.path().display()
        );
        assert_eq!(logcli(&server, &line, &[], "").await.stdout, "");
        let mut names: Vec<_> = fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        names.sort();
        assert_eq!(names, expect);
    }
}

#[tokio::test]
async fn local_commands_need_no_server_and_every_failure_is_1() {
    for (line, input, code, expect) in [
        ("fmt", "sum(rate({a=`b`}[1m]))by(c)\n", 0, "sum by (c)(rate({a=\"b\"}[1m]))\n"),
        ("--stdin -o raw query {a=`b`}|logfmt|n>1", "n=1\nn=2\nn=3\n", 0, "n=2\nn=3\n"),
        ("--version", "", 0, &format!("logcli, version {} (skaldctl)\n", env!("CARGO_PKG_VERSION"))),
        ("fmt", "{", 1, ""),
        ("query", "", 1, ""),
        ("query q --timezone=Nowhere", "", 1, ""),
        ("query q --store-config=x", "", 1, ""),
    ] {
        let server = Server::start([]).await;
        let run = logcli(&server, line, &[], input).await;
        assert_eq!(
            (run.code, run.stdout.as_str(), server.received().len()),
            (Some(code), expect, 0),
            "{line}: {}",
            run.stderr
        );
    }
}
