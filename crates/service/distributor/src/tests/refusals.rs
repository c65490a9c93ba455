//! The record of refusals.

use std::assert_matches;

use prometheus_client::{encoding::text::encode, registry::Registry};
use skald_model::{Labels, TenantId};
use skald_usage::{RefusalReport, Selection};

use super::{Behaviour, NOW, World, assert_metrics, body, limits, push, push_to, stored_rows, stream_body};
use crate::Distributor;

/// Returns the sorted rows of the tenant, with those of expired lines.
pub(super) fn recorded(distributor: &Distributor) -> Vec<String> {
    let mut report = RefusalReport::new(0..1, Some([(TenantId::new("t").unwrap(), Selection::default())].into()));
    assert!(report.add_day(0, &distributor.refusals().take().encode()));
    let report = report.finish(100);
    let refused = report.rows.into_iter().map(|row| (if row.retryable { "retry" } else { "lost" }, row));
    let expired = report.expired.into_iter().flat_map(|expired| expired.rows).map(|row| ("stored", row));
    let rows = refused.chain(expired).map(|(fate, row)| {
        let labels = Labels::from_pairs(&row.labels);
        format!("{labels} {}:{} {fate} {}, {} B", row.reason, row.rule, row.amount, row.amount.bytes)
    });
    let mut rows: Vec<_> = rows.collect();
    rows.sort();
    rows
}

#[tokio::test]
async fn an_accepted_push_leaves_nothing() {
    let (distributor, _) = World::default().distributor();
    assert_eq!(push(&distributor, body(&[("a", "x")])).await.0, 204);
    assert_eq!(distributor.refusals().memory_bytes(), 0);
}

