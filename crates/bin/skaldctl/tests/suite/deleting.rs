//! `delete create` against servers that cannot count. The tests of clusters compare its counts with the deleted lines.

use crate::support::Server;

const NO_LIMITS: (u16, &str) = (200, r#"{"limits":{}}"#);
const LOOKBACK: (u16, &str) = (200, r#"{"limits":{"max_query_lookback":"1d"}}"#);
const NONE: (u16, &str) = (200, r#"{"data":{"resultType":"vector","result":[]}}"#);
const TWO: (u16, &str) = (200, r#"{"data":{"resultType":"vector","result":[{"metric":{},"value":[1,"2"]}]}}"#);
const CREATED: (u16, &str) = (204, "");

/// Its end is included, so it has whole milliseconds.
const RANGE: [&str; 2] = ["--from=2023-11-14T21:00:00Z", "--to=2023-11-14T22:59:59.999999999Z"];

fn lacking(result: &str) -> (u16, &'static str) {
    let warning = format!("{} of yesterday", skald_http_formats::MAY_LACK_LINES);
    (200, format!(r#"{{"warnings":["{warning}"],{}"#, &result[1..]).leak())
}

#[tokio::test]
async fn no_failure_of_the_count_prevents_a_request_or_passes_for_zero() {
    // The selector, the responses before that to the request, and parts of the output.
    let cases = [
        ("{a=`b`}", vec![NO_LIMITS, TWO], ["it covers 2 lines from 2023-11-14T21:00:00Z", "Z\n"]),
        ("{a=`b`}", vec![NO_LIMITS, NONE], ["it covers 0 lines from", "Z\n"]),
        ("{a=`b`}", vec![(403, "lacks the right")], ["could not be counted", "lacks the right"]),
        ("{a=`b`}", vec![(404, "")], ["could not be counted", "404"]),
        ("{a=`b`}", vec![NO_LIMITS, (500, "too slow")], ["could not be counted", "too slow"]),
        ("{a=`b`}", vec![LOOKBACK, NONE], ["could not be counted", "max_query_lookback"]),
        ("{a=`b`}", vec![LOOKBACK, TWO], ["at least 2 lines", "max_query_lookback"]),
        ("{a=`b`}", vec![NO_LIMITS, lacking(NONE.1)], ["could not be counted", "of yesterday"]),
        ("{a=`b`}", vec![NO_LIMITS, lacking(TWO.1)], ["at least 2 lines", "of yesterday"]),
        ("{}", vec![NO_LIMITS, NONE], ["could not be counted", "service_name"]),
        ("{}", vec![NO_LIMITS, TWO], ["at least 2 lines", "service_name"]),
    ];
    for (query, responses, parts) in cases {
        let requests = responses.len() + 1;
        let server = Server::start(responses.into_iter().chain([CREATED])).await;
        let run = server.run(&["delete", "create", query, RANGE[0], RANGE[1]], b"").await;
        assert!(run.code == Some(0) && parts.iter().all(|part| run.stdout.contains(part)), "{parts:?}: {run:?}");
        assert_eq!(run.stdout.contains("0 lines"), parts[0].contains("0 lines"), "{run:?}");
        let received = server.received();
        assert!(received.len() == requests && received[requests - 1].uri.starts_with("/loki/api/v1/delete?"));
    }
}

#[tokio::test]
async fn spared_lines_are_counted_or_named_as_unknown() {
    let hint = "repeat the command with the query\n  '{a=\"b\"} | json | __error__!=\"\"'\n";
    // The responses before that to the request, a part of the output, and whether it has the hint.
    let cases = [
        (vec![NO_LIMITS, TWO, NO_LIMITS, TWO], "it covers 2 lines", false),
        (vec![NO_LIMITS, NONE, NO_LIMITS, TWO], "it spares 2 lines that the query shows", true),
        (vec![NO_LIMITS, TWO, NO_LIMITS, (500, "too slow")], "too slow", true),
        (vec![NO_LIMITS, TWO, NO_LIMITS, lacking(TWO.1)], "of yesterday", true),
        (vec![(403, "lacks the right")], "it spares any line on which a stage fails", true),
    ];
    for (responses, part, has_hint) in cases {
        let server = Server::start(responses.into_iter().chain([CREATED])).await;
        let run = server.run(&["delete", "create", "{a=`b`} | json", RANGE[0], RANGE[1]], b"").await;
        assert!(run.code == Some(0) && run.stdout.contains(part), "{part}: {run:?}");
        assert_eq!((run.stdout.ends_with(hint), run.stdout.contains("spares")), (has_hint, has_hint), "{run:?}");
        let received = server.received();
        let request = &received.last().unwrap().uri;
        assert!(request.starts_with("/loki/api/v1/delete?") && request.contains("__error__"), "{request}");
    }
}

#[tokio::test]
async fn a_failed_dry_run_or_a_missing_range_sends_no_request() {
    let cases: [(&[&str], i32, &str); 8] = [
        (&["{a=`b`}", "--since=1h", "--dry-run", "--org-id=a|b"], 1, "has one tenant"),
        (&["{a=`b`}", "--since=1h", "--dry-run", "--org-id=*"], 1, "has one tenant"),
        (&["{a=`b`}"], 2, "--since"),
        (&["{a=`b`}", "--since=1h", "--dry-run"], 1, "lacks the right"),
        (&["{a=`b`} | search `x`", "--since=1h", "--dry-run"], 1, "cannot have a search stage"),
        (&["{a=`b`} | json | c=ip(`::1`) or __error__!=``", "--since=1h", "--dry-run"], 1, "in an earlier stage"),
        (&["{a=`b`} | last 1 per a", "--since=1h", "--dry-run"], 1, "invalid query expression"),
        (&["{a=`b`}", "--since=1h", "--to=2200-01-01", "--dry-run"], 1, "in the future"),
    ];
    for (args, code, message) in cases {
        let server = Server::start([(403, "lacks the right"), CREATED]).await;
        let run = server.run(&[&["delete", "create"], args].concat(), b"").await;
        assert!(run.code == Some(code) && run.stderr.contains(message) && run.stdout.is_empty(), "{args:?}: {run:?}");
        assert!(server.received().iter().all(|request| !request.uri.contains("delete")), "{args:?}");
    }
}

#[tokio::test]
async fn a_refused_request_prints_no_count() {
    let server = Server::start([NO_LIMITS, TWO, (503, "the compactor is not ready")]).await;
    let run = server.run(&["delete", "create", "{a=`b`}", RANGE[0], RANGE[1]], b"").await;
    assert!(run.code == Some(1) && run.stdout.is_empty() && run.stderr.contains("not ready"), "{run:?}");
}
