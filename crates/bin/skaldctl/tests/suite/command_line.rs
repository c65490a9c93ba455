//! Exit statuses, errors, environment, and files on disk.

use std::process::Stdio;

use skald_model::{CommitVector, Labels, RowsBuilder, TenantId, Timestamp, Writer};
use skald_segment::{Level, ObjectWriter, SectionKey, WriterOptions};

use crate::support::{Server, command, finish};

#[tokio::test]
async fn errors_have_their_status_and_text() {
    // Arguments, response, exit status, part of stderr.
    let cases: &[(&[&str], (u16, &'static str), i32, &str)] = &[
        (&["query"], (200, ""), 2, "Usage:"),
        (&["query", "x", "--from", "now", "--to", "now-1h"], (200, ""), 2, "error: the range is empty"),
        (&["labels", "--header", "x"], (200, ""), 2, "error: \"x\" is not a valid header"),
        (&["labels", "-z", "Atlantis/Deep"], (200, ""), 2, "error: timezone \"Atlantis/Deep\" is not known"),
        (
            &["query", "{"],
            (400, "parse error at line 1, col 2: syntax error"),
            1,
            "error: the server answered 400 Bad Request: parse error at line 1, col 2: syntax error\n",
        ),
        (
            &["labels"],
            (401, "no org id\n"),
            1,
            "error: the server answered 401 Unauthorized: no org id (name the tenant with --org-id)\n",
        ),
        (&["labels"], (500, ""), 1, "error: the server answered 500 Internal Server Error\n"),
        (&["labels"], (200, "<html>"), 1, "sent an unexpected response (check --addr): <html>"),
        (&["segment", "inspect", "/nowhere/x"], (200, ""), 1, "error: cannot read /nowhere/x: No such file"),
        (&["push", "-l", "a=b", "/nowhere/x"], (200, ""), 1, "error: cannot read /nowhere/x: No such file"),
    ];
    for (args, response, code, stderr) in cases {
        let run = Server::start([*response]).await.run(args, b"").await;
        assert_eq!(run.code, Some(*code), "{args:?}: {run:?}");
        assert!(run.stderr.contains(stderr), "{args:?}: {run:?}");
        assert_eq!(run.stdout, "", "{args:?}");
    }
}

#[tokio::test]
async fn unreachable_server_is_named() {
    // A port that was free a moment ago.
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let addr = format!("http://{}", listener.local_addr().unwrap());
    drop(listener);
    let run = finish(command(&["labels", "--addr", &addr]), b"").await;
    assert_eq!(run.code, Some(1));
    assert!(run.stderr.starts_with(&format!("error: cannot reach {addr}/: ")), "{run:?}");
    assert!(run.stderr.contains("refused"), "{run:?}");
}

#[tokio::test]
async fn address_and_tenant_come_from_options_then_environment() {
    // Environment, options, expected tenant.
    let cases: &[(&[(&str, &str)], &[&str], Option<&str>)] = &[
        (&[], &[], None),
        (&[("LOKI_ORG_ID", "loki")], &[], Some("loki")),
        (&[("LOKI_ORG_ID", "loki"), ("SKALD_ORG_ID", "skald")], &[], Some("skald")),
        (&[("SKALD_ORG_ID", "skald")], &["--org-id", "typed"], Some("typed")),
    ];
    for (env, options, tenant) in cases {
        let server = Server::start([(200, r#"{"status":"success"}"#)]).await;
        let mut command = command(&["labels", "--header", "X-Extra: 1"]);
        command.args(*options).env("LOKI_ADDR", &server.addr).envs(env.iter().copied());
        assert_eq!(finish(command, b"").await.code, Some(0));
        let received = server.received();
        let header = |name: &str| received[0].headers.get(name).map(|value| value.to_str().unwrap());
        assert_eq!((header("x-scope-orgid"), header("x-extra")), (*tenant, Some("1")), "{env:?} {options:?}");
    }
}

#[tokio::test]
async fn credentials_are_sent() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "from file\n").unwrap();
    let file = file.path().to_str().unwrap();
    // Environment, options, the header.
    let cases: &[(&[(&str, &str)], &[&str], Option<&str>)] = &[
        (&[("LOKI_USERNAME", "")], &[], None),
        (&[], &["--username", "u", "--password", "p:q"], Some("Basic dTpwOnE=")),
        (&[("LOKI_USERNAME", "u"), ("LOKI_PASSWORD", "p")], &[], Some("Basic dTpw")),
        (&[("LOKI_USERNAME", ""), ("LOKI_BEARER_TOKEN", "t")], &[], Some("Bearer t")),
        (&[("LOKI_BEARER_TOKEN", "t")], &["--bearer-token", "typed"], Some("Bearer typed")),
        (&[("LOKI_BEARER_TOKEN_FILE", file)], &[], Some("Bearer from file")),
        (&[("LOKI_USERNAME", "u")], &["--header", "Authorization: Mine"], Some("Mine")),
    ];
    for (env, options, expect) in cases {
        let server = Server::start([(200, r#"{"status":"success"}"#)]).await;
        let mut command = command(&["labels", "--addr", &server.addr]);
        command.args(*options).envs(env.iter().copied());
        let run = finish(command, b"").await;
        assert_eq!(run.code, Some(0), "{env:?} {options:?}: {}", run.stderr);
        let received = server.received();
        let headers: Vec<_> =
            received[0].headers.get_all("authorization").iter().map(|v| v.to_str().unwrap()).collect();
        assert_eq!(headers, expect.iter().copied().collect::<Vec<_>>(), "{env:?} {options:?}");
    }
    let run = finish(command(&["labels", "--username", "u", "--bearer-token", "t"]), b"").await;
    assert_eq!(run.code, Some(2), "{}", run.stderr);
}

#[tokio::test]
async fn transient_failures_are_retried_if_enabled() {
    let (busy, wrong, fine) = ((503, "busy"), (400, "wrong"), (200, r#"{"data":["a"]}"#));
    // Retries, answers, exit status, requests.
    let cases: &[(&str, &[(u16, &'static str)], i32, usize)] = &[
        ("0", &[busy, fine], 1, 1),
        ("1", &[busy, fine], 0, 2),
        ("1", &[busy, busy, fine], 1, 2),
        ("9", &[wrong], 1, 1),
    ];
    for (retries, responses, code, requests) in cases {
        let server = Server::start(responses.iter().copied()).await;
        let run = server.run(&["labels", "--retries", retries], b"").await;
        assert_eq!(
            (run.code, server.received().len()),
            (Some(*code), *requests),
            "{retries} {responses:?}: {}",
            run.stderr
        );
    }
}

#[tokio::test]
async fn lists_are_requested_and_sorted() {
    // Arguments, response, stdout, part of the request's URI.
    let cases: &[(&[&str], &'static str, &str, &str)] = &[
        (&["labels"], r#"{"data":["b","a"]}"#, "a\nb\n", "/loki/api/v1/labels?start="),
        (&["labels", "a/b"], r#"{"status":"success"}"#, "", "/loki/api/v1/label/a%2Fb/values?"),
        (&["labels", "--query", "{a=\"b\"}"], r#"{"data":[]}"#, "", "&query=%7Ba%3D%22b%22%7D"),
        (
            &["series", "{a=\"b\"}", "{}"],
            r#"{"data":[{"b":"2","a":"1"},{"a":"1"}]}"#,
            "{a=\"1\"}\n{a=\"1\", b=\"2\"}\n",
            "&match%5B%5D=%7Ba%3D%22b%22%7D&match%5B%5D=%7B%7D",
        ),
        (
            &["stats", "{}", "--from", "1700000000", "--to", "1700000001"],
            r#"{"streams":1,"chunks":2,"bytes":3,"entries":4}"#,
            "streams  1\nchunks   2\nentries  4\nbytes    3 (3 B)\n",
            "/loki/api/v1/index/stats?query=%7B%7D&start=1700000000000000000&end=1700000001000000000",
        ),
        (
            &["ring", "--ring", "distributor"],
            r#"{"shards":[{"id":"d","state":"ACTIVE","address":"x:1","timestamp":""}],"now":""}"#,
            "ID  STATE   ZONE  ADDRESS  HEARTBEAT  OWNS  LOG  VERSION\nd   ACTIVE  -     x:1              -     -  -    -\n",
            "/distributor/ring",
        ),
    ];
    for (args, response, stdout, uri) in cases {
        let server = Server::start([(200, *response)]).await;
        let run = server.run(args, b"").await;
        assert_eq!((run.code, &*run.stdout), (Some(0), *stdout), "{args:?}: {}", run.stderr);
        assert!(server.received()[0].uri.contains(uri), "{args:?}: {}", server.received()[0].uri);
    }
}

#[tokio::test]
async fn readiness_is_an_exit_status() {
    let not_yet = (503, "Some services are not Running:\nStarting: 1\n");
    let server = Server::start([not_yet]).await;
    let run = server.run(&["ready"], b"").await;
    assert_eq!(run.code, Some(1));
    assert!(run.stderr.contains("not ready") && run.stderr.contains("Starting: 1"), "{}", run.stderr);

    let server = Server::start([not_yet, not_yet, (200, "ready\n")]).await;
    let run = server.run(&["ready", "--wait", "1m"], b"").await;
    assert_eq!((run.code, &*run.stdout), (Some(0), "ready\n"), "{}", run.stderr);
    assert!(server.received().iter().all(|received| received.uri == "/ready"));
}

#[tokio::test]
async fn closed_stdout_is_not_an_error() {
    let server = Server::start([(200, r#"{"data":["a"]}"#)]).await;
    let mut command = command(&["labels"]);
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    command.env("SKALD_ADDR", &server.addr).stdout(Stdio::from(writer));
    let run = finish(command, b"").await;
    assert_eq!((run.code, &*run.stderr), (Some(0), ""));
}

#[tokio::test]
async fn segments_are_described_and_verified() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("object");
    let path = file.to_str().unwrap();
    let object = segment();
    std::fs::write(&file, &object).unwrap();
    let run = finish(command(&["segment", "inspect", path, "--streams", "--verify"]), b"").await;
    assert_eq!((run.code, &*run.stderr), (Some(0), ""));
    for text in [
        "1 sections\nsegment format 2\nsection fake/1699999200+7200s/0 (flushed, run ",
        "2 rows in 1 streams, 2023-11-14T22:13:20.000Z to 2023-11-14T22:13:21.000Z",
        " 2 rows            8 B  2023-11-14T22:13:20.000Z to 2023-11-14T22:13:21.000Z  {app=\"shop\"}\n",
        "verified: 2 rows in 1 pages can be read\n",
    ] {
        assert!(run.stdout.contains(text), "{text:?} is not in {}", run.stdout);
    }

    // Only `--verify` finds a damaged page. Truncated and foreign files are always rejected.
    let mut damaged = object.clone();
    damaged[12] ^= 0xff;
    let cases: &[(&[u8], &[&str], i32, &str)] = &[
        (&damaged, &[], 0, ""),
        (&damaged, &["--verify"], 1, "is damaged: "),
        (&object[..object.len() - 1], &[], 1, "as a segment: "),
        (b"hello", &[], 1, "as a segment: "),
        (b"", &[], 1, "as a segment: "),
    ];
    for (bytes, options, code, stderr) in cases {
        std::fs::write(&file, bytes).unwrap();
        let run = finish(command(&[&["segment", "inspect", path], *options].concat()), b"").await;
        assert_eq!(run.code, Some(*code), "{options:?}: {run:?}");
        assert!(run.stderr.contains(stderr), "{run:?}");
    }
}

fn segment() -> Vec<u8> {
    let labels = Labels::from_pairs([("app", "shop")]);
    let mut rows = RowsBuilder::new();
    for (second, arrival, line) in [(0, 1, "aaaa"), (1, 2, "bbbb")] {
        let timestamp = Timestamp::from_secs(1_700_000_000 + second);
        rows.push(&labels, timestamp, arrival, line.as_bytes(), std::iter::empty());
    }
    let key = SectionKey {
        shard: 0,
        tenant: TenantId::new("fake").unwrap(),
        window_start: Timestamp::from_secs(1_699_999_200),
        window_len: 7_200_000_000_000,
    };
    let sources: CommitVector = [(Writer::new("w").unwrap(), 1)].into_iter().collect();
    let mut writer = ObjectWriter::new(Vec::new(), WriterOptions::default()).unwrap();
    writer.begin_section(key, Level::FLUSHED, 1, sources).unwrap();
    writer.push(&rows.finish()).unwrap();
    writer.finish(None).unwrap().0
}
