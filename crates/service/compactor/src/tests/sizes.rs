//! Retention by size.

use std::sync::Arc;

use axum::{body::Body, http::Request};
use futures::executor::block_on;
use prometheus_client::registry::Registry;
use serde_json::Value;
use skald_limits::ByteSize;
use tower::ServiceExt;

use super::{cluster::NOW_MS, sharing::metric, site::Site};
use crate::{Compactor, DiskSpace};

const DAY_S: i64 = 86_400;

pub(super) fn days_ago(days: i64) -> i64 {
    (NOW_MS as i64 / 1000 - days * DAY_S) * 1_000_000_000
}

/// One row in each of the last four days, and their stored bytes.
pub(super) async fn four_days() -> (Site, u64) {
    let mut site = Site::new();
    for days in (0..4).rev() {
        site.write([days_ago(days)]).await;
        site.round().await;
    }
    let bytes = stored(&site).await;
    (site, bytes)
}

pub(super) async fn stored(site: &Site) -> u64 {
    site.cluster.content().await.entries().map(|entry| entry.section.stored_bytes).sum()
}

pub(super) async fn preview(compactor: &Compactor) -> Value {
    preview_with(compactor, "").await
}

pub(super) async fn preview_with(compactor: &Compactor, params: &str) -> Value {
    let request = Request::get(format!("/compactor/retention?{params}")).body(Body::empty()).unwrap();
    let response = compactor.router().oneshot(request).await.unwrap();
    serde_json::from_slice(&axum::body::to_bytes(response.into_body(), 10_000).await.unwrap()).unwrap()
}

/// Puts the store on a disk of 1 MB, of which other files take `others` bytes.
fn mount(site: &mut Site, others: u64) {
    let catalog = site.cluster.catalog.clone();
    site.cluster.measure_disk = Some(Arc::new(move || {
        let objects = ["seg/", "log/"].into_iter().flat_map(|prefix| block_on(catalog.list_all(prefix)).unwrap());
        Some(DiskSpace { used_bytes: others + objects.map(|meta| meta.size).sum::<u64>(), size_bytes: 1_000_000 })
    }));
}

#[tokio::test]
async fn the_oldest_rows_go_as_previewed_and_a_late_flush_brings_none_back() {
    let (mut site, bytes) = four_days().await;
    let kept = site.written[2..].to_vec();
    site.cluster.limits.lock().retention_size = ByteSize(bytes * 5 / 8);
    let disabled = site.cluster.compactor_with(false);
    assert!(disabled.run_now().await.unwrap().is_idle());
    let tenant = preview(&disabled).await["tenants"][0].take();
    assert_eq!(tenant["goes"]["lines"], 2);
    assert_eq!(tenant["cutoff"], days_ago(2) / 1_000_000_000);
    assert_eq!(tenant["oldest"], days_ago(1) / 1_000_000_000);

    let mut registry = Registry::default();
    let compactor = site.cluster.start("c", true, &mut registry);
    assert_eq!(compactor.run_now().await.unwrap().expired_rows, 2);
    site.cluster.limits.lock().retention_size = ByteSize(bytes * 9);
    site.write([days_ago(3)]).await;
    compactor.run_now().await.unwrap();
    assert_eq!(site.rows().await, kept);
    assert_eq!(metric(&registry, "cutoff_age_seconds{tenant=\"t\"}"), 2 * DAY_S as u64);
    assert_eq!(metric(&registry, "oldest_line_age_seconds"), DAY_S as u64);

    site.cluster.limits.lock().retention_size = ByteSize(0);
    compactor.run_now().await.unwrap();
    site.write([days_ago(3)]).await;
    compactor.run_now().await.unwrap();
    assert_eq!(site.rows().await.len(), 3, "without a limit, old rows can be pushed again");
}

#[tokio::test]
async fn a_cutoff_can_lie_within_a_section() {
    let site = Site::new();
    let lines: Vec<_> = (100..300).map(|at| ("t", "x", at, 1, super::digits(at as u64))).collect();
    site.cluster.flush("a", 1, &lines).await;
    site.round().await;
    let all = site.rows().await;
    site.cluster.limits.lock().retention_size = ByteSize(stored(&site).await / 2);
    site.round().await;
    let kept = site.rows().await;
    assert!((94..=95).contains(&kept.len()) && all.ends_with(&kept), "{}", kept.len());
}

#[tokio::test]
async fn a_disk_is_cut_once_and_announced_if_nothing_limits_it() {
    // the limit, eighths of the rows for which 85 % of the disk have room | rows that stay, a warning
    for (percent, eighths, expect, warns) in
        [(0, 0, 4, true), (85, 9, 4, false), (85, 5, 2, false), (85, 1, 1, false), (85, 0, 4, true)]
    {
        let (mut site, bytes) = four_days().await;
        site.cluster.config.disk_percent = percent;
        mount(&mut site, 850_000 - bytes * eighths / 8);
        // The objects are still on the disk in the second round.
        site.round().await;
        let compactor = site.round().await;
        assert_eq!(site.rows().await, site.written[4 - expect..], "{percent} {eighths}");
        assert_eq!(preview(&compactor).await["warning"].to_string().contains("retention_disk_percent"), warns);
    }
}

#[tokio::test]
async fn a_disk_that_is_already_full_is_freed() {
    let (mut site, bytes) = four_days().await;
    site.cluster.config.disk_percent = 85;
    mount(&mut site, 850_000 - bytes * 5 / 8);
    site.store.set_full(true);
    site.cluster.compactor().run_now().await.unwrap_err();
    assert_eq!(site.keys("seg/").await.len(), 2);
    site.store.set_full(false);
    site.round().await;
    assert_eq!(site.rows().await, site.written[2..]);
    assert!(site.states().await.iter().all(|state| state.is_settled()));
}

#[tokio::test]
async fn copies_in_other_runs_do_not_count() {
    // times of the second run | rows that stay
    for (second, expect) in [(100..300, 200..=200), (101..301, 260..=290)] {
        let mut site = Site::new();
        let lines = |times: std::ops::Range<i64>| -> Vec<_> {
            let first = times.start;
            times.map(|at| ("t", "x", at, 1, super::digits((at + first * 1000) as u64))).collect()
        };
        site.cluster.flush("a", 1, &lines(100..300)).await;
        site.round().await;
        site.cluster.limits.lock().retention_size = ByteSize(stored(&site).await * 3 / 2);
        site.cluster.flush("b", 1, &lines(second.clone())).await;
        // Without merges, both runs stay in the catalog.
        site.cluster.config.merge.job_bytes_max = 1;
        site.cluster.compactor_with(false).run_now().await.unwrap();
        assert_eq!(site.rows().await.len(), 400);

        site.cluster.config.merge = Default::default();
        let compactor = site.cluster.compactor();
        assert_eq!(preview(&compactor).await["tenants"][0]["goes"]["lines"], 0, "nothing is known to exceed the size");
        compactor.run_now().await.unwrap();
        let kept = site.rows().await.len();
        assert!(expect.contains(&kept), "{second:?}: {kept}");
    }
}
