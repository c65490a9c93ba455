//! Retention and delete requests whose selectors name demoted labels.

use skald_limits::{Limits, Period, StreamRetention};
use skald_model::Timestamp;
use skald_retention::Retention;

use super::{cluster::Cluster, deletion::delete_api};
use crate::rules::{Fate, fate};

pub(super) const DAY: i64 = 86_400 * 1_000_000_000;

/// The lines of all folded rows, sorted.
pub(super) async fn left(cluster: &Cluster) -> String {
    let rows = cluster.folded().await.concat();
    let mut lines: Vec<&str> = rows.iter().filter_map(|row| row.rsplit(' ').next()).collect();
    lines.sort_unstable();
    lines.join(" ")
}

pub(super) fn limits(days: u64, rules: &[(&str, u64)]) -> Limits {
    let rule = |&(selector, days): &(&str, u64)| StreamRetention {
        selector: selector.into(),
        priority: 1,
        period: Period::days(days),
    };
    Limits {
        retention_period: Period::days(days),
        retention_stream: rules.iter().map(rule).collect(),
        ..Limits::default()
    }
}

#[tokio::test]
async fn delete_requests_remove_only_rows_with_matching_values() {
    let cluster = Cluster::new();
    let lines =
        ["x/a", "x/b", "x/c", "y/a"].map(|stream| ("t", stream, 1_600_000_000_000_000_000, 1, stream.to_owned()));
    cluster.flush("a", 1, &lines).await;
    let compactor = cluster.compactor();
    compactor.run_now().await.unwrap();
    let cases = [
        (r#"{pod="__demoted__"}"#, "x/a x/b x/c y/a"),
        (r#"{pod="b"}"#, "x/a x/c y/a"),
        (r#"{app=~"x|y",pod!="a"}"#, "x/a y/a"),
        (r#"{app="x"}"#, "y/a"),
    ];
    for (selector, expect) in cases {
        let escaped: String = selector.bytes().map(|byte| format!("%{byte:02X}")).collect();
        assert_eq!(delete_api(&compactor, "POST", &format!("query={escaped}&start=1500000000")).await.0, 204);
        compactor.run_now().await.unwrap();
        assert_eq!(left(&cluster).await, expect, "{selector}");
    }
}

#[tokio::test]
async fn rows_of_one_stream_expire_by_their_own_periods() {
    let cluster = Cluster::new();
    let now = cluster.catalog.store_time_ms().await.unwrap() * 1_000_000;
    let lines =
        ["x/a", "x/b", "x/c", "x/__demoted__", "y"].map(|stream| ("t", stream, now - 10 * DAY, 1, stream.to_owned()));
    cluster.flush("a", 1, &lines).await;
    let compactor = cluster.compactor();
    let (a, b) = (r#"{pod="a"}"#, r#"{pod="b"}"#);
    let cases = [
        (limits(0, &[(a, 20), (b, 30)]), "x/__demoted__ x/a x/b x/c y"),
        (limits(0, &[(a, 5), (b, 30)]), "x/__demoted__ x/b x/c y"),
        (limits(5, &[(b, 30)]), "x/b"),
        (limits(30, &[(b, 5)]), ""),
    ];
    for (limits, expect) in cases {
        *cluster.limits.lock() = limits;
        compactor.run_now().await.unwrap();
        assert_eq!(left(&cluster).await, expect);
        assert!(compactor.run_now().await.unwrap().is_idle(), "a section is rewritten once");
    }
}

#[tokio::test]
async fn a_section_is_examined_again_when_its_next_period_has_passed() {
    let cluster = Cluster::new();
    let time = cluster.catalog.store_time_ms().await.unwrap() * 1_000_000 - 10 * DAY;
    let limits = limits(40, &[(r#"{pod="a"}"#, 5), (r#"{pod="b"}"#, 20)]);
    let retention = Retention::new(&limits).unwrap();
    *cluster.limits.lock() = limits;
    cluster.flush("a", 1, &["x/a", "x/b", "x/c"].map(|stream| ("t", stream, time, 1, stream.to_owned()))).await;
    cluster.compactor().run_now().await.unwrap();
    assert_eq!(left(&cluster).await, "x/b x/c");
    let content = cluster.content().await;
    let entry = content.entries().next().unwrap();
    for (age, expect) in [(10, Fate::Kept), (20, Fate::Kept), (21, Fate::Unclear), (41, Fate::Expired)] {
        assert_eq!(fate(entry, &retention, Timestamp(time + age * DAY)), expect, "after {age} days");
    }
}