#[tokio::test]
async fn dropped_streams_have_the_labels_that_a_query_would_show() {
    const MASK: &str = r"{name: m, action: replace, regex: 'secret-\d'}";
    const DROP: &str = "{name: d, action: drop, selector: '{}'}";
    const UNLABEL: &str = "{action: labeldrop, regex: key}";
    let masked = r#"{app="a", key="<redacted>"}"#;
    for (rules, labels) in [
        (format!("{DROP}, {MASK}"), masked),
        (format!("{MASK}, {DROP}"), masked),
        (
            format!(
                "{DROP}, {{name: r, action: rename, from: key, to: pw}}, {{name: m, action: replace, fields: [pw]}}"
            ),
            r#"{app="a", pw="<redacted>"}"#,
        ),
        (format!("{DROP}, {{name: r, action: relabel, relabel_configs: [{UNLABEL}]}}"), r#"{app="a"}"#),
        (
            format!(
                "{{name: d, action: relabel, relabel_configs: [{{action: drop, source_labels: [app], regex: a}}, {UNLABEL}]}}"
            ),
            r#"{app="a"}"#,
        ),
    ] {
        let (distributor, _) =
            World { limits: limits(&format!("ingestion_rules: [{rules}]")), ..World::default() }.distributor();
        assert_eq!(push(&distributor, stream_body("app=a key=secret-1", NOW, &["x", "yz"])).await.0, 204);
        assert_eq!(recorded(&distributor), [format!("{labels} dropped_by_rule:d lost 2 lines, 3 B")], "{rules}");
    }
}

#[tokio::test]
async fn all_lines_of_a_push_that_comes_again_count_as_attempts() {
    const LIMITS: &str = r#"max_line_size: 5, ingestion_rules: [{name: d, action: drop, selector: '{app="c"}'}]"#;
    let entries = [("a", "ok"), ("a", "too long"), ("b", "fine"), ("c", "x")];
    let cases: [(Behaviour, &str, u16, &[(&str, &str, &str)]); 7] = [
        (Behaviour::Store, "", 400, &[]),
        (Behaviour::Fail, "", 500, &[("a", "unavailable", "2"), ("b", "unavailable", "4")]),
        (Behaviour::DiskFull, "", 500, &[("a", "disk_full", "2"), ("b", "disk_full", "4")]),
        (Behaviour::RejectOnly("b"), "", 429, &[("b", "stream_limit", "4")]),
        (
            Behaviour::Store,
            "ingestion_burst_size_mb: 0.000001",
            429,
            &[("a", "rate_limited", "2"), ("b", "rate_limited", "4")],
        ),
        (
            Behaviour::Store,
            "block_ingestion_until: '2100-01-01T00:00:00Z'",
            260,
            &[("a", "blocked_ingestion", "2"), ("b", "blocked_ingestion", "4")],
        ),
        (
            Behaviour::Fail,
            "demote_labels: {names: [app]}",
            500,
            &[("a", "unavailable", "2"), ("b", "unavailable", "4")],
        ),
    ];
    for (ingesters, more, status, failed) in cases {
        let (distributor, _) =
            World { limits: limits(&format!("{LIMITS}, {more}")), ingesters, ..World::default() }.distributor();
        // A full token bucket lets one push of any size pass.
        push(&distributor, body(&entries)).await;
        distributor.refusals().take();
        assert_eq!(push(&distributor, body(&entries)).await.0, status, "{more}");
        let fate = if status >= 429 { "retry" } else { "lost" };
        let failed =
            failed.iter().map(|(app, reason, bytes)| format!(r#"{{app="{app}"}} {reason}: {fate} 1 line, {bytes} B"#));
        let mut expect: Vec<_> = failed.collect();
        expect.push(format!(r#"{{app="a"}} line_too_long: {fate} 1 line, 8 B"#));
        expect.push(format!(r#"{{app="c"}} dropped_by_rule:d {fate} 1 line, 1 B"#));
        expect.sort();
        assert_eq!(recorded(&distributor), expect, "{ingesters:?} {more}");
    }
}

#[tokio::test]
async fn a_stream_above_its_rate_repeats_the_push_unless_each_entry_has_a_result() {
    let limits = limits(
        r#"per_stream_rate_limit: 1, per_stream_rate_limit_burst: 1, shard_streams: {enabled: false},
           ingestion_rules: [{name: d, action: drop, selector: '{} |= "noise"'}]"#,
    );
    let (distributor, _) = World { limits, ..World::default() }.distributor();
    let fates = || Vec::from_iter(recorded(&distributor).iter().map(|row| row.contains(" retry ")));
    for (status, expect) in [(204, &[false][..]), (429, &[true, true])] {
        assert_eq!(push(&distributor, body(&[("a", "noise"), ("a", "fast")])).await.0, status);
        assert_eq!(fates(), expect);
    }
    let bulk = ["noise", "fast"].map(|text| format!("{{\"create\":{{}}}}\n{{\"message\":\"{text}\"}}\n")).concat();
    for expect in [&[false][..], &[false, true]] {
        assert_eq!(push_to(&distributor, "/elasticsearch/logs/_bulk", bulk.clone()).await.0, 200);
        assert_eq!(fates(), expect);
    }
}

#[tokio::test(start_paused = true)]
async fn an_upload_that_fails_at_the_stream_limit_has_no_other_reason() {
    let (distributor, _) = World { ingesters: Behaviour::RejectOnly("new"), ..World::default() }.distributor();
    let entry = format!("__REALTIME_TIMESTAMP={}\n_COMM=new\nMESSAGE=x\n\n", NOW / 1000);
    assert_eq!(push_to(&distributor, "/insert/journald/upload", entry).await.0, 503);
    let rows = recorded(&distributor);
    assert_matches!(&rows[..], [row] if row.contains("stream_limit: retry"));
}

#[tokio::test]
async fn a_push_that_is_not_read_counts_once() {
    let (distributor, _) = World::default().distributor();
    assert_eq!(push(&distributor, "{\"streams\":".to_owned()).await.0, 400);
    assert_eq!(push(&distributor, "x".repeat(2000)).await.0, 413);
    let expect = ["{} request_body_too_large: lost 1 push, 1001 B", "{} unreadable_body: lost 1 push, 11 B"];
    assert_eq!(recorded(&distributor), expect);
}

/// Returns each reason in `loki_discarded_samples_total`, with its lines.
fn discarded(registry: &Registry) -> Vec<(String, u64)> {
    let mut text = String::new();
    encode(&mut text, registry).unwrap();
    let series = text.lines().filter_map(|line| line.strip_prefix("loki_discarded_samples_total{reason=\""));
    let series = series.filter_map(|rest| rest.split_once(r#"",tenant="t"} "#));
    series.map(|(reason, lines)| (reason.to_owned(), lines.parse().unwrap())).collect()
}

#[tokio::test]
async fn the_metric_counts_the_lines_of_the_record_in_every_protocol() {
    let line = "x".repeat(100);
    let documents = format!("{{\"message\":\"{line}\"}}\n").repeat(2);
    let with_metadata = format!("{line}|user=bob");
    let bodies = [
        ("/loki/api/v1/push", stream_body("app=a", NOW, &[&with_metadata, &with_metadata])),
        ("/elasticsearch/logs/_bulk", documents.lines().flat_map(|it| ["{\"create\":{}}\n", it, "\n"]).collect()),
        ("/insert/jsonline", documents),
    ];
    for (ingesters, settings, reason) in [
        (Behaviour::Store, "enforced_labels: [team]", "missing_enforced_labels"),
        (Behaviour::Store, "block_ingestion_until: '2100-01-01T00:00:00Z'", "blocked_ingestion"),
        (Behaviour::Store, "ingestion_rules: [{name: r, action: replace, regex: x}]", "request_body_too_large"),
        (Behaviour::Reject, "", "stream_limit"),
    ] {
        for (path, body) in &bodies {
            let mut registry = Registry::default();
            let (distributor, _) =
                World { limits: limits(settings), ingesters, ..World::default() }.distributor_in(&mut registry);
            push_to(&distributor, path, body.clone()).await;
            assert_eq!(discarded(&registry), [(reason.to_owned(), 2)], "{path}");
            let rows = recorded(&distributor);
            assert!(rows.len() == 1 && rows[0].contains(reason) && rows[0].contains(" 2 lines"), "{path} {rows:?}");
            let bytes = rows[0].rsplit(' ').nth(1).unwrap();
            assert_metrics(
                &registry,
                &[&format!(r#"loki_discarded_bytes_total{{reason="{reason}",tenant="t"}} {bytes}"#)],
            );
        }
    }
}

#[tokio::test]
async fn a_batch_that_is_stored_in_parts_discards_only_the_entry_that_is_too_large_alone() {
    let entry = |(number, len): (i64, usize)| {
        format!("__REALTIME_TIMESTAMP={}\nMESSAGE={}\n\n", NOW / 1000 + number, "x".repeat(len))
    };
    // The rule enlarges each `x` by nine bytes, and may add 1000 bytes to a push.
    for (lengths, lost) in [([100, 100, 100, 100], 0), ([100, 200, 100, 100], 1), ([200, 100, 100, 200], 2)] {
        let (mut registry, limits) =
            (Registry::default(), limits("ingestion_rules: [{name: r, action: replace, regex: x}]"));
        let (distributor, stored) = World { limits, ..World::default() }.distributor_in(&mut registry);
        let body = (0..).zip(lengths).map(entry).collect();
        assert_eq!(push_to(&distributor, "/insert/journald/upload", body).await.0, 202);
        assert_eq!(stored_rows(&distributor, &stored).await.len() as u64, 4 - lost);
        let expect = Vec::from_iter((lost > 0).then(|| ("request_body_too_large".to_owned(), lost)));
        assert_eq!(discarded(&registry), expect, "{lengths:?}");
        let rows = recorded(&distributor);
        assert!(
            rows.len() == expect.len() && rows.iter().all(|row| row.contains(&format!("lost {lost} line"))),
            "{rows:?}"
        );
    }
}
