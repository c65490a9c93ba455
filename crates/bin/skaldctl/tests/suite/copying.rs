//! `copy`, between two mock servers. The first request to the source only tests that it has cursors, and the second
//! reads its limits.

use prost::Message;
use skald_http_formats::logproto::PushRequest;

use crate::support::{Run, Server};

const HAS_CURSORS: (u16, &str) = (400, "cursor must be `new` or that of the previous page");
const LIMITS: (u16, &str) = (200, "demote_labels: {metadata: [pod]}");
const FIRST: (u16, &str) = (
    200,
    r#"{"data":{"result":[{"stream":{"a":"b"},"values":[["1700000000000000001","one \\ufffd",{"structuredMetadata":{"m":"1"},"parsed":{"p":"2"}}]]}],"cursor":"7"}}"#,
);
const LAST: (u16, &str) =
    (200, r#"{"data":{"result":[{"stream":{"a":"c","pod":"p"},"values":[["1700000002000000000","two",{}]]}]}}"#);
const STORED: (u16, &str) = (204, "");

async fn copy(source: &Server, target: &Server, folder: &tempfile::TempDir) -> Run {
    let state = folder.path().join("state").display().to_string();
    let range = ["--from", "1700000000", "--to", "1700000060", "--timezone", "utc"];
    let options =
        ["copy", r#"{a=~".+"}"#, "--bearer-token", "secret", "--target-addr", &target.addr, "--state", &state];
    source.run(&[&options[..], &range].concat(), b"").await
}

/// Returns each line that `target` has received, with all that belongs to it.
fn lines(target: &Server) -> Vec<String> {
    let mut lines = Vec::new();
    for received in target.received() {
        assert!(!received.headers.contains_key("authorization"));
        let body = snap::raw::Decoder::new().decompress_vec(&received.body).unwrap();
        for stream in PushRequest::decode(&*body).unwrap().streams {
            for entry in stream.entries {
                let metadata: String =
                    entry.structured_metadata.iter().map(|it| format!(" {}={}", it.name, it.value)).collect();
                lines.push(format!("{} {} {}{metadata}", stream.labels, entry.timestamp.unwrap(), entry.line));
            }
        }
    }
    lines
}

#[tokio::test]
async fn a_copy_waits_at_429_and_resumes_with_the_page_that_failed() {
    const ONE: &str = r#"{a="b"} 2023-11-14T22:13:20.000000001Z one \ufffd m=1"#;
    const TWO: &str = r#"{a="c"} 2023-11-14T22:13:22Z two pod=p"#;
    let folder = tempfile::tempdir().unwrap();
    let source = Server::start([HAS_CURSORS, LIMITS, FIRST, LAST, HAS_CURSORS, LIMITS, LAST]).await;
    let target = Server::start([(429, "slow down"), STORED, (401, "who"), STORED]).await;
    let stopped = copy(&source, &target, &folder).await;
    assert!(
        stopped.code == Some(1) && stopped.stderr.contains("stopped after 1 line; the same command resumes"),
        "{}",
        stopped.stderr
    );
    let resumed = copy(&source, &target, &folder).await;
    assert!(resumed.code == Some(0) && resumed.stderr.contains("sent 2 lines"), "{}", resumed.stderr);
    assert_eq!(lines(&target), [ONE, ONE, TWO, TWO]);
    assert!(source.received()[6].uri.contains("cursor=7"));
    assert!(folder.path().read_dir().unwrap().next().is_none());
}

#[tokio::test]
async fn whatever_may_be_missing_is_reported() {
    let lacking =
        format!(r#"{{"data":{{"result":[]}},"warnings":["{} of today"]}}"#, skald_http_formats::MAY_LACK_LINES);
    let invalid = r#"{"data":{"result":[{"stream":{"a":"c"},"values":[["1700000002000000000","\ufffd",{}]]}]}}"#;
    for (pages, answer, expect) in [
        ([HAS_CURSORS, LIMITS, LAST], (400, "too old"), "too old\n  {a=\"c\"}: 1 line from 2023-11-14T22:13:22"),
        ([HAS_CURSORS, (404, ""), LAST], (413, "too large"), "too large\n  {a=\"c\", pod=\"p\"}: 1 line"),
        ([HAS_CURSORS, LIMITS, LAST], (302, ""), "302 Found (a redirect"),
        ([HAS_CURSORS, LIMITS, LAST], (260, ""), "blocks this tenant's pushes"),
        ([HAS_CURSORS, LIMITS, (200, lacking.leak())], STORED, "the source has warned that it may lack lines"),
        ([HAS_CURSORS, LIMITS, (200, invalid)], STORED, "invalid UTF-8 was replaced in 1 line"),
        ([LAST, LAST, LAST], STORED, "the source must be Skald"),
    ] {
        let (source, target) = (Server::start(pages).await, Server::start([answer]).await);
        let run = copy(&source, &target, &tempfile::tempdir().unwrap()).await;
        assert!(run.code == Some(1) && run.stderr.contains(expect), "{expect}: {}", run.stderr);
    }
}
