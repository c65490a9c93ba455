//! `copy`, between two mock servers. Each is first asked who it is, and the source then for its limits. A checked copy asks
//! the target for a line before its first push, and for the count and the bytes after its last.

use prost::Message;
use skald_http_formats::logproto::PushRequest;

use crate::support::{Run, Server};

type Answer = (u16, &'static str);

const SKALD: Answer = (200, r#"{"request_tenants":["t"],"ingester_ids":["1","2"]}"#);
const NO_ROUTE: Answer = (404, "");
const LIMITS: Answer = (200, "demote_labels: {metadata: [pod]}");
const STORED: Answer = (204, "");
const NO_LINES: Answer = (200, r#"{"data":{"resultType":"streams","result":[]}}"#);

const ONE: &str = r#"{"stream":{"a":"b"},"value":["1700000000000000001","one \\ufffd",{"structuredMetadata":{"m":"1"},"parsed":{"p":"2"}}]}"#;
const TWO: &str = r#"{"stream":{"a":"c","pod":"p"},"value":["1700000002000000000","two",{}]}"#;
const END: &str = r#"{"end":true}"#;

fn export(records: &[&str]) -> Answer {
    (200, (records.join("\n") + "\n").leak())
}

fn sum(value: u64) -> Answer {
    (200, format!(r#"{{"data":{{"resultType":"vector","result":[{{"metric":{{}},"value":[1,"{value}"]}}]}}}}"#).leak())
}

/// Lines with the timestamp of [`TWO`].
fn found(texts: &[&str]) -> Answer {
    let values: Vec<_> = texts.iter().map(|text| ["1700000002000000000", text]).collect();
    let result = serde_json::json!([{"stream": {"a": "c", "pod": "p"}, "values": values}]);
    (200, format!(r#"{{"data":{{"resultType":"streams","result":{result}}}}}"#).leak())
}

async fn copy(source: &Server, target: &Server, folder: &tempfile::TempDir, more: &[&str]) -> Run {
    let state = folder.path().join("state").display().to_string();
    let range = ["--from", "1700000000", "--to", "1700000060", "--timezone", "utc"];
    let query = r#"{a=~".+", pod!="q"} | logfmt"#;
    let options = ["copy", query, "--bearer-token", "secret", "--target-addr", &target.addr, "--state", &state];
    source.run(&[&options[..], &range, more].concat(), b"").await
}

#[track_caller]
fn assert_ends(run: &Run, code: i32, expect: &str) {
    assert!(run.code == Some(code) && run.stderr.contains(expect), "{code}, {expect}: {run:?}");
}

/// Returns each line that `target` has received, with all that belongs to it.
fn lines(target: &Server) -> Vec<String> {
    let mut lines = Vec::new();
    assert!(target.received().iter().all(|received| !received.headers.contains_key("authorization")));
    for received in target.received().into_iter().filter(|received| received.uri.ends_with("/push")) {
        assert_eq!(received.headers["vl-loki-disable-message-parsing"], "true");
        let body = snap::raw::Decoder::new().decompress_vec(&received.body).unwrap();
        for stream in PushRequest::decode(&*body).unwrap().streams {
            for entry in stream.entries {
                let metadata: String =
                    entry.structured_metadata.iter().map(|it| format!(" {}={}", it.name, it.value)).collect();
                lines.push(format!("{} {} {:.10}{metadata}", stream.labels, entry.timestamp.unwrap(), entry.line));
            }
        }
    }
    lines
}

/// Returns the ranges of the exports that `source` was asked for.
fn ranges(source: &Server) -> Vec<String> {
    let exports = source.received().into_iter().filter(|received| received.uri.ends_with("/export"));
    let range = |body: &[u8]| String::from_utf8_lossy(body).split('&').skip(1).take(2).collect::<Vec<_>>().join(" ");
    exports.map(|received| range(&received.body)).collect()
}

#[tokio::test]
async fn a_copy_waits_at_429_and_resumes_with_the_page_that_failed() {
    const FIRST: &str = r#"{a="b"} 2023-11-14T22:13:20.000000001Z one \ufffd m=1"#;
    const LONG: &str = r#"{a="b"} 2023-11-14T22:13:20.000000001Z xxxxxxxxxx"#;
    const LAST: &str = r#"{a="c"} 2023-11-14T22:13:22Z two pod=p"#;
    // It fills a page, which still takes the other line of its timestamp.
    let long = format!(r#"{{"stream":{{"a":"b"}},"value":["1700000000000000001","{}",{{}}]}}"#, "x".repeat(4 << 20));
    let folder = tempfile::tempdir().unwrap();
    let exports = [export(&[&long, ONE, TWO, END]), export(&[TWO, END])];
    let source = Server::start(exports.into_iter().flat_map(|export| [SKALD, LIMITS, export])).await;
    let first = [NO_ROUTE, NO_LINES, (429, "slow down"), STORED, STORED, (401, "who")];
    let target = Server::start([&first[..], &[NO_ROUTE, STORED, sum(3), sum((4 << 20) + 13)]].concat()).await;
    assert_ends(&copy(&source, &target, &folder, &[]).await, 1, "stopped after 2 lines; the same command resumes");
    assert_ends(&copy(&source, &target, &folder, &[]).await, 0, "sent 3 lines (4.2 MB)\ncounted 3 lines in the target");
    assert_eq!(lines(&target), [LONG, LONG, FIRST, LAST, LAST]);
    assert_eq!(ranges(&source)[1], "start=1700000002000000000 end=1700000060000000000");
    let count = "query=sum%28count_over_time%28%7Ba%3D%7E%22.%2B%22%7D%5B2000ms%5D%29%29&time=1700000002000000000";
    assert_eq!(target.received()[8].uri, format!("/loki/api/v1/query?{count}"));
    assert!(folder.path().read_dir().unwrap().next().is_none());
}

#[tokio::test]
async fn an_export_that_breaks_off_or_exceeds_a_limit_is_begun_again() {
    let too_long = (400, "see limits_config.max_query_length");
    for (first, end) in [
        (vec![export(&[ONE])], "1700000060"),
        (vec![export(&[ONE, r#"{"error":"export failed: gone"}"#])], "1700000060"),
        (vec![too_long; 4], "1700000040"),
    ] {
        let answers = [&[SKALD, LIMITS], &first[..], &[export(&[ONE, TWO, END]), export(&[END])]].concat();
        let (source, target) = (Server::start(answers).await, Server::start([NO_ROUTE, STORED]).await);
        let run = copy(&source, &target, &tempfile::tempdir().unwrap(), &["--unchecked"]).await;
        assert_ends(&run, 0, "sent 2 lines (13 B)\nthe target's lines were not counted");
        assert_eq!(ranges(&source)[first.len()], format!("start=1700000000000000000 end={end}000000000"));
    }
}

#[tokio::test]
async fn whatever_may_be_missing_is_reported() {
    let invalid = export(&[r#"{"stream":{"a":"c"},"value":["1700000002000000000","\ufffd",{}]}"#, END]);
    let two = export(&[TWO, END]);
    for (pages, answer, expect) in [
        ([SKALD, LIMITS, two], (400, "too old"), "too old\n  {a=\"c\"}: 1 line from 2023-11-14T22:13:22"),
        ([SKALD, LIMITS, two], (400, ""), "sent 0 lines (0 B); the target refused some or all of 1 other line"),
        ([SKALD, NO_ROUTE, two], (413, "too large"), "too large\n  {a=\"c\", pod=\"p\"}: 1 line"),
        ([SKALD, LIMITS, two], (302, ""), "302 Found (a redirect"),
        ([SKALD, LIMITS, two], (260, ""), "blocks this tenant's pushes"),
        ([SKALD, LIMITS, invalid], STORED, "invalid UTF-8 was replaced in 1 line"),
        ([NO_ROUTE; 3], STORED, "the source must be Skald"),
    ] {
        let (source, target) = (Server::start(pages).await, Server::start([NO_ROUTE, answer]).await);
        assert_ends(&copy(&source, &target, &tempfile::tempdir().unwrap(), &["--unchecked"]).await, 1, expect);
    }
}

#[tokio::test]
async fn a_warning_of_the_source_fails_the_copy() {
    use axum::routing::{get, post};
    let warned = async || ([(skald_http_formats::WARNING, skald_http_formats::MAY_LACK_LINES)], export(&[END]).1);
    let app = axum::Router::new().route("/loki/api/v1/whoami", get(async || SKALD.1));
    let mut source = Server::start([]).await;
    source.addr = crate::support::serve(app.route("/loki/api/v1/export", post(warned))).await;
    let run = copy(&source, &Server::start([NO_ROUTE]).await, &tempfile::tempdir().unwrap(), &[]).await;
    assert_ends(&run, 1, "the source has warned that it may lack lines");
}

#[tokio::test]
async fn only_a_target_with_every_line_ends_the_copy_with_0() {
    const LACKS: &str = "the target lacks 1 of 1 line";
    let (own, too_many) = (found(&["own"]), (400, "limit > max_entries_limit_per_query"));
    // The answers of the target from the query before the push on. The last query but one finds the size of a page.
    for (answers, code, expect) in [
        (&[NO_LINES, STORED, sum(1), sum(3)][..], 0, "counted 1 line"),
        (&[NO_LINES, STORED, sum(0), sum(0)], 1, LACKS),
        (&[NO_LINES, (400, "too far behind"), sum(1), sum(3)], 0, "counted 1 line"),
        (&[NO_LINES, STORED, sum(1), sum(2), NO_LINES, found(&["tw"])], 1, LACKS),
        (&[own, STORED, sum(1), sum(3), NO_LINES, own], 1, LACKS),
        (&[own, STORED, sum(2), sum(6), too_many, NO_LINES, found(&["own", "two"])], 0, "counted 1 line"),
        (&[NO_LINES, STORED, (400, "limits_config.max_query_range"), NO_LINES, found(&["two"])], 0, "counted 1 line"),
        (&[(403, "may only push"), STORED, (403, "may only push")], 1, "cannot be counted"),
        (&[(200, "{}"), STORED, (200, "{}")], 1, "cannot be counted"),
    ] {
        let source = Server::start([SKALD, LIMITS, export(&[TWO, END]), export(&[TWO, END])]).await;
        let (target, folder) = (Server::start([&[NO_ROUTE], answers].concat()).await, tempfile::tempdir().unwrap());
        assert_ends(&copy(&source, &target, &folder, &[]).await, code, expect);
        assert_eq!(folder.path().join("state").exists(), code == 1, "{answers:?}");
    }
}

#[tokio::test]
async fn the_same_command_counts_again_and_sends_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let source = Server::start([SKALD, LIMITS, export(&[TWO, END]), SKALD, LIMITS]).await;
    let target = Server::start([NO_ROUTE, NO_LINES, STORED, sum(0), sum(0), NO_ROUTE, sum(1), sum(3)]).await;
    assert_ends(&copy(&source, &target, &folder, &[]).await, 1, "the same command counts again");
    assert_ends(&copy(&source, &target, &folder, &[]).await, 0, "counted 1 line");
    assert_eq!(lines(&target).len(), 1);
}

#[tokio::test]
async fn the_servers_tell_whether_the_target_is_the_source() {
    for (target, code) in [
        (r#"{"request_tenants":["t"],"ingester_ids":["2","3"]}"#, 2),
        (r#"{"request_tenants":["u"],"ingester_ids":["1","2"]}"#, 0),
        (r#"{"request_tenants":["t"],"ingester_ids":["3"]}"#, 0),
    ] {
        let (source, target) =
            (Server::start([SKALD, LIMITS, export(&[END])]).await, Server::start([(200, target)]).await);
        let run = copy(&source, &target, &tempfile::tempdir().unwrap(), &[]).await;
        assert_ends(&run, code, if code == 0 { "sent 0 lines" } else { "the target is the source" });
    }
}
