//! Retention rules that test the level and other metadata.

use std::collections::BTreeMap;

use skald_limits::Limits;
use skald_model::{DEMOTED_VALUE, Labels, RowsBuilder, TenantId, Timestamp};
use skald_segment::SectionKey;

use super::{
    cluster::Cluster,
    demoted::{DAY, left, limits},
};

/// Flushes lines `app/level/pod` of ten days ago. The app `old` has placeholders, as version 1.3 stored them.
async fn flush(cluster: &Cluster, lines: &str) {
    let time = Timestamp((cluster.catalog.store_time_ms().await.unwrap() * 1_000_000 - 10 * DAY) / 1000 * 1000);
    let mut rows = RowsBuilder::new();
    for (arrival, line) in (0..).zip(lines.split(' ')) {
        let parts: BTreeMap<&str, &str> = ["app", "detected_level", "pod"].into_iter().zip(line.split('/')).collect();
        let placeholder = if parts["app"] == "old" { DEMOTED_VALUE } else { "" };
        let labels = Labels::from_pairs([("app", parts["app"]), ("detected_level", placeholder), ("pod", placeholder)]);
        let metadata = parts.iter().skip(1).map(|(name, value)| (*name, value.as_bytes()));
        rows.push(&labels, time, arrival, line.as_bytes(), metadata);
    }
    let key = SectionKey { shard: 0, tenant: TenantId::new("t").unwrap(), window_start: time, window_len: 1000 };
    cluster.flush_rows("a", 1, [(key, rows.finish())]).await;
}

fn listing_pod(mut limits: Limits) -> Limits {
    limits.demote_labels.metadata = vec!["pod".to_owned()];
    limits
}

#[tokio::test]
async fn folds_and_expiry_remove_lines_by_their_own_metadata() {
    let all = "new new/error/a new/info/a new/info/b old old/error/a old/info/a old/info/b";
    let but_errors = r#"{app=~".+", detected_level!="error"}"#;
    let (a, but_a) = (r#"{pod="a"}"#, r#"{app=~".+", pod!="a"}"#);
    let cases = [
        (limits(0, &[(but_errors, 7)]), "new/error/a old/error/a"),
        (limits(7, &[(r#"{detected_level="error"}"#, 365)]), "new/error/a old/error/a"),
        (limits(30, &[(r#"{detected_level="info"}"#, 7)]), "new new/error/a old old/error/a"),
        (listing_pod(limits(30, &[(a, 7)])), "new new/info/b old old/info/b"),
        (limits(30, &[(a, 7)]), "new new/error/a new/info/a new/info/b old old/info/b"),
        (limits(7, &[(a, 30)]), "new/error/a new/info/a old/error/a old/info/a"),
        (limits(30, &[(but_a, 7)]), "new/error/a new/info/a old/error/a old/info/a"),
    ];
    for (limits, expect) in cases {
        for is_folded_before in [false, true] {
            let cluster = Cluster::new();
            flush(&cluster, all).await;
            let compactor = cluster.compactor();
            if is_folded_before {
                compactor.run_now().await.unwrap();
                assert_eq!(left(&cluster).await, all);
            }
            *cluster.limits.lock() = limits.clone();
            compactor.run_now().await.unwrap();
            assert_eq!(left(&cluster).await, expect, "{is_folded_before} {:?}", limits.retention_stream);
            assert!(compactor.run_now().await.unwrap().is_idle(), "a section is rewritten once");
        }
    }
}

#[tokio::test]
async fn listing_a_name_applies_to_sections_that_were_classed_without_it() {
    let cluster = Cluster::new();
    flush(&cluster, "new/info/a new/info/b").await;
    let (compactor, unlisted) = (cluster.compactor(), limits(30, &[(r#"{pod="a"}"#, 7)]));
    for (limits, expect) in [(unlisted.clone(), "new/info/a new/info/b"), (listing_pod(unlisted), "new/info/b")] {
        *cluster.limits.lock() = limits;
        compactor.run_now().await.unwrap();
        assert_eq!(left(&cluster).await, expect);
    }
}

#[tokio::test]
async fn a_section_without_the_metadata_that_could_keep_it_is_dropped_unread() {
    for (lines, rows_read) in [("new/info new/error", 0), ("new/info new/error/b", 2)] {
        let cluster = Cluster::new();
        flush(&cluster, lines).await;
        let compactor = cluster.compactor();
        compactor.run_now().await.unwrap();
        *cluster.limits.lock() = limits(7, &[(r#"{pod="a"}"#, 30)]);
        let summary = compactor.run_now().await.unwrap();
        assert_eq!((summary.expired_rows, summary.rows, &*left(&cluster).await), (2, rows_read, ""));
    }
}
